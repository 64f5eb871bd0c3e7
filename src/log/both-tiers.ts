// Reads and searches a log whose oldest records may be only in remote storage. This file loads none of the code in remote/.
import type { Int64 } from '../base/int64.ts'
import type { Millis, Offset } from '../base/units.ts'
import { emptyRead } from './log-reader.ts'
import { type AbortedLookup, type ReadOutcome, RemoteTimeoutError, type TimestampedOffset } from './outcomes.ts'
import type { PartitionLog } from './partition-log.ts'
import type { Reader, RemoteWaiter } from './remote/download-cache.ts'
import type { RemoteLog, RemoteRead, RemoteSearch } from './remote/remote-log.ts'
import type { RangeBounds } from './verified-ranges.ts'

type LogStarts = Pick<PartitionLog, 'logStartOffset' | 'localLogStartOffset'>

interface Tiers<Local> {
  readonly log: Local
  /** Null without tiering, and while the broker starts. */
  readonly remote: RemoteLog | null
}

type SearchedTiers = Tiers<LogStarts & Pick<PartitionLog, 'offsetForTimestamp' | 'offsetOfMaxTimestamp'>>
type Bounds = [maxBytes: number, untilOffset: Offset, minOneMessage: boolean]
type Reading = ReadOutcome | Promise<ReadOutcome>

/** The broker's own reads share one place in the rotation of readers. */
const internalReader: Reader = { onClose: () => {} }

export interface ConsumedLog {
  read(offset: Offset, ...bounds: Bounds): Reading
  readToSend(offset: Offset, ...bounds: Bounds): Reading
  readAsRange?(bounds: RangeBounds): ReadOutcome | null
  abortedTransactions(read: RemoteRead): AbortedLookup | Promise<AbortedLookup>
}

export function isOnlyRemote(log: LogStarts, offset: Offset): boolean {
  return offset < log.localLogStartOffset && offset >= log.logStartOffset
}

/** One consumer read. It never waits for the store: the result is then empty, and the waiter is notified later. */
export class TieredRead implements ConsumedLog {
  isPending = false
  private readonly tiers: Tiers<PartitionLog>
  private readonly reader: Reader
  private readonly waiter: RemoteWaiter

  constructor(tiers: Tiers<PartitionLog>, reader: Reader, waiter: RemoteWaiter) {
    this.tiers = tiers
    this.reader = reader
    this.waiter = waiter
  }

  /** Null if the local log is all there is. */
  static of(tiers: Tiers<PartitionLog>, offset: Offset, reader: Reader, waiter: RemoteWaiter): TieredRead | null {
    return tiers.remote !== null || isOnlyRemote(tiers.log, offset) ? new TieredRead(tiers, reader, waiter) : null
  }

  read(offset: Offset, ...bounds: Bounds): Reading {
    return this.readWith('read', offset, bounds)
  }

  readToSend(offset: Offset, ...bounds: Bounds): Reading {
    return this.readWith('readToSend', offset, bounds)
  }

  readAsRange(bounds: RangeBounds): ReadOutcome | null {
    return this.tiers.log.readAsRange(bounds)
  }

  abortedTransactions(read: RemoteRead): AbortedLookup | Promise<AbortedLookup> {
    return read.abortedTransactions ?? this.tiers.log.abortedTransactions(read)
  }

  private readWith(method: 'read' | 'readToSend', offset: Offset, bounds: Bounds): Reading {
    const { log, remote } = this.tiers
    if (!isOnlyRemote(log, offset)) {
      const outcome = log[method](offset, ...bounds)
      if (!(outcome instanceof Promise)) return outcome
      // Local retention may delete the segment during the read.
      return outcome.then((read) => (read.kind !== 'read' && isOnlyRemote(log, offset) ? this.readWith(method, offset, bounds) : read))
    }
    const [maxBytes, untilOffset, minOneMessage] = bounds
    const fetch = { offset, maxBytes, untilOffset, minOneMessage, localLogStartOffset: log.localLogStartOffset }
    const read = remote?.read({ ...fetch, reader: this.reader, isToSend: method === 'readToSend' }, this.waiter) ?? null
    this.isPending = read === null
    if (read === null) return emptyRead(offset)
    return read.sizeBytes === 0 && read.endOffset > offset ? this.readWith(method, read.endOffset, bounds) : read
  }
}

/** Reads the batch that has the offset, and waits for the store if necessary. Rejects with RemoteTimeoutError, and as a local read. */
export async function readBatch(tiers: Tiers<PartitionLog>, offset: Offset, deadline: Millis): Promise<ReadOutcome> {
  const local = await tiers.log.read(offset, 1, tiers.log.logEndOffset, true)
  if (local.kind === 'read' || !isOnlyRemote(tiers.log, offset)) return local
  const remote = remoteOf(tiers)
  const fetch = { offset, maxBytes: 1, untilOffset: Infinity, minOneMessage: true, localLogStartOffset: offset + 1 }
  return remote.waitFor(deadline, (waiter) => remote.read({ ...fetch, reader: internalReader, isToSend: false }, waiter))
}

/** Rejects with RemoteTimeoutError or RemoteUnreadableError, and as a local lookup. */
export function offsetForTimestamp(
  tiers: SearchedTiers,
  timestamp: Int64,
  deadline: Millis,
  reader = internalReader,
): Promise<TimestampedOffset | null> {
  return searchTiers(tiers, deadline, reader, async (search) => {
    const remote = search && (await remoteOf(tiers).offsetForTimestamp(timestamp, search))
    return remote ?? tiers.log.offsetForTimestamp(timestamp)
  })
}

/** Rejects with RemoteTimeoutError or RemoteUnreadableError, and as a local lookup. */
export function offsetOfMaxTimestamp(tiers: SearchedTiers, deadline: Millis, reader = internalReader): Promise<TimestampedOffset | null> {
  return searchTiers(tiers, deadline, reader, async (search) => {
    const local = await tiers.log.offsetOfMaxTimestamp()
    return (search && (await remoteOf(tiers).offsetOfMaxTimestamp(local?.timestamp ?? 0, search))) ?? local
  })
}

/** Repeats the lookup if local retention moved the boundary between the tiers meanwhile. `search` is null if all records are local. */
async function searchTiers(
  tiers: SearchedTiers,
  deadline: Millis,
  reader: Reader,
  lookup: (search: RemoteSearch | null) => Promise<TimestampedOffset | null>,
): Promise<TimestampedOffset | null> {
  const startOffset = (): Offset => tiers.log.logStartOffset
  for (;;) {
    const endOffset = tiers.log.localLogStartOffset
    const found = await lookup(startOffset() < endOffset ? { startOffset, endOffset, deadline, reader } : null)
    if (tiers.log.localLogStartOffset === endOffset || tiers.remote === null) return found
  }
}

function remoteOf({ remote }: Tiers<unknown>): RemoteLog {
  if (remote === null) throw new RemoteTimeoutError()
  return remote
}

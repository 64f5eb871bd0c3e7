// Finds a producer's last commit marker in the log, because producer snapshots lack its transaction number (decision 0199).
//
// The promise: a result is the number that a replay of the whole log would give. An earlier commit's number would let a marker end a
// later transaction, so the search does not pass an offset gap, where compaction may have removed a marker.
import { FatalError } from '../../base/containment.ts'
import { type Clock, DiskError } from '../../base/ports.ts'
import { yieldToEventLoop } from '../../base/time-slices.ts'
import type { Offset } from '../../base/units.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { type ProducerAppend, producerAppendOf } from '../../log/producers/producer-append.ts'
import { type FoundCommit, lastCommitIn, noCommit, type ProducerEntry } from '../../log/producers/producer-state.ts'
import { isResetMarker } from '../../log/producers/reset-marker.ts'
import { batchCrcIsValid, batchHeaders } from '../../protocol/records/batch-header.ts'

type Log = Pick<PartitionLog, 'localLogStartOffset' | 'producerEntry' | 'read'>

/** A transaction number or `noCommit`; `unknown` if the log cannot show the number; `absent` if earlier batches must show it. */
type Finding = number | 'unknown' | 'absent'

/** Bytes read before yielding to the event loop. */
const chunkBytes = 1024 * 1024
const searchBytesMax = 256 * 1024 * 1024

/**
 * Returns undefined if the producer has no open transaction, if its entry has the number, or if the log does not show the number.
 * Rejects with DiskError.
 */
export async function findLastCommit(
  log: Log,
  clock: Clock,
  producerId: number,
  bytesMax = searchBytesMax,
): Promise<FoundCommit | undefined> {
  const entry = log.producerEntry(producerId)
  if (entry === undefined || entry.currentTxnFirstOffset < 0 || lastCommitIn(entry, entry.epoch) !== undefined) return undefined
  try {
    const number = await new Search(log, clock, entry, bytesMax).run()
    return number === 'unknown' ? undefined : { beforeOffset: entry.currentTxnFirstOffset, number }
  } catch (error) {
    if (error instanceof FatalError || error instanceof DiskError) throw error
    // A corrupt log is no evidence. If the log has closed, the marker's append fails too.
    return undefined
  }
}

class Search {
  private readonly log: Log
  private readonly clock: Clock
  private readonly entry: ProducerEntry
  private leftBytes: number

  constructor(log: Log, clock: Clock, entry: ProducerEntry, bytesMax: number) {
    this.log = log
    this.clock = clock
    this.entry = entry
    this.leftBytes = bytesMax
  }

  /** A log is read forwards, so the search goes back from the open transaction in ranges of doubling length. */
  async run(): Promise<number | 'unknown'> {
    let end = this.entry.currentTxnFirstOffset
    for (let length = 1; end > this.log.localLogStartOffset; length *= 2) {
      const range = await this.scan(Math.max(this.log.localLogStartOffset, end - length), end)
      if (range.finding !== 'absent') return range.finding
      end = range.start
    }
    return end === 0 ? noCommit : 'unknown'
  }

  /** Returns the last finding below `end`. The range begins before `from` if that offset lies inside a batch. */
  private async scan(from: Offset, end: Offset): Promise<{ readonly start: Offset; readonly finding: Finding }> {
    const range: { start: Offset; finding: Finding } = { start: from, finding: 'absent' }
    let next = from
    while (next < end) {
      const read = await this.log.read(next, chunkBytes, end, true)
      if (read.kind !== 'read' || read.sizeBytes === 0 || read.sizeBytes > this.leftBytes) return { ...range, finding: 'unknown' }
      this.leftBytes -= read.sizeBytes
      range.start = Math.min(range.start, read.startOffset)
      const bytes = Buffer.concat(read.records)
      for (const { header, at } of batchHeaders(bytes)) {
        if (!batchCrcIsValid(bytes, at, header.sizeBytes)) return { ...range, finding: 'unknown' }
        if (header.baseOffset > next) range.finding = 'unknown'
        const finding = findingOf(this.entry, producerAppendOf(header, bytes.subarray(at, at + header.sizeBytes)))
        if (finding !== 'absent') range.finding = finding
        next = header.lastOffset + 1
      }
      await yieldToEventLoop(this.clock)
    }
    return range
  }
}

function findingOf({ producerId, epoch }: ProducerEntry, append: ProducerAppend | null): Finding {
  if (append !== null && isResetMarker(append)) return noCommit
  if (append?.producerId !== producerId) return 'absent'
  if (append.producerEpoch < epoch) return noCommit
  const { control } = append
  if (control === null || control.type === 'ABORT') return 'absent'
  // Compaction empties a marker before it removes the batch.
  return control.type === 'other' ? 'unknown' : (control.transactionNumber ?? 'unknown')
}

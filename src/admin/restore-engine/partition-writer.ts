import { BytePacer } from '../../base/concurrency/byte-pacer.ts'
import {
  type Epoch,
  type Millis,
  NO_EPOCH,
  NO_OFFSET,
  type Offset,
  partitionName,
  type TopicPartition,
  type Uuid,
} from '../../base/units.ts'
import { Slots } from '../../base/concurrency/slots.ts'
import { producerIdRangeSize, producerIdRangeStart } from '../../metadata/producer-id-ranges.ts'
import { type AdminClient, isTransient } from '../../network/client/admin-client.ts'
import { brokerError } from '../../network/client/admin-error.ts'
import { unavailability } from '../../network/client/cluster-view.ts'
import { singleAttempt } from '../../client/records/single-attempt.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import type { MirrorTopic } from '../mirrors/describe-mirrors.ts'
import { DiskGuard, type SpaceOptions } from './disk-space.ts'
import { leaveProducerIdRange } from './topic-steps.ts'

export interface WriterOptions extends SpaceOptions {
  /** Bytes per second for all partitions together, before replication. */
  readonly throttle?: number | undefined
  readonly onProgress?: (copiedBytes: number) => void
  readonly onWaiting?: (reason: string) => void
}

interface Destination extends TopicPartition {
  readonly topicId: Uuid
  readonly logStartOffset: Offset
  /** Spreads parallel writers over several connections. */
  readonly connection: string
  readonly onWaiting: (reason: string) => void
}

export type PartitionStart = Pick<Destination, 'partition' | 'logStartOffset'>

/** Whole batches for one append. `to` follows their last offset. */
export interface Batches {
  readonly batches: Buffer
  readonly to: Offset
  /** The leader must first abort the open transactions, because the hole may have held their markers. */
  readonly followsHole?: boolean
}

/** Long enough for a broker to restart, or for tiering to free a full disk. */
const stallMsMax: Millis = 600_000
const retryPauseMs: Millis = 250
/** The throttle keeps unused rate for this long. */
const burstMs: Millis = 500
const partitionsAtOnce = 8
/** Higher ids are reset markers, or were invented by a client. No controller reaches them. */
const allocatedProducerIdMax = 2 ** 52

/** Writes the partitions of one restore, a few at a time. */
export class RestoreWriter {
  private readonly client: AdminClient
  private readonly options: WriterOptions
  private readonly slots = new Slots(partitionsAtOnce)
  private readonly disks: DiskGuard
  private readonly pacer: BytePacer
  private startedCopies = 0
  private copiedBytes = 0
  /** The cluster allocates no more producer ids below this one. */
  private producerIdFloor: number

  constructor(client: AdminClient, options: WriterOptions, producerIdFloor = 0) {
    this.client = client
    this.options = options
    this.disks = new DiskGuard(client, options)
    this.pacer = new BytePacer(options.throttle ?? Infinity, burstMs)
    this.producerIdFloor = producerIdFloor
  }

  /** Calls `copy` with a writer that knows the end of its log. After a failure, it waits for the other partitions, and then rejects. */
  async forEachPartition<Source extends PartitionStart, Result>(
    { name: topic, topicId }: MirrorTopic,
    sources: readonly Source[],
    copy: (source: Source, writer: PartitionWriter) => Promise<Result>,
  ): Promise<Result[]> {
    const { onWaiting = () => {} } = this.options
    const start = async (source: Source): Promise<Result> => {
      const { partition, logStartOffset } = source
      const connection = `restore-${this.startedCopies++ % partitionsAtOnce}`
      const writer = new PartitionWriter(this.client, { topic, topicId, partition, logStartOffset, connection, onWaiting })
      await writer.append()
      return copy(source, writer)
    }
    const copies = sources.map((it) => this.slots.run(() => start(it)))
    await Promise.allSettled(copies)
    return Promise.all(copies)
  }

  /** Stops and returns false if the log ends at an unexpected offset, for example because a new leader has only a part of an append. */
  async appendAll(writer: PartitionWriter, pieces: AsyncIterator<Batches, void>): Promise<boolean> {
    for (let next = await pieces.next(); next.done !== true;) {
      const { batches, to, followsHole } = next.value
      // The next download overlaps with this append. Its failure is reported afterwards, so that no append outlives the restore.
      const download = pieces.next()
      download.catch(() => {})
      await this.append(writer, batches, followsHole)
      next = await download
      if (writer.logEndOffset !== to) return false
    }
    return true
  }

  /** The producer ids move first, because a later attempt does not see these batches. */
  private async append(writer: PartitionWriter, batches: Buffer, followsHole = false): Promise<void> {
    for (const { header } of batchHeaders(batches)) {
      const { producerId } = header
      if (producerId < this.producerIdFloor || producerId > allocatedProducerIdMax) continue
      await leaveProducerIdRange(this.client, producerId)
      this.producerIdFloor = Math.max(this.producerIdFloor, producerIdRangeStart(producerId) + producerIdRangeSize)
    }
    await this.awaitThrottle(batches.length)
    await this.disks.withSpace(writer.to, batches.length, () => writer.append(batches, followsHole))
    this.copiedBytes += batches.length
    this.options.onProgress?.(this.copiedBytes)
  }

  private async awaitThrottle(bytes: number): Promise<void> {
    const now = this.client.ports.clock.mono()
    const allowedAt = this.pacer.charge(now, bytes)
    if (allowedAt > now) await this.client.sleep(allowedAt - now)
  }
}

/** Appends to one partition of a topic that is being restored, and follows its leader. */
export class PartitionWriter {
  /** From the latest response. The log is committed up to here. */
  logEndOffset: Offset = NO_OFFSET
  lastEpoch: Epoch = NO_EPOCH
  private readonly client: AdminClient
  readonly to: Destination

  constructor(client: AdminClient, to: Destination) {
    this.client = client
    this.to = to
  }

  /** Only updates the position if there are no batches, or if the log no longer ends at `logEndOffset`. */
  async append(batches: Buffer = Buffer.alloc(0), followsHole = false): Promise<void> {
    const { client, to, logEndOffset } = this
    const attempt = { ...singleAttempt(client), connection: to.connection }
    const request = { ...to, logEndOffset, batches, followsHole, timeoutMs: Math.ceil(attempt.timeoutMs / 2) }
    const deadline = client.ports.clock.mono() + stallMsMax
    for (;;) {
      const [result] = await client.toLeaders([to], async (leader) => [
        { ...to, ...(await client.toBroker(leader, apis.appendRestored, request, attempt)) },
      ])
      const response = result !== undefined && 'logEndOffset' in result ? result : null
      if (response?.errorCode === ErrorCode.NONE) {
        this.logEndOffset = response.logEndOffset
        this.lastEpoch = response.lastEpoch
        return
      }
      const code = result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      const error = brokerError(code, `append to ${partitionName(to.topic, to.partition)}`, response?.errorMessage ?? unavailability(code))
      if (!isTransient(code) || client.ports.clock.mono() >= deadline) throw error
      to.onWaiting(error.message)
      await client.sleep(retryPauseMs)
    }
  }
}

import { assert } from '../../base/assert.ts'
import type { Epoch, Millis, Offset, Uuid } from '../../base/units.ts'
import type { CompactionState } from '../../protocol/compaction-state.ts'
import type { LogPosition, PartitionToFetch } from './replica-fetcher.ts'

/** One partition that a follower fetches, and the position that was last sent to its leader. */
export class FetchedPartition {
  readonly topicId: Uuid
  readonly partition: number
  /** A key that is the same in all leader epochs. */
  readonly name: string
  readonly leaderEpoch: Epoch
  logEndOffset: Offset
  logStartOffset: Offset
  lastEpoch: Epoch
  compaction: CompactionState | undefined
  state: 'ready' | 'busy' | 'flushing' | 'delayed' | 'throttled' | 'fenced' = 'ready'
  /** Lowers `replica.fetch.max.bytes` for a throttled replica. */
  bytesMax: number | null = null
  /** When a delayed partition becomes ready. */
  readyAt: Millis = -Infinity
  /** Consecutive errors from the leader. */
  refusals = 0
  /** The number of `epochRetriesMs` that were used. */
  epochRetries = 0
  private isSent = false
  private sentAt: Millis = -Infinity
  /** The numbers of the first and last requests that included this partition in this epoch; 0 if there was none. */
  private firstRequest = 0
  private lastRequest = 0

  constructor(partition: PartitionToFetch) {
    this.topicId = partition.topicId
    this.partition = partition.partition
    this.name = `${partition.topicId}-${partition.partition}`
    this.leaderEpoch = partition.leaderEpoch
    this.logEndOffset = partition.logEndOffset
    this.logStartOffset = partition.logStartOffset
    this.lastEpoch = partition.lastEpoch
    this.compaction = partition.compaction
  }

  moveTo(position: LogPosition): void {
    this.logEndOffset = position.logEndOffset
    this.logStartOffset = position.logStartOffset
    this.lastEpoch = position.lastEpoch
    this.compaction = position.compaction
    this.isSent = false
  }

  sent(now: Millis, request: number): void {
    // A fetch offset is an acknowledgement, and in any other state the position may be outdated or not yet durable.
    assert(this.state === 'ready', 'a fetch acknowledged a partition that is not ready')
    assert(request >= this.lastRequest, 'fetch requests are out of order')
    this.isSent = true
    this.sentAt = now
    this.lastRequest = request
    if (this.firstRequest === 0) this.firstRequest = request
  }

  /**
   * Whether the current position was sent at or before `time`, and that request has completed. `completed` is the last completed request.
   */
  isQuietSince(time: Millis, completed: number): boolean {
    return this.state === 'ready' && this.isSent && this.lastRequest <= completed && this.sentAt <= time
  }

  /** Whether the response to this request refers to the current position. The response to a superseded request does not. */
  isAwaitedFrom(request: number): boolean {
    return this.state === 'ready' && this.isSent && request >= this.lastRequest
  }

  /** Whether this request was sent in the partition's current leader epoch. */
  isOfThisEpoch(request: number): boolean {
    return this.firstRequest > 0 && request >= this.firstRequest
  }
}

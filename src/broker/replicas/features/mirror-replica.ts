import { DiskError, type Timer } from '../../../base/ports.ts'
import { type Epoch, type Millis, NO_EPOCH, type Offset } from '../../../base/units.ts'
import { refused } from '../../../log/append-plan.ts'
import type { Refused } from '../../../log/outcomes.ts'
import { missingSealMarkers } from '../../../log/seal.ts'
import { relativeOffsetMax } from '../../../log/segments/segment.ts'
import type { TopicMirror } from '../../../metadata/mirrors.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { buildEmptyBatch } from '../../../protocol/records/batch-builder.ts'
import type { PartitionAssignment } from '../../replication/partition-replica.ts'
import type { HostedPartition, PartitionDeps } from '../hosted-partition.ts'
import { followsSource, readOnlyRefusal } from './mirror-rules.ts'

const diskRetryMs: Millis = 1_000

export interface AbortedBySeal {
  readonly producerId: number
  readonly firstOffset: Offset
}

/** Applies the metadata to a replica whose topic has a mirror state. It truncates the log for a failback, and seals it after a switch. */
export class MirrorReplica {
  mirror: TopicMirror
  aborted: AbortedBySeal[] = []
  private readonly hosted: HostedPartition
  private readonly deps: PartitionDeps
  /** The leader epoch in which this broker has sealed the log, or found it sealed. */
  private sealedEpoch: Epoch = NO_EPOCH
  /** The versions of the mirror state whose truncation is applied, and is durable. */
  private truncatedVersion = -1
  private flushedVersion = -1
  private retryTimer: Timer | null = null
  /** Repeats the latest `assign`. Null once closed. */
  private retry: (() => void) | null = null

  constructor(hosted: HostedPartition, mirror: TopicMirror, deps: PartitionDeps) {
    this.hosted = hosted
    this.mirror = mirror
    this.deps = deps
  }

  /** In `truncating`: the truncation is durable. Otherwise: this broker is the leader, and the log is sealed. */
  get isReady(): boolean {
    const { mirror, hosted } = this
    if (mirror.state === 'truncating') return this.flushedVersion === mirror.version
    return !followsSource(mirror) && hosted.isLeader && this.sealedEpoch === hosted.replica.leaderEpoch
  }

  writeRefusal(): Refused | null {
    const refusal = readOnlyRefusal(this.hosted.topic, this.mirror)
    if (refusal !== null || this.isReady) return refusal
    return refused(ErrorCode.NOT_LEADER_OR_FOLLOWER, `${this.hosted.name} is still being switched to this cluster.`)
  }

  /** After a disk error, the replica stays offline or read-only until a retry succeeds. */
  assign(assignment: PartitionAssignment, mirror: TopicMirror): void {
    const { hosted } = this
    const storedHighWatermark = hosted.replica.role === 'none' ? assignment.storedHighWatermark : hosted.replica.highWatermark
    if (mirror.promotionEpoch !== this.mirror.promotionEpoch) this.aborted = []
    this.mirror = mirror
    this.retry = () => this.assign({ ...assignment, storedHighWatermark }, mirror)
    try {
      this.allowGaps()
      if (mirror.state === 'truncating') this.truncate()
      const { log, durableOffset } = hosted
      // A crash can bring back the start of an epoch in which this broker led and wrote nothing.
      if (hosted.replica.role === 'none' && followsSource(mirror)) log.truncateTo(log.logEndOffset)
      const { logStartOffset, logEndOffset } = log
      hosted.step({ type: 'assigned', assignment: { ...assignment, logStartOffset, logEndOffset, durableOffset, storedHighWatermark } })
      if (hosted.isLeader && !followsSource(mirror)) this.maybeSeal()
    } catch (error) {
      this.onError(error)
    }
  }

  close(): void {
    this.retry = null
    this.retryTimer?.cancel()
  }

  /** The source's compaction and retention leave offset gaps, which recovery and the scrubber must not take for corruption. */
  private allowGaps(): void {
    const { log, directory } = this.hosted
    if (this.mirror.link === '' || log.cleanedOffset !== null) return
    log.markCopyOfCompactedLog(0)
    directory.checkpointCleanedOffset(log).catch((error: unknown) => this.onError(error))
  }

  private truncate(): void {
    const { hosted } = this
    const { version, truncateTo } = this.mirror
    if (this.truncatedVersion !== version) this.truncateTo(Math.min(truncateTo[hosted.partition] ?? Infinity, hosted.log.logEndOffset))
    this.truncatedVersion = version
    if (this.flushedVersion === version) return
    hosted.log.flush().then(
      () => (this.flushedVersion = Math.max(this.flushedVersion, version)),
      (error: unknown) => this.onError(error),
    )
  }

  /**
   * A leader never truncates, so the replica first gives up its role. If compaction has removed shared records in favour of diverging ones,
   * the log is emptied. The command does that only for a topic that is still compacted, because it cannot see a replica's compaction state.
   */
  private truncateTo(divergesAt: Offset): void {
    const { hosted } = this
    const { logStartOffset, logEndOffset, compactionState } = hosted.log
    const offset = logStartOffset < divergesAt && divergesAt < Math.min(logEndOffset, compactionState.cleanedBelow) ? 0 : divergesAt
    hosted.unassign()
    // A truncation to the log start would reopen a transaction whose records are deleted, and whose marker may never arrive again.
    if (offset <= logStartOffset && offset < logEndOffset) hosted.truncateFullyAndStartAt(offset)
    else hosted.truncateTo(offset)
    if (offset === logEndOffset) return
    const message = `${hosted.name}: truncated from offset ${logEndOffset} to ${offset} to follow link ${this.mirror.link}`
    this.deps.log.write('warn', 'mirror-log-truncated', message)
  }

  private maybeSeal(): void {
    const { hosted, deps } = this
    const { leaderEpoch } = hosted.replica
    const { promotionEpoch } = this.mirror
    if (this.sealedEpoch === leaderEpoch || leaderEpoch < promotionEpoch) return
    hosted.log.assignEpochStart(leaderEpoch, hosted.log.logEndOffset)
    const gapEnd = Math.max(0, ...this.mirror.gaps.filter((it) => it.partition === hosted.partition).map((it) => it.to))
    const markers = promotionEpoch === NO_EPOCH ? [] : missingSealMarkers(hosted.log, promotionEpoch, gapEnd > 0)
    const refusal = markers.length > 0 ? this.fillLastGap(gapEnd) : null
    if (refusal !== null) return this.onSealRefused(refusal)
    for (const marker of markers) {
      const outcome = hosted.appendMarker({ ...marker, transactionVersion: 0 }, deps.clock.wall())
      if (outcome.kind === 'refused') return this.onSealRefused(outcome)
      if (marker.firstOffset >= 0) this.onAborted(marker)
    }
    this.sealedEpoch = leaderEpoch
  }

  /** Consumers may have read a gap's offsets on the source, so they would skip new records with those offsets (M-23). */
  private fillLastGap(end: Offset): Refused | null {
    const { hosted } = this
    const { log } = hosted
    while (log.logEndOffset < end) {
      const batch = buildEmptyBatch({}, Math.min(end - log.logEndOffset, relativeOffsetMax))
      const outcome = hosted.appendAsLeader(batch, this.deps.clock.wall(), false, { kind: 'coordinator', transactionVersion: 0 })
      if (outcome.kind === 'refused') return outcome
    }
    return null
  }

  private onSealRefused({ message }: Refused): void {
    this.deps.log.write('error', 'mirror-seal-failed', `${this.hosted.name} stays read-only, because a marker was rejected: ${message}`)
  }

  private onAborted({ producerId, firstOffset }: AbortedBySeal): void {
    if (!this.aborted.some((it) => it.firstOffset === firstOffset)) this.aborted.push({ producerId, firstOffset })
    const message = `${this.hosted.name}: aborted the transaction of producer ${producerId} from offset ${firstOffset}, which was open at the switch`
    this.deps.log.write('warn', 'mirror-transaction-aborted', message)
  }

  private onError(error: unknown): void {
    if (!(error instanceof DiskError)) throw error
    if (this.retry === null) return
    this.retryTimer?.cancel()
    this.retryTimer = this.deps.clock.after(diskRetryMs, () => this.retry?.())
    this.deps.onDiskError(this.hosted, error)
  }
}

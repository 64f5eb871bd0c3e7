import { type Clock, DiskError } from '../../../base/ports.ts'
import { type Epoch, type Millis, NO_EPOCH, type Offset, type Timestamp, type Uuid } from '../../../base/units.ts'
import { hasMissingOffsets, mayMissRemovals, neverCompacted } from '../../../log/compaction/compaction-state.ts'
import { CorruptLogError, type FollowerAppended, type Refused } from '../../../log/outcomes.ts'
import { isFetching, type PartitionFailure, type TopicMirror } from '../../../metadata/mirrors.ts'
import type { CompactionState } from '../../../protocol/compaction-state.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { MirrorReplicaStatus } from '../../../protocol/messages/mirrors.ts'
import { MalformedError } from '../../../protocol/reader.ts'
import { readBatchHeader } from '../../../protocol/records/batch-header.ts'
import type { HostedPartition, OnDiskError } from '../../replicas/hosted-partition.ts'
import type { LogPosition } from '../../replication/replica-fetcher.ts'
import { type Problem, SourceError } from '../source-error.ts'
import { tombstoneWindowMs } from '../tombstone-window.ts'
import { mirrorStateOf } from '../../replicas/features/replica-features.ts'
import { appendMirrored, startMirrorAt } from '../mirror-appends.ts'

export type FetchStatus = Pick<
  MirrorReplicaStatus,
  'sourceLogStartOffset' | 'sourceHighWatermark' | 'lagMs' | 'intactAt' | 'skippedTo' | 'problem' | 'detail'
>

/** `to` is exclusive. */
export interface Gap {
  readonly from: Offset
  readonly to: Offset
}

/** A fetcher's request in flight. Both times are Infinity while it has none. */
export interface PendingFetch {
  /** The response shows the source's log at this time or later. A pause or a slow network can delay its arrival by any time. */
  sentAt: Timestamp
  /** The end of the source's wait for records. */
  dueAt: Timestamp
}

export function noPendingFetch(): PendingFetch {
  return { sentAt: Infinity, dueAt: Infinity }
}

/** A leader runs at most two such windows ahead of its high watermark, so that catching up does not shrink the ISR. */
const windowBytes = 2 * 1024 * 1024

/** The position and lag of one mirror partition, and the rules for the data that the source returns. */
export class MirrorPartition {
  readonly hosted: HostedPartition
  readonly link: string
  readonly sourceTopicId: Uuid
  /** The cause of the latest retry; null after a successful fetch. */
  problem: Problem | null = null
  /** Retries since the last successful fetch. */
  retries = 0
  retryAt: Millis = -Infinity
  /** The local leader epoch must reach this one before fetching continues. */
  sourceEpoch: Epoch = NO_EPOCH
  /** The controller must record this gap before it is skipped. */
  unrecordedGap: Gap | null = null
  /** Whether the log starts where the source's does. */
  followsStart = false
  /** Set by the link's fetcher, because the topics of a queue follow a deletion later. */
  allowedStart = (sourceStart: Offset): Offset => sourceStart
  /** Shared by all partitions of a fetcher. */
  pendingFetch: Readonly<PendingFetch> = noPendingFetch()
  private readonly clock: Clock
  private readonly onDiskError: OnDiskError
  private readonly promotionEpoch: Epoch
  private skipped: Gap | null = null
  private failed: (Problem & { readonly version: number | undefined }) | null = null
  private source = { logStartOffset: -1, highWatermark: -1 }
  /** The log has every record that the source committed before this time; -1 if unknown. */
  private copiedUpTo: Timestamp = -1
  /** When this leader last found the log intact (see tombstone-window.ts). An empty follower proves nothing: it copies an older log. */
  private intactAt: Timestamp = -1
  /** The same for the committed records, which the next leader has too; and the time that waits for `offset` to be committed. */
  private committed = { intactAt: -1, next: { intactAt: -1, offset: 0 } }
  /** The id of the source's compaction state when this leader began to fill an empty log. */
  private startedUnder: number | undefined
  private window = { previousStart: 0, start: 0, bytes: 0 }
  private leaderSince: Timestamp | null = null

  constructor(hosted: HostedPartition, mirror: TopicMirror, clock: Clock, onDiskError: OnDiskError) {
    this.hosted = hosted
    this.link = mirror.link
    this.sourceTopicId = mirror.sourceTopicId
    this.promotionEpoch = mirror.promotionEpoch
    this.clock = clock
    this.onDiskError = onDiskError
  }

  /** False once the topic follows another source or is being truncated, which invalidates the position and the lag. */
  get isCurrent(): boolean {
    const mirror = mirrorStateOf(this.hosted)
    if (mirror?.link !== this.link || mirror.sourceTopicId !== this.sourceTopicId) return false
    return mirror.state === 'stopped' || (mirror.state !== 'truncating' && mirror.promotionEpoch === this.promotionEpoch)
  }

  get isActive(): boolean {
    return this.hosted.isLeader && isFetching(mirrorStateOf(this.hosted)) && this.isCurrent
  }

  /** A permanent problem that the controller has yet to record. */
  get failure(): Problem | null {
    return this.failed?.version === mirrorStateOf(this.hosted)?.version ? this.failed : null
  }

  get needsEpoch(): boolean {
    return this.sourceEpoch > this.hosted.replica.leaderEpoch
  }

  get needsController(): boolean {
    return this.failure !== null || this.unrecordedGap !== null || this.needsEpoch
  }

  /** Why the partition must not fetch now, or null. */
  get waitsFor(): string | null {
    const { log, replica, directory } = this.hosted
    if (this.needsController) return 'the controller'
    if (directory.isFull) return 'free disk space'
    return replica.highWatermark < Math.min(this.window.previousStart, log.logEndOffset) ? 'its followers' : null
  }

  get fetchOffset(): Offset {
    const { logEndOffset } = this.hosted.log
    // A log without any offsets does not pass a gap, but starts after it (`onOvertaken`).
    return logEndOffset > 0 && this.skipped?.from === logEndOffset ? this.skipped.to : logEndOffset
  }

  get position(): LogPosition {
    const { fetchOffset, hosted } = this
    const { cleanupCompact, deleteRetentionMs } = hosted.log.config
    const needsCompactionState = cleanupCompact && deleteRetentionMs < tombstoneWindowMs(deleteRetentionMs)
    const followsRecord = !this.isEmpty && fetchOffset === hosted.log.logEndOffset
    return {
      logEndOffset: fetchOffset,
      logStartOffset: -1,
      lastEpoch: followsRecord ? hosted.log.epochForOffset(fetchOffset - 1) : NO_EPOCH,
      ...(needsCompactionState ? { compaction: neverCompacted } : {}),
    }
  }

  get lagRecords(): number {
    return Math.max(0, this.source.highWatermark - this.fetchOffset)
  }

  /** An unknown lag counts from the election, so that an alert also fires for a leader that never reaches the source. */
  get lagMsAtLeast(): Millis {
    const now = this.clock.wall()
    return Math.max(0, Math.round(now - (this.copiedUpTo < 0 ? (this.leaderSince ?? now) : this.copiedUpTo)))
  }

  private get checkpoint(): Timestamp {
    const { partition } = this.hosted
    const mirror = mirrorStateOf(this.hosted)
    if (mirror === null) return -1
    return mirror.emptiedAt > mirror.intactAt && mirror.emptiedPartitions.includes(partition) ? mirror.emptiedAt : mirror.intactAt
  }

  private get isEmpty(): boolean {
    return this.hosted.log.logStartOffset === this.hosted.log.logEndOffset
  }

  /** Every response that is still to be applied shows the source's log at this time or later. */
  private get earliestReadAt(): Timestamp {
    return Math.min(this.clock.wall(), this.pendingFetch.sentAt)
  }

  /** An estimate of when the source wrote the current response. */
  private get respondedAt(): Timestamp {
    return Math.min(this.clock.wall(), this.pendingFetch.dueAt)
  }

  status(): FetchStatus {
    const { problem = '', detail = '' } = (this.isActive ? (this.failure ?? this.problem) : null) ?? {}
    const lagMs = this.copiedUpTo < 0 ? -1 : this.lagMsAtLeast
    const intactAt = Math.floor(this.isEmpty ? this.earliestReadAt : this.committed.intactAt)
    return {
      intactAt,
      skippedTo: this.skipped?.to ?? 0,
      sourceLogStartOffset: this.source.logStartOffset,
      sourceHighWatermark: this.source.highWatermark,
      lagMs,
      problem,
      detail,
    }
  }

  /**
   * A follower forgets the source's offsets, because they would understate the lag after its next election. It also forgets a failure,
   * because its log follows another leader's from now on.
   */
  onMetadataChanged(): void {
    this.leaderSince = this.hosted.isLeader ? (this.leaderSince ?? this.clock.wall()) : null
    if (this.hosted.isLeader) return
    this.source = { logStartOffset: -1, highWatermark: -1 }
    this.copiedUpTo = -1
    this.startedUnder = undefined
    this.intactAt = this.committed.intactAt
    this.committed.next = { intactAt: -1, offset: 0 }
    this.unrecordedGap = null
    this.failed = null
    this.problem = null
  }

  /** Without a checkpoint, a new leader of a compacted topic dates its log by the newest record. Rejects with SourceError. */
  async estimateLag(): Promise<void> {
    const { log } = this.hosted
    if (this.copiedUpTo >= 0 || this.checkpoint >= 0 || !log.config.cleanupCompact) return
    const newest = await log.offsetOfMaxTimestamp().catch((error: unknown) => this.rethrow(error))
    this.onCopied(Number(newest?.timestamp ?? -1))
  }

  /** A fetch has succeeded. An incremental response omits offsets that have not changed. @throws SourceError */
  onFetched({ logStartOffset, highWatermark } = this.source): void {
    this.source = { logStartOffset, highWatermark }
    this.problem = null
    this.retries = 0
    if (highWatermark >= 0 && this.lagRecords === 0) this.onCopied(this.respondedAt)
    if (this.followsStart && logStartOffset > this.hosted.log.logStartOffset) this.maybeFollowStart(logStartOffset)
  }

  /** Appends the records that the source returned for `fetchOffset`. @throws SourceError if the fetch is to be retried */
  append(records: Buffer, sourceCompaction?: CompactionState): void {
    try {
      if (this.isEmpty) {
        this.onIntact(this.earliestReadAt)
        this.startedUnder = sourceCompaction?.id
      }
      if (this.mayMissTombstones(sourceCompaction) && hasMissingOffsets(records, this.fetchOffset))
        return this.fail(
          'missed-tombstones',
          'the mirror is behind by more than delete.retention.ms, and the source has compacted records that were not copied',
        )
      const outcome = appendMirrored(this.hosted, records)
      if (outcome.kind === 'refused') return this.onRefused(outcome)
      if (outcome.batches > 0) this.onAppended(outcome)
      if (outcome.skippedBatches > 0) this.sourceEpoch = readBatchHeader(records, outcome.bytes).leaderEpoch
    } catch (error) {
      this.rethrow(error)
    }
  }

  /** The source's log starts above `fetchOffset`. That is a gap, except in a mirror's first fetch. @throws SourceError */
  onOvertaken(to: Offset): void {
    const { log } = this.hosted
    const from = log.logEndOffset
    if (log.describeProducers().some((it) => it.currentTxnStartOffset >= 0))
      return this.fail(
        'gap-in-transaction',
        `the source deleted offsets ${from} to ${to - 1}, which may hold the outcome of an open transaction`,
      )
    const hasStarted = mirrorStateOf(this.hosted)?.hasStarted === true || this.source.highWatermark >= 0
    try {
      if (from === 0 && !hasStarted) startMirrorAt(this.hosted, to)
      else if (from === 0 && this.skipped?.from === 0) startMirrorAt(this.hosted, Math.min(to, this.skipped.to))
      else this.unrecordedGap = { from, to }
    } catch (error) {
      this.rethrow(error)
    }
  }

  onGapRecorded(gap: Gap): void {
    this.skipped = gap
    this.unrecordedGap = null
  }

  onDiverged(sourceEndOffset: Offset): void {
    const end = this.fetchOffset
    this.fail(
      'source-truncated',
      `the source has lost mirrored records. The mirror ends at offset ${end}, and the logs agree at most up to ${Math.min(end, sourceEndOffset)}`,
    )
  }

  private fail(problem: PartitionFailure, reason: string): void {
    this.failed = { problem, detail: `${this.hosted.name}: ${reason}.`, version: mirrorStateOf(this.hosted)?.version }
  }

  private onAppended({ bytes, lastOffset, maxTimestamp }: FollowerAppended): void {
    this.onCopied(maxTimestamp)
    this.window.bytes += bytes
    if (this.window.bytes >= windowBytes) this.window = { previousStart: this.window.start, start: lastOffset + 1, bytes: 0 }
  }

  private onRefused({ error, message }: Refused): void {
    if (error === ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT) this.fail('unsupported-format', message)
    else if (error === ErrorCode.OFFSET_OUT_OF_RANGE)
      this.fail('source-truncated', `the source's batches do not continue the mirror: ${message}`)
    else throw new SourceError('source-error', `Cannot append the source's records: ${message}.`)
  }

  /** Producers choose timestamps, so one in the future says nothing about the lag. */
  private onCopied(timestamp: Timestamp): void {
    if (timestamp > this.respondedAt) return
    this.copiedUpTo = Math.max(this.copiedUpTo, timestamp)
    this.onIntact(Math.min(timestamp, this.earliestReadAt))
  }

  private onIntact(timestamp: Timestamp): void {
    const { committed, hosted } = this
    this.intactAt = Math.max(this.intactAt, timestamp)
    if (hosted.replica.highWatermark < committed.next.offset) return
    committed.intactAt = Math.max(committed.intactAt, committed.next.intactAt)
    committed.next = { intactAt: this.intactAt, offset: hosted.log.logEndOffset }
  }

  /** Kafka sends no compaction state. */
  private mayMissTombstones(sourceCompaction: CompactionState | undefined): boolean {
    const { cleanupCompact, deleteRetentionMs } = this.hosted.log.config
    const hasRemovals = sourceCompaction !== undefined && mayMissRemovals(sourceCompaction, this.startedUnder, this.fetchOffset)
    const windowMs = hasRemovals ? deleteRetentionMs : tombstoneWindowMs(deleteRetentionMs)
    return cleanupCompact && this.clock.wall() - Math.max(this.intactAt, this.checkpoint) > windowMs
  }

  /** Runs after a successful fetch, so a source whose log has diverged deletes nothing here. An open transaction keeps its records. */
  private maybeFollowStart(sourceStart: Offset): void {
    const { hosted } = this
    if (this.failure !== null || this.mayBeDataLoss(sourceStart)) return
    const start = this.allowedStart(sourceStart)
    if (start <= hosted.log.logStartOffset) return
    try {
      hosted.moveLogStart(Math.min(start, hosted.log.lastStableOffset(hosted.replica.highWatermark)))
      if (this.isEmpty) startMirrorAt(hosted, Math.min(start, this.fetchOffset))
    } catch (error) {
      this.rethrow(error)
    }
  }

  /**
   * A gap hides whether the source still continues the mirrored log. If its leader has also changed, it may have lost that log, and the
   * mirror has the only copy. The source's next deletion shows that older records are no longer wanted.
   */
  private mayBeDataLoss(sourceStart: Offset): boolean {
    const { log, partition } = this.hosted
    const mirror = mirrorStateOf(this.hosted)
    const gap =
      this.skipped?.to === sourceStart ? this.skipped : mirror?.gaps.find((it) => it.partition === partition && it.to === sourceStart)
    return gap !== undefined && gap.from > log.logStartOffset && log.epochForOffset(gap.from - 1) !== this.sourceEpoch
  }

  private rethrow(error: unknown): never {
    if (error instanceof MalformedError) throw new SourceError('source-error', `The source sent malformed records: ${error.message}.`)
    if (error instanceof DiskError) this.onDiskError(this.hosted, error)
    throw error instanceof DiskError || error instanceof CorruptLogError ? new SourceError('local-error', error.message) : error
  }
}

import { backoffMs } from '../../base/backoff.ts'
import { messageOf } from '../../base/log-text.ts'
import { StoreError } from '../../base/object-store.ts'
import { DiskError, isOutOfSpace } from '../../base/ports.ts'
import { type Epoch, type Millis, NO_EPOCH, type Offset } from '../../base/units.ts'
import type { LogConfig } from '../../log/log-config.ts'
import { CorruptLogError } from '../../log/outcomes.ts'
import { type Chain, type ChainLink, copiesAt } from '../../log/remote/chain.ts'
import { conflictKey, type RemoteSegment } from '../../log/remote/object-names.ts'
import { SegmentGoneError } from '../../log/segment-export.ts'
import type { RemoteStatus } from '../../protocol/remote-status.ts'
import { RepeatingTask } from '../scheduling/repeating-task.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { TieredReplica, TieringContext } from './context.ts'
import { lostHistoryProblem, markConflict, markLostHistory } from './deletion-guards.ts'
import { maybeRecordElection, recoverLeader, recoveryProblem, unstoredElection } from './leader-recovery.ts'
import { deleteLocalSegments } from './local-retention.ts'
import { isDamage, PartitionListing } from './partition-listing.ts'
import type { SegmentLimits } from '../../log/log-config.ts'
import { RebuildCheck } from './rebuild-check.ts'
import { RetentionDelay } from './retention-delay.ts'
import { RemoteArrivals } from './remote-arrivals.ts'
import { RemoteDamage } from './remote-damage.ts'
import { deleteExpiredSegments, deleteOrphans, hasLaterLeader, missingRange, raiseLogStart, retainedStart } from './remote-retention.ts'
import { RemoteScrubber } from './remote-scrubber.ts'
import { SegmentRoller } from './segment-roller.ts'
import { SegmentUploader } from './segment-uploader.ts'
import { impliedLogStart } from './tiering-rules.ts'
import { tiersOf } from '../replicas/features/replica-features.ts'

/** Readers of a missing offset cause at most one listing in this time. */
const relistMsMin: Millis = 5_000
/** A failed read is part of the status for this time. */
const readProblemMs: Millis = 60_000
const intervalMsMin: Millis = 100

type Job =
  | 'Recovery'
  | 'Listing'
  | 'Election upload'
  | 'Marker listing'
  | 'Conflict check'
  | 'Rolling'
  | 'Upload'
  | 'Scrubbing'
  | 'Marking damage'
  | 'Retention'
  | 'Local retention'
  | 'Remote deletion'
  | 'Orphan deletion'

/** Schedules the tiering jobs of one replica, and is its view for remote reads. Uploads and scrubbing take long, so each has a task. */
export class TieredPartition implements TieredReplica {
  readonly context: TieringContext
  readonly hosted: HostedPartition
  readonly listing: PartitionListing
  readonly damage: RemoteDamage = new RemoteDamage(this)
  readonly arrivals: RemoteArrivals
  readonly rebuildCheck: RebuildCheck
  private readonly retentionDelay: RetentionDelay = new RetentionDelay(this)
  private readonly isCurrent: () => boolean
  private readonly roller: SegmentRoller
  private readonly uploader: SegmentUploader
  private readonly scrubber: RemoteScrubber
  private readonly scrubTask: RepeatingTask
  private readonly uploadTask: RepeatingTask
  private readonly maintenanceTask: RepeatingTask
  private readonly failures = new Map<Job, { readonly problem: string; readonly retries: number; readonly retryAt: Millis }>()
  private readFailure = { problem: '', until: -Infinity }
  private lastListing: { readonly leaderEpoch: Epoch; readonly at: Millis } = { leaderEpoch: NO_EPOCH, at: -Infinity }
  private relistings = 0
  private isListingRequested = true
  private seen: { readonly leaderEpoch: Epoch; readonly config: LogConfig; readonly activeBaseOffset: Offset } | null = null

  /** `isCurrent` returns whether the broker still hosts the replica with this folder. */
  constructor(context: TieringContext, hosted: HostedPartition, folder: string, isCurrent: () => boolean) {
    this.context = context
    this.arrivals = new RemoteArrivals(context.store, context.clockSteps)
    this.hosted = hosted
    this.isCurrent = isCurrent
    this.listing = new PartitionListing(context.store, folder, () => hosted.log)
    this.roller = new SegmentRoller(this)
    this.uploader = new SegmentUploader(this)
    this.rebuildCheck = new RebuildCheck(this, this.uploader)
    this.scrubber = new RemoteScrubber(this)
    this.scrubTask = new RepeatingTask(context.ports, `Scrubbing ${hosted.name}`, () => this.scrub())
    this.uploadTask = new RepeatingTask(context.ports, `Uploading ${hosted.name}`, () => this.upload())
    this.maintenanceTask = new RepeatingTask(context.ports, `Tiering ${hosted.name}`, () => this.maintain())
  }

  get isActive(): boolean {
    return !this.uploadTask.isStopped && this.hosted.log.failure === null && this.isCurrent()
  }

  get isReadyLeader(): boolean {
    const { isLeader, replica } = this.hosted
    return (
      isLeader &&
      this.lastListing.leaderEpoch === replica.leaderEpoch &&
      this.context.hasLease() &&
      this.context.owner.mayWrite &&
      this.isActive
    )
  }

  get mayRepair(): boolean {
    const isReadyFollower = this.hosted.replica.isInSyncFollower && this.listing.isComplete && this.context.hasLease() && this.isActive
    return (this.isReadyLeader || isReadyFollower) && this.context.owner.mayWrite && !this.listing.hasConflict
  }

  /** Runs the jobs early after an election, a configuration change or a roll, and while the disk is full. */
  wakeIfChanged(): void {
    const { seen } = this
    const { log, replica, directory } = this.hosted
    const isSame = seen?.leaderEpoch === replica.leaderEpoch && seen.config === log.config && seen.activeBaseOffset === log.activeBaseOffset
    if (isSame && !directory.isFull) return
    this.seen = { leaderEpoch: replica.leaderEpoch, config: log.config, activeBaseOffset: log.activeBaseOffset }
    this.wake()
  }

  wake(): void {
    this.maintenanceTask.wake()
    this.uploadTask.wake()
    this.scrubTask.wake()
  }

  /** The visible objects, or the right to change them, have changed. */
  relist(): void {
    this.lastListing = { leaderEpoch: NO_EPOCH, at: -Infinity }
    this.relistings += 1
    this.isListingRequested = true
    this.failures.clear()
    this.wake()
  }

  stop(): void {
    this.uploadTask.stop()
    this.scrubTask.stop()
    this.maintenanceTask.stop()
  }

  chain(): Chain | null {
    return this.listing.isComplete ? this.damage.view.readableChain : null
  }

  retainedStart(limits: SegmentLimits): Offset {
    return retainedStart(this, limits)
  }

  listedAt(): Millis {
    return this.lastListing.at
  }

  isDeleted(offset: Offset): boolean {
    return !this.hosted.isLeader && offset < impliedLogStart(this.listing.contents.logStarts, this.hosted.log)
  }

  copiesAt(offset: Offset): ChainLink[] {
    return copiesAt(this.listing.contents.segments, this.hosted.log, offset)
  }

  onUncovered(): void {
    if (this.isListingRequested) return
    this.isListingRequested = true
    this.maintenanceTask.wake()
  }

  onReadFailure(segment: RemoteSegment, error: StoreError): void {
    const { log } = this.hosted
    if (!this.isActive || segment.endOffset <= log.logStartOffset) return
    this.readFailure = { problem: `A remote read failed: ${error.message}`, until: this.now + readProblemMs }
    this.context.warn(this.hosted, this.readFailure.problem)
    if (!isDamage(error)) return
    this.scrubber.suspect(segment)
    this.scrubTask.wake()
    this.onUncovered()
  }

  status(): RemoteStatus {
    const { log, isLeader } = this.hosted
    const { chain, isComplete } = this.listing
    const { owner } = this.context
    const unsafeProblem =
      recoveryProblem(this, this.failures.get('Recovery')?.problem) ??
      owner.conflictProblem() ??
      this.folderProblem() ??
      this.damage.problem() ??
      owner.keptProblem()
    return {
      isLeader,
      isListed: isComplete,
      remoteBytes: chain.reduce((sum, it) => sum + it.sizeBytes, 0),
      remoteSegments: chain.length,
      logStartOffset: log.logStartOffset,
      localLogStartOffset: log.localLogStartOffset,
      ...this.uploader.lag(),
      hasUnstoredElection: unstoredElection(this) !== null,
      isUnsafe: unsafeProblem !== null,
      problem: unsafeProblem ?? this.failureProblem() ?? (isLeader ? lostHistoryProblem(this) : null) ?? '',
    }
  }

  private get now(): Millis {
    return this.context.ports.clock.mono()
  }

  /** Scrubbing fails in every long outage of the store, so it must not hide the failures that affect clients or the local disk. */
  private failureProblem(): string | null {
    for (const [job, { problem }] of this.failures) if (job !== 'Scrubbing') return problem
    return this.now < this.readFailure.until ? this.readFailure.problem : (this.failures.get('Scrubbing')?.problem ?? null)
  }

  private folderProblem(): string | null {
    const { url } = this.context.store
    if (this.listing.hasConflict || (this.isReadyLeader && hasLaterLeader(this)))
      return (
        `Another cluster with the same cluster id writes to ${url}, so retention is paused. Stop it, and delete its objects ` +
        `and ${conflictKey(this.listing.folder)}`
      )
    const missing = this.isReadyLeader ? missingRange(this) : null
    if (missing === null) return null
    return (
      `Offsets ${missing.first} to ${missing.last} are missing from ${url}. Check odradek.remote.storage.url and the bucket's lifecycle ` +
      `rules. Put the objects back, or delete the records before offset ${missing.last + 1}`
    )
  }

  private async upload(): Promise<Millis> {
    await this.attempt('Rolling', () => {
      // During an outage of the store, further rolls would only multiply the segments.
      if ((this.failures.has('Upload') || this.context.owner.conflictProblem() !== null) && !this.hosted.directory.isFull) return
      this.roller.maybeRoll()
    })
    await this.attempt('Upload', async () => {
      if (await this.uploader.uploadNext()) this.wake()
    })
    const { remoteUploadMaxDelayMs } = this.hosted.log.config
    return Math.min(this.delayMs(), remoteUploadMaxDelayMs < 0 ? Infinity : Math.max(intervalMsMin, remoteUploadMaxDelayMs / 8))
  }

  private async scrub(): Promise<Millis> {
    await this.attempt('Scrubbing', () => this.scrubber.step())
    await this.attempt('Marking damage', () => this.damage.storeMarkers())
    const mayContinue = this.isActive && this.listing.isComplete && !this.failures.has('Scrubbing')
    return Math.min(this.delayMs(), mayContinue ? this.scrubber.delayMs : Infinity)
  }

  private async maintain(): Promise<Millis> {
    await this.attempt('Recovery', () => recoverLeader(this))
    if (tiersOf(this.hosted).awaitsBucket) return this.delayMs()
    await this.attempt('Listing', () => this.maybeListAll())
    await this.attempt('Election upload', () => maybeRecordElection(this))
    await this.attempt('Marker listing', async () => {
      if (this.isReadyLeader && lostHistoryProblem(this) !== null) await this.context.maintenance.run(() => this.listing.refreshMarkers())
    })
    await this.attempt('Retention', () => raiseLogStart(this))
    // The owner may delete the remote segments that this cluster shares with it.
    if (this.listing.isComplete && this.context.owner.mayWrite) {
      await this.attempt('Local retention', async () => {
        if (await deleteLocalSegments(this, this.retentionDelay)) this.maintenanceTask.wake()
      })
      await this.attempt('Conflict check', () => markConflict(this))
      await this.attempt('Remote deletion', () => deleteExpiredSegments(this))
    }
    const problem = this.folderProblem()
    if (problem !== null) this.context.warn(this.hosted, problem)
    // The listing shows when an operator has put missing objects back, or deleted the conflict marker.
    this.isListingRequested ||= problem !== null && this.now - this.lastListing.at >= this.context.settings().taskIntervalMs
    return Math.min(this.delayMs(), this.isListingRequested ? relistMsMin : Infinity)
  }

  private async maybeListAll(): Promise<void> {
    const { context, hosted, lastListing, relistings } = this
    const leaderEpoch = hosted.isLeader ? hosted.replica.leaderEpoch : NO_EPOCH
    const ageMs = this.now - lastListing.at
    const isDue = hosted.isLeader && (lastListing.leaderEpoch !== leaderEpoch || ageMs >= context.timing.fullListingIntervalMs)
    if (!isDue && !(this.isListingRequested && ageMs >= Math.min(relistMsMin, context.settings().taskIntervalMs))) return
    const startedAt = context.ports.clock.wall()
    await context.maintenance.run(() => this.listing.refresh())
    await markLostHistory(this)
    if (relistings !== this.relistings) return
    this.lastListing = { leaderEpoch, at: this.now }
    this.isListingRequested = false
    this.uploadTask.wake()
    await this.attempt('Orphan deletion', () => deleteOrphans(this, startedAt))
    // The next full listing finds the same orphans.
    this.failures.delete('Orphan deletion')
  }

  /** The time until the next run, or the next retry. */
  private delayMs(): Millis {
    const retries = [...this.failures.values()].map((it) => it.retryAt - this.now).filter((ms) => ms > 0)
    return Math.min(this.context.settings().taskIntervalMs, ...retries.map((ms) => Math.ceil(ms) + 1))
  }

  /** A failure delays only this job of this partition. */
  private async attempt(job: Job, work: () => Promise<void> | void): Promise<void> {
    const last = this.failures.get(job)
    if (!this.isActive || (last !== undefined && this.now < last.retryAt)) return
    try {
      await work()
      this.failures.delete(job)
    } catch (error) {
      this.onFailure(job, error, last === undefined ? 0 : last.retries + 1)
    }
  }

  private onFailure(job: Job, error: unknown, retries: number): void {
    const { context, hosted } = this
    if (error instanceof SegmentGoneError) return
    const isExpected = error instanceof StoreError || error instanceof DiskError || error instanceof CorruptLogError
    if (!isExpected) context.ports.containedErrors.report('task', `${job} of the tiered partition ${hosted.name} will be retried`, error)
    if (!this.isActive) return
    if (error instanceof DiskError && !isOutOfSpace(error)) context.onDiskError(hosted, error)
    const problem = `${job} failed: ${messageOf(error)}`
    const { retryBackoffMs: firstMs, retryBackoffMaxMs: maxMs } = context.settings()
    this.failures.set(job, { problem, retries, retryAt: this.now + backoffMs({ firstMs, maxMs }, retries) })
    context.warn(hosted, problem)
  }
}

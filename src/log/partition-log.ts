import type { Int64 } from '../base/int64.ts'
import { assert } from '../base/assert.ts'
import { type DiskError, isOutOfSpace } from '../base/ports.ts'
import { type Epoch, type Millis, type Offset, partitionName, type Timestamp, type Uuid } from '../base/units.ts'
import { appendAsFollower, appendAsLeader } from './appending/append.ts'
import { formatPartitionMetadata } from './checkpoints.ts'
import { type CleaningPlan, planCleaning } from './compaction/cleaning-plan.ts'
import type { CleaningMeans } from './compaction/cleaning-run.ts'
import { type CleaningOutcome, cleanLog } from './compaction/cleaning.ts'
import { renamedPath, setAsideOnDisk } from './directory-names.ts'
import { flush, flushNow } from './flushing.ts'
import type { LogConfig } from './log-config.ts'
import { LogState } from './log-state.ts'
import { dropAhead, writeAheadAsFollower, writeAheadAsLeader } from './appending/long-writes.ts'
import type { LogPorts, PartitionLogOptions } from './options.ts'
import { partitionMetadataName } from './options.ts'
import type {
  AppendOutcome,
  CorruptLogError,
  EpochEnd,
  FollowerOutcome,
  ProducerDescription,
  ReadOutcome,
  TimestampedOffset,
} from './outcomes.ts'
import { read } from './reading.ts'
import { recoverLog } from './recovery.ts'
import { advanceLogStart, deleteOldSegments, totalBytes } from './retention.ts'
import { roll } from './appending/rolling.ts'
import { type Scrubbed, scrubLog, type ScrubbingMeans } from './scrubbing/scrubbing.ts'
import { mendSideFiles } from './scrubbing/side-files.ts'
import { writeSmall } from './small-file.ts'
import { succeed } from './directory/succession.ts'
import { findMaxTimestamp, findTimestamp } from './timestamps.ts'
import { settleTopicId } from './topic-id.ts'
import { truncateFullyAndStartAt, truncateTo } from './truncation.ts'

export type { LogPorts, LogShared, PartitionLogOptions } from './options.ts'

/**
 * One partition on disk (org.apache.kafka.storage.internals.log.UnifiedLog). All calls but those that return a Promise complete in the
 * page cache within the turn. Every call may throw DiskError; state is then what it was before, unless `failure` says otherwise.
 */
export class PartitionLog {
  readonly topic: string
  readonly partition: number
  /** `topic-partition` */
  readonly name: string
  readonly directory: string
  private readonly state: LogState
  private id: Uuid | null

  private constructor(state: LogState, topicId: Uuid | null) {
    this.topic = state.options.topic
    this.partition = state.options.partition
    this.name = partitionName(this.topic, this.partition)
    this.directory = state.options.directory
    this.state = state
    this.id = topicId
  }

  /** Recovers what a crash left (rejects with CorruptLogError, DiskError). Yields, so that many may open at once. */
  static async open(ports: LogPorts, options: PartitionLogOptions): Promise<PartitionLog> {
    const isNew = !ports.disk.exists(options.directory)
    const topicId = isNew ? createDirectory(ports, options) : settleTopicId(ports, options, false)
    return new PartitionLog(new LogState(ports, options, await recoverLog(ports, options, isNew)), topicId)
  }

  /** Null when partition.metadata does not say. */
  get topicId(): Uuid | null {
    return this.id
  }

  get config(): LogConfig {
    return this.state.config
  }

  /** Takes effect with the next append, roll or retention. */
  set config(config: LogConfig) {
    this.state.config = config
  }

  get logStartOffset(): Offset {
    return this.state.start
  }

  get logEndOffset(): Offset {
    return this.state.end
  }

  /** All below is on stable storage: what a flush has achieved. */
  get flushedOffset(): Offset {
    return this.state.durable
  }

  /** What recovery-point-offset-checkpoint may say: at most `flushedOffset`, and such that recovery looks at every index that is not durable. */
  get recoveryPoint(): Offset {
    return this.state.recoveryPoint
  }

  get sizeBytes(): number {
    return totalBytes(this.state)
  }

  get segmentCount(): number {
    return this.state.segments.length
  }

  /** Base offset of the segment that grows. */
  get activeBaseOffset(): Offset {
    return this.state.active.baseOffset
  }

  /** Epoch of the last entry of the epoch history; -1 when it is empty. */
  get latestEpoch(): Epoch {
    return this.state.epochs.latestEpoch
  }

  /** Null while the directory can be trusted. */
  get failure(): DiskError | null {
    return this.state.failure
  }

  /** Assigns an id to a log that has none and writes partition.metadata. */
  assignTopicId(topicId: Uuid): void {
    assert(this.id === null || this.id === topicId, 'a log keeps its topic id')
    if (this.id === topicId) return
    writeSmall(this.state.ports.disk, `${this.directory}/${partitionMetadataName}`, formatPartitionMetadata(topicId))
    this.state.namesUnsynced = true
    this.id = topicId
  }

  /**
   * Appends whole batches of magic 2 whose headers and CRC the caller has checked (LogValidator's rules). Base offset and leader epoch
   * (and, for LogAppendTime, the timestamp and CRC) are written into `records`, of which the log keeps nothing but a copy.
   * Producer ids, epochs and sequences are checked before anything changes (ProducerAppendInfo).
   *
   * `isLent`: the log reads from `records` itself, which nobody may write any more, until it is told to let go of them (`letGoBelow`).
   */
  appendAsLeader(records: Buffer, leaderEpoch: Epoch, now: Timestamp, isLent = false): AppendOutcome {
    return this.state.guarded(() => appendAsLeader(this.state, records, leaderEpoch, now, isLent))
  }

  /** Who has lent what was appended below that offset answers for its memory no longer: it is read from the file from now on. */
  letGoBelow(offset: Offset): void {
    this.state.tail.dropBelow(offset)
  }

  /**
   * Appends batches as the leader (or a quorum) made them: offsets and epochs as given, the first at or above logEndOffset.
   * CRCs are checked; a batch of an epoch above `maxEpoch` and all that follows it are left out; a cut-off last batch is ignored.
   */
  appendAsFollower(records: Buffer, maxEpoch: Epoch): FollowerOutcome {
    return this.state.guarded(() => appendAsFollower(this.state, records, maxEpoch, this.state.ports.clock.wall()))
  }

  /**
   * Before an append that would keep the turn for too long: writes a piece of it, and is called turn after turn until it says true. The same
   * buffer is then appended, or `forgetAhead` called. Nothing is to be seen of it before.
   */
  writeAheadAsLeader(records: Buffer, leaderEpoch: Epoch, now: Timestamp, pieceBytes: number): boolean {
    return this.state.guarded(() => writeAheadAsLeader(this.state, records, leaderEpoch, now, pieceBytes))
  }

  writeAheadAsFollower(records: Buffer, maxEpoch: Epoch, pieceBytes: number): boolean {
    return this.state.guarded(() => writeAheadAsFollower(this.state, records, maxEpoch, this.state.ports.clock.wall(), pieceBytes))
  }

  /** The append does not come. */
  forgetAhead(): void {
    const { state } = this
    if (state.ahead === null || state.closed || state.failure !== null) return
    state.guarded(() => dropAhead(state, state.ports.clock.wall()))
  }

  /**
   * Whole batches from the one that holds `offset`, none that reaches `untilOffset` or beyond. About `maxBytes` at most;
   * with `minOneMessage` the first batch comes whatever its size. At once from the tail in memory, otherwise from the file
   * (rejects with DiskError, CorruptLogError).
   */
  read(offset: Offset, maxBytes: number, untilOffset: Offset, minOneMessage: boolean): ReadOutcome | Promise<ReadOutcome> {
    return read(this.state, { offset, maxBytes, untilOffset, minOneMessage, isToSend: false, isToReplica: false })
  }

  /**
   * As read; what comes may go into one `Connection.write` and nowhere else, for its memory is then used again. `isToReplica`: what is in memory may come as it
   * lies there, and keeps far more memory than it has until it is sent. There are few replicas; a thousand slow consumers would take all there is.
   */
  readToSend(
    offset: Offset,
    maxBytes: number,
    untilOffset: Offset,
    minOneMessage: boolean,
    isToReplica = false,
  ): ReadOutcome | Promise<ReadOutcome> {
    return read(this.state, { offset, maxBytes, untilOffset, minOneMessage, isToSend: true, isToReplica })
  }

  /** What its start found that cannot be: whoever relies on it should fetch it anew. */
  get doubt(): CorruptLogError | null {
    return this.state.doubt
  }

  /** What a read from there to the end could give, at most; Infinity where it would have to be looked for in a file. */
  bytesFrom(offset: Offset): number {
    const { tail } = this.state
    return offset < tail.startOffset ? Infinity : tail.bytesFrom(offset)
  }

  /** Cuts all at and above `offset`; only epochs that begin there when the log ends before it. A DiskError is final: see `failure`. */
  truncateTo(offset: Offset): void {
    if (offset < this.state.end) this.state.ports.disk.descriptors.checkAvailable(this.directory)
    this.truncate(() => truncateTo(this.state, offset))
  }

  /** Drops everything; the log is empty and starts at `offset`. A DiskError is final: see `failure`. */
  truncateFullyAndStartAt(offset: Offset): void {
    this.state.ports.disk.descriptors.checkAvailable(this.directory)
    this.truncate(() => truncateFullyAndStartAt(this.state, offset))
  }

  private truncate(work: () => void): void {
    const { state } = this
    state.guarded(() => state.wholly(() => state.ports.disk.descriptors.waitingIfShort(work)))
  }

  /** LeaderEpochFileCache.endOffsetFor */
  endOffsetForEpoch(epoch: Epoch): EpochEnd {
    return this.state.epochs.endOffsetFor(epoch, this.state.end)
  }

  /** The epoch under which the batch that holds `offset` was (or would be) appended; -1 when unknown. */
  epochForOffset(offset: Offset): Epoch {
    return this.state.epochs.epochForOffset(offset)
  }

  /** A new leader notes where its epoch begins, before it serves. Later epochs, and those that begin there or later, are dropped. */
  assignEpochStart(epoch: Epoch, startOffset: Offset): void {
    this.state.epochs.assign(epoch, startOffset)
  }

  /** The first record whose timestamp is at or after `timestamp`; null when there is none. */
  offsetForTimestamp(timestamp: Int64): Promise<TimestampedOffset | null> {
    return findTimestamp(this.state, timestamp)
  }

  /** The first record with the greatest timestamp; null when the log is empty. */
  offsetOfMaxTimestamp(): Promise<TimestampedOffset | null> {
    return findMaxTimestamp(this.state)
  }

  /** DeleteRecords, a follower's learning of it, a snapshot: whole segments below go. False when it is not an advance. At most logEndOffset. */
  advanceLogStartOffset(offset: Offset): boolean {
    return this.state.guarded(() => advanceLogStart(this.state, offset))
  }

  /** Deletes whole segments that retention.ms, retention.bytes or the log start allow, below `highWatermark`. Returns how many. */
  deleteOldSegments(highWatermark: Offset, now: Timestamp): number {
    return this.state.guarded(() => deleteOldSegments(this.state, highWatermark, now))
  }

  /** What a cleaning would do now; null for a log that is not compacted, or that is not served. `committed` is the high watermark. Throws DiskError. */
  planCleaning(committed: Offset, now: Timestamp): CleaningPlan | null {
    const { state } = this
    if (!state.config.cleanupCompact || state.closed || state.failure !== null) return null
    return planCleaning(state, committed, now)
  }

  /**
   * Cleans the log once: of each key the last record stays. Everything else may be done with the log meanwhile; a truncation, a deletion, and a
   * rise of the log start that takes segments away end the cleaning. Only one at a time.
   */
  clean(means: CleaningMeans, committed: Offset, now: Timestamp): Promise<CleaningOutcome> {
    return cleanLog(this.state, means, committed, now)
  }

  /** Reads and checks every batch, and every other file. Only one at a time. Rejects with DiskError. */
  async scrub(means: ScrubbingMeans): Promise<Scrubbed> {
    await mendSideFiles(this.state, this.id, () => means.pause(0))
    return scrubLog(this.state, means)
  }

  /** Something may have been taken out of what it was copied from, below `offset`: gaps between batches mean nothing. Before the first is copied. */
  noteCleanedSource(offset: Offset): void {
    this.state.cleanedOffset ??= offset
  }

  /** Below it the log was cleaned: what cleaner-offset-checkpoint may say. Null: never. */
  get cleanedOffset(): Offset | null {
    return this.state.cleanedOffset
  }

  /** Closes the active segment, if it has records, and starts a new one at the log end. */
  roll(now: Timestamp): void {
    this.state.guarded(() => roll(this.state, this.state.end, now))
  }

  /** fdatasync of all that is not known to be durable, then advances the recovery point. A failure is final: see `failure`. */
  flush(scope: 'all' | 'records' = 'all'): Promise<void> {
    return flush(this.state, scope)
  }

  /** As flush, only up to the active segment: what a roll leaves to do. */
  flushRolled(): Promise<void> {
    return flush(this.state, 'rolled')
  }

  /** As flush, blocking: for the metadata quorum. */
  flushNow(): void {
    this.state.ports.disk.descriptors.waitingIfShort(() => flushNow(this.state))
  }

  /** Brings leader-epoch-checkpoint up to date without waiting for the disk; not for a log that never held anything. */
  saveEpochs(): void {
    if (this.state.end > 0) this.state.saveEpochs()
  }

  /** Forgets producers that were silent too long; `expirationMs` where it has changed since the log was opened. */
  expireProducers(now: Timestamp, expirationMs?: Millis): void {
    this.state.producers.expire(now, expirationMs)
  }

  hasProducer(producerId: number): boolean {
    return this.state.producers.entry(producerId) !== undefined
  }

  describeProducers(): readonly ProducerDescription[] {
    return this.state.producers.describe()
  }

  /** Writes what a clean start trusts (indexes, epochs, producer snapshot), durably, and closes the files. */
  async close(): Promise<void> {
    const { state } = this
    if (state.closed) return
    state.checkUsable()
    state.guarded(() => state.cutAhead())
    if (state.active.size > 0) state.active.finishIndexes()
    if (state.end > 0 && state.snapshots.latest !== state.end) this.writeSnapshot()
    this.saveEpochs()
    await flush(state, 'close')
    this.letGo()
  }

  /** It only saves the next start some reading: where there is no room it goes without. */
  private writeSnapshot(): void {
    const { snapshots, end, producers } = this.state
    try {
      snapshots.write(end, producers.list())
    } catch (error) {
      if (!isOutOfSpace(error)) throw error
    }
  }

  /** The directory failed elsewhere: nothing more is written here, nothing is synced (S-6). `onFailure` is not told. */
  distrust(error: DiskError): void {
    this.state.failure ??= error
  }

  /** Closes without writing anything, as after a failure. */
  abandon(): void {
    if (!this.state.closed) this.letGo()
  }

  /**
   * Takes the place of `current`, of which it is a copy in another log directory, under the partition's own name in its own. Nothing else may
   * be done with it before or after, but by the log that is returned; `current` is closed, its files stay as they are. See `succeed`. Throws DiskError,
   * with nothing changed.
   */
  succeed(current: PartitionLog, directory: string): PartitionLog {
    const state = succeed(this.state, current.state, directory)
    this.abandon()
    current.abandon()
    current.state.successor = state
    return new PartitionLog(state, this.id)
  }

  /** What is done with the log now, a flush, ends before another may have its files. */
  get isFlushing(): boolean {
    return this.state.flushes.size > 0
  }

  /** Renames the directory to its `-delete` name and returns that path, which `Disk.discardTree` may remove. */
  deleteOnDisk(): string {
    this.abandon()
    const doomed = renamedPath(this.directory, this.state.ports.clock.wall(), '-delete')
    this.state.ports.disk.rename(this.directory, doomed)
    return doomed
  }

  /** Renames the directory to a `-stray` name, which is kept for whoever wants to look at it; the log is closed. Throws DiskError. */
  setAsideOnDisk(): void {
    this.abandon()
    setAsideOnDisk(this.state.ports, this.directory)
  }

  describe(): Record<string, unknown> {
    const { state } = this
    return {
      partition: this.name,
      start: state.start,
      end: state.end,
      flushed: state.durable,
      bytes: totalBytes(state),
      segments: state.segments.map((segment) => segment.baseOffset),
      epochs: state.epochs.list(),
      producers: state.producers.size,
    }
  }

  private letGo(): void {
    this.state.closed = true
    this.state.forgetReads()
    this.state.tail.clear()
    for (const segment of this.state.segments) segment.close()
  }
}

/** A directory without its partition.metadata would be taken for another topic's, so a lack of descriptors must not separate the two. */
function createDirectory(ports: LogPorts, options: PartitionLogOptions): Uuid | null {
  const { disk } = ports
  disk.descriptors.checkAvailable(options.directory)
  disk.makeDirectory(options.directory)
  return disk.descriptors.waitingIfShort(() => settleTopicId(ports, options, true))
}

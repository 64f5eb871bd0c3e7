import { notableDelayMs } from '../../base/adaptive-timeout.ts'
import { assert } from '../../base/assert.ts'
import type { Clock, Disk, Log } from '../../base/ports.ts'
import { type Epoch, type Millis, NO_NODE, type NodeId, type Offset } from '../../base/units.ts'
import { EMPTY_LOG, type LogOutline, type OffsetAndEpoch } from '../raft/log-shape.ts'
import type { DurableState, LogLoss, RaftEffect, WriteId } from '../raft/messages.ts'
import type { RaftOptions } from '../raft/roles.ts'
import type { SurveyOptions } from '../raft/voter-survey.ts'
import type { VoterSet } from '../raft/voters.ts'
import { hasBooted, recordBoot } from './boot-marker.ts'
import { controlBatch, dataBatch, leaderChangeBatch } from './metadata-batch.ts'
import { DurablePoint, durablePointFileName } from './durable-point.ts'
import { readSurveyWaitMs, removeFormattedMarker, writeFormattedMarker } from './formatted-marker.ts'
import { discardLog, isCorruption, MetadataLog, MetadataLogError, metadataTopic } from './metadata-log.ts'
import { formatQuorumState, quorumStateFileName, readQuorumState } from './quorum-state.ts'
import type { RaftNodeOptions } from './raft-node-options.ts'
import type { InboundResponse } from './raft-wire.ts'
import { checkNoSecondQuorum } from './second-quorum.ts'
import { dynamicQuorumRecords, encodeVoters } from './voters-record.ts'

export interface StoragePorts {
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Log
}

export interface StorageEvents {
  /** This write and all earlier ones are durable. A later write may already have been reported. */
  onPersisted(write: WriteId): void
  /** The writes of one event-loop iteration blocked the thread for this long. */
  onBlocked(blockedMs: Millis): void
  /** An fsync failed, so the storage must not be used any more. */
  onError(error: unknown): void
}

type WriteEffect = Extract<RaftEffect, { readonly write: number }>

function onlyVoterAdvice(directory: string): string {
  return (
    `This is the only voter, so no other node has the corrupt records. Nothing was truncated; restore ${directory} from a backup. To keep only ` +
    `the records before the corruption and lose all later metadata changes, remove ${durablePointFileName} from that directory`
  )
}

const appends: ReadonlySet<WriteEffect['kind']> = new Set(['append', 'appendLeaderChange', 'appendFetched'])
const segmentBytesDefault = 1024 * 1024 * 1024

/**
 * Stores the log and `quorum-state`. A write from the Raft machine is in the page cache when `write` returns. At the end of the event-loop
 * iteration, all its writes are made durable together, with one fdatasync of the log first.
 *
 * 1. Appends are fsynced in the thread pool, one fsync at a time, so a voter with a busy disk keeps exchanging messages.
 * 2. An iteration that voted, changed the epoch or truncated the log ends with a blocking fsync, which also covers the appends in flight.
 *    Blocking costs little, because the machine can send almost nothing until that write is durable.
 */
export class QuorumStorage {
  /** Null for an observer, whose log is in memory only. */
  readonly directory: string | null
  log: MetadataLog
  state: DurableState = { epoch: 0, leaderId: NO_NODE, voted: null }
  private readonly ports: StoragePorts
  private readonly options: RaftNodeOptions
  private readonly events: StorageEvents
  private point: DurablePoint | null = null
  private lastWrite = 0
  private isFlushScheduled = false
  private hasOnlyAppended = true
  private isFlushing = false
  private stopped = false
  private unwrittenState: DurableState | null = null
  /** The last known voters of a dynamic quorum. */
  private dynamicVoters: readonly NodeId[] | null = null

  constructor(ports: StoragePorts, options: RaftNodeOptions, events: StorageEvents) {
    this.ports = ports
    this.options = options
    this.events = events
    this.directory = options.directory === null ? null : `${options.directory}/${metadataTopic}-0`
    this.log = MetadataLog.inMemory(ports)
  }

  /** Rejects with DiskError, CorruptLogError, MetadataLogError, QuorumStateError. */
  async open(): Promise<LogOutline> {
    const { directory: parent, checksForLoss = true } = this.options
    if (this.directory === null || parent === null) return EMPTY_LOG
    checkNoSecondQuorum(this.ports.disk, this.directory, checksForLoss)
    if (checksForLoss) this.noteRemovedLog(parent, this.directory)
    await createDirectoryDurably(this.ports.disk, this.directory)
    // The log and its snapshots hold SCRAM credentials and dynamic passwords.
    this.ports.disk.restrictAccess(this.directory)
    const stored = readQuorumState(this.ports.disk, this.directory)
    this.state = stored.state
    this.dynamicVoters = stored.dynamicVoters
    const { point, isReadable } = DurablePoint.open(this.ports.disk, this.directory)
    this.point = point
    const { log, outline } = await this.openLog(this.directory, point)
    this.log = log
    if (!isReadable) this.assumeLoss(point, outline)
    // A survey needs the voters. In a dynamic quorum they were lost with the log, while the directory id still gives this node a vote.
    const knowsVoters = this.options.voters.length > 0 || log.votersRecords().length > 0
    if (checksForLoss && !knowsVoters && readSurveyWaitMs(this.ports.disk, parent) !== null)
      point.recordLoss(point.loss ?? { endOffset: 0, epoch: 0 })
    return outline
  }

  /** A controller whose log has been removed from its formatted directory is treated as newly formatted. */
  private noteRemovedLog(parent: string, directory: string): void {
    const { disk, log } = this.ports
    if (!hasBooted(disk, parent) || [durablePointFileName, quorumStateFileName].some((name) => disk.exists(`${directory}/${name}`))) return
    writeFormattedMarker(disk, parent, 'automatic')
    const message = `${directory} is missing or empty, although this controller has run before. It fetches the log from the other voters.`
    log.write('warn', 'metadata-log-missing', message)
  }

  /** Describes the acknowledged records that this voter has lost; null if it has lost none. */
  get loss(): LogLoss | null {
    return this.point?.loss ?? null
  }

  /** The stored inputs of the checks for lost metadata (decision 0077). Throws DiskError. */
  lossChecks(): Pick<RaftOptions, 'survey' | 'committedBeforeStart'> {
    const { directory, checksForLoss = true } = this.options
    if (directory === null) return {}
    if (checksForLoss) return { survey: this.surveyOptions(directory), committedBeforeStart: this.point?.committed ?? 0 }
    this.endSurvey()
    return {}
  }

  /** The offset below which the fetched snapshot lacks records that this voter has committed, or null. Throws DiskError. */
  committedEndLackedBy(snapshotId: OffsetAndEpoch): Offset | null {
    return this.options.checksForLoss === false ? null : this.log.committedEndLackedBy(snapshotId, this.point?.latestCommitted ?? 0)
  }

  private surveyOptions(directory: string): SurveyOptions | null {
    const { rebootWaitMs = 0, voters } = this.options
    const hasRebooted = rebootWaitMs > 0 && voters.length !== 1 && recordBoot(this.ports.disk, directory)
    const waitMs = readSurveyWaitMs(this.ports.disk, directory)
    if (waitMs !== null) return { isFormatted: true, waitMs }
    return hasRebooted ? { isFormatted: false, waitMs: rebootWaitMs } : null
  }

  /** Throws DiskError. */
  endSurvey(): void {
    if (this.options.directory !== null) removeFormattedMarker(this.ports.disk, this.options.directory)
  }

  onHighWatermark(offset: Offset): void {
    this.point?.onHighWatermark(offset)
  }

  /** Without its log, a node falls back to `controller.quorum.voters`, so a single entry there always counts as the only voter. */
  private get hasOtherVoters(): boolean {
    return this.options.voters.length !== 1 && this.voterIds.some((id) => id !== this.options.nodeId)
  }

  private get voterIds(): readonly NodeId[] {
    return this.dynamicVoters ?? this.options.voters.map(({ id }) => id)
  }

  /** Records the voters of a dynamic quorum in `quorum-state`, together with the write that changed them. */
  onDynamicVoters({ voters }: VoterSet): void {
    // A log that is being fetched again replays old voter sets, which may name only this node. It must not pass for the sole voter then.
    const kept = this.loss === null ? [] : (this.dynamicVoters ?? [])
    const ids = [...new Set([...kept, ...voters.map(({ id }) => id)])]
    if (this.directory === null || ids.join() === this.dynamicVoters?.join()) return
    this.dynamicVoters = ids
    this.unwrittenState ??= this.state
    this.hasOnlyAppended = false
    this.scheduleFlush()
  }

  /** Called when the log contains all committed records again. Throws DiskError. */
  restored(): void {
    this.point?.restored()
    this.ports.log.write(
      'warn',
      'metadata-log-restored',
      `${this.directory} contains all committed records again. This voter may become leader`,
    )
  }

  /**
   * Discards a corrupt log and fetches it again, because the remainder must not be mistaken for the whole log. Until the log is restored,
   * this node does not become leader and does not vote for a candidate that may lack the lost records (`LogLoss`). A single voter cannot
   * fetch the log from anywhere, so it keeps the files and fails.
   */
  private async openLog(directory: string, point: DurablePoint) {
    const open = () => MetadataLog.onDisk(this.ports, directory, this.options.segmentBytes ?? segmentBytesDefault, point)
    try {
      return await open()
    } catch (error) {
      if (!isCorruption(error)) throw error
      if (!this.hasOtherVoters) throw new MetadataLogError(`${error.message}. ${onlyVoterAdvice(directory)}`)
      const { message } = error
      this.ports.log.write(
        'error',
        'metadata-log-rotten',
        `${directory}: ${message}. The metadata log is corrupt and will be fetched again. This voter cannot become leader until then`,
      )
      point.recordLoss(point.loss ?? { endOffset: point.offset, epoch: this.state.epoch })
      discardLog(this.ports.disk, directory)
      return open()
    }
  }

  /** The corrupt file may have recorded a loss, so assume that it did. */
  private assumeLoss(point: DurablePoint, { endOffset }: LogOutline): void {
    this.ports.log.write('error', 'durable-point-unreadable', `${this.directory}: ${durablePointFileName} is corrupt`)
    if (this.hasOtherVoters) point.recordLoss({ endOffset, epoch: this.state.epoch })
  }

  /** `proposed` holds the values of a local append, and `inbound` the response that carried fetched data. Throws DiskError. */
  write(effect: WriteEffect, proposed: readonly Buffer[], inbound: InboundResponse | null): void {
    switch (effect.kind) {
      case 'persistState':
        this.unwrittenState = effect.state
        break
      case 'append':
        this.log.append(dataBatch(this.stamp(effect.baseOffset, effect.epoch), proposed), effect.epoch)
        break
      case 'appendLeaderChange':
        this.log.append(this.leaderChange(effect), effect.epoch)
        break
      case 'appendVoters': {
        const records = effect.withVersion ? dynamicQuorumRecords(effect.voters) : [encodeVoters(effect.voters)]
        this.log.append(controlBatch(this.stamp(effect.baseOffset, effect.epoch), records), effect.epoch)
        break
      }
      case 'appendFetched':
        this.appendFetched(effect.endOffset, inbound)
        break
      case 'truncate':
        this.log.truncate(effect.endOffset)
        break
      case 'installSnapshot':
        // Rewriting `quorum-state` fsyncs the directory, which also makes the snapshot's name durable.
        this.log.install(effect.snapshotId, () => this.writeState(this.unwrittenState ?? this.state))
        break
    }
    this.hasOnlyAppended &&= appends.has(effect.kind)
    this.lastWrite = effect.write
    this.scheduleFlush()
  }

  private appendFetched(endOffset: Offset, inbound: InboundResponse | null): void {
    const taken = (inbound?.batches ?? []).filter((batch) => batch.header.lastOffset < endOffset)
    const last = taken.at(-1)
    assert(last !== undefined, 'the response contains the fetched batches')
    // Copy the batches: they are views that would keep the whole received frame in memory.
    this.log.append(Buffer.concat(taken.map((batch) => batch.bytes)), last.header.leaderEpoch)
  }

  private leaderChange(effect: Extract<RaftEffect, { kind: 'appendLeaderChange' }>): Buffer {
    const voters = effect.voters.map((voter) => ({ voterId: voter.id }))
    const grantingVoters = effect.granting.map((voter) => ({ voterId: voter.id }))
    const message = { version: 0, leaderId: this.options.nodeId, voters, grantingVoters }
    return leaderChangeBatch(this.stamp(effect.offset, effect.epoch), message, dynamicQuorumRecords(effect.bootstrapVoters))
  }

  private stamp(baseOffset: Offset, epoch: Epoch) {
    return { baseOffset, epoch, timestamp: this.ports.clock.wall() }
  }

  private scheduleFlush(): void {
    if (this.isFlushScheduled) return
    this.isFlushScheduled = true
    this.ports.clock.endOfIteration(() => {
      this.isFlushScheduled = false
      if (this.stopped) return
      if (this.directory === null || !this.hasOnlyAppended) this.flushNow()
      else if (!this.isFlushing) void this.flush()
    })
  }

  private async flush(): Promise<void> {
    const write = this.lastWrite
    this.isFlushing = true
    try {
      await this.log.flush()
    } catch (error) {
      return this.stopped ? undefined : this.events.onError(error)
    } finally {
      this.isFlushing = false
    }
    if (this.lastWrite > write) this.scheduleFlush()
    this.events.onPersisted(write)
  }

  private flushNow(): void {
    const startedAt = this.ports.clock.mono()
    try {
      this.log.flushNow()
      if (this.unwrittenState !== null) this.writeState(this.unwrittenState)
    } catch (error) {
      return this.events.onError(error)
    }
    this.hasOnlyAppended = true
    const write = this.lastWrite
    const blockedMs = this.ports.clock.mono() - startedAt
    if (blockedMs >= notableDelayMs) this.events.onBlocked(blockedMs)
    this.events.onPersisted(write)
  }

  /** Starts no more fsyncs, and ignores one that fails because the log was closed. */
  stop(): void {
    this.stopped = true
  }

  private writeState(state: DurableState): void {
    this.state = state
    this.unwrittenState = null
    if (this.directory === null) return
    const voters = { ids: this.voterIds, isDynamic: this.dynamicVoters !== null, localId: this.options.nodeId }
    this.ports.disk.replaceSmallSync(`${this.directory}/${quorumStateFileName}`, formatQuorumState(state, voters))
  }
}

/** Creates the directory and any missing parents, and fsyncs their directory entries. */
async function createDirectoryDurably(disk: Disk, directory: string): Promise<void> {
  const parent = parentOf(directory)
  if (parent === directory || disk.exists(directory)) return
  await createDirectoryDurably(disk, parent)
  disk.makeDirectory(directory)
  await disk.syncDirectory(parent)
}

function parentOf(path: string): string {
  const slash = path.lastIndexOf('/')
  return slash < 0 ? '.' : slash === 0 ? '/' : path.slice(0, slash)
}

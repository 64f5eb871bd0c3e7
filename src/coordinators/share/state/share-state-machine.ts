import { withOwnBytes } from '../../../base/own-bytes.ts'
import { bisect, sum } from '../../../base/lists.ts'
import type { Decision, Ticket } from '../../../base/machine.ts'
import type { QueueRateLimit } from '../../../config/queue-rate-limit.ts'
import { type Epoch, type Millis, NEVER, NO_EPOCH, NO_OFFSET, type Offset, type Timestamp, type Uuid } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { outcomeBytesOf, outcomeCountsField, withOutcomes } from '../../../protocol/queues/outcome-fields.ts'
import type { HostedStateMachine } from '../../../base/state-machine/state-machine-host.ts'
import {
  failureReply,
  type PermitCommand,
  type ShareStateCommand,
  type ShareStateReply,
  type ShareStateRequest,
  successReply,
} from './commands.ts'
import { finishedBatchOf } from './finished-batches.ts'
import { assertMovesForward, classifyInitialization, type StoredEpochs } from './initialization.ts'
import { RateBudget, rateBudgetBytesMax, rateBudgetField, type StoredBudget, withBudgetOf } from './rate-budget.ts'
import { type ShareSnapshot, type ShareStateChange, type ShareStateRecord, shareStateRecordBytesMax, type ShareUpdate } from './records.ts'
import {
  coordinatorKeyOf,
  isFenced,
  type SharePartitionKey,
  type StateBatch,
  type StateInitialization,
  type StateWrite,
} from './share-state.ts'
import { combineBatches, normalizeBatches } from './state-batches.ts'
import { compareStateVersions, noStateVersion, type StateVersion, stateVersionOf, stateVersionTag } from './state-version.ts'
import { type LogEpochs, logEpochsBytesMax, logEpochsOf, logEpochsTag } from './log-epochs.ts'

export interface ShareStateDeps {
  /** `share.coordinator.snapshot.update.records.per.snapshot` */
  readonly updatesPerSnapshot: number
  /** `share.coordinator.cold.partition.snapshot.interval.ms` */
  readonly coldSnapshotIntervalMs: Millis
  /** A snapshot is also cold, at any age, once this many records follow it. */
  readonly coldSnapshotRecords: number
  /** `max.message.bytes` of `__share_group_state`. */
  batchBytesMax(): number
  wallTime(): Timestamp
  monoTime(): Millis
  rateLimitOf(groupId: string): QueueRateLimit | null
  /** 0 if the topic does not exist. */
  partitionCount(topicId: Uuid): number
  /** The partition's current leader epoch, or -1. */
  leaderEpoch(key: SharePartitionKey): Epoch
}

interface Entry {
  readonly key: SharePartitionKey
  /** The latest snapshot with all later updates applied. */
  state: ShareSnapshot
  /** The base offset of the latest snapshot's batch. */
  readonly snapshotOffset: Offset
  updatesSinceSnapshot: number
}

interface Outcome {
  readonly reply: ShareStateReply
  readonly change?: ShareStateChange
}

/** Room for the batch header, and for the growth of incompressible data under compression. */
const batchOverheadBytes = 128
const compressionOverheadRatio = 1 / 64
/** With many share-partitions, a snapshot turns cold later, so that at most one record in this many is a cold snapshot. */
const recordsPerColdSnapshotMin = 4
/** A record key stores the length of the group id as an int16. */
const groupIdBytesMax = 0x7fff
/** `deliveryCompleteCount` is an int32. */
const completeCountMax = 2 ** 31 - 1

const unknownPartition = refusal(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 'This server does not host this topic-partition.')
const fencedLeader = refusal(ErrorCode.FENCED_LEADER_EPOCH, 'The leader epoch in the request is older than the epoch on the broker.')
const fencedState = refusal(ErrorCode.FENCED_STATE_EPOCH, 'The coordinator rejected the request because the state epoch did not match.')
const invalidOffsets = refusal(ErrorCode.INVALID_REQUEST, 'An offset is out of range, or a state batch ends before its first offset.')

/**
 * The share-partitions of one partition of `__share_group_state` (Kafka's ShareCoordinatorShard).
 *
 *   absent      -> initialized  initialize writes a snapshot
 *   initialized -> initialized  write, or read in a new leader epoch, writes an update; every `updatesPerSnapshot` updates a snapshot
 *                               initialize, with a newer version or no lower state epoch, writes a snapshot that replaces the state
 *   initialized -> absent       delete, or the deletion of the topic, writes a tombstone
 *
 *  1. The leader epoch and the state epoch never decrease, and a request with a lower epoch changes nothing.
 *  2. Between initializations the start offset never decreases, and neither does an offset's pair of delivery count and state. A delayed or
 *     repeated write therefore cannot undo an acknowledgement. Kafka 4.3 lets such a write lower the start offset.
 *  3. Replaying the log from `pruneOffset` gives the same state as replaying all of it.
 *  4. The snapshot of every share-partition fits in one batch.
 *  5. An initialization or deletion with an older version changes nothing, and a write needs the stored version. No request of a deleted
 *     group therefore reaches a new group with the same id.
 */
export class ShareStateMachine implements HostedStateMachine<ShareStateCommand, ShareStateRecord, ShareStateReply> {
  private readonly deps: ShareStateDeps
  /** By coordinator key. */
  private readonly entries = new Map<string, Entry>()
  /** By coordinator key, for the entries whose state has a budget. */
  private readonly budgets = new Map<string, RateBudget>()
  /** The number of entries by topic id. */
  private readonly topics = new Map<Uuid, number>()
  /** The coordinator keys that `wake` deletes if their topic is gone, or else snapshots if they are cold. */
  private readonly backlog = new Set<string>()
  private nextOffset: Offset = 0
  /** The base offset of the last batch that is not a cold snapshot. */
  private lastChangeOffset: Offset = NO_OFFSET

  constructor(deps: ShareStateDeps) {
    this.deps = deps
  }

  get hasDeletedTopics(): boolean {
    for (const topicId of this.topics.keys()) if (this.deps.partitionCount(topicId) === 0) return true
    return false
  }

  expectOffset(next: Offset): void {
    this.nextOffset = next
  }

  decide(_now: Millis, ticket: Ticket, command: ShareStateCommand): Decision<ShareStateRecord, ShareStateReply> {
    const { reply, change } = this.outcomeOf(command)
    return { records: change === undefined ? [] : [{ ...change, batchOffset: this.nextOffset }], replies: [{ to: ticket, reply }] }
  }

  replay(record: ShareStateRecord): void {
    const { key, batchOffset } = record
    const id = coordinatorKeyOf(key)
    const entry = this.entries.get(id)
    const isColdSnapshot = record.type === 'snapshot' && record.value?.createTimestamp !== record.value?.writeTimestamp
    if (!isColdSnapshot) this.lastChangeOffset = batchOffset
    if (record.type === 'update' && entry !== undefined) {
      entry.state = updated(entry.state, record.value)
      entry.updatesSinceSnapshot += 1
    } else if (record.value === null) {
      if (this.entries.delete(id)) this.countTopic(key.topicId, -1)
    } else {
      // An update without an entry follows a pruned snapshot. A later snapshot or tombstone replaces it.
      const value = { stateEpoch: 0, createTimestamp: 0, writeTimestamp: 0, ...record.value }
      if (entry === undefined) this.countTopic(key.topicId, 1)
      this.entries.set(id, {
        key,
        state: withOwnBytes(replaced(entry?.state, value)),
        snapshotOffset: batchOffset,
        updatesSinceSnapshot: 0,
      })
    }
    const stored = record.value && rateBudgetField.read(record.value)
    if (stored !== null) {
      const budget = this.budgets.get(id) ?? new RateBudget()
      budget.replay(stored, this.deps.rateLimitOf(key.groupId), this.deps.monoTime())
      this.budgets.set(id, budget)
    } else if (record.type === 'snapshot') this.budgets.delete(id)
  }

  wakeAt(): Millis {
    let at = this.backlog.size > 0 ? 0 : NEVER
    for (const { checkpointAt } of this.budgets.values()) at = Math.min(at, checkpointAt)
    return at
  }

  /** Writes one budget's checkpoint, or else one batch of the backlog. */
  wake(): Decision<ShareStateRecord, ShareStateReply> {
    const checkpoint = this.dueCheckpoint()
    if (checkpoint !== null) return { records: [{ ...checkpoint, batchOffset: this.nextOffset }], replies: [] }
    const records: ShareStateRecord[] = []
    let bytesLeft = this.recordBytesMax()
    for (const id of this.backlog) {
      const change = this.backgroundChange(this.entries.get(id))
      if (change !== null) {
        bytesLeft -= shareStateRecordBytesMax(change.key, change.value?.stateBatches.length ?? 0)
        if (logEpochsOf(change.value ?? {}) !== undefined) bytesLeft -= logEpochsBytesMax
        bytesLeft -= this.budgetBytesOf(change.key) + outcomeBytesOf(change.value ?? {})
        if (bytesLeft < 0 && records.length > 0) break
        records.push({ ...change, batchOffset: this.nextOffset })
      }
      this.backlog.delete(id)
    }
    return { records, replies: [] }
  }

  private outcomeOf(command: ShareStateCommand): Outcome {
    switch (command.api) {
      case 'acquirePermits':
        return this.acquirePermits(command)
      case 'skipTime':
        for (const budget of this.budgets.values()) budget.skipTime(command.ms)
        return { reply: successReply }
      case 'removeDeletedTopics':
        return this.addToBacklog((entry) => this.isTopicDeleted(entry))
      case 'snapshotColdPartitions':
        return this.addToBacklog((entry) => this.isCold(entry) || this.isTopicDeleted(entry))
      case 'findPruneOffset': {
        let pruneOffset = this.nextOffset
        for (const { snapshotOffset } of this.entries.values()) pruneOffset = Math.min(pruneOffset, snapshotOffset)
        return { reply: { ...successReply, pruneOffset } }
      }
      default:
        return this.handle(command)
    }
  }

  private handle(request: ShareStateRequest): Outcome {
    const { key } = request
    if (key.partition < 0) return refusal(ErrorCode.INVALID_REQUEST, 'The partition id cannot be a negative number.')
    const entry = this.entries.get(coordinatorKeyOf(key))
    switch (request.api) {
      case 'initialize':
        return this.initialize(key, entry?.state, request.state)
      case 'read':
        return entry === undefined ? uninitialized('Read') : this.read(entry, request.leaderEpoch, request.logEpochs)
      case 'write':
        return entry === undefined ? uninitialized('Write') : this.write(entry, request.write)
      case 'delete':
        if (!this.exists(key)) return unknownPartition
        if (entry === undefined) return { reply: successReply }
        if ((orderOf(request.version, entry.state) ?? 0) < 0) return fencedState
        return { reply: successReply, change: { type: 'snapshot', key, value: null } }
      case 'readSummary': {
        if (!this.exists(key)) return unknownPartition
        if (entry === undefined) return { reply: { ...successReply, startOffset: NO_OFFSET } }
        const { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount } = entry.state
        const logEpochs = currentLogEpochsOf(entry.state)
        return { reply: { ...successReply, stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount, ...(logEpochs && { logEpochs }) } }
      }
    }
  }

  private acquirePermits({ key, request }: PermitCommand): Outcome {
    const id = coordinatorKeyOf(key)
    const entry = this.entries.get(id)
    if (entry === undefined) return uninitialized('Write')
    if (request.partition < 0 || !this.exists(request)) return unknownPartition
    if (request.grantId <= 0 || request.closed.some((it) => it.grantId <= 0 || it.used < 0 || it.idleMs < 0))
      return refusal(ErrorCode.INVALID_REQUEST, 'A grant id, a count or a time is out of range.')
    const budget = this.budgets.get(id) ?? new RateBudget()
    const { stored, ...permits } = budget.decide(request, this.deps.rateLimitOf(key.groupId), this.deps.monoTime())
    return { reply: { ...successReply, permits }, ...(stored && { change: this.budgetChangeOf(entry, stored) }) }
  }

  private dueCheckpoint(): ShareStateChange | null {
    const now = this.deps.monoTime()
    for (const [id, budget] of this.budgets) {
      const entry = budget.checkpointAt <= now ? this.entries.get(id) : undefined
      if (entry !== undefined) return this.budgetChangeOf(entry, budget.checkpoint(this.deps.rateLimitOf(entry.key.groupId), now))
    }
    return null
  }

  /** For Kafka, which skips the field, the record changes nothing. */
  private budgetChangeOf(entry: Entry, budget: StoredBudget): ShareStateChange {
    const { snapshotEpoch, leaderEpoch, startOffset, deliveryCompleteCount } = entry.state
    const unchanged = { snapshotEpoch, leaderEpoch, startOffset, deliveryCompleteCount, stateBatches: [] }
    return this.changeOf(entry, { ...unchanged, ...rateBudgetField.write(budget) })
  }

  private budgetBytesOf(key: SharePartitionKey): number {
    return this.budgets.size > 0 && this.budgets.has(coordinatorKeyOf(key)) ? rateBudgetBytesMax : 0
  }

  private initialize(key: SharePartitionKey, old: ShareSnapshot | undefined, request: StateInitialization): Outcome {
    const { stateEpoch, startOffset, version } = request
    const finished = startOffset === NO_OFFSET ? [] : (request.finished ?? []).map(finishedBatchOf)
    const stored = old === undefined ? null : storedEpochsOf(old)
    const situation = classifyInitialization({
      stored,
      request: { version, stateEpoch, startOffset, leaderEpoch: senderEpochOf(request) ?? NO_EPOCH },
      partitionExists: this.exists(key),
      hasValidOffsets: hasValidOffsets({ startOffset, stateBatches: finished }),
      groupIdFits: Buffer.byteLength(key.groupId) <= groupIdBytesMax,
    })
    switch (situation) {
      case 'older-version':
      case 'older-state-epoch':
        return fencedState
      case 'older-leader':
        return fencedLeader
      case 'unknown-partition':
        return unknownPartition
      case 'invalid-offsets':
        return invalidOffsets
      case 'long-group-id':
        return refusal(ErrorCode.INVALID_REQUEST, `The group id is longer than ${groupIdBytesMax} bytes.`)
      case 'duplicate':
        return { reply: successReply }
      case 'first':
      case 'newer-version':
      case 'unordered': {
        const value = this.initialState(key, old, request, finished)
        if (stored !== null) assertMovesForward(stored, { ...value, version: stateVersionOf(value) })
        return { reply: successReply, change: this.snapshotOf(key, value) }
      }
    }
  }

  /** The old state passes on only its epochs and its rate budget. */
  private initialState(
    key: SharePartitionKey,
    old: ShareSnapshot | undefined,
    request: StateInitialization,
    finished: readonly StateBatch[],
  ): ShareSnapshot {
    const { stateEpoch, startOffset, version } = request
    const now = this.deps.wallTime()
    const stateBatches = this.fitting(key, normalizeBatches(finished, startOffset))
    const completeCount = sum(stateBatches, (it) => it.lastOffset - it.firstOffset + 1)
    return replaced(old, {
      snapshotEpoch: old === undefined ? 0 : nextEpoch(old.snapshotEpoch),
      stateEpoch,
      // A lower epoch would tell the leader that the start offset is from before an unclean election or a metadata recovery.
      leaderEpoch: Math.max(0, senderEpochOf(request) ?? this.deps.leaderEpoch(key)),
      startOffset,
      deliveryCompleteCount: startOffset === NO_OFFSET ? -1 : Math.min(completeCount, completeCountMax),
      createTimestamp: now,
      writeTimestamp: now,
      stateBatches,
      ...logEpochsTag(request.logEpochs ?? logEpochsOf(old ?? {}), withBudgetOf(old ?? {}, stateVersionTag(version))),
    })
  }

  /** The first batches that fit in a snapshot, with space for a later batch in each gap between them. */
  private fitting(key: SharePartitionKey, batches: readonly StateBatch[]): readonly StateBatch[] {
    const count = bisect(batches.length, (at) => shareStateRecordBytesMax(key, 2 * (at + 1)) <= this.recordBytesMax())
    return batches.slice(0, count)
  }

  private read(entry: Entry, leaderEpoch: Epoch, logEpochs: LogEpochs | undefined): Outcome {
    const { state } = entry
    if (isFenced(leaderEpoch, state.leaderEpoch)) return fencedLeader
    if (!this.exists(entry.key)) return unknownPartition
    const { stateEpoch, startOffset, stateBatches, snapshotEpoch, deliveryCompleteCount } = state
    const version = stateVersionOf(state)
    const outcomes = outcomeCountsField.read(state)
    const reply = { ...successReply, stateEpoch, startOffset, stateBatches, ...(version && { version }), ...(outcomes && { outcomes }) }
    // An initialization has raised the leader epoch without them. A single epoch says no more than the leader epoch does.
    const addsLogEpochs = leaderEpoch === state.leaderEpoch && (logEpochs?.length ?? 0) > 1 && currentLogEpochsOf(state) === undefined
    if (leaderEpoch <= state.leaderEpoch && !addsLogEpochs) return { reply }
    const update = { snapshotEpoch, leaderEpoch, startOffset, deliveryCompleteCount, stateBatches: [], ...logEpochsTag(logEpochs) }
    return { reply, change: this.changeOf(entry, update) }
  }

  private write(entry: Entry, write: StateWrite): Outcome {
    const { key, state } = entry
    if (isFenced(write.leaderEpoch, state.leaderEpoch)) return fencedLeader
    // A leader writes with the epoch that it read. Kafka accepts a higher one, which belongs to a deleted group with the same id.
    if (write.stateEpoch !== NO_EPOCH && write.stateEpoch !== state.stateEpoch) return fencedState
    if (write.version !== undefined && orderOf(write.version, state) !== 0) return fencedState
    if (!this.exists(key)) return unknownPartition
    if (!hasValidOffsets(write)) return invalidOffsets
    const progress = write.startOffset - state.startOffset || write.deliveryCompleteCount - state.deliveryCompleteCount
    const isOutdated = progress < 0
    const { startOffset, deliveryCompleteCount } = isOutdated ? state : write
    const stateBatches = normalizeBatches(write.stateBatches, Math.max(startOffset, state.startOffset))
    const update = {
      snapshotEpoch: state.snapshotEpoch,
      leaderEpoch: state.leaderEpoch,
      startOffset,
      deliveryCompleteCount,
      stateBatches,
      ...withOutcomes(isOutdated ? undefined : write.outcomes),
    }
    if (!this.fits(entry, update))
      return refusal(ErrorCode.UNKNOWN_SERVER_ERROR, 'The state would exceed max.message.bytes of __share_group_state.')
    return { reply: successReply, change: this.changeOf(entry, update) }
  }

  private fits({ key, state }: Entry, update: ShareUpdate): boolean {
    const fieldBytes = this.budgetBytesOf(key) + (outcomeBytesOf(update) || outcomeBytesOf(state))
    const fits = (batchCount: number): boolean => shareStateRecordBytesMax(key, batchCount) + fieldBytes <= this.recordBytesMax()
    // Each batch adds at most two boundaries. The bound spares ordinary writes a second combination.
    if (fits(2 * (state.stateBatches.length + update.stateBatches.length))) return true
    return fits(update.stateBatches.length) && fits(updated(state, update).stateBatches.length)
  }

  private changeOf({ key, state, updatesSinceSnapshot }: Entry, update: ShareUpdate): ShareStateChange {
    if (updatesSinceSnapshot < this.deps.updatesPerSnapshot) return { type: 'update', key, value: update }
    const now = this.deps.wallTime()
    const snapshotEpoch = nextEpoch(state.snapshotEpoch)
    return this.snapshotOf(key, { ...updated(state, update), snapshotEpoch, createTimestamp: now, writeTimestamp: now })
  }

  /** A state at the size limit loses its log epochs, which can only cost repeats after an unclean election. */
  private snapshotOf(key: SharePartitionKey, value: ShareSnapshot): ShareStateChange {
    const fieldBytes = logEpochsBytesMax + this.budgetBytesOf(key) + outcomeBytesOf(value)
    const isFull = shareStateRecordBytesMax(key, value.stateBatches.length) + fieldBytes > this.recordBytesMax()
    return { type: 'snapshot', key, value: isFull && logEpochsOf(value) !== undefined ? { ...value, ...logEpochsTag([], value) } : value }
  }

  private addToBacklog(isDue: (entry: Entry) => boolean): Outcome {
    for (const [id, entry] of this.entries) if (isDue(entry)) this.backlog.add(id)
    return { reply: successReply }
  }

  private backgroundChange(entry: Entry | undefined): ShareStateChange | null {
    if (entry === undefined) return null
    const { key, state } = entry
    if (this.isTopicDeleted(entry)) return { type: 'snapshot', key, value: null }
    if (!this.isCold(entry)) return null
    return this.snapshotOf(key, { ...state, snapshotEpoch: nextEpoch(state.snapshotEpoch), writeTimestamp: this.deps.wallTime() })
  }

  /** A snapshot that only other cold snapshots follow is not rewritten, so an idle log stops growing. */
  private isCold({ state, snapshotOffset }: Entry): boolean {
    if (snapshotOffset > this.lastChangeOffset) return false
    const { coldSnapshotRecords, coldSnapshotIntervalMs } = this.deps
    if (this.nextOffset - snapshotOffset >= Math.max(coldSnapshotRecords, recordsPerColdSnapshotMin * this.entries.size)) return true
    return this.deps.wallTime() - state.writeTimestamp >= coldSnapshotIntervalMs
  }

  /**
   * A missing topic is deleted, not new: an earlier coordinator saw the topic before it lost its leadership, and this broker has applied the
   * metadata log beyond that point.
   */
  private isTopicDeleted({ key }: Entry): boolean {
    return this.deps.partitionCount(key.topicId) === 0
  }

  private exists({ topicId, partition }: SharePartitionKey): boolean {
    return partition < this.deps.partitionCount(topicId)
  }

  private recordBytesMax(): number {
    return this.deps.batchBytesMax() * (1 - compressionOverheadRatio) - batchOverheadBytes
  }

  private countTopic(topicId: Uuid, change: number): void {
    const count = (this.topics.get(topicId) ?? 0) + change
    if (count === 0) this.topics.delete(topicId)
    else this.topics.set(topicId, count)
  }
}

function updated(state: ShareSnapshot, update: ShareUpdate): ShareSnapshot {
  const startOffset = update.startOffset === NO_OFFSET ? state.startOffset : update.startOffset
  return {
    ...state,
    ...withOwnBytes(logEpochsTag(logEpochsOf(update), withBudgetOf(update, outcomeCountsField.copy(update, state)))),
    leaderEpoch: Math.max(state.leaderEpoch, update.leaderEpoch),
    startOffset,
    deliveryCompleteCount: update.deliveryCompleteCount,
    stateBatches: combineBatches(state.stateBatches, update.stateBatches, startOffset),
  }
}

/** An offset reset, Kafka and earlier releases raise the leader epoch alone. The state may then describe another log. */
function currentLogEpochsOf(state: ShareSnapshot): LogEpochs | undefined {
  const logEpochs = logEpochsOf(state)
  return logEpochs?.at(-1)?.epoch === state.leaderEpoch ? logEpochs : undefined
}

/** The epochs outlive a snapshot, so that earlier leaders stay fenced. */
function replaced(old: ShareSnapshot | undefined, snapshot: ShareSnapshot): ShareSnapshot {
  return {
    ...snapshot,
    stateEpoch: Math.max(snapshot.stateEpoch, old?.stateEpoch ?? -Infinity),
    leaderEpoch: Math.max(snapshot.leaderEpoch, old?.leaderEpoch ?? -Infinity),
    stateBatches: normalizeBatches(snapshot.stateBatches, snapshot.startOffset),
  }
}

/** Wraps around like a Java int. Nothing compares snapshot epochs. */
function nextEpoch(snapshotEpoch: number): number {
  return (snapshotEpoch + 1) | 0
}

/** Negative if the request is older than the stored state. Null if it has no version, or one without an order. */
function orderOf(version: StateVersion | undefined, state: ShareSnapshot): number | null {
  return version === undefined ? null : compareStateVersions(version, stateVersionOf(state) ?? noStateVersion)
}

function storedEpochsOf(state: ShareSnapshot): StoredEpochs {
  return { version: stateVersionOf(state) ?? noStateVersion, stateEpoch: state.stateEpoch, leaderEpoch: state.leaderEpoch }
}

/** The leader epoch of a partition's leader that resets the state. */
function senderEpochOf(request: StateInitialization): Epoch | undefined {
  return request.logEpochs?.at(-1)?.epoch
}

function isStartOffset(offset: Offset): boolean {
  return offset >= NO_OFFSET && Number.isSafeInteger(offset)
}

function hasValidOffsets({ startOffset, stateBatches }: Pick<StateWrite, 'startOffset' | 'stateBatches'>): boolean {
  return (
    isStartOffset(startOffset) &&
    stateBatches.every((it) => it.firstOffset >= 0 && it.lastOffset >= it.firstOffset && Number.isSafeInteger(it.lastOffset))
  )
}

function uninitialized(operation: 'Read' | 'Write'): Outcome {
  return refusal(ErrorCode.INVALID_REQUEST, `${operation} operation on uninitialized share partition not allowed.`)
}

function refusal(errorCode: ErrorCode, errorMessage: string): Outcome {
  return { reply: failureReply(errorCode, errorMessage) }
}

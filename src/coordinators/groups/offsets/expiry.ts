// The promise: an offset is deleted only if Kafka would delete it (KIP-211). Unless `offsets.retention.minutes` is set, it also stays while
// a consumer could resume from it, or while that is unknown. Only the eviction of an abandoned group overrides that (`memory/eviction.ts`).
import { type Millis, type Timestamp, type Uuid } from '../../../base/units.ts'
import { ClassicGroup } from '../classic/classic-group.ts'
import type { ExpiryCheck, ReadableOffsets } from '../commands.ts'
import type { ExpiryBasis } from '../group.ts'
import { groupBytes } from '../memory/estimates.ts'
import type { AbandonedGroup } from '../memory/eviction.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { Group, GroupsState } from '../state.ts'
import { BatchSpace } from './record-size.ts'
import { offsetTombstone } from './tombstones.ts'
import type { CommittedOffset } from './topic-offsets.ts'

/** Pause between the batches of one cleanup, so that commits and heartbeats go first. */
export const cleanupPauseMs: Millis = 20
const noTimestamp: Timestamp = -1

type LogStartOf = ReadableOffsets['logStartOf']

type Situation =
  /** Kafka would keep it. */
  | 'recent'
  /** Kafka would delete it, but the log may still have the record at this offset, or get it later. */
  | 'readable'
  /** It is readable, but its group must free memory. */
  | 'evicted'
  | 'expired'

interface DatedOffset {
  readonly topic: string
  readonly partition: number
  readonly committed: CommittedOffset
  /** When Kafka would delete it. */
  readonly dueAt: Timestamp
}

/**
 * Deletes expired offsets, and groups without members and offsets (GroupCoordinatorShard.cleanupGroupMetadata). Share groups never expire.
 * Writes one batch, and schedules the remaining groups if the batch is full.
 */
export function expireOffsets(state: GroupsState, result: ResultBuilder, check: ExpiryCheck): void {
  expireIn(state, result, [...state.groups.keys()], check)
}

/** Like `expireOffsets`, for the given groups only. */
export function expireIn(state: GroupsState, result: ResultBuilder, groupIds: readonly string[], check: ExpiryCheck): void {
  const space = new BatchSpace(state.deps.settings.recordBatchBytesMax)
  for (const [i, groupId] of groupIds.entries()) {
    const group = state.groups.get(groupId)
    if (group === undefined || group.type === 'share' || expireGroup(state, result, space, group, check)) continue
    // The records do not fit even in an empty batch, so a retry cannot succeed
    if (result.records.length === 0) continue
    const deadline = { kind: 'offsetsExpiry', groupIds: groupIds.slice(i), check } as const
    state.deadlines.set('offsets/expiry', result.now + cleanupPauseMs, deadline)
    return
  }
}

/** The partitions whose log start offsets decide whether an offset expires. A partition can appear more than once. */
export function* partitionsOfDueOffsets(state: GroupsState, wallTime: Timestamp): Generator<readonly [Uuid, number]> {
  for (const group of state.groups.values()) {
    for (const { topic, partition, dueAt } of offsetsOf(state, group)) {
      const topicId = wallTime >= dueAt ? state.deps.topics.byName(topic)?.id : undefined
      if (topicId !== undefined) yield [topicId, partition]
    }
  }
}

export function* abandonedGroups(state: GroupsState, wallTime: Timestamp, logStartOf: LogStartOf): Generator<AbandonedGroup> {
  for (const group of state.groups.values()) {
    const { groupId } = group
    if (group.type === 'share' || !group.isEmpty || state.offsets.isPendingInGroup(groupId)) continue
    const offsets = [...offsetsOf(state, group)]
    const since = offsets.reduce((latest, it) => Math.max(latest, it.dueAt), 0)
    if (wallTime < since) continue
    const hasReadableOffset = offsets.some((it) => isReadable(state, it, logStartOf))
    yield { groupId, bytes: groupBytes(group, state.offsets), since, hasReadableOffset }
  }
}

/** Returns false if the batch is full. */
function expireGroup(state: GroupsState, result: ResultBuilder, space: BatchSpace, group: Group, check: ExpiryCheck): boolean {
  const { groupId } = group
  let left = state.offsets.isPendingInGroup(groupId)
  let isEvicted = false
  for (const offset of offsetsOf(state, group)) {
    const situation = classify(state, group, offset, check)
    isEvicted ||= situation === 'evicted'
    if (situation === 'recent' || situation === 'readable') left = true
    else if (!write(result, space, [offsetTombstone(groupId, offset.topic, offset.partition)])) return false
  }
  if (isEvicted) state.deps.onEvent?.({ kind: 'evicted', groupId })
  // Deleting the group between the two JoinGroup requests of a new member would invalidate its id, every time if the check interval is short.
  const hasPendingMembers = group instanceof ClassicGroup && group.members.pendingJoin.size > 0
  if (left || !group.isEmpty || hasPendingMembers) return true
  state.deps.movedGroups?.onDeletion(groupId)
  return write(result, space, group.tombstones())
}

function classify(state: GroupsState, group: Group, offset: DatedOffset, { wallTime, readable }: ExpiryCheck): Situation {
  if (wallTime < offset.dueAt) return 'recent'
  if (readable === undefined || !isReadable(state, offset, readable.logStartOf)) return 'expired'
  return group.isEmpty && readable.evictedGroups.has(group.groupId) ? 'evicted' : 'readable'
}

/** Below the log start offset, a consumer applies `auto.offset.reset` as it does without an offset. */
function isReadable({ deps }: GroupsState, { topic, partition, committed }: DatedOffset, logStartOf: LogStartOf): boolean {
  const topicId = deps.topics.byName(topic)?.id
  // The consumer has chosen an explicit expiry time.
  if (topicId === undefined || committed.expireTimestamp !== noTimestamp) return false
  const logStart = logStartOf(topicId, partition)
  return logStart === undefined || committed.offset >= logStart
}

/** An offset is never due while the group subscribes to its topic, or while an open transaction has an offset for its partition. */
function* offsetsOf(state: GroupsState, group: Group): Generator<DatedOffset> {
  const { groupId, expiryBasis: basis } = group
  const { offsetsRetentionMs } = state.deps.settings
  for (const [topic, offsets] of state.offsets.topicsOf(groupId)) {
    const isKept = basis.kind === 'never' || group.isSubscribedTo(topic) || state.deps.keepsOffsets?.(groupId, topic) === true
    for (const [partition, committed] of offsets.entries()) {
      const isInUse = isKept || state.offsets.isPending(groupId, topic, partition)
      yield { topic, partition, committed, dueAt: isInUse ? Infinity : expiresAt(committed, basis, offsetsRetentionMs) }
    }
  }
}

/** `offsets.retention.minutes` after the commit, or after the group became empty if that is later. An explicit expiry time overrides this. */
function expiresAt({ commitTimestamp, expireTimestamp }: CommittedOffset, basis: ExpiryBasis, offsetsRetentionMs: Millis): Timestamp {
  if (expireTimestamp !== noTimestamp) return expireTimestamp
  switch (basis.kind) {
    case 'commit':
      return commitTimestamp + offsetsRetentionMs
    case 'emptySince':
      return Math.max(commitTimestamp, basis.at) + offsetsRetentionMs
    case 'never':
      return Infinity
  }
}

function write(result: ResultBuilder, space: BatchSpace, records: readonly GroupRecord[]): boolean {
  if (!space.take(records)) return false
  for (const record of records) result.write(record)
  return true
}

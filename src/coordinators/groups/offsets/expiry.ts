import type { Millis, Timestamp } from '../../../base/units.ts'
import { ClassicGroup } from '../classic/classic-group.ts'
import type { ExpiryBasis } from '../group.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { Group, GroupsState } from '../state.ts'
import { BatchSpace } from './record-size.ts'
import { offsetTombstone } from './tombstones.ts'
import type { CommittedOffset } from './topic-offsets.ts'

/** Pause between the batches of one cleanup, so that commits and heartbeats go first. */
export const cleanupPauseMs: Millis = 20
const noTimestamp: Timestamp = -1

/**
 * Deletes expired offsets, and groups without members and offsets (KIP-211; GroupCoordinatorShard.cleanupGroupMetadata). An offset expires
 * `offsets.retention.minutes` after its commit, or after the group became empty if that is later. An explicit expiry time in the commit
 * overrides this. An offset does not expire while the group subscribes to its topic, or while an open transaction has an offset for its
 * partition. Share groups never expire.
 *
 * Writes one batch, and schedules the remaining groups if the batch is full.
 */
export function expireOffsets(state: GroupsState, result: ResultBuilder, wallTime: Timestamp): void {
  expireIn(state, result, [...state.groups.keys()], wallTime)
}

/** Like `expireOffsets`, for the given groups only. */
export function expireIn(state: GroupsState, result: ResultBuilder, groupIds: readonly string[], wallTime: Timestamp): void {
  const space = new BatchSpace(state.deps.settings.recordBatchBytesMax)
  for (const [i, groupId] of groupIds.entries()) {
    const group = state.groups.get(groupId)
    if (group === undefined || group.type === 'share' || expireGroup(state, result, space, group, wallTime)) continue
    // The records do not fit even in an empty batch, so a retry cannot succeed
    if (result.records.length === 0) continue
    const deadline = { kind: 'offsetsExpiry', groupIds: groupIds.slice(i), wallTime } as const
    state.deadlines.set('offsets/expiry', result.now + cleanupPauseMs, deadline)
    return
  }
}

/** Returns false if the batch is full. */
function expireGroup(state: GroupsState, result: ResultBuilder, space: BatchSpace, group: Group, wallTime: Timestamp): boolean {
  const { groupId } = group
  let left = state.offsets.isPendingInGroup(groupId)
  for (const { topic, partition, isExpired } of offsetsOf(state, group, wallTime)) {
    left ||= !isExpired
    if (!isExpired) continue
    if (!write(result, space, [offsetTombstone(groupId, topic, partition)])) return false
  }
  // Deleting the group between the two JoinGroup requests of a new member would invalidate its id, every time if the check interval is short.
  const hasPendingMembers = group instanceof ClassicGroup && group.members.pendingJoin.size > 0
  if (left || !group.isEmpty || hasPendingMembers) return true
  state.deps.movedGroups?.onDeletion(groupId)
  return write(result, space, group.tombstones())
}

interface OffsetVerdict {
  readonly topic: string
  readonly partition: number
  readonly isExpired: boolean
}

function* offsetsOf(state: GroupsState, group: Group, wallTime: Timestamp): Generator<OffsetVerdict> {
  const { groupId, expiryBasis: basis } = group
  const { offsetsRetentionMs } = state.deps.settings
  for (const [topic, offsets] of state.offsets.topicsOf(groupId)) {
    const isKept = basis.kind === 'never' || group.isSubscribedTo(topic) || state.deps.keepsOffsets?.(groupId, topic) === true
    for (const [partition, committed] of offsets.entries()) {
      const isExpired =
        !isKept && wallTime >= expiresAt(committed, basis, offsetsRetentionMs) && !state.offsets.isPending(groupId, topic, partition)
      yield { topic, partition, isExpired }
    }
  }
}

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

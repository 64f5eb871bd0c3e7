import { assert } from '../../../base/assert.ts'
import type { Millis } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { initialDelayMs } from '../moved-groups.ts'
import type { ResultBuilder } from '../result-builder.ts'
import { type GroupsState, reportRemoval } from '../state.ts'
import type { ClassicGroup } from './classic-group.ts'
import type { ClassicMember } from './classic-member.ts'
import { emptiedMetadata, fits, type GroupMetadata, groupMetadataRecord, newGenerationMetadata } from './group-metadata.ts'
import { failPendingRequests, joinedMembers, noMemberId, refuseSync, respondToJoin } from './responses.ts'
import { endSession, joinKey, renewSession, scheduledRebalanceKey, syncKey } from './session.ts'

/** Minimum delay before the join phase is retried, for groups with a shorter rebalance timeout. */
const retryMs: Millis = 1_000

/** Removes the member and ends its session. Its pending requests get UNKNOWN_MEMBER_ID, which makes a consumer rejoin as a new member. */
export function removeMember(state: GroupsState, result: ResultBuilder, group: ClassicGroup, member: ClassicMember): void {
  failPendingRequests(result, group, member, ErrorCode.UNKNOWN_MEMBER_ID, noMemberId)
  group.remove(member.memberId)
  endSession(state, group.groupId, member.memberId)
}

/** After a membership change, starts a rebalance, or completes the current join phase if all members have joined. */
export function rebalanceOrCompleteJoin(state: GroupsState, result: ResultBuilder, group: ClassicGroup): void {
  if (group.canRebalance) prepareRebalance(state, result, group)
  else maybeCompleteJoin(state, result, group)
}

/**
 * Starts a rebalance, in which all members must rejoin. A group that was empty waits `group.initial.rebalance.delay.ms` for more members.
 * Any other group proceeds when all members have rejoined, or after the longest rebalance timeout.
 */
export function prepareRebalance(state: GroupsState, result: ResultBuilder, group: ClassicGroup): void {
  const { deadlines, deps } = state
  const { groupId, members } = group
  deps.onEvent?.({ kind: 'preparingRebalance', groupId, state: group.state, generation: group.generationId })
  if (group.state === 'CompletingRebalance') abortSyncs(state, result, group, ErrorCode.REBALANCE_IN_PROGRESS)
  deadlines.cancel(syncKey(groupId))
  // This rebalance satisfies a scheduled one, whose deadline would otherwise end the join phase early
  deadlines.cancel(scheduledRebalanceKey(groupId))
  const delayMs = group.isEmpty ? initialDelayMs(state, group, deps.settings.groupInitialRebalanceDelayMs) : null
  group.becomePreparing()
  if (delayMs === null) {
    if (members.allJoined) completeJoin(state, result, group)
    else awaitJoins(state, result, group)
    return
  }
  group.initialJoin = { delayMs, remainingMs: Math.max(members.rebalanceTimeoutMs() - delayMs, 0) }
  deadlines.set(joinKey(groupId), result.now + delayMs, { kind: 'classicInitialJoin', groupId })
}

function awaitJoins({ deadlines }: GroupsState, result: ResultBuilder, { groupId, members }: ClassicGroup): void {
  deadlines.set(joinKey(groupId), result.now + members.rebalanceTimeoutMs(), { kind: 'classicRebalance', groupId })
}

/**
 * Abandons the generation before it has assignments: pending syncs get `error`, and their sessions restart. Previous assignments are kept,
 * because cooperative members may still own those partitions and the group may be upgraded before a leader assigns again.
 */
export function abortSyncs(state: GroupsState, result: ResultBuilder, group: ClassicGroup, error: ErrorCode): void {
  assert(group.state === 'CompletingRebalance', `${group.groupId}: cannot abort syncs in state ${group.state}`)
  for (const member of group.members.all()) {
    const sync = member.awaitingSync
    if (sync === null) continue
    member.awaitingSync = null
    refuseSync(result, sync, error)
    renewSession(state, result.now, group.groupId, member)
  }
}

/** Does nothing while the initial rebalance waits for more members. */
export function maybeCompleteJoin(state: GroupsState, result: ResultBuilder, group: ClassicGroup): void {
  if (group.state === 'PreparingRebalance' && group.initialJoin === null && group.members.allJoined) completeJoin(state, result, group)
}

/** Ends the initial delay, or extends it if members joined meanwhile, up to the rebalance timeout. */
export function endInitialDelay(state: GroupsState, result: ResultBuilder, group: ClassicGroup): void {
  const { initialJoin, groupId } = group
  assert(initialJoin !== null, `${groupId}: no initial rebalance delay is running`)
  if (!group.newMemberAdded || initialJoin.remainingMs === 0) return completeJoin(state, result, group)
  group.newMemberAdded = false
  const delayMs = Math.min(initialJoin.delayMs, initialJoin.remainingMs)
  group.initialJoin = { delayMs, remainingMs: Math.max(initialJoin.remainingMs - initialJoin.delayMs, 0) }
  state.deadlines.set(joinKey(groupId), result.now + delayMs, { kind: 'classicInitialJoin', groupId })
}

/**
 * Ends the join phase (GroupMetadataManager.completeClassicGroupJoin). The next generation contains the members that rejoined, plus all
 * static members. Without members the group becomes Empty. If only absent static members remain, the join phase continues until their
 * sessions expire.
 */
export function completeJoin(state: GroupsState, result: ResultBuilder, group: ClassicGroup): void {
  assert(group.state === 'PreparingRebalance', `${group.groupId}: cannot complete the join phase in state ${group.state}`)
  const absent = [...group.members.all()].filter((member) => member.awaitingJoin === null && !member.isStatic)
  for (const { memberId } of absent) reportRemoval(state, group.groupId, memberId, 'join')
  for (const member of absent) removeMember(state, result, group, member)
  if (group.members.size === 0) return becomeEmpty(state, result, group)
  if (!group.electJoinedLeader()) return scheduleJoinRetry(state, result, group)
  beginGeneration(state, result, group)
}

/** The delay has a minimum, because a client's rebalance timeout may be zero and the retries may continue until a session expires. */
function scheduleJoinRetry({ deadlines }: GroupsState, result: ResultBuilder, { groupId, members }: ClassicGroup): void {
  deadlines.set(joinKey(groupId), result.now + Math.max(members.rebalanceTimeoutMs(), retryMs), { kind: 'classicRebalance', groupId })
}

function becomeEmpty(state: GroupsState, result: ResultBuilder, group: ClassicGroup): void {
  scheduleJoinRetry(state, result, group)
  result.write(groupMetadataRecord(group.groupId, emptiedMetadata(group, state.deps.wallTime())))
}

function beginGeneration(state: GroupsState, result: ResultBuilder, group: ClassicGroup): void {
  const { groupId, members, leaderId } = group
  const metadata = newGenerationMetadata(group, state.deps.wallTime())
  state.deps.onEvent?.({ kind: 'stabilized', groupId, generation: metadata.generation, members: members.size })
  for (const member of members.all()) {
    const join = members.releaseJoin(member)
    const memberList = member.memberId === leaderId ? joinedMembers(group, metadata.protocol) : []
    if (join !== null) respondToJoin(result, join, metadata, { memberId: member.memberId, leader: leaderId, members: memberList })
    member.isNew = false
    renewSession(state, result.now, groupId, member)
  }
  awaitSyncs(state, result, group)
  writeOrApply(state, result, group, metadata)
}

/** Sets the sync deadline: members that have not synced after the longest rebalance timeout are removed. */
export function awaitSyncs({ deadlines }: GroupsState, result: ResultBuilder, { groupId, members }: ClassicGroup): void {
  deadlines.set(syncKey(groupId), result.now + members.rebalanceTimeoutMs(), { kind: 'classicPendingSync', groupId })
}

/** A generation whose record is too large starts in memory only. The leader's sync then fails for the same reason, as in Kafka. */
function writeOrApply(state: GroupsState, result: ResultBuilder, group: ClassicGroup, metadata: GroupMetadata): void {
  const record = groupMetadataRecord(group.groupId, metadata)
  if (fits(record, state.deps.settings.recordBatchBytesMax)) {
    // Retry if the write fails. Replaying the record cancels this deadline
    scheduleJoinRetry(state, result, group)
    result.write(record)
  } else {
    state.deadlines.cancel(joinKey(group.groupId))
    group.applyMetadata(metadata, false)
  }
}

/** Schedules a rebalance for the next wake-up. Used by a downgrade, where the classic group exists only after its record is replayed. */
export function scheduleRebalance({ deadlines }: GroupsState, result: ResultBuilder, groupId: string): void {
  deadlines.set(scheduledRebalanceKey(groupId), result.now, { kind: 'classicRebalance', groupId })
}

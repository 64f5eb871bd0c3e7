import { deadlineKey, type StreamsDeadline } from '../group-deadline.ts'
import { fitInOneBatch } from '../offsets/record-size.ts'
import { initialDelayMs } from '../moved-groups.ts'
import type { ResultBuilder } from '../result-builder.ts'
import { type GroupsState, type RemovalReason, reportRemoval } from '../state.ts'
import { configurationOf } from './configuration.ts'
import { assignmentEpochRecord, memberTombstones } from './records.ts'
import type { StreamsGroup } from './streams-group.ts'
import { isAway, type StreamsMember } from './streams-member.ts'
import { assigneesOf, computeTargets } from './target-assignment.ts'

/** Leaves half of the int32 range for increments. */
const firstEndpointEpochMax = 2 ** 30

export function renewSession({ deps, deadlines }: GroupsState, result: ResultBuilder, groupId: string, memberId: string): void {
  const kind = 'streamsSession'
  const key = deadlineKey(kind, groupId, memberId)
  deadlines.set(key, result.now + deps.streamsConfig(groupId).sessionTimeoutMs, { kind, groupId, memberId })
}

/** Starts the rebalance timeout of a member that must revoke tasks, and cancels that of any other member. */
export function resetRevocationDeadline({ deadlines }: GroupsState, result: ResultBuilder, groupId: string, member: StreamsMember): void {
  const { memberId, metadata, current } = member
  const kind = 'streamsRevocation'
  const key = deadlineKey(kind, groupId, memberId)
  if (current.state === 'unrevoked' && !isAway(member))
    deadlines.set(key, result.now + Math.max(metadata.rebalanceTimeoutMs, 0), { kind, groupId, memberId })
  else deadlines.cancel(key)
}

export function isInitialRebalanceDelayed({ deadlines }: GroupsState, groupId: string): boolean {
  return deadlines.at(deadlineKey('streamsInitialRebalance', groupId)) !== null
}

/** Starts `streams.initial.rebalance.delay.ms` for an empty group. A running delay is shortened if the setting has been lowered. */
export function maybeDelayInitialRebalance(state: GroupsState, { now }: ResultBuilder, group: StreamsGroup): void {
  const { deps, deadlines } = state
  const { groupId, isEmpty } = group
  const configuredMs = deps.streamsConfig(groupId).initialRebalanceDelayMs
  const delayMs = isEmpty ? initialDelayMs(state, group, configuredMs) : configuredMs
  const kind = 'streamsInitialRebalance'
  const endsAt = deadlines.at(deadlineKey(kind, groupId))
  if (endsAt === null ? isEmpty && delayMs > 0 : now + delayMs < endsAt)
    deadlines.set(deadlineKey(kind, groupId), now + delayMs, { kind, groupId })
}

/** Called when this broker becomes the coordinator. Every member gets a full session and, if it must revoke tasks, a full rebalance timeout. */
export function activateStreamsGroups(state: GroupsState, result: ResultBuilder): void {
  for (const group of state.groups.values()) {
    if (group.type !== 'streams') continue
    group.transient.configuration = null
    // Counting from 0 again would soon repeat an epoch that a member got from the previous coordinator, with other endpoints
    group.transient.endpointInformationEpoch = Math.floor(state.deps.wallTime()) % firstEndpointEpochMax
    for (const member of group.members.values()) {
      renewSession(state, result, group.groupId, member.memberId)
      resetRevocationDeadline(state, result, group.groupId, member)
    }
  }
}

export function onStreamsDeadline(state: GroupsState, result: ResultBuilder, deadline: StreamsDeadline): void {
  const group = state.groups.get(deadline.groupId)
  if (group?.type !== 'streams') return
  if (deadline.kind === 'streamsInitialRebalance') return assignAfterDelay(state, result, group)
  if (!group.members.has(deadline.memberId)) return
  fenceMember(state, result, group, deadline.memberId, deadline.kind === 'streamsSession' ? 'session' : 'revocation')
}

/** If the topics have changed since the last heartbeat, or the records are too large, the next heartbeat deals with it. */
function assignAfterDelay(state: GroupsState, result: ResultBuilder, group: StreamsGroup): void {
  const { topology, metadata } = group
  if (group.isEmpty || topology === null || group.assignmentEpoch >= metadata.epoch) return
  const configuration = configurationOf(state, group, topology)
  if (configuration.metadataHash !== metadata.metadataHash) return
  const { records } = computeTargets(state, group, metadata.epoch, assigneesOf(group), configuration)
  if (fitInOneBatch(records, state.deps.settings.recordBatchBytesMax)) for (const record of records) result.write(record)
}

/** Removes a member, which frees its tasks, and bumps the group epoch. */
export function fenceMember(state: GroupsState, result: ResultBuilder, group: StreamsGroup, memberId: string, reason: RemovalReason): void {
  const { groupId, metadata } = group
  reportRemoval(state, groupId, memberId, reason)
  if (group.members.get(memberId)?.metadata.userEndpoint !== null) group.transient.endpointInformationEpoch += 1
  result.write(...memberTombstones(groupId, memberId))
  result.write({ type: 'streamsGroupMetadata', key: { groupId }, value: { ...metadata, epoch: metadata.epoch + 1 } })
  // The retention of the group's offsets starts at this timestamp
  if (group.members.size === 1) result.write(assignmentEpochRecord(groupId, metadata.epoch + 1, state.deps.wallTime()))
  cancelMemberDeadlines(state, groupId, memberId)
}

export function cancelMemberDeadlines(state: GroupsState, groupId: string, memberId: string): void {
  state.deadlines.cancel(deadlineKey('streamsSession', groupId, memberId))
  state.deadlines.cancel(deadlineKey('streamsRevocation', groupId, memberId))
}

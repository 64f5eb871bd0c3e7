import { deadlineKey } from '../group-deadline.ts'
import type { ResultBuilder } from '../result-builder.ts'
import { type GroupsState, type GroupTopic, type GroupTopics, type RemovalReason, reportRemoval } from '../state.ts'
import { topicsHash } from '../subscriptions/topic-hash.ts'
import { assignmentEpochRecord, epochRecord, memberTombstones } from './records.ts'
import type { ShareGroup } from './share-group.ts'
import type { ShareMember } from './share-member.ts'

export function renewShareSession({ deps, deadlines }: GroupsState, result: ResultBuilder, groupId: string, memberId: string): void {
  const at = result.now + deps.shareConfig(groupId).sessionTimeoutMs
  deadlines.set(deadlineKey('shareSession', groupId, memberId), at, { kind: 'shareSession', groupId, memberId })
}

/** Removes a member and bumps the group epoch. The next heartbeat of another member computes the new target assignment. */
export function removeMember(state: GroupsState, result: ResultBuilder, group: ShareGroup, memberId: string, reason: RemovalReason): void {
  const { groupId } = group
  const others = [...group.members.values()].filter((member) => member.memberId !== memberId)
  const hash = topicsHash(subscribedTopics(state.deps.topics, others))
  reportRemoval(state, groupId, memberId, reason)
  result.write(...memberTombstones(groupId, memberId), epochRecord(groupId, group.groupEpoch + 1, hash))
  // An empty group has nothing to assign. Without a timestamp, its next member does not wait for the assignment interval.
  if (others.length === 0) result.write(assignmentEpochRecord(groupId, group.groupEpoch + 1, 0))
  state.deadlines.cancel(deadlineKey('shareSession', groupId, memberId))
}

/** The existing topics that at least one of the members subscribes to. */
export function subscribedTopics(topics: GroupTopics, members: readonly ShareMember[]): GroupTopic[] {
  return [...new Set(members.flatMap((member) => member.subscribedTopicNames))].flatMap((name) => topics.byName(name) ?? [])
}

import type { GroupsState } from '../state.ts'
import type { Turn } from '../turn.ts'
import { maybeDowngradeWithout } from './classic/downgrade.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import { type ConsumerMember, noPartitions, type OwnedPartitions, staticLeaveEpoch } from './consumer-member.ts'
import { GroupDraft } from './group-draft.ts'
import { removeUnusedRegexes } from './regular-expressions.ts'
import { endDeadlines } from './sessions.ts'
import { metadataHash } from './subscribing.ts'

/**
 * Removes members that left or timed out, which frees their partitions and invalidates their epochs (consumerGroupFenceMembers). The next
 * heartbeat of any member computes a new target. If only classic members remain, the group may be downgraded. `result` must not already
 * contain changes to `group`.
 */
export function fenceMembers(state: GroupsState, turn: Turn, group: ConsumerGroup, memberIds: ReadonlySet<string>): void {
  const gone = [...memberIds].flatMap((memberId) => group.members.get(memberId) ?? [])
  if (gone.length === 0 || maybeDowngradeWithout(state, turn, group, memberIds)) return
  const draft = new GroupDraft(state, turn, group)
  for (const { memberId } of gone) {
    draft.removeMember(memberId)
    endDeadlines(state, group.groupId, memberId)
  }
  removeUnusedRegexes(draft, gone)
  draft.setEpoch(draft.groupEpoch + 1, metadataHash(draft))
  // The assignment timestamp records when the group became empty, which offset expiry needs
  if (draft.memberCount === 0) draft.setAssignmentEpoch(draft.assignmentEpoch, state.world.wallTime())
}

/**
 * Handles a static member's temporary leave (consumerGroupStaticMemberGroupLeave). Its assigned partitions stay reserved, and those pending
 * revocation are freed. Its session keeps running.
 */
export function leaveForAWhile(state: GroupsState, turn: Turn, group: ConsumerGroup, member: ConsumerMember): void {
  const away = {
    ...member,
    memberEpoch: staticLeaveEpoch,
    assigned: atEpochZero(member.assigned),
    pendingRevocation: noPartitions,
  }
  new GroupDraft(state, turn, group).putCurrentAssignment(away)
}

/** Resets the assignment epochs, so that the replacing member, which starts at epoch 0, can commit the partitions it inherits. */
export function atEpochZero(owned: OwnedPartitions): OwnedPartitions {
  return new Map([...owned].map(([topicId, partitions]) => [topicId, new Map([...partitions.keys()].map((partition) => [partition, 0]))]))
}

import { assert } from '../../base/assert.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { GroupsState } from '../state.ts'
import { subscribedTopics } from '../subscriptions/consumer-protocol.ts'
import type { Asked, Turn } from '../turn.ts'
import { answerJoin, joinedMembers, refuseMember, refuseSync, waitingOf } from './answers.ts'
import type { ClassicGroup } from './classic-group.ts'
import type { ClassicMember } from './classic-member.ts'
import type { JoinTerms } from './classic-members.ts'
import { consumerProtocolType } from './commit-rules.ts'
import { fits, groupMetadataRecord, replacedMetadata } from './group-metadata.ts'
import { maybeCompleteJoin, prepareRebalance } from './rebalance.ts'
import { endSession, keepMember } from './session.ts'

/** The first version in which a returning static leader learns that it is the leader and must skip the assignment (KIP-814). */
const versionOfSkipAssignment = 9

interface StaticRejoin {
  readonly asked: Asked<'joinGroup'>
  /** The current owner of the instance id. */
  readonly old: ClassicMember
  readonly newMemberId: string
  readonly terms: JoinTerms
}

/**
 * Handles a static member that rejoins without a member id (KIP-345). It gets a new id, and the old id is fenced. A stable group rebalances
 * only if the selected protocol or the member's subscribed topics change, so a restart within the session does not affect other members.
 */
export function rejoinStatic(state: GroupsState, turn: Turn, group: ClassicGroup, rejoin: StaticRejoin): void {
  const { asked, old, newMemberId, terms } = rejoin
  const leaderBefore = group.leaderId
  const metadataBefore = old.metadata(group.protocolName)
  fence(turn, group, old)
  endSession(state, group.groupId, old.memberId)
  const member = group.replaceStatic(old, newMemberId)
  group.members.update(member, terms)
  keepMember(state, turn.now, group.groupId, member)
  if (group.state === 'Stable' && group.members.selectProtocol() === group.protocolName) {
    const isSubscriptionChanged = hasOtherTopics(group, metadataBefore, member.metadata(group.protocolName))
    const record = groupMetadataRecord(group.groupId, replacedMetadata(group))
    if (!isSubscriptionChanged && fits(record, state.world.settings.recordBatchBytesMax)) {
      turn.write(record)
      return answerStable(turn, group, asked, { memberId: newMemberId, leaderBefore })
    }
  }
  group.members.awaitJoin(member, waitingOf(asked))
  assert(!group.isEmpty, `${group.groupId}: a static member rejoined, but the group is Empty`)
  // CompletingRebalance needs a new rebalance, because the leader may be assigning partitions to the old id
  if (group.state === 'PreparingRebalance') maybeCompleteJoin(state, turn, group)
  else prepareRebalance(state, turn, group)
}

/**
 * KAFKA-12759. Only the sets of topics are compared: owned partitions, generation and user data differ after every restart. Metadata that is
 * not a consumer's subscription is opaque to the coordinator and counts as unchanged.
 */
function hasOtherTopics(group: ClassicGroup, metadataBefore: Buffer, metadataAfter: Buffer): boolean {
  if (group.protocolType !== consumerProtocolType) return false
  const before = subscribedTopics(metadataBefore)
  const after = subscribedTopics(metadataAfter)
  if (before === null || after === null) return false
  const known = new Set(before)
  return known.size !== new Set(after).size || after.some((topic) => !known.has(topic))
}

function fence(turn: Turn, group: ClassicGroup, old: ClassicMember): void {
  const join = group.members.releaseJoin(old)
  if (join !== null) refuseMember(turn, join, ErrorCode.FENCED_INSTANCE_ID, old.memberId)
  const sync = old.awaitingSync
  old.awaitingSync = null
  if (sync !== null) refuseSync(turn, sync, ErrorCode.FENCED_INSTANCE_ID)
}

/**
 * Before version 9, a returning leader is sent its old member id as the leader id. It then acts as a follower and gets its previous
 * assignment.
 */
function answerStable(
  turn: Turn,
  group: ClassicGroup,
  asked: Asked<'joinGroup'>,
  { memberId, leaderBefore }: { readonly memberId: string; readonly leaderBefore: string | null },
): void {
  const to = waitingOf(asked)
  if (to.version < versionOfSkipAssignment) return answerJoin(turn, to, group.metadata, { memberId, leader: leaderBefore })
  const isLeader = group.isLeader(memberId)
  const members = isLeader ? joinedMembers(group, group.protocolName) : []
  answerJoin(turn, to, group.metadata, { memberId, leader: group.leaderId, members, skipAssignment: isLeader })
}

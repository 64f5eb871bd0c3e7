import { withOwnBytes } from '../../../../base/own-bytes.ts'
import type { MemberAssignment } from '../../assignors/assignment.ts'
import { consumerProtocolType, type GroupMetadata, groupMetadataRecord } from '../../classic/group-metadata.ts'
import { ProtocolVotes } from '../../classic/protocol-votes.ts'
import { scheduleRebalance } from '../../classic/rebalance.ts'
import { renewSessionFor } from '../../classic/session.ts'
import { fitInOneBatch } from '../../offsets/record-size.ts'
import type { ResultBuilder } from '../../result-builder.ts'
import type { GroupsState } from '../../state.ts'
import type { ConsumerGroup } from '../consumer-group.ts'
import { type ConsumerMember, isReconciledTo, usesClassicProtocol } from '../consumer-member.ts'
import { cancelMemberDeadlines } from '../sessions.ts'
import { assignmentBytes, classicOf } from './assignment.ts'

/** A member that remains after the downgrade. Its target assignment becomes its classic assignment. */
interface RemainingMember {
  readonly member: ConsumerMember
  readonly target: MemberAssignment
}

/**
 * Downgrades the group and schedules a rebalance if all members other than `gone` use the classic protocol
 * (GroupMetadataManager.consumerGroupFenceMembers). Returns true if it did; `result` then holds all records, and the caller must write no
 * more. `result` must not already contain changes to `group`.
 */
export function maybeDowngradeWithout(
  state: GroupsState,
  result: ResultBuilder,
  group: ConsumerGroup,
  removed: ReadonlySet<string>,
): boolean {
  const remaining = [...group.members.values()]
    .filter(({ memberId }) => !removed.has(memberId))
    .map((member) => ({ member, target: group.target(member.memberId) }))
  return mayDowngrade(state, remaining) && becomeClassic(state, result, group, remaining, true) !== null
}

/**
 * Handles a static consumer-protocol member that returned with the classic protocol under a new id. If it was the last consumer-protocol
 * member, the group is downgraded with the new member in its place. The group rebalances only if a member is not reconciled or a new target
 * is needed. Returns null, and writes nothing, if the group is not downgraded
 * (GroupMetadataManager.validateOnlineDowngradeWithReplacedMember).
 */
export function maybeDowngradeReplacing(
  state: GroupsState,
  result: ResultBuilder,
  group: ConsumerGroup,
  { old, joined, isStale }: { readonly old: ConsumerMember; readonly joined: ConsumerMember; readonly isStale: boolean },
): GroupMetadata | null {
  if (usesClassicProtocol(old)) return null
  const others = [...group.members.values()].filter(({ memberId }) => memberId !== old.memberId)
  const remaining = others.map((member) => ({ member, target: group.target(member.memberId) }))
  remaining.push({ member: joined, target: group.target(old.memberId) })
  if (!mayDowngrade(state, remaining)) return null
  const isReconciled = group.groupEpoch === group.assignmentEpoch && others.every((member) => isReconciledTo(member, group.assignmentEpoch))
  return becomeClassic(state, result, group, remaining, isStale || !isReconciled)
}

/** An empty group is not downgraded (GroupMetadataManager.validateOnlineDowngradeWithFencedMembers). */
function mayDowngrade({ deps }: GroupsState, remaining: readonly RemainingMember[]): boolean {
  const { groupConsumerMigrationPolicy: policy, groupMaxSize } = deps.settings
  if (policy !== 'downgrade' && policy !== 'bidirectional') return false
  return remaining.length > 0 && remaining.length <= groupMaxSize && remaining.every(({ member }) => usesClassicProtocol(member))
}

/** Returns null if the records do not fit in one batch or the members have no protocol in common. */
function becomeClassic(
  state: GroupsState,
  result: ResultBuilder,
  group: ConsumerGroup,
  remaining: readonly RemainingMember[],
  needsRebalance: boolean,
): GroupMetadata | null {
  const { groupId } = group
  const metadata = classicMetadata(state, group, remaining)
  if (metadata === null) return null
  // A record without a leader marks the generation as unassigned, so the next coordinator rebalances if this one fails first
  const written = needsRebalance ? { ...metadata, leader: null } : metadata
  const records = [...group.tombstones(), groupMetadataRecord(groupId, written)]
  if (!fitInOneBatch(records, state.deps.settings.recordBatchBytesMax)) return null
  result.write(...records)
  for (const memberId of group.members.keys()) cancelMemberDeadlines(state, groupId, memberId)
  for (const { member } of remaining) renewSessionFor(state, result.now, groupId, member.memberId, classicOf(member).sessionTimeoutMs)
  if (needsRebalance) scheduleRebalance(state, result, groupId)
  return metadata
}

/** The group epoch becomes the generation (ClassicGroup.fromConsumerGroup). */
function classicMetadata({ deps }: GroupsState, group: ConsumerGroup, remaining: readonly RemainingMember[]): GroupMetadata | null {
  const protocol = protocolOfAll(remaining)
  if (protocol === null) return null
  return {
    protocolType: consumerProtocolType,
    generation: group.groupEpoch,
    protocol,
    leader: remaining[0]?.member.memberId ?? null,
    currentStateTimestamp: deps.wallTime(),
    members: remaining.map(({ member, target }) => {
      const { sessionTimeoutMs, supportedProtocols } = classicOf(member)
      const subscription = supportedProtocols.find(({ name }) => name === protocol)?.metadata ?? Buffer.alloc(0)
      return {
        memberId: member.memberId,
        groupInstanceId: member.instanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        rebalanceTimeout: member.rebalanceTimeoutMs,
        sessionTimeout: sessionTimeoutMs,
        subscription,
        assignment: withOwnBytes(assignmentBytes(deps.topics, target, subscription)),
      }
    }),
  }
}

/** JoinGroup ensures a common protocol, but a log written by another implementation may not have one. */
function protocolOfAll(remaining: readonly RemainingMember[]): string | null {
  const votes = new ProtocolVotes()
  const voters = remaining.map(({ member }) => ({ protocols: classicOf(member).supportedProtocols }))
  for (const voter of voters) votes.add(voter)
  const [first] = voters
  return first !== undefined && votes.anyCommon(first.protocols, voters.length) ? votes.select(voters, voters.length) : null
}

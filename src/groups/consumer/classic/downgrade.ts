import type { MemberAssignment } from '../../assignors/assign.ts'
import { consumerProtocolType } from '../../classic/commit-rules.ts'
import { type GroupMetadata, groupMetadataRecord } from '../../classic/group-metadata.ts'
import { ProtocolVotes } from '../../classic/protocol-votes.ts'
import { askForRebalance } from '../../classic/rebalance.ts'
import { keepMemberFor } from '../../classic/session.ts'
import { fitInOneBatch } from '../../offsets/record-size.ts'
import type { GroupsState } from '../../state.ts'
import type { Turn } from '../../turn.ts'
import type { ConsumerGroup } from '../consumer-group.ts'
import { type ConsumerMember, isReconciledTo, speaksClassic } from '../consumer-member.ts'
import { endDeadlines } from '../sessions.ts'
import { assignmentBytes, classicOf } from './assignment.ts'

/** A member that remains after the downgrade. Its target assignment becomes its classic assignment. */
interface Heir {
  readonly member: ConsumerMember
  readonly target: MemberAssignment
}

/**
 * Downgrades the group and schedules a rebalance if all members other than `gone` use the classic protocol
 * (GroupMetadataManager.consumerGroupFenceMembers). Returns true if it did; `result` then holds all records, and the caller must write no
 * more. `result` must not already contain changes to `group`.
 */
export function maybeDowngradeWithout(state: GroupsState, turn: Turn, group: ConsumerGroup, gone: ReadonlySet<string>): boolean {
  const heirs = [...group.members.values()]
    .filter(({ memberId }) => !gone.has(memberId))
    .map((member) => ({ member, target: group.target(member.memberId) }))
  return mayDowngrade(state, heirs) && becomeClassic(state, turn, group, heirs, true) !== null
}

/**
 * Handles a static consumer-protocol member that returned with the classic protocol under a new id. If it was the last consumer-protocol
 * member, the group is downgraded with the new member in its place. The group rebalances only if a member is not reconciled or a new target
 * is needed. Returns null, and writes nothing, if the group is not downgraded
 * (GroupMetadataManager.validateOnlineDowngradeWithReplacedMember).
 */
export function maybeDowngradeReplacing(
  state: GroupsState,
  turn: Turn,
  group: ConsumerGroup,
  { old, joined, isStale }: { readonly old: ConsumerMember; readonly joined: ConsumerMember; readonly isStale: boolean },
): GroupMetadata | null {
  if (speaksClassic(old)) return null
  const others = [...group.members.values()].filter(({ memberId }) => memberId !== old.memberId)
  const heirs = others.map((member) => ({ member, target: group.target(member.memberId) }))
  heirs.push({ member: joined, target: group.target(old.memberId) })
  if (!mayDowngrade(state, heirs)) return null
  const isSettled = group.groupEpoch === group.assignmentEpoch && others.every((member) => isReconciledTo(member, group.assignmentEpoch))
  return becomeClassic(state, turn, group, heirs, isStale || !isSettled)
}

/** An empty group is not downgraded (GroupMetadataManager.validateOnlineDowngradeWithFencedMembers). */
function mayDowngrade({ world }: GroupsState, heirs: readonly Heir[]): boolean {
  const { groupConsumerMigrationPolicy: policy, groupMaxSize } = world.settings
  if (policy !== 'downgrade' && policy !== 'bidirectional') return false
  return heirs.length > 0 && heirs.length <= groupMaxSize && heirs.every(({ member }) => speaksClassic(member))
}

/** Returns null if the records do not fit in one batch or the members have no protocol in common. */
function becomeClassic(
  state: GroupsState,
  turn: Turn,
  group: ConsumerGroup,
  heirs: readonly Heir[],
  needsRebalance: boolean,
): GroupMetadata | null {
  const { groupId } = group
  const metadata = classicMetadata(state, group, heirs)
  if (metadata === null) return null
  // A record without a leader marks the generation as unassigned, so the next coordinator rebalances if this one fails first
  const written = needsRebalance ? { ...metadata, leader: null } : metadata
  const records = [...group.tombstones(), groupMetadataRecord(groupId, written)]
  if (!fitInOneBatch(records, state.world.settings.recordBatchBytesMax)) return null
  turn.write(...records)
  for (const memberId of group.members.keys()) endDeadlines(state, groupId, memberId)
  for (const { member } of heirs) keepMemberFor(state, turn.now, groupId, member.memberId, classicOf(member).sessionTimeoutMs)
  if (needsRebalance) askForRebalance(state, turn, groupId)
  return metadata
}

/** The group epoch becomes the generation (ClassicGroup.fromConsumerGroup). */
function classicMetadata({ world }: GroupsState, group: ConsumerGroup, heirs: readonly Heir[]): GroupMetadata | null {
  const protocol = protocolOfAll(heirs)
  if (protocol === null) return null
  return {
    protocolType: consumerProtocolType,
    generation: group.groupEpoch,
    protocol,
    leader: heirs[0]?.member.memberId ?? null,
    currentStateTimestamp: world.wallTime(),
    members: heirs.map(({ member, target }) => {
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
        assignment: assignmentBytes(world.topics, target, subscription),
      }
    }),
  }
}

/** JoinGroup ensures a common protocol, but a log written by another implementation may not have one. */
function protocolOfAll(heirs: readonly Heir[]): string | null {
  const votes = new ProtocolVotes()
  const voters = heirs.map(({ member }) => ({ protocols: classicOf(member).supportedProtocols }))
  for (const voter of voters) votes.add(voter)
  const [first] = voters
  return first !== undefined && votes.anyCommon(first.protocols, voters.length) ? votes.select(voters, voters.length) : null
}

import { sameList } from '../../../base/lists.ts'
import type { Millis, Uuid } from '../../../base/units.ts'
import type { GroupRecordOf, GroupValue } from '../records/group-record.ts'

/** A member's partitions by topic, each with the epoch at which it was assigned (KIP-1251). Topics without partitions are omitted. */
export type OwnedPartitions = ReadonlyMap<Uuid, ReadonlyMap<number, number>>

export const noPartitions: OwnedPartitions = new Map()

/**
 * A member's reconciliation state (org.apache.kafka.coordinator.group.modern.MemberState, whose numbers the records use).
 *
 *  - stable: the member has its target, or has not been reconciled since the target changed.
 *  - unrevoked: the member was asked to revoke partitions and has not confirmed it.
 *  - unreleased: the member is at the target's epoch, but other members still own part of its target.
 *  - unknown: written by a later release. The member must abandon all partitions and rejoin.
 */
export type MemberState = 'stable' | 'unrevoked' | 'unreleased' | 'unknown'

export type ClassicMemberMetadata = NonNullable<GroupValue<'consumerGroupMemberMetadata'>['classicMemberMetadata']>

/**
 * An immutable member of a consumer group (ConsumerGroupMember). It is built from two records: the member metadata, and the current
 * assignment (the fields from `memberEpoch` on).
 */
export interface ConsumerMember {
  readonly memberId: string
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  /** Sorted, without duplicates. */
  readonly subscribedTopicNames: readonly string[]
  /** Null or '' if there is no regex subscription. */
  readonly subscribedTopicRegex: string | null
  readonly rebalanceTimeoutMs: Millis
  /** The preferred assignor; null for no preference. */
  readonly serverAssignor: string | null
  /** Set only for members that use the classic protocol. */
  readonly classicMemberMetadata: ClassicMemberMetadata | null

  /** 0 before the first assignment; `staticLeaveEpoch` for a static member that left temporarily. */
  readonly memberEpoch: number
  readonly previousMemberEpoch: number
  readonly state: MemberState
  readonly assigned: OwnedPartitions
  /** Partitions that the member must revoke and may still be consuming. No other member can get them. */
  readonly pendingRevocation: OwnedPartitions
}

export const joinEpoch = 0
export const leaveEpoch = -1
export const staticLeaveEpoch = -2

/** A member with default values. */
export function newMember(memberId: string): ConsumerMember {
  return {
    memberId,
    instanceId: null,
    rackId: null,
    clientId: '',
    clientHost: '',
    subscribedTopicNames: [],
    subscribedTopicRegex: '',
    rebalanceTimeoutMs: -1,
    serverAssignor: null,
    classicMemberMetadata: null,
    memberEpoch: joinEpoch,
    previousMemberEpoch: -1,
    state: 'stable',
    assigned: noPartitions,
    pendingRevocation: noPartitions,
  }
}

/** The member fields of a request. Null means unchanged. */
export interface MemberUpdate {
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly rebalanceTimeoutMs: Millis | null
  readonly serverAssignor: string | null
  readonly subscribedTopicNames: readonly string[] | null
  readonly subscribedTopicRegex: string | null
  readonly clientId: string
  readonly clientHost: string
  /** Always applied: null means that the member uses the consumer protocol. */
  readonly classicMemberMetadata: ClassicMemberMetadata | null
}

/** Returns `member` itself if nothing changes. */
export function updatedMember(member: ConsumerMember, update: MemberUpdate): ConsumerMember {
  const updated = {
    ...member,
    instanceId: update.instanceId ?? member.instanceId,
    rackId: update.rackId ?? member.rackId,
    rebalanceTimeoutMs: update.rebalanceTimeoutMs ?? member.rebalanceTimeoutMs,
    serverAssignor: update.serverAssignor ?? member.serverAssignor,
    subscribedTopicNames: update.subscribedTopicNames === null ? member.subscribedTopicNames : sortedUnique(update.subscribedTopicNames),
    subscribedTopicRegex: update.subscribedTopicRegex ?? member.subscribedTopicRegex,
    clientId: update.clientId,
    clientHost: update.clientHost,
    classicMemberMetadata: update.classicMemberMetadata,
  }
  return isSameMetadata(member, updated) ? member : updated
}

export function sortedUnique(names: readonly string[]): readonly string[] {
  return [...new Set(names)].sort()
}

export function isSameMetadata(one: ConsumerMember, other: ConsumerMember): boolean {
  return (
    one.instanceId === other.instanceId &&
    one.rackId === other.rackId &&
    one.rebalanceTimeoutMs === other.rebalanceTimeoutMs &&
    one.serverAssignor === other.serverAssignor &&
    one.subscribedTopicRegex === other.subscribedTopicRegex &&
    one.clientId === other.clientId &&
    one.clientHost === other.clientHost &&
    sameList(one.subscribedTopicNames, other.subscribedTopicNames) &&
    isSameClassic(one.classicMemberMetadata, other.classicMemberMetadata)
  )
}

function isSameClassic(one: ClassicMemberMetadata | null, other: ClassicMemberMetadata | null): boolean {
  if (one === other) return true
  if (one === null || other === null) return false
  if (one.sessionTimeoutMs !== other.sessionTimeoutMs || one.supportedProtocols.length !== other.supportedProtocols.length) return false
  return one.supportedProtocols.every(({ name, metadata }, at) => {
    const second = other.supportedProtocols[at]
    return second !== undefined && name === second.name && metadata.equals(second.metadata)
  })
}

export function usesClassicProtocol(member: ConsumerMember): boolean {
  return member.classicMemberMetadata !== null
}

export function hasRegex(member: ConsumerMember): boolean {
  return member.subscribedTopicRegex !== null && member.subscribedTopicRegex !== ''
}

/** Whether the member has reached the target of this epoch. */
export function isReconciledTo(member: ConsumerMember, assignmentEpoch: number): boolean {
  return member.state === 'stable' && member.memberEpoch === assignmentEpoch
}

const stateNumbers = new Map<MemberState, number>([
  ['stable', 0],
  ['unrevoked', 1],
  ['unreleased', 2],
  ['unknown', 127],
])
const states: readonly MemberState[] = ['stable', 'unrevoked', 'unreleased']

export function stateNumber(state: MemberState): number {
  return stateNumbers.get(state) ?? 127
}

/** Applies a ConsumerGroupMemberMetadata record. */
export function withMetadata(
  member: ConsumerMember,
  value: NonNullable<GroupRecordOf<'consumerGroupMemberMetadata'>['value']>,
): ConsumerMember {
  return {
    ...member,
    instanceId: value.instanceId,
    rackId: value.rackId,
    clientId: value.clientId,
    clientHost: value.clientHost,
    subscribedTopicNames: sortedUnique(value.subscribedTopicNames),
    subscribedTopicRegex: value.subscribedTopicRegex,
    rebalanceTimeoutMs: value.rebalanceTimeoutMs,
    serverAssignor: value.serverAssignor,
    classicMemberMetadata: value.classicMemberMetadata,
  }
}

type CurrentAssignment = NonNullable<GroupRecordOf<'consumerGroupCurrentMemberAssignment'>['value']>

/** Applies a ConsumerGroupCurrentMemberAssignment record. */
export function withCurrentAssignment(member: ConsumerMember, value: CurrentAssignment): ConsumerMember {
  return {
    ...member,
    memberEpoch: value.memberEpoch,
    previousMemberEpoch: value.previousMemberEpoch,
    state: states[value.state] ?? 'unknown',
    assigned: ownedPartitions(value.assignedPartitions, value.memberEpoch),
    pendingRevocation: ownedPartitions(value.partitionsPendingRevocation, value.memberEpoch),
  }
}

/** Records from before Kafka 4.3 have no assignment epochs. Their partitions count as assigned at the member epoch. */
function ownedPartitions(topics: CurrentAssignment['assignedPartitions'], memberEpoch: number): OwnedPartitions {
  if (topics.length === 0) return noPartitions
  return new Map(
    topics.map(({ topicId, partitions, assignmentEpochs }) => [
      topicId,
      new Map(partitions.map((partition, at) => [partition, assignmentEpochs?.[at] ?? memberEpoch])),
    ]),
  )
}

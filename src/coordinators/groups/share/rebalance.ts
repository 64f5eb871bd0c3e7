import type { Millis, Offset, Uuid } from '../../../base/units.ts'
import type { GroupAssignment, MemberAssignment } from '../assignors/assignment.ts'
import { assignSimply } from '../assignors/simple.ts'
import { isTimeToAssign } from '../consumer/target-assignment.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { GroupsDeps, GroupTopic } from '../state.ts'
import { topicsHash } from '../subscriptions/topic-hash.ts'
import { assignmentEpochRecord, epochRecord, statePartitionsRecord, targetRecord } from './records.ts'
import { subscribedTopics } from './sessions.ts'
import type { ShareGroup } from './share-group.ts'
import { noAssignment, type ShareMember } from './share-member.ts'
import { hasPartition, type NamedPartitions, type PartitionsByTopic, type ShareStateChange, withInitializing } from './state-partitions.ts'

/** The changes that one heartbeat makes to its group. */
export interface Rebalance {
  readonly records: readonly GroupRecord[]
  readonly assignmentEpoch: number
  readonly targets: GroupAssignment
  readonly change: ShareStateChange | null
  /** False if a later heartbeat has work left: a delayed assignment or partitions to initialize. */
  readonly isComplete: boolean
}

export function noRebalance({ assignmentEpoch, targets }: ShareGroup): Rebalance {
  return { records: [], assignmentEpoch, targets, change: null, isComplete: true }
}

/**
 * Bumps the group epoch if subscriptions, topics or initialized partitions changed, computes the target assignment when it is due, and
 * starts to initialize subscribed partitions. `sender` replaces the stored member.
 */
export function rebalance(deps: GroupsDeps, now: Millis, group: ShareGroup, sender: ShareMember, subscriptionChanged: boolean): Rebalance {
  const { groupId, statePartitions } = group
  const members = [...new Map(group.members).set(sender.memberId, sender).values()]
  const topics = subscribedTopics(deps.topics, members)
  const { assignable, missing } = splitByState(topics, statePartitions.initialized)
  const initializes = missing.size > 0 && !group.isChangingState(now)
  const hash = topicsHash(topics)
  // Every initialization gets a new epoch. The first attempt follows a change of subscriptions or topics, which bumps the epoch anyway.
  const bumps = subscriptionChanged || hash !== group.metadataHash || initializes || hasUnassigned(group, assignable)
  const groupEpoch = group.groupEpoch + (bumps ? 1 : 0)
  const records = bumps ? [epochRecord(groupId, groupEpoch, hash)] : []

  const wallTime = deps.wallTime()
  const { assignmentIntervalMs } = deps.shareConfig(groupId)
  // The interval limits how often partitions move, so a group's first partitions do not wait for it.
  const isFirst = assignable.size > 0 && [...group.targets.values()].every((target) => target.size === 0)
  const assigns =
    group.assignmentEpoch < groupEpoch && (isFirst || isTimeToAssign(group.assignmentTimestamp, assignmentIntervalMs, wallTime))
  const targets = assigns ? assign(group, members, topics, assignable) : group.targets
  const assignmentEpoch = assigns ? groupEpoch : group.assignmentEpoch
  if (assigns) records.push(...targetRecords(group, targets), assignmentEpochRecord(groupId, groupEpoch, wallTime))

  let change: ShareStateChange | null = null
  if (initializes) {
    const listed = withInitializing(statePartitions, missing)
    records.push(statePartitionsRecord(groupId, listed))
    change = {
      kind: 'initialize',
      groupId,
      topics: missing,
      stateEpoch: groupEpoch,
      startOffsets: startOffsetsOf(deps, groupId, missing, listed.initializing),
    }
  }
  return { records, assignmentEpoch, targets, change, isComplete: assignmentEpoch >= groupEpoch && missing.size === 0 }
}

/**
 * An added partition starts at offset 0, because `share.auto.offset.reset` could skip its first records (KAFKA-20742). So does a partition
 * whose start offset may have been lost in a failover.
 */
function startOffsetsOf(deps: GroupsDeps, groupId: string, missing: PartitionsByTopic, initializing: PartitionsByTopic) {
  const offsets = new Map<Uuid, Map<number, Offset>>()
  for (const [topicId, { topicName, partitions }] of missing) {
    const isLost = deps.movedGroups?.onMissingOffset(groupId, topicName) === 'start'
    const fromStart = [...partitions].filter((partition) => isLost || !hasPartition(initializing, topicId, partition))
    if (fromStart.length > 0) offsets.set(topicId, new Map(fromStart.map((partition) => [partition, 0])))
  }
  return offsets
}

function splitByState(
  topics: readonly GroupTopic[],
  initialized: PartitionsByTopic,
): { assignable: MemberAssignment; missing: PartitionsByTopic } {
  const assignable = new Map<Uuid, readonly number[]>()
  const missing = new Map<Uuid, NamedPartitions>()
  for (const topic of topics) {
    const all = partitionsOf(topic)
    const ready = all.filter((partition) => hasPartition(initialized, topic.id, partition))
    if (ready.length > 0) assignable.set(topic.id, ready)
    if (ready.length === all.length) continue
    missing.set(topic.id, { topicName: topic.name, partitions: new Set(all.filter((it) => !hasPartition(initialized, topic.id, it))) })
  }
  return { assignable, missing }
}

export function partitionsOf({ partitionCount }: GroupTopic): number[] {
  return Array.from({ length: partitionCount }, (_, partition) => partition)
}

/** Whether the target assignment is current but lacks an initialized partition (initializedAssignmentPending). */
function hasUnassigned(group: ShareGroup, assignable: MemberAssignment): boolean {
  if (group.assignmentEpoch < group.groupEpoch) return false
  const targets = [...group.targets.values()]
  return [...assignable].some(([topicId, partitions]) => {
    const assigned = new Set(targets.flatMap((target) => target.get(topicId) ?? []))
    return partitions.some((partition) => !assigned.has(partition))
  })
}

function assign(
  group: ShareGroup,
  members: readonly ShareMember[],
  topics: readonly GroupTopic[],
  assignable: MemberAssignment,
): GroupAssignment {
  const ids = new Map(topics.map(({ name, id }) => [name, id]))
  const input = members.map(({ memberId, subscribedTopicNames }) => {
    const topicIds = new Set(subscribedTopicNames.flatMap((name) => ids.get(name) ?? []))
    return [memberId, { topicIds, assigned: group.targets.get(memberId) ?? noAssignment }] as const
  })
  return assignSimply(new Map(input), assignable)
}

function targetRecords(group: ShareGroup, targets: GroupAssignment): GroupRecord[] {
  return [...targets].flatMap(([memberId, target]) => {
    const before = group.targets.get(memberId)
    return before !== undefined && isSameAssignment(before, target) ? [] : [targetRecord(group.groupId, memberId, target)]
  })
}

export function isSameAssignment(one: MemberAssignment, other: MemberAssignment): boolean {
  if (one === other) return true
  return one.size === other.size && [...one].every(([topicId, partitions]) => other.get(topicId)?.join() === partitions.join())
}

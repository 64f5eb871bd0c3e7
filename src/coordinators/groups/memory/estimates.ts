import { sum } from '../../../base/lists.ts'
import type { MemberProtocol } from '../classic/classic-member.ts'
import type { GroupCommand, GroupRequest } from '../commands.ts'
import type { KeptOffsets } from '../offsets/kept-offsets.ts'
import type { OffsetStore } from '../offsets/offset-store.ts'
import type { Group, GroupsState } from '../state.ts'

/** Approximate heap bytes of each object, without the strings and buffers that clients choose. */
const bytesPer = {
  group: 2500,
  member: 1500,
  pendingMember: 400,
  topic: 400,
  offset: 100,
  pendingOffset: 600,
  keptOffset: 400,
  assignedPartition: 150,
  subtopology: 2000,
  taskOffset: 100,
  /** Includes the share coordinator's entry, which has no limit of its own. */
  sharePartition: 800,
  string: 32,
}

/** The estimated memory of a group, with its members and offsets. */
export function groupBytes(group: Group, offsets: OffsetStore): number {
  return bytesPer.group + textBytes(group.groupId) + membershipBytes(group) + offsetBytes(group.groupId, offsets)
}

/** The estimated memory of a group's offsets of deleted topics. */
export function keptOffsetBytes(groupId: string, kept: KeptOffsets): number {
  return sum(kept.ofGroup(groupId), ({ value }) => bytesPer.keptOffset + groupId.length + value.topic.length + value.metadata.length)
}

function membershipBytes(group: Group): number {
  switch (group.type) {
    case 'classic':
      return (
        sum(group.members.all(), (it) => memberBytes(it.memberId, it.clientId) + protocolBytes(it.protocols) + it.assignment.length) +
        sum(group.members.pendingJoin, (memberId) => bytesPer.pendingMember + textBytes(memberId))
      )
    case 'consumer':
      return subscriberBytes(group)
    case 'share': {
      const { initializing, initialized } = group.statePartitions
      const partitions = sum([...initializing.values(), ...initialized.values()], (topic) => topic.partitions.size)
      return subscriberBytes(group) + partitions * bytesPer.sharePartition
    }
    case 'streams':
      return (
        sum(group.members.values(), (it) => memberBytes(it.memberId, it.metadata.clientId)) +
        sum(group.targets.values(), (tasks) => tasks.size * bytesPer.topic) +
        sum(group.transient.offsetsByMember.values(), (it) => (it.taskOffsets.length + it.taskEndOffsets.length) * bytesPer.taskOffset) +
        (group.topology?.subtopologies.length ?? 0) * bytesPer.subtopology
      )
  }
}

function subscriberBytes(group: Extract<Group, { readonly type: 'consumer' | 'share' }>): number {
  let bytes = 0
  for (const it of group.members.values()) bytes += memberBytes(it.memberId, it.clientId) + sum(it.subscribedTopicNames, textBytes)
  for (const target of group.targets.values())
    bytes += sum(target.values(), (partitions) => bytesPer.topic + partitions.length * bytesPer.assignedPartition)
  return bytes
}

function offsetBytes(groupId: string, offsets: OffsetStore): number {
  const committed = sum(offsets.topicsOf(groupId).values(), (it) => bytesPer.topic + it.size * bytesPer.offset + it.metadataLength)
  if (!offsets.isPendingInGroup(groupId)) return committed
  let pending = 0
  for (const topic of offsets.transactional.topics(groupId))
    for (const [, all] of offsets.transactional.ofTopic(groupId, topic))
      pending += sum(all, ({ value }) => bytesPer.pendingOffset + value.metadata.length)
  return committed + pending
}

/** The state that a request would add. */
export interface Growth {
  readonly groupId: string
  readonly isNewGroup: boolean
  readonly bytes: number
}

/** Null if the command adds no group, member or offset. */
export function growthOf({ groups, offsets }: GroupsState, groupId: string, command: GroupCommand): Growth | null {
  const group = groups.get(groupId)
  const bytes = addedBytes(group, offsets, command)
  if (bytes === 0) return null
  const isNewGroup = group === undefined
  return { groupId, isNewGroup, bytes: bytes + (isNewGroup ? bytesPer.group + textBytes(groupId) : 0) }
}

function addedBytes(group: Group | undefined, offsets: OffsetStore, command: GroupCommand): number {
  switch (command.api) {
    case 'joinGroup': {
      const { memberId, groupInstanceId, protocols } = command.request
      return hasMember(group, memberId, groupInstanceId) ? 0 : memberBytes(memberId, command.context.clientId) + protocolBytes(protocols)
    }
    case 'consumerGroupHeartbeat':
    case 'shareGroupHeartbeat':
    case 'streamsGroupHeartbeat': {
      const { request, context } = command
      if (request.memberEpoch !== 0 || hasMember(group, request.memberId, 'instanceId' in request ? request.instanceId : null)) return 0
      const subscription =
        'topology' in request
          ? (request.topology?.subtopologies.length ?? 0) * bytesPer.subtopology
          : sum(request.subscribedTopicNames ?? [], textBytes)
      return memberBytes(request.memberId, context.clientId) + subscription
    }
    case 'offsetCommit':
    case 'txnOffsetCommit':
      return addedOffsetBytes(offsets, command.request)
    case 'alterShareGroupOffsets':
      return sum(command.request.topics, ({ partitions }) => partitions.length * bytesPer.sharePartition) + bytesPer.topic
    default:
      return 0
  }
}

/** A static member that returns takes its own place. */
function hasMember(group: Group | undefined, memberId: string, instanceId: string | null): boolean {
  if (group?.members.has(memberId) === true) return true
  if (instanceId === null) return false
  if (group?.type === 'classic') return group.members.byInstance(instanceId) !== undefined
  return (group?.type === 'consumer' || group?.type === 'streams') && group.staticMemberId(instanceId) !== undefined
}

function addedOffsetBytes(
  offsets: OffsetStore,
  { groupId, topics }: GroupRequest<'offsetCommit'> | GroupRequest<'txnOffsetCommit'>,
): number {
  const known = offsets.topicsOf(groupId)
  let bytes = 0
  for (const { name, partitions } of topics) {
    const ofTopic = known.get(name)
    for (const { partitionIndex, committedMetadata } of partitions)
      if (ofTopic?.has(partitionIndex) !== true) bytes += bytesPer.offset + (committedMetadata?.length ?? 0)
  }
  return bytes
}

function memberBytes(memberId: string, clientId: string): number {
  return bytesPer.member + textBytes(memberId) + textBytes(clientId)
}

function protocolBytes(protocols: readonly MemberProtocol[]): number {
  return sum(protocols, ({ name, metadata }) => textBytes(name) + metadata.length)
}

function textBytes(text: string): number {
  return bytesPer.string + 2 * text.length
}

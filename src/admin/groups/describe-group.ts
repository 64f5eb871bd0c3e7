import { parseAssignment } from '../../protocol/consumer-protocol.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { brokerError, check, onlyResult } from '../../network/client/admin-error.ts'
import { inputTopicsOf } from '../../network/client/group-assignments.ts'

export interface GroupMember {
  readonly memberId: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly host: string
  /** Empty in a group that does not assign partitions, such as that of Kafka Connect. */
  readonly assignment: readonly { readonly topic: string; readonly partitions: readonly number[] }[]
  /** Only in a streams group. Named as in Kafka Streams: subtopology, underscore, partition. */
  readonly tasks?: { readonly active: readonly string[]; readonly standby: readonly string[] }
}

export interface GroupDescription {
  readonly groupId: string
  readonly type: 'classic' | 'consumer' | 'share' | 'streams'
  readonly state: string
  readonly protocolType: string
  readonly assignor: string | null
  readonly members: readonly GroupMember[]
}

/** Each returns null unless the group has its type. */
const describers = [describeConsumerGroup, describeClassicGroup, describeShareGroup, describeStreamsGroup]

export const groupErrorCodes = ({ groups }: { readonly groups: readonly { readonly errorCode: number }[] }): number[] =>
  groups.map((it) => it.errorCode)

export async function describeGroup(client: AdminClient, groupId: string): Promise<GroupDescription> {
  const group = await findGroup(client, groupId)
  if (group === null) throw brokerError(ErrorCode.GROUP_ID_NOT_FOUND, `describe group ${groupId}`)
  return group
}

/** Null if the group does not exist. */
export async function findGroup(client: AdminClient, groupId: string): Promise<GroupDescription | null> {
  for (const describe of describers) {
    const group = await describe(client, groupId)
    if (group !== null) return group
  }
  return null
}

/** Null if the group has another type, or if the cluster does not support or enable this type. */
function ofRequestedType<Group extends { readonly errorCode: number; readonly errorMessage: string | null }>(
  groupId: string,
  groups: readonly Group[],
): Group | null {
  const action = `describe group ${groupId}`
  const group = onlyResult(groups, action)
  if (group.errorCode === ErrorCode.GROUP_ID_NOT_FOUND || group.errorCode === ErrorCode.UNSUPPORTED_VERSION) return null
  check(group.errorCode, action, group.errorMessage)
  return group
}

const describeRequest = (groupId: string) => ({ groupIds: [groupId], includeAuthorizedOperations: false })
const describeOptions = { errorCodes: groupErrorCodes }

function memberOf(member: {
  readonly memberId: string
  readonly instanceId?: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly assignment: { readonly topicPartitions: readonly { readonly topicName: string; readonly partitions: readonly number[] }[] }
}): GroupMember {
  const { memberId, instanceId = null, clientId, clientHost: host } = member
  const assignment = sorted(member.assignment.topicPartitions.map(({ topicName, partitions }) => ({ topic: topicName, partitions })))
  return { memberId, instanceId, clientId, host, assignment }
}

async function describeConsumerGroup(client: AdminClient, groupId: string): Promise<GroupDescription | null> {
  if ((await client.version(apis.consumerGroupDescribe)) === undefined) return null
  const response = await client.toCoordinator(groupId, apis.consumerGroupDescribe, describeRequest(groupId), describeOptions)
  const group = ofRequestedType(groupId, response.groups)
  if (group === null) return null
  const members = group.members.map(memberOf)
  return { groupId, type: 'consumer', state: group.groupState, protocolType: 'consumer', assignor: group.assignorName || null, members }
}

async function describeShareGroup(client: AdminClient, groupId: string): Promise<GroupDescription | null> {
  if ((await client.version(apis.shareGroupDescribe)) === undefined) return null
  const response = await client.toCoordinator(groupId, apis.shareGroupDescribe, describeRequest(groupId), describeOptions)
  const group = ofRequestedType(groupId, response.groups)
  if (group === null) return null
  const members = group.members.map(memberOf)
  return { groupId, type: 'share', state: group.groupState, protocolType: 'share', assignor: group.assignorName || null, members }
}

/** A member's assignment is the input partitions of its active tasks. */
async function describeStreamsGroup(client: AdminClient, groupId: string): Promise<GroupDescription | null> {
  if ((await client.version(apis.streamsGroupDescribe)) === undefined) return null
  const response = await client.toCoordinator(groupId, apis.streamsGroupDescribe, describeRequest(groupId), describeOptions)
  const group = ofRequestedType(groupId, response.groups)
  if (group === null) return null
  const inputs = new Map(group.topology?.subtopologies?.map((it) => [it.subtopologyId, inputTopicsOf(it)]))
  // A subtopology has as many tasks as its largest input has partitions, so a task may lack a partition of a smaller input.
  const { topics } = await client.metadata([...new Set([...inputs.values()].flat())])
  const partitionCounts = new Map(topics.map((it) => [it.name, it.partitions.length]))
  const members = group.members.map((member) => {
    const { activeTasks, standbyTasks } = member.assignment
    const read = activeTasks.flatMap(({ subtopologyId, partitions }) =>
      (inputs.get(subtopologyId) ?? []).flatMap((topic) =>
        partitions.filter((it) => it < (partitionCounts.get(topic) ?? 0)).map((partition) => ({ topic, partition })),
      ),
    )
    const topicPartitions = [...Map.groupBy(read, (it) => it.topic)].map(([topicName, own]) => ({
      topicName,
      partitions: own.map((it) => it.partition),
    }))
    const tasks = { active: taskNames(activeTasks), standby: taskNames(standbyTasks) }
    return { ...memberOf({ ...member, assignment: { topicPartitions } }), tasks }
  })
  return { groupId, type: 'streams', state: group.groupState, protocolType: 'streams', assignor: null, members }
}

function taskNames(tasks: readonly { readonly subtopologyId: string; readonly partitions: readonly number[] }[]): string[] {
  const bySubtopology = sorted(tasks.map(({ subtopologyId, partitions }) => ({ topic: subtopologyId, partitions })))
  return bySubtopology.flatMap(({ topic, partitions }) => partitions.map((it) => `${topic}_${it}`))
}

async function describeClassicGroup(client: AdminClient, groupId: string): Promise<GroupDescription | null> {
  const action = `describe group ${groupId}`
  const body = { groups: [groupId] }
  const group = onlyResult((await client.toCoordinator(groupId, apis.describeGroups, body, { errorCodes: groupErrorCodes })).groups, action)
  if (group.errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return null
  check(group.errorCode, action, group.errorMessage)
  // Before version 6, a missing group is reported as Dead.
  if (group.groupState === 'Dead') return null
  const { groupState: state, protocolType, protocolData } = group
  const members = group.members.map(({ memberId, groupInstanceId, clientId, clientHost, memberAssignment }) => ({
    memberId,
    instanceId: groupInstanceId,
    clientId,
    host: clientHost,
    assignment: sorted((protocolType === 'consumer' ? parseAssignment(memberAssignment) : null)?.assignedPartitions ?? []),
  }))
  return { groupId, type: 'classic', state, protocolType, assignor: protocolData || null, members }
}

function sorted(assignment: GroupMember['assignment']): GroupMember['assignment'] {
  return assignment
    .map(({ topic, partitions }) => ({ topic, partitions: partitions.toSorted((a, b) => a - b) }))
    .sort((a, b) => (a.topic < b.topic ? -1 : 1))
}

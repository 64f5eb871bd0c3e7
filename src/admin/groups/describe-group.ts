import { parseAssignment } from '../../groups/subscriptions/consumer-protocol.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AdminClient } from '../admin-client.ts'
import { AdminError, brokerError, check, onlyResult } from '../admin-error.ts'
import { listGroups } from './list-groups.ts'

export interface GroupMember {
  readonly memberId: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly host: string
  /** Empty in a group that does not assign partitions, such as that of Kafka Connect. */
  readonly assignment: readonly { readonly topic: string; readonly partitions: readonly number[] }[]
}

export interface GroupDescription {
  readonly groupId: string
  readonly type: 'classic' | 'consumer'
  readonly state: string
  readonly protocolType: string
  readonly assignor: string | null
  readonly members: readonly GroupMember[]
}

/** Each returns null unless the group has its type. A further group type needs one more function here. */
const describers = [describeConsumerGroup, describeClassicGroup]

export const groupErrorCodes = ({ groups }: { readonly groups: readonly { readonly errorCode: number }[] }): number[] =>
  groups.map((it) => it.errorCode)

export async function describeGroup(client: AdminClient, groupId: string): Promise<GroupDescription> {
  const group = await findGroup(client, groupId)
  if (group === null) throw brokerError(ErrorCode.GROUP_ID_NOT_FOUND, `describe group ${groupId}`)
  return group
}

/** Null if the group does not exist. Rejects for a share or streams group. */
export async function findGroup(client: AdminClient, groupId: string): Promise<GroupDescription | null> {
  for (const describe of describers) {
    const group = await describe(client, groupId)
    if (group !== null) return group
  }
  const type = (await listGroups(client)).find((it) => it.groupId === groupId)?.type
  if (type === undefined || type === 'classic' || type === 'consumer') return null
  throw new AdminError('UNSUPPORTED_VERSION', `Group ${groupId} is a ${type} group. This operation supports classic and consumer groups.`)
}

async function describeConsumerGroup(client: AdminClient, groupId: string): Promise<GroupDescription | null> {
  if ((await client.version(apis.consumerGroupDescribe)) === undefined) return null
  const action = `describe group ${groupId}`
  const response = await client.toCoordinator(
    groupId,
    apis.consumerGroupDescribe,
    { groupIds: [groupId], includeAuthorizedOperations: false },
    { errorCodes: groupErrorCodes },
  )
  const group = onlyResult(response.groups, action)
  if (group.errorCode === ErrorCode.GROUP_ID_NOT_FOUND || group.errorCode === ErrorCode.UNSUPPORTED_VERSION) return null
  check(group.errorCode, action, group.errorMessage)
  const members = group.members.map(({ memberId, instanceId, clientId, clientHost, assignment }) => ({
    memberId,
    instanceId,
    clientId,
    host: clientHost,
    assignment: sorted(assignment.topicPartitions.map(({ topicName, partitions }) => ({ topic: topicName, partitions }))),
  }))
  return { groupId, type: 'consumer', state: group.groupState, protocolType: 'consumer', assignor: group.assignorName || null, members }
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

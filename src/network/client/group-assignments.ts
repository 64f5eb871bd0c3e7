// The partitions that the members of many groups are reading, with one request.
import type { NodeId } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { parseAssignment } from '../../protocol/consumer-protocol.ts'
import type { AdminClient, SendOptions } from './admin-client.ts'

export interface AssignedTopic {
  readonly topic: string
  readonly partitions: readonly number[]
}

interface Subtopology {
  readonly sourceTopics: readonly string[]
  readonly repartitionSourceTopics: readonly { readonly name: string }[]
}

/** A streams group also reads its repartition topics, and commits offsets for them. */
export function inputTopicsOf({ sourceTopics, repartitionSourceTopics }: Subtopology): string[] {
  return [...sourceTopics, ...repartitionSourceTopics.map((it) => it.name)]
}

/**
 * The groups have one coordinator and one `type`: that of ListGroups in lower case, which old brokers leave empty. A topic appears once for
 * each member that reads it. For a streams group, partition 0 stands for each input topic, which the group reads whole. A group that is
 * rebalancing or cannot be described may have no topics.
 */
export async function fetchAssignments(
  client: AdminClient,
  broker: NodeId,
  type: string,
  groupIds: readonly string[],
  options: SendOptions<unknown>,
): Promise<Map<string, readonly AssignedTopic[]>> {
  const assigned = new Map<string, readonly AssignedTopic[]>()
  if (groupIds.length === 0) return assigned
  const body = { groupIds, includeAuthorizedOperations: false }
  if (type === 'streams') {
    for (const { groupId, topology } of (await client.toBroker(broker, apis.streamsGroupDescribe, body, options)).groups)
      assigned.set(groupId, topology?.subtopologies?.flatMap(inputTopicsOf).map((topic) => ({ topic, partitions: [0] })) ?? [])
  } else if (type === 'consumer' || type === 'share') {
    const { groups } = await (type === 'share'
      ? client.toBroker(broker, apis.shareGroupDescribe, body, options)
      : client.toBroker(broker, apis.consumerGroupDescribe, body, options))
    for (const { groupId, members } of groups) {
      const topics = members
        .flatMap((it) => it.assignment.topicPartitions)
        .map((it) => ({ topic: it.topicName, partitions: it.partitions }))
      assigned.set(groupId, topics)
    }
  } else {
    const { groups } = await client.toBroker(broker, apis.describeGroups, { groups: groupIds }, options)
    for (const { groupId, members } of groups.filter((it) => it.protocolType === 'consumer')) {
      const topics = members.flatMap((it) => parseAssignment(it.memberAssignment)?.assignedPartitions ?? [])
      assigned.set(groupId, topics)
    }
  }
  return assigned
}

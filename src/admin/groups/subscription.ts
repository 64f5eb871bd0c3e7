import { compileRegex } from '../../base/regex.ts'
import { parseSubscription } from '../../protocol/consumer-protocol.ts'
import { matchingTopics } from '../../coordinators/groups/subscriptions/regex.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { inputTopicsOf } from '../../network/client/group-assignments.ts'
import { apis } from '../../protocol/apis.ts'
import { groupErrorCodes } from './describe-group.ts'
import type { GroupListing } from './list-groups.ts'

/** Returns whether a member subscribes to a topic. Unlike an assignment, a subscription covers topics that do not exist. */
export async function subscriptionOf(client: AdminClient, { groupId, type }: GroupListing): Promise<(topic: string) => boolean> {
  const request = { groupIds: [groupId], includeAuthorizedOperations: false }
  const options = { errorCodes: groupErrorCodes }
  if (type === 'consumer') {
    const members = (await client.toCoordinator(groupId, apis.consumerGroupDescribe, request, options)).groups.flatMap((it) => it.members)
    const regexes = [...new Set(members.flatMap((it) => it.subscribedTopicRegex || []))].map(compileRegex)
    const isNamed = among(members.flatMap((it) => it.subscribedTopicNames))
    return (topic) => isNamed(topic) || regexes.some((it) => matchingTopics(it, [topic]).length > 0)
  }
  if (type === 'share') {
    const { groups } = await client.toCoordinator(groupId, apis.shareGroupDescribe, request, options)
    return among(groups.flatMap((it) => it.members).flatMap((it) => it.subscribedTopicNames))
  }
  if (type === 'streams') {
    const { groups } = await client.toCoordinator(groupId, apis.streamsGroupDescribe, request, options)
    const parts = groups.filter((it) => it.members.length > 0).flatMap((it) => it.topology?.subtopologies ?? [])
    return among(parts.flatMap(inputTopicsOf))
  }
  // A classic group shows no subscriptions during a rebalance, and its members resolve their patterns themselves.
  const { groups } = await client.toCoordinator(groupId, apis.describeGroups, { groups: [groupId] }, options)
  const members = groups.filter((it) => it.protocolType === 'consumer').flatMap((it) => it.members)
  return among(members.flatMap((it) => parseSubscription(it.memberMetadata)?.topics ?? []))
}

function among(names: readonly string[]): (topic: string) => boolean {
  const all = new Set(names)
  return (topic) => all.has(topic)
}

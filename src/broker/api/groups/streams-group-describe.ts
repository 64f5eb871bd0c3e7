import { type DescribedGroup, undescribedGroup } from '../../../coordinators/groups/streams/responses.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { type Access, accessOf } from '../../../network/server/authorization/access.ts'
import type { Handler } from '../../../network/server/handlers.ts'
import { byPartition } from './by-partition.ts'
import type { GroupHandlersContext } from './context.ts'
import { hasStreamsProtocol } from './enabled-protocols.ts'
import { groupCommand, isGroupId } from './group-command.ts'
import { topologyTopics } from './streams-topics.ts'

/** StreamsGroupDescribe (89), versions 0–1. A group fails if the sender may not describe one of its topology's topics. */
export function streamsGroupDescribeHandler(broker: GroupHandlersContext): Handler<'streamsGroupDescribe'> {
  return async (request, context) => {
    if (!hasStreamsProtocol(broker)) return { groups: request.groupIds.map((id) => undescribedGroup(id, ErrorCode.UNSUPPORTED_VERSION)) }
    const found = await byPartition(broker.groups, [...new Set(request.groupIds.filter(isGroupId))], async (first, groupIds) => {
      const response = await broker.groups.submit(first, groupCommand('streamsGroupDescribe', { ...request, groupIds }, context))
      return response.groups
    })
    const byId = new Map(found.map((it) => [it.groupId, visible(it, accessOf(context), request.includeAuthorizedOperations)]))
    return { groups: request.groupIds.map((id) => byId.get(id) ?? undescribedGroup(id, ErrorCode.INVALID_GROUP_ID)) }
  }
}

function visible(group: DescribedGroup, access: Access, includesOperations: boolean): DescribedGroup {
  if (group.errorCode !== ErrorCode.NONE) return group
  const topics = topologyTopics({ subtopologies: group.topology?.subtopologies ?? [] })
  if (!topics.every((name) => access.authorize(apis.streamsGroupDescribe.rules.topic, name))) {
    const message = 'The described group uses topics that the client is not authorized to describe.'
    return undescribedGroup(group.groupId, ErrorCode.TOPIC_AUTHORIZATION_FAILED, message)
  }
  return includesOperations ? { ...group, authorizedOperations: access.operations('Group', group.groupId) } : group
}

import { failedHeartbeat, type HeartbeatResponse } from '../../../coordinators/groups/streams/responses.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import type { Handler } from '../../../network/server/handlers.ts'
import type { GroupHandlersContext } from './context.ts'
import { heartbeatForMovedMember } from './moved-members.ts'
import { hasStreamsProtocol } from './enabled-protocols.ts'
import { groupCommand } from './group-command.ts'
import { StreamsTopicCreator, topicNamesProblem, topologyTopics } from './streams-topics.ts'

/**
 * StreamsGroupHeartbeat (88), versions 0–1: the single membership API of streams groups (KIP-1071). A joining member must be allowed to
 * describe every topic of its topology. Missing internal topics are created in the background, with the member's rights.
 */
export function streamsGroupHeartbeatHandler(broker: GroupHandlersContext): Handler<'streamsGroupHeartbeat'> {
  const creator = new StreamsTopicCreator(broker)
  return async (request, context) => {
    if (!hasStreamsProtocol(broker)) return failedHeartbeat(ErrorCode.UNSUPPORTED_VERSION)
    const topics = request.topology === null ? [] : topologyTopics(request.topology)
    const problem = topicNamesProblem(topics)
    if (problem !== null) return failedHeartbeat(ErrorCode.STREAMS_INVALID_TOPOLOGY, problem)
    const access = accessOf(context)
    if (!topics.every((name) => access.authorize(apis.streamsGroupHeartbeat.rules.topic, name)))
      return failedHeartbeat(ErrorCode.TOPIC_AUTHORIZATION_FAILED)

    const command = groupCommand('streamsGroupHeartbeat', request, context)
    const { topicsToCreate = [], ...response }: HeartbeatResponse = await broker.groups.submit(request.groupId, command)
    const status = creator.create(topicsToCreate, response.status ?? [], context, response.heartbeatIntervalMs)
    return heartbeatForMovedMember(broker, request.memberEpoch, { ...response, status })
  }
}

import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler } from '../../../network/server/handlers.ts'
import { groupCommand } from './group-command.ts'
import { hasConsumerProtocol } from './consumer-protocol.ts'
import type { GroupHandlersContext } from './context.ts'

/** ConsumerGroupHeartbeat (68), versions 0–1: the single membership API of the consumer protocol (KIP-848). */
export function consumerGroupHeartbeatHandler(broker: GroupHandlersContext): Handler<'consumerGroupHeartbeat'> {
  return async (request, context) => {
    if (!hasConsumerProtocol(broker)) {
      return { errorCode: ErrorCode.UNSUPPORTED_VERSION, memberEpoch: 0, heartbeatIntervalMs: 0 }
    }
    return await broker.groups.submit(request.groupId, groupCommand('consumerGroupHeartbeat', request, context))
  }
}

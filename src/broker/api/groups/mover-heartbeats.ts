// The additions to ConsumerGroupHeartbeat for the group that moves a queue's delayed jobs (decision 0188).
import { quoted } from '../../../base/log-text.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import type { Handler } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { moverGroupSuffix, timerTopicOf, moverGroupOf } from '../../../protocol/queues/job-timers.ts'
import { brokerTimeField } from '../../../protocol/queues/queue-fields.ts'
import { isPaused, setsReadCommitted } from '../../share/share-settings.ts'
import { queueOfMoverGroup } from '../../metadata/queues.ts'
import type { GroupHandlersContext } from './context.ts'
import { clientIdOf, isMoverClientId } from '../../../protocol/senders.ts'
import { hasClusterAction } from '../../../network/server/authorization/access.ts'

type HeartbeatHandler = Handler<'consumerGroupHeartbeat'>

/** Sends movers the cluster's time. While they must not move jobs, it refuses their heartbeats, so their sessions expire and fence them. */
export function servingMovers(broker: GroupHandlersContext, handler: HeartbeatHandler): HeartbeatHandler {
  return async (request, context) => {
    const queue = queueOfMoverGroup(broker.image, request.groupId)
    const isLeaving = request.memberEpoch < 0
    if (queue === null || isLeaving) return handler(request, context)
    const errorMessage = reasonToWait(broker.image, queue)
    const refusal = { errorMessage, memberEpoch: 0, heartbeatIntervalMs: 0 }
    if (errorMessage !== null) return { ...refusal, errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }
    if (request.memberEpoch === 0 && isMoverClientId(context.clientId)) {
      if (!hasClusterAction(context)) return { ...refusal, errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED }
      // A former coordinator must not displace its successor.
      if (context.clientId !== clientIdOf('mover', broker.brokerId)) return { ...refusal, errorCode: ErrorCode.NOT_COORDINATOR }
      // If this fails, the jobs wait for the predecessor's session.
      await broker.groups.removeReaders(request.groupId, [timerTopicOf(queue)], 'replaced')
    }
    const response = await handler(request, context)
    if (typeof response === 'symbol') return response
    return { ...response, ...brokerTimeField.write({ now: Math.floor(broker.clusterClock?.earliest() ?? broker.clock.wall()) }, response) }
  }
}

/** `queue delete` refuses a group with members. A purge pauses the group, and must see the mover until it has left. */
export function isHiddenMember({ configs }: ClusterImage, groupId: string, clientId: string): boolean {
  return groupId.endsWith(moverGroupSuffix) && isMoverClientId(clientId) && !isPaused(configs.of(ResourceType.GROUP, groupId))
}

export function reasonToWait({ configs }: ClusterImage, queue: string): string | null {
  const prefix = `The delayed jobs of queue ${quoted(queue)} wait`
  if (isPaused(configs.of(ResourceType.GROUP, moverGroupOf(queue))))
    return `${prefix} for a purge. If the purge was interrupted, run "odradek queue resume".`
  // Workers would otherwise run the jobs of aborted moves.
  return setsReadCommitted(configs.of(ResourceType.GROUP, queue))
    ? null
    : `${prefix} until its group has share.isolation.level=read_committed.`
}

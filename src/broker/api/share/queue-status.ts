import { deadLetterTopicOf } from '../../../config/dead-letter-configs.ts'
import type { ShareSession } from '../../../coordinators/share/sessions/share-sessions.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { brokersRunTimers, lacksQueueControl } from '../../../metadata/supported-features.ts'
import { type Access, accessOf } from '../../../network/server/authorization/access.ts'
import type { RequestContext } from '../../../network/server/handlers.ts'
import { apis } from '../../../protocol/apis.ts'
import { jobDelayMsMax, moverGroupOf, timerTopicOf } from '../../../protocol/queues/job-timers.ts'
import {
  leaderWaitsField,
  queueQueryField,
  queueStatusField,
  queueTimersField,
  waitQueryField,
} from '../../../protocol/queues/queue-fields.ts'
import type { Tagged } from '../../../protocol/schema.ts'
import type { ShareRequestDeps } from './share-request.ts'
import { deadLetterTopicOfQueue } from '../../metadata/queues.ts'

/** The member wants records only from a queue, and its group is none. */
export function lacksQueue({ shares }: ShareRequestDeps, { groupId }: ShareSession, request: Tagged): boolean {
  return queueQueryField.read(request)?.needsQueue === true && !shares.settingsOf(groupId).deadLetters
}

function hasMoverRights(access: Access, queue: string, deadLetterTopic: string): boolean {
  const [timerTopic, group] = [timerTopicOf(queue), moverGroupOf(queue)]
  return (
    access.has({ operation: 'READ', resource: 'Group' }, group) &&
    access.has({ operation: 'READ', resource: 'Topic' }, timerTopic) &&
    access.has({ operation: 'WRITE', resource: 'TransactionalId' }, `${group}-`) &&
    [queue, timerTopic, deadLetterTopic].every((it) => access.has({ operation: 'WRITE', resource: 'Topic' }, it))
  )
}

/** Adds the fields QueueStatus, LeaderWaits and QueueTimers to the response, if the request asks for them. */
export function withQueueStatus<Response extends object>(
  { shares, view: { image } }: ShareRequestDeps,
  context: RequestContext,
  { groupId, partitions }: ShareSession,
  request: Tagged,
  response: Response,
): Response {
  if (queueQueryField.read(request) === null) return response
  const otherQueues = [...new Set(Array.from(partitions.values(), (it) => it.topicId))]
    .flatMap((id) => image.topics.byId(id)?.name ?? [])
    .filter((name) => name !== groupId && deadLetterTopicOf(image.configs.of(ResourceType.GROUP, name)) !== null)
    .filter((name) => accessOf(context).authorize(apis.shareFetch.rules.topic, name))
  const { deadLetters, deliveryCountLimit, readCommitted, retryBackoffMs, retryBackoffMaxMs } = shares.settingsOf(groupId)
  let status = queueStatusField.write({ hasDeadLetterTopic: deadLetters, attempts: deliveryCountLimit, otherQueues }, response)
  const deadLetterTopic = deadLetterTopicOfQueue(image, groupId)
  if (deadLetterTopic === null) return { ...response, ...status }
  const { topicCreator } = shares.timers.deps
  const hasTimers = shares.timers.hasTopic(groupId)
  const leaderDecides = brokersRunTimers(image)
  if (leaderDecides && waitQueryField.read(request) !== null) {
    const waits = {
      takesNotBefore: hasTimers || topicCreator.mayHaveTimers(groupId),
      needsMover: hasTimers && !shares.timers.brokersMoveJobs,
    }
    status = leaderWaitsField.write(waits, status)
  } else if (leaderDecides && !hasTimers) {
    // A worker of release 0.6.0 refuses `RetryJob` until the topic exists.
    void topicCreator.createTimerTopic(groupId)
  }
  if (!hasTimers) return { ...response, ...status }
  // A failed job leaves the queue only if its worker can bring it back.
  const canMove =
    !leaderDecides &&
    readCommitted &&
    ![...image.brokers.all()].some(lacksQueueControl) &&
    hasMoverRights(accessOf(context), groupId, deadLetterTopic)
  const timers = {
    deadLetterTopic,
    // A copy would also wait for the queue's delay.
    retryBackoffMs: !canMove || shares.delayOf({ topic: groupId }) > 0 ? 0 : Math.min(retryBackoffMs, jobDelayMsMax),
    retryBackoffMaxMs: Math.min(retryBackoffMaxMs, jobDelayMsMax),
  }
  return { ...response, ...queueTimersField.write(timers, status) }
}

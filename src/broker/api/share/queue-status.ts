import { deadLetterTopicOf } from '../../../config/dead-letter-configs.ts'
import type { ShareSession } from '../../../coordinators/share/sessions/share-sessions.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { brokersRunTimers } from '../../../metadata/supported-features.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import type { RequestContext } from '../../../network/server/handlers.ts'
import { apis } from '../../../protocol/apis.ts'
import { leaderWaitsField, queueQueryField, queueStatusField, waitQueryField } from '../../../protocol/queues/queue-fields.ts'
import type { Tagged } from '../../../protocol/schema.ts'
import type { ShareRequestDeps } from './share-request.ts'
import { deadLetterTopicOfQueue } from '../../metadata/queues.ts'

/** The largest value of the int16 field. No delivery count reaches it (`storedDeliveryCountMax`). */
const unlimitedAttempts = 2 ** 15 - 1

/** The member wants records only from a queue, and its group is none. */
export function lacksQueue({ shares }: ShareRequestDeps, { groupId }: ShareSession, request: Tagged): boolean {
  return queueQueryField.read(request)?.needsQueue === true && !shares.settingsOf(groupId).deadLetters
}

/** Adds the fields QueueStatus and LeaderWaits to the response, if the request asks for them. */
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
  const { deadLetters, deliveryCountLimit } = shares.settingsOf(groupId)
  const attempts = Math.min(deliveryCountLimit, unlimitedAttempts)
  const status = queueStatusField.write({ hasDeadLetterTopic: deadLetters, attempts, otherQueues }, response)
  const leaderDecides = deadLetterTopicOfQueue(image, groupId) !== null && brokersRunTimers(image)
  if (!leaderDecides || waitQueryField.read(request) === null) return { ...response, ...status }
  const takesNotBefore = shares.timers.hasTopic(groupId) || shares.timers.deps.topicCreator.mayHaveTimers(groupId)
  return { ...response, ...leaderWaitsField.write({ takesNotBefore, needsMover: false }, status) }
}

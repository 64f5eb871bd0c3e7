import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import { type ConfigResource, ResourceType } from '../../../metadata/configs-image.ts'
import { rateLimitKey } from '../../../config/queue-rate-limit.ts'
import { isWritable, mirrorOf } from '../../../metadata/mirrors.ts'
import { isOdradekBroker } from '../../../metadata/session-times.ts'
import { runsTimers, SHARE_VERSION } from '../../../metadata/supported-features.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import type { ControllerState } from '../state.ts'
import { pausedKey, timersKey, timersPendingKey } from '../../../protocol/queues/job-timers.ts'
import { formerNamesKey } from '../../../protocol/queues/layout.ts'
import { parseRetryNow, retryNowKey } from '../../../protocol/queues/retry-now.ts'

const queueControlKeys = [timersKey, timersPendingKey, pausedKey, rateLimitKey, formerNamesKey, retryNowKey]
const deadLetterPrefix = 'errors.deadletterqueue.'
/** The level of `share.version` with which Kafka 4.4.0 adds dead-letter topics. */
const deadLetterShareVersion = 2

/** Refuses a topic or group key that a registered broker would ignore. Deleting a key is always allowed. */
export function unsupportedKeyRefusal(
  state: ControllerState,
  { type, name: resource }: ConfigResource,
  name: string,
  value: string | null,
): Outcome {
  if (value === null || type === ResourceType.BROKER) return done
  const obstacle = name === retryNowKey ? retryNowObstacle(state, resource, value) : null
  if (obstacle !== null) return refused('INVALID_CONFIG', `Cannot run the retrying jobs of queue ${resource} now: ${obstacle}.`)
  if (queueControlKeys.includes(name)) return queueControlRefusal(state, name)
  return name.startsWith(deadLetterPrefix) ? deadLetterRefusal(state, name) : done
}

function retryNowObstacle({ image }: ControllerState, queue: string, value: string): string | null {
  if (parseRetryNow(value) === null) return `${retryNowKey} has an invalid value. Use "odradek queue retry-now"`
  return isWritable(mirrorOf(image, queue)) ? null : 'its topic is read-only here. Use the active site'
}

/** Kafka would ignore a pause or a rate limit, or repeat delayed jobs by letting the movers' offsets expire. */
function queueControlRefusal({ image }: ControllerState, name: string): Outcome {
  const broker = [...image.brokers.all()].find((it) => !runsTimers(it))
  if (broker === undefined) return done
  return refused('INVALID_CONFIG', `Cannot set ${name}: broker ${broker.id} runs Kafka. Replace or unregister that broker first.`)
}

/**
 * Kafka before 4.4.0 skips the topic and group keys of dead-letter topics on replay, and leaves them out of its snapshots
 * (DefaultSupportedConfigChecker). Nodes would then disagree about them. Kafka keeps every broker key.
 */
function deadLetterRefusal({ image }: ControllerState, name: string): Outcome {
  const broker = [...image.brokers.all()].find((it) => !knowsDeadLetterKeys(it))
  if (broker === undefined) return done
  return refused(
    'INVALID_CONFIG',
    `Cannot set ${name}: broker ${broker.id} runs a release of Kafka without dead-letter topics. Replace or unregister that broker first.`,
  )
}

function knowsDeadLetterKeys({ features }: BrokerImage): boolean {
  return isOdradekBroker(features) || features.some((it) => it.name === SHARE_VERSION && it.maxSupportedVersion >= deadLetterShareVersion)
}

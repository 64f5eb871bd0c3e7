import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import { type ConfigResource, ResourceType } from '../../../metadata/configs-image.ts'
import { isOdradekBroker } from '../../../metadata/session-times.ts'
import { SHARE_VERSION } from '../../../metadata/supported-features.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import type { ControllerState } from '../state.ts'

const deadLetterPrefix = 'errors.deadletterqueue.'
/** The level of `share.version` with which Kafka 4.4.0 adds dead-letter topics. */
const deadLetterShareVersion = 2

/**
 * Kafka before 4.4.0 skips the topic and group keys of dead-letter topics on replay, and leaves them out of its snapshots
 * (DefaultSupportedConfigChecker). Nodes would then disagree about them, so they cannot be set while such a broker is registered. They can
 * always be deleted. Kafka keeps every broker key.
 */
export function deadLetterRefusal({ image }: ControllerState, { type }: ConfigResource, name: string, value: string | null): Outcome {
  if (value === null || type === ResourceType.BROKER || !name.startsWith(deadLetterPrefix)) return done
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

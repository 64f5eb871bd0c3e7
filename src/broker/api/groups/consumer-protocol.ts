import { GROUP_VERSION } from '../../../metadata/supported-features.ts'
import type { BrokerContext } from '../context.ts'

/** KafkaApis.isConsumerGroupProtocolEnabled: both the configuration and the cluster's `group.version` must enable the protocol. */
export function hasConsumerProtocol(broker: BrokerContext): boolean {
  return broker.config.groupCoordinatorRebalanceProtocols.includes('consumer') && broker.image.features.level(GROUP_VERSION) >= 1
}

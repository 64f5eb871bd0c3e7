import { GROUP_VERSION, STREAMS_VERSION } from '../../../metadata/supported-features.ts'
import type { HandlerContext } from '../context.ts'

/** KafkaApis.isConsumerGroupProtocolEnabled: both the configuration and the cluster's `group.version` must enable the protocol. */
export function hasConsumerProtocol(broker: HandlerContext): boolean {
  return broker.config.groupCoordinatorRebalanceProtocols.includes('consumer') && broker.image.features.level(GROUP_VERSION) >= 1
}

/** KafkaApis.isStreamsGroupProtocolEnabled: both the configuration and the cluster's `streams.version` must enable the protocol. */
export function hasStreamsProtocol(broker: HandlerContext): boolean {
  return broker.config.groupCoordinatorRebalanceProtocols.includes('streams') && broker.image.features.level(STREAMS_VERSION) >= 1
}

import { STREAMS_VERSION } from '../../../metadata/supported-features.ts'
import type { BrokerContext } from '../context.ts'

/** KafkaApis.isStreamsGroupProtocolEnabled: both the configuration and the cluster's `streams.version` must enable the protocol. */
export function hasStreamsProtocol(broker: BrokerContext): boolean {
  return broker.config.groupCoordinatorRebalanceProtocols.includes('streams') && broker.image.features.level(STREAMS_VERSION) >= 1
}

import type { ServerConfig } from '../../config/server-config.ts'
import { isActive } from '../../metadata/brokers-image.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { hasDirectories } from '../../metadata/metadata-version.ts'
import { supportedFeatures } from '../../metadata/supported-features.ts'
import { NO_OFFSET, type NodeId, type Timestamp } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { writeRequest } from '../../protocol/frames.ts'
import type { BrokerView } from '../../replication/partition-replica.ts'
import type { AliveBroker } from '../../znodes/registration.ts'

/** Of SecurityProtocol's ids: PLAINTEXT is the only one that is served. */
const plaintextId = 0

/** What a broker says of itself when it registers with the controller. */
export function registrationOf(config: ServerConfig) {
  return {
    listeners: config.advertisedListeners.map(({ name, host, port }) => ({ name, host, port, securityProtocol: plaintextId })),
    features: features(),
    rack: config.brokerRack,
  }
}

/** What it says of itself beside the metadata log. */
export function aliveBroker(config: ServerConfig, timestamp: Timestamp): AliveBroker {
  const listeners = config.advertisedListeners.map(({ name, host, port, protocol }) => ({ name, host, port, securityProtocol: protocol }))
  return { listeners, rack: config.brokerRack, features: features(), timestamp }
}

/** A heartbeat that prolongs a session and asks for nothing. It claims no metadata, so it brings no broker back that is fenced. In memory of its own, to be sent to another thread. */
export function signOfLife(brokerId: NodeId, brokerEpoch: number): Uint8Array {
  const body = { brokerId, brokerEpoch, currentMetadataOffset: NO_OFFSET, wantFence: false, wantShutDown: false }
  return new Uint8Array(Buffer.concat(writeRequest(apis.brokerHeartbeat, 0, 0, `broker-${brokerId}-deputy`, body)))
}

function features() {
  return supportedFeatures
    .filter((it) => it.max > 0)
    .map((it) => ({ name: it.name, minSupportedVersion: it.min, maxSupportedVersion: it.max }))
}

/** Below 3.7-IV2 log directories are not kept: after an upgrade the controller knows of none, and would not see that one has failed. */
export function lacksDirectories(image: ClusterImage, brokerId: NodeId): boolean {
  return hasDirectories(image.metadataVersion) && image.brokers.byId(brokerId)?.logDirs.length === 0
}

/** What the metadata says of brokers; of this one its own word counts, which may be newer. */
export function brokerView(brokerId: number, image: () => ClusterImage, ownEpoch: () => number): BrokerView {
  return {
    isEligibleForIsr: (id, epoch) => {
      const broker = image().brokers.byId(id)
      return isActive(broker) && (epoch === -1 || broker?.epoch === epoch)
    },
    brokerEpoch: (id) => (id === brokerId ? ownEpoch() : (image().brokers.byId(id)?.epoch ?? -1)),
  }
}

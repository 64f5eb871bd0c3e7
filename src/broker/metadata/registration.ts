import { registeredEndpoint } from '../../config/listeners.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { isActive } from '../../metadata/brokers-image.ts'
import { consoleLoginsFeature } from '../../metadata/console-logins.ts'
import { hostFeatures } from '../../metadata/hosts.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { hasDirectories } from '../../metadata/metadata-version.ts'
import { brokerSessionTimes, type SessionTimes } from '../../config/session-times.ts'
import { isOdradekBroker, sessionFeatures } from '../../metadata/session-times.ts'
import { supportedFeatures, queueControlFeature } from '../../metadata/supported-features.ts'
import { NO_OFFSET, type NodeId, type Timestamp } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { writeRequest } from '../../protocol/frames.ts'
import { storedTopicsField } from '../../protocol/metadata-loss-fields.ts'
import type { Tagged } from '../../protocol/schema.ts'
import type { BrokerView } from '../replication/partition-replica.ts'
import type { AliveBroker } from '../../metadata/zookeeper/znodes/registration.ts'
import { mirroringFeature } from '../../metadata/mirrors.ts'
import { growthFeature } from '../../metadata/replica-growth.ts'
import { replicationFeatures } from '../../metadata/replication-defaults.ts'
import { tieringFeature } from '../../metadata/tiered-topics.ts'
import { clientIdOf } from '../../protocol/senders.ts'

/** Several times the cost of creating a log on a busy broker. */
const openingMsPerPartition = 5
const openingMsMax = 300_000

/** This broker's heartbeat interval and lease. */
export function sessionTimesOf(config: ServerConfig): SessionTimes {
  return brokerSessionTimes({ sessionTimeoutMs: config.brokerSessionTimeoutMs, heartbeatIntervalMs: config.brokerHeartbeatIntervalMs })
}

/** The fields of the BrokerRegistration request that come from the configuration. */
export function registrationOf(config: ServerConfig) {
  return {
    listeners: config.advertisedListeners.map(registeredEndpoint),
    features: [
      ...features(),
      mirroringFeature,
      queueControlFeature,
      consoleLoginsFeature,
      ...replicationFeatures(config),
      growthFeature(config),
      ...(config.tieredStorage.isEnabled ? [tieringFeature] : []),
      ...sessionFeatures(sessionTimesOf(config)),
      ...hostFeatures(config.hostId),
    ],
    rack: config.brokerRack,
  }
}

/** One topic that the controller knows is enough, so a sample keeps the request small. */
const storedTopicsMax = 1_000

/** The tagged field with which the controller checks that these directories belong to its metadata. */
export function storedTopicsOf(config: ServerConfig, directories: readonly LogDirectory[], others: Tagged): Tagged {
  const ids = new Set(directories.flatMap(({ logs }) => [...logs.values()].flatMap(({ topicId }) => topicId ?? [])))
  return storedTopicsField.write({ topicIds: [...ids].slice(0, storedTopicsMax), acceptsLoss: !config.metadataLossCheckEnable }, others)
}

/** The broker's description for a registry outside the metadata log, such as its znode in ZooKeeper. */
export function aliveBroker(config: ServerConfig, timestamp: Timestamp): AliveBroker {
  const listeners = config.advertisedListeners.map(({ name, host, port, protocol }) => ({ name, host, port, securityProtocol: protocol }))
  return { listeners, rack: config.brokerRack, features: features(), timestamp }
}

/**
 * Encodes a backup heartbeat, which only extends the session. It reports no metadata offset, so it cannot unfence a broker. The bytes are
 * copied out of the buffer pool, because they are sent to another thread.
 */
export function encodeBackupHeartbeat(brokerId: NodeId, brokerEpoch: number): Uint8Array {
  const body = { brokerId, brokerEpoch, currentMetadataOffset: NO_OFFSET, wantFence: false, wantShutDown: false }
  return new Uint8Array(Buffer.concat(writeRequest(apis.brokerHeartbeat, 0, 0, clientIdOf('backupHeartbeat', brokerId), body)))
}

function features() {
  return supportedFeatures
    .filter((it) => it.max > 0)
    .map((it) => ({ name: it.name, minSupportedVersion: it.min, maxSupportedVersion: it.max }))
}

/**
 * Registrations before metadata version 3.7-IV2 store no log directories. After an upgrade the broker must register again, or the
 * controller could not detect a failed directory.
 */
export function lacksDirectories(image: ClusterImage, brokerId: NodeId): boolean {
  return hasDirectories(image.metadataVersion) && image.brokers.byId(brokerId)?.logDirs.length === 0
}

export function isKafkaBroker(image: ClusterImage, id: NodeId): boolean {
  const broker = image.brokers.byId(id)
  return broker !== undefined && !isOdradekBroker(broker.features)
}

export function isUnfenced(image: ClusterImage, brokerId: NodeId, brokerEpoch: number): boolean {
  const broker = image.brokers.byId(brokerId)
  return broker?.epoch === brokerEpoch && !broker.fenced
}

/**
 * Whether the metadata has the registration with this epoch, or a later one. Reaching the epoch's offset is not enough: Kafka's controller
 * first removes the previous incarnation from its partitions, possibly in several batches, and the epoch is the offset of the first record.
 */
export function hasRegistration(image: ClusterImage, brokerId: NodeId, brokerEpoch: number): boolean {
  return (image.brokers.byId(brokerId)?.epoch ?? NO_OFFSET) >= brokerEpoch
}

/** Broker liveness and epochs from the metadata. This broker's own epoch comes from its registration, which may be newer. */
export function brokerView(
  brokerId: number,
  image: () => ClusterImage,
  ownEpoch: () => number,
  excluded: () => readonly NodeId[],
): BrokerView {
  return {
    isEligibleForIsr: (id, epoch) => {
      const broker = image().brokers.byId(id)
      return isActive(broker) && (epoch === -1 || broker?.epoch === epoch)
    },
    brokerEpoch: (id) => (id === brokerId ? ownEpoch() : (image().brokers.byId(id)?.epoch ?? -1)),
    isExcluded: (id) => excluded().includes(id),
    openingMs: () => Math.min(openingMsMax, image().topics.partitionCount * openingMsPerPartition),
    isKafka: (id) => isKafkaBroker(image(), id),
  }
}

import type { Entropy } from '../../base/ports.ts'
import type { Millis, NodeId, Offset, Uuid } from '../../base/units.ts'
import type { ConfigKey } from '../../config/config-key.ts'
import { type ConfigValue, valueIfValid } from '../../config/values.ts'
import { uncleanRecoveryKey } from '../../config/tables/unclean-recovery.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import { hostOf } from '../../metadata/hosts.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { brokersInMaintenance, isInMaintenance } from '../../metadata/maintenance.ts'
import { newRecord } from '../../metadata/new-record.ts'
import {
  DIRECTORY_LOST,
  DIRECTORY_MIGRATING,
  DIRECTORY_UNASSIGNED,
  directoryOf,
  type PartitionImage,
} from '../../metadata/partition-image.ts'
import { recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import type { MetadataRecord, RecordDraft, RecordType } from '../../metadata/record-types.ts'
import { minIsrOf } from '../../metadata/replication-defaults.ts'
import { isOdradekBroker } from '../../metadata/session-times.ts'
import { ELR_VERSION } from '../../metadata/supported-features.ts'
import type { TopicImage } from '../../metadata/topics-image.ts'
import type { Fitness } from './fitness/fitness.ts'
import type { Sessions } from './brokers/sessions.ts'
import type { SlicedFailover } from './brokers/sliced-failover.ts'
import type { UnconfirmedShrinks } from './brokers/unconfirmed-shrinks.ts'
import type { TimelineReports } from './cluster/timeline-conflicts.ts'
import type { ConfigRules } from './configs/config-rules.ts'
import type { ChangeContext } from './partitions/partition-change.ts'
import { type PartitionIndex, type PartitionKey } from './partitions/partition-index.ts'
import type { ControllerSettings } from './settings.ts'
import type { OpenRestores } from './topics/open-restores.ts'
import type { ReportedLogs } from './unclean-recovery/reported-logs.ts'

const UNCLEAN_ELECTION = 'unclean.leader.election.enable'

/** The state that all controller handlers read. Only replay changes the image and the index. */
export interface ControllerState {
  readonly settings: ControllerSettings
  readonly rules: ConfigRules
  readonly entropy: Entropy
  readonly image: ClusterImage
  readonly index: PartitionIndex
  readonly sessions: Sessions
  readonly failover: SlicedFailover
  readonly fitness: Fitness
  readonly reportedLogs: ReportedLogs
  readonly shrinks: UnconfirmedShrinks
  /** The `transferReadinessField` of each broker's last heartbeat. Only brokers of release 0.8.0 have an entry. */
  readonly transferReadiness: Map<NodeId, boolean>
  readonly timelineReports: TimelineReports
  readonly restores: OpenRestores
  /** `NodeJoins` implements it. */
  readonly joins: { hasJoinWithin(waitMs: Millis): boolean }
  /** A cache of topic configs by topic name, cleared for each decision. */
  readonly topicRules: Map<string, TopicRules>
  /** The offset that the first record of the current decision will get. */
  readonly nextOffset: Offset
}

export interface TopicRules {
  /** `min.insync.replicas`, or null if it is not set. `minIsrOf` gives the value of a partition. */
  readonly chosenMinIsr: number | null
  /** The effective `unclean.leader.election.enable`. */
  readonly uncleanElection: boolean
  /** `flush.messages` is 1. That does not show how the brokers wrote the existing records. */
  readonly durable: boolean
}

/** The records of one decision, in order. */
export class RecordBatch {
  readonly records: MetadataRecord[] = []
  private readonly metadataVersion: number

  constructor(metadataVersion: number) {
    this.metadataVersion = metadataVersion
  }

  get size(): number {
    return this.records.length
  }

  add<K extends RecordType>(type: K, draft: RecordDraft<K>): void {
    this.records.push(newRecord(type, this.metadataVersion, draft))
  }
}

/** Builds the context for `partitionChange`. Pass `isActive` to override which brokers may lead. */
export function changeContext(
  state: ControllerState,
  topic: TopicImage,
  partition: PartitionImage,
  isActive: (broker: NodeId) => boolean = (broker) => state.image.brokers.isActive(broker),
): ChangeContext {
  const { chosenMinIsr, durable } = topicRules(state, topic)
  const minIsr = minIsrOf(chosenMinIsr, partition)
  return {
    metadataVersion: state.image.metadataVersion,
    isActive,
    isExcluded: (broker) => state.fitness.isExcluded(broker),
    isInMaintenance: (broker) => isInMaintenance(state.image, broker),
    hasReplica: (broker) => hasOnlineDirectory(state, partition, broker),
    hostOf: (broker) => hostIn(state, broker),
    chooseLeader: (candidates) => chooseLeader(state, topic.name, candidates, partition.replicas, minIsr),
    minIsr,
    elrEnabled: isElrEnabled(state),
    // Recovered metadata may have an outdated ISR.
    tracksLastIsr: durable && partition.replicas.length > 1 && recoveryOffsetOf(state.image) === null,
    hasHeartbeat: (broker) => state.sessions.metadataOffset(broker) >= 0,
    comparesLogs: () => comparesLogs(state, partition),
    directoryFor: (broker) => directoryFor(state, broker),
  }
}

function comparesLogs(state: ControllerState, { replicas }: PartitionImage): boolean {
  const canReport = (id: NodeId): boolean => isOdradekBroker(state.image.brokers.byId(id)?.features ?? [])
  return replicas.every(canReport) && clusterSetting(state, uncleanRecoveryKey) === true
}

/** Chooses a broker in maintenance only if there is no other candidate, or if broken links let no other candidate commit. */
export function chooseLeader(
  { image, fitness: { links } }: ControllerState,
  topic: string,
  candidates: readonly NodeId[],
  replicas: readonly NodeId[],
  minIsr: number,
): NodeId | undefined {
  const best = links.chooseLeader(topic, candidates, replicas, minIsr)
  const held = brokersInMaintenance(image)
  if (best === undefined || !held.includes(best)) return best
  const others = candidates.filter((id) => !held.includes(id))
  const other = links.chooseLeader(topic, others, replicas, minIsr) ?? best
  return links.canCommit(best, replicas, minIsr) && !links.canCommit(other, replicas, minIsr) ? best : other
}

/** An unregistered broker is its own host. */
export function hostIn(state: ControllerState, broker: NodeId): NodeId {
  const registered = state.image.brokers.byId(broker)
  return registered === undefined ? broker : hostOf(registered)
}

/**
 * An unknown or unassigned directory counts as online. One missing from the broker's registration does not
 * (BrokerRegistration.hasOnlineDir).
 */
export function hasOnlineDirectory(state: ControllerState, partition: PartitionImage, broker: NodeId): boolean {
  const directory = directoryOf(partition, broker)
  return directory === undefined || isOnlineDirectory(state, broker, directory)
}

export function isOnlineDirectory(state: ControllerState, broker: NodeId, directory: Uuid): boolean {
  const registered = state.image.brokers.byId(broker)?.logDirs ?? []
  if (directory === DIRECTORY_MIGRATING || directory === DIRECTORY_UNASSIGNED) return true
  if (directory === DIRECTORY_LOST) return false
  return registered.length === 0 || registered.includes(directory)
}

/** The directory of a new replica. It is known if the broker has only one; otherwise the broker assigns it later. */
export function directoryFor(state: ControllerState, broker: NodeId): Uuid {
  const registered = state.image.brokers.byId(broker)
  if (registered === undefined) return DIRECTORY_MIGRATING
  const [only, another] = registered.logDirs
  return only !== undefined && another === undefined ? only : DIRECTORY_UNASSIGNED
}

export interface ClusterSettingSources {
  readonly image: ClusterImage
  readonly settings: Pick<ControllerSettings, 'staticConfig'>
}

/** The value of a cluster-wide key: the dynamic default, else this node's static value, else the key's default. */
export function clusterSetting({ image, settings }: ClusterSettingSources, key: ConfigKey): ConfigValue | null {
  for (const text of [image.configs.clusterDefaults().get(key.name), settings.staticConfig.get(key.name), String(key.default)]) {
    const value = valueIfValid(key, text)
    // A controller that does not know the key stores any value.
    if (value !== undefined) return value
  }
  return null
}

/** Whether eligible leader replicas (ELR, KIP-966) are enabled. */
export function isElrEnabled({ image }: ControllerState): boolean {
  return image.features.level(ELR_VERSION) >= 1
}

export function uncleanElectionAllowed(state: ControllerState, topic: TopicImage): boolean {
  return topicRules(state, topic).uncleanElection
}

export function topicRules(state: ControllerState, { name }: TopicImage): TopicRules {
  const known = state.topicRules.get(name)
  if (known !== undefined) return known
  const { configs } = state.image
  const value = (config: string, defaults = configs.clusterDefaults()): string =>
    state.rules.topicValue(config, configs.ofTopic(name), defaults)
  // The controller alone decides on unclean elections, so its own dynamic configuration counts. The other rules must match the leaders'.
  const own = configs.of(ResourceType.BROKER, String(state.settings.nodeId))
  const found = {
    chosenMinIsr: state.rules.minIsr(configs.ofTopic(name), configs.clusterDefaults()),
    uncleanElection: value(UNCLEAN_ELECTION, own.has(UNCLEAN_ELECTION) ? own : configs.clusterDefaults()) === 'true',
    durable: value('flush.messages') === '1',
  }
  state.topicRules.set(name, found)
  return found
}

/** Looks up the keys of a `PartitionIndex` in the image, one at a time. Skips the partitions that the image lacks. */
export function* partitionsAt(state: ControllerState, keys: Iterable<PartitionKey>) {
  for (const key of keys) {
    const topic = state.image.topics.byId(key.topicId)
    const partition = topic?.partitions[key.partition]
    if (topic !== undefined && partition !== undefined) yield { key, topic, partition }
  }
}

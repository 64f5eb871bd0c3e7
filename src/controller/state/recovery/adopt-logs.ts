// Changes the topics and partitions of outdated metadata to fit the logs that the brokers hold (decision 0106).
import { sameList } from '../../../base/lists.ts'
import { type Epoch, NO_EPOCH, NO_NODE, type NodeId, type Uuid } from '../../../base/units.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { deletedEpochsRecords, firstEpochOf } from '../../../metadata/deleted-epochs.ts'
import {
  DIRECTORY_LOST,
  DIRECTORY_UNASSIGNED,
  directoryOf,
  type PartitionImage,
  RECOVERED,
  targetReplicas,
} from '../../../metadata/partition-image.ts'
import { noLastIsr } from '../../../metadata/last-isr.ts'
import { hasEligibleLeaderReplicas } from '../../../metadata/metadata-version.ts'
import { recoveryGaps } from '../../../metadata/quorum-recovery.ts'
import { remoteFolderOf } from '../../../metadata/tiered-topics.ts'
import { partitionToRecord, type TopicImage } from '../../../metadata/topics-image.ts'
import { OFFSETS_TOPIC, SCHEMAS_TOPIC, TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'
import type { StoredTopic, TopicChange } from '../../../protocol/messages/recover-metadata.ts'
import { type ControllerState, isElrEnabled, type RecordBatch } from '../state.ts'

export interface StoredCluster {
  /** The brokers that have listed their logs. The replicas of all others are given up. */
  readonly brokers: readonly NodeId[]
  readonly topics: readonly StoredTopic[]
  /** How far the epochs of the metadata advance at least. */
  readonly epochGap: number
}

export interface ChangedTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitions: number
  readonly change: TopicChange
}

type StoredPartition = StoredTopic['partitions'][number]
type Identity = Pick<StoredTopic, 'name' | 'topicId'>

/** No CRC covers a batch's epoch, and a corrupt one must not use up the range of 31 bits. */
const storedEpochMax = 2 ** 30

/**
 * Afterwards no partition has a leader or a replica that counts as complete, so each gets the most complete log through an unclean recovery. Every log is either
 * assigned to its broker, or belongs to a topic that is reported as `set-aside`.
 */
export function adoptLogs(state: ControllerState, stored: StoredCluster, out: RecordBatch): readonly ChangedTopic[] {
  const { topics } = state.image
  const byId = new Map(stored.topics.map((it) => [it.topicId, it]))
  const unknown = Map.groupBy(
    stored.topics.filter((it) => topics.byId(it.topicId) === undefined).sort((a, b) => b.sizeBytes - a.sizeBytes),
    (it) => it.name,
  )
  const changes: ChangedTopic[] = []
  const report = ({ name, topicId }: Identity, partitions: number, change: TopicChange): void =>
    void changes.push({ name, topicId, partitions, change })
  const replaced = new Set<TopicImage>()
  for (const [name, candidates] of unknown) {
    const existing = topics.byName(name)
    const isNameFree = existing === undefined || !mayHaveRecords(state, existing, byId.get(existing.id))
    const [chosen, ...others] = isNameFree ? candidates : [undefined, ...candidates]
    for (const topic of others) if (topic !== undefined) report(topic, partitionCountOf(topic), 'set-aside')
    if (chosen === undefined) continue
    if (existing !== undefined) {
      out.add('removeTopic', { topicId: existing.id })
      replaced.add(existing)
    }
    addTopic(chosen, out)
    addPartitions(state, stored, chosen, [], out)
    report(chosen, partitionCountOf(chosen), existing === undefined ? 'created' : 'replaced')
  }
  for (const record of deletedEpochsRecords(state.image, replaced)) out.add('config', record)
  for (const topic of topics.all()) {
    if (replaced.has(topic)) continue
    const logs = byId.get(topic.id) ?? { name: topic.name, topicId: topic.id, sizeBytes: 0, partitions: [] }
    const after = addPartitions(state, stored, logs, topic.partitions, out)
    const change = changeOf(topic, logs, after)
    if (change !== null) report({ name: topic.name, topicId: topic.id }, after.length, change)
  }
  return changes
}

function mayHaveRecords({ image }: ControllerState, topic: TopicImage, logs: StoredTopic | undefined): boolean {
  return (logs?.sizeBytes ?? 0) > 0 || remoteFolderOf(image, topic.name) !== null
}

function changeOf({ partitions: before }: TopicImage, logs: StoredTopic, after: readonly PartitionImage[]): TopicChange | null {
  if (logs.partitions.length === 0) return 'empty'
  if (after.length > before.length) return 'extended'
  return after.every(({ replicas }, at) => sameList(replicas, before[at]?.replicas ?? [])) ? null : 'reassigned'
}

export function partitionCountOf({ partitions }: StoredTopic): number {
  return partitions.reduce((count, it) => Math.max(count, it.partition + 1), 0)
}

/** The defaults might delete the topic's records. A broker's copy of the settings may change the policy afterwards (decision 0161). */
function addTopic({ name: topic, topicId }: Identity, out: RecordBatch): void {
  const configs =
    topic === OFFSETS_TOPIC || topic === TRANSACTIONS_TOPIC
      ? { 'cleanup.policy': 'compact', 'segment.bytes': String(100 * 2 ** 20) }
      : topic === SCHEMAS_TOPIC
        ? { 'cleanup.policy': 'compact', 'flush.messages': '1' }
        : { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1' }
  for (const [name, value] of Object.entries(configs))
    out.add('config', { resourceType: ResourceType.TOPIC, resourceName: topic, name, value })
  out.add('topic', { name: topic, topicId })
}

function addPartitions(
  state: ControllerState,
  cluster: StoredCluster,
  logs: StoredTopic,
  known: TopicImage['partitions'],
  out: RecordBatch,
): readonly PartitionImage[] {
  const byIndex = new Map(logs.partitions.map((it) => [it.partition, it]))
  const count = Math.max(known.length, partitionCountOf(logs))
  const existing = state.image.topics.byName(logs.name)
  const firstEpoch = firstEpochOf(state.image, logs.name, existing?.id === logs.topicId ? undefined : existing)
  return Array.from({ length: count }, (_, index) => {
    const stored = byIndex.get(index) ?? { partition: index, latestEpoch: 0, holders: [] }
    // A partition between two stored ones needs replicas too. The rotation spreads the preferred leaders.
    const holders = stored.holders.length > 0 ? stored.holders : (logs.partitions[0]?.holders ?? [])
    const before = known[index] ?? newPartition(logs.topicId, index, rotated(holders, index), firstEpoch)
    const after = recoveredPartition(state, cluster, before, stored)
    out.records.push(partitionToRecord(after, state.image.metadataVersion))
    return after
  })
}

function rotated(brokers: readonly NodeId[], by: number): readonly NodeId[] {
  const at = by % brokers.length
  return [...brokers.slice(at), ...brokers.slice(0, at)]
}

function newPartition(topicId: Uuid, partition: number, replicas: readonly NodeId[], leaderEpoch: Epoch): PartitionImage {
  return {
    topicId,
    partition,
    replicas,
    directories: replicas.map(() => DIRECTORY_UNASSIGNED),
    ...leaderless,
    lastKnownElr: [],
    leaderEpoch,
    uncleanEpoch: NO_EPOCH,
    lossyEpoch: NO_EPOCH,
    partitionEpoch: 0,
  }
}

const leaderless = {
  leader: NO_NODE,
  leaderRecoveryState: RECOVERED,
  isr: [],
  eligibleLeaderReplicas: [],
  lastIsr: noLastIsr,
  addingReplicas: [],
  removingReplicas: [],
} as const

/**
 * Every broker with a log becomes a replica. A former replica without one stays as far as the replication factor needs it. The epochs skip
 * those of the lost timeline, which logs and clients have seen.
 */
function recoveredPartition(
  state: ControllerState,
  { brokers, epochGap }: StoredCluster,
  before: PartitionImage,
  { holders, latestEpoch }: StoredPartition,
): PartitionImage {
  const wanted = targetReplicas(before)
  const withoutLog = wanted.filter((it) => !holders.includes(it)).sort((a, b) => Number(brokers.includes(b)) - Number(brokers.includes(a)))
  const kept = [...holders, ...withoutLog.slice(0, Math.max(0, wanted.length - holders.length))]
  const replicas = [...new Set([...before.replicas, ...holders])].filter((it) => kept.includes(it))
  const listed = replicas.filter((it) => brokers.includes(it))
  const candidates = !hasEligibleLeaderReplicas(state.image.metadataVersion) ? [] : listed.length > 0 ? listed : replicas
  const directoryOn = (broker: NodeId): Uuid => {
    if (holders.includes(broker)) return DIRECTORY_UNASSIGNED
    return brokers.includes(broker) ? (directoryOf(before, broker) ?? DIRECTORY_LOST) : DIRECTORY_LOST
  }
  return {
    ...before,
    ...leaderless,
    replicas,
    directories: replicas.map(directoryOn),
    // Without ELR, the ISR cannot be empty. Its members do not count as complete while they are in the last known ELR too.
    isr: isElrEnabled(state) ? [] : candidates,
    lastKnownElr: candidates,
    leaderEpoch: Math.max(before.leaderEpoch + epochGap, Math.min(latestEpoch, storedEpochMax) + recoveryGaps.epochs),
    partitionEpoch: before.partitionEpoch + epochGap,
  }
}

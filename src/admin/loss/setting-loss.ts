// The records that brokers delete after a change to the settings of a topic, of a broker or of the cluster.
import type { NodeId, Offset, TopicPartition } from '../../base/units.ts'
import { brokerText, type BrokerLayers, mergeLayers, noLayer } from '../../config/layers.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { topicSynonyms } from '../../config/topic-configs.ts'
import { recoveryOffsetKey } from '../../metadata/quorum-recovery.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { describeConfigs, type ResourceChanges } from '../../network/client/configs.ts'
import { earliestLocalTimestamp } from '../../network/client/offsets.ts'
import { briefWait } from '../brief-wait.ts'
import { listDeletedTopics } from '../restore/deleted-topics.ts'
import { brokerLayersOf, changedLayer, layerOf, topicLayerOf } from '../setting-layers.ts'
import { leaderSizes } from '../topic-details.ts'
import { describeTopics, mayHideTopics, nameOf, type PartitionDescription, type TopicDescription } from '../topics.ts'
import { clusterSubject } from './consent.ts'
import { lossOf, type LossPart, type RecordLoss } from './record-loss.ts'
import { recoveryEndParts } from './recovery-loss.ts'
import { decidingGroups, readVoting } from './retention-voters.ts'
import { agreedDeletionRules, deletingKeys, type DeletionRule, newDeletionRules } from './setting-rules.ts'
import { keptParts, offsetsAt, orReason, storedRanges } from './stored-records.ts'

export const deletedRetentionKey = 'odradek.deleted.topic.retention.ms'
export const uncleanReason = 'no available broker knows where the log ended'

const hiddenPart: LossPart = { place: 'other topics', records: null, reason: 'you may not describe all topics' }
export const lossBrokerKeys = [...deletingKeys.flatMap((key) => topicSynonyms.get(key)?.map((it) => it.name) ?? []), deletedRetentionKey]

interface Affected extends TopicPartition, Pick<PartitionDescription, 'leader'> {
  readonly rule: DeletionRule
}

/** Counts before the change, which must be valid. It sends no request unless a changed key can delete records. */
export async function countSettingLoss(
  client: AdminClient,
  resource: ResourceChanges,
  layer: keyof BrokerLayers = resource.name === '' ? 'dynamicDefault' : 'dynamicBroker',
): Promise<RecordLoss> {
  const keys = resource.type === 'topic' ? deletingKeys : resource.type === 'broker' ? lossBrokerKeys : []
  const changes = resource.changes.filter((it) => keys.includes(it.name))
  const causes: string[] = []
  const parts: LossPart[][] = []
  const add = async (cause: string, place: string, count: Promise<LossPart[]>): Promise<void> => {
    const result = await orReason(count)
    causes.push(cause)
    parts.push('reason' in result ? [{ place, records: null, ...result }] : result)
  }
  if (changes.length > 0) {
    const cause = `change of ${changes.map((it) => it.name).join(' and ')}`
    if (resource.type === 'topic') await add(cause, `topic ${resource.name}`, topicParts(client, { ...resource, changes }))
    else await add(cause, 'the topics that use the default', brokerParts(client, { ...resource, changes }, layer))
  }
  if (endsRecovery(resource)) await add('end of the recovery', 'the cluster', recoveryEndParts(client))
  return lossOf(causes.length === 0 ? 'The change deletes' : `The ${causes.join(' with the ')} permanently deletes`, parts.flat())
}

/** The name that accepts the loss of a change. */
export function settingSubject({ type, name }: ResourceChanges): string {
  return type === 'topic' ? name : clusterSubject
}

function endsRecovery({ type, name, changes }: ResourceChanges): boolean {
  return type === 'broker' && name === '' && changes.some((it) => it.name === recoveryOffsetKey && it.operation === 'delete')
}

async function topicParts(client: AdminClient, resource: ResourceChanges): Promise<LossPart[]> {
  const topics = await describeTopics(client, [resource.name])
  const entries = (await describeConfigs(client, [resource], { keys: deletingKeys })).flatMap((it) => it.configs)
  const before = layerOf(entries)
  const isOwn = (name: string) => entries.some((it) => it.name === name && it.source === 'DYNAMIC_TOPIC_CONFIG')
  const changes = resource.changes.filter((it) => it.operation !== 'delete' || isOwn(it.name))
  // Only a deleted key falls back to the brokers' settings, which need a further right.
  const needsBrokers = changes.some((it) => it.operation === 'delete' && topicSynonyms.has(it.name))
  const brokers = needsBrokers ? (await brokerLayers(client, '')).map(mergeLayers) : [noLayer]
  const rules = brokers.flatMap((broker) => newDeletionRules({ topic: before, broker }, { topic: changedLayer(before, changes), broker }))
  return countAffected(
    client,
    topics,
    topics.flatMap((it) => affectedBy(rules, it.name, it.partitions)),
  )
}

async function brokerParts(client: AdminClient, { name, changes }: ResourceChanges, layer: keyof BrokerLayers): Promise<LossPart[]> {
  const { voting, layers } = await readVoting(client, name, (id) => layersOfBroker(client, id))
  const settings = new Map(
    Array.from(layers, ([id, own]) => {
      const after = name === '' || id === Number(name) ? { ...own, [layer]: changedLayer(own[layer], changes) } : own
      return [id, { before: mergeLayers(own), after: mergeLayers(after) }]
    }),
  )
  const brokers = [...settings.values()]
  // A roll changes one broker after another, and each count sees only its own step.
  const isOneOfMany = name !== '' && layer !== 'dynamicBroker'
  const topics = await describeTopics(client, null)
  const resources = topics.map((it) => ({ type: 'topic', name: it.name }) as const)
  const described = await describeConfigs(client, resources, { keys: deletingKeys, ignoreMissing: true })
  const overrides = new Map(described.map((it) => [it.name, topicLayerOf(it.configs)]))
  const affected = topics.flatMap((it) => {
    const topic = overrides.get(it.name)
    if (topic === undefined) return []
    const changeOn = (id: NodeId) => {
      const own = settings.get(id)
      return own === undefined ? [] : { before: { topic, broker: own.before }, after: { topic, broker: own.after } }
    }
    const placements = Map.groupBy(it.partitions, ({ replicas, isr }) =>
      JSON.stringify([replicas, isr].map((ids) => ids.toSorted((a, b) => a - b))),
    )
    return [...placements.values()].flatMap((alike) => {
      const groups = alike.slice(0, 1).flatMap((first) => decidingGroups(voting, first, isOneOfMany))
      const rules = groups.flatMap((group) => agreedDeletionRules(group.flatMap(changeOn)))
      return affectedBy(rules, it.name, alike)
    })
  })
  const isStricter = brokers.some((it) =>
    newDeletionRules({ topic: noLayer, broker: it.before }, { topic: noLayer, broker: it.after }).some(({ kind }) => kind !== 'election'),
  )
  const keptMs = (settings: ConfigLayer): number => Number(brokerText(settings, deletedRetentionKey))
  const lowered = brokers.filter((it) => keptMs(it.after) < keptMs(it.before)).map((it) => keptMs(it.after))
  return [
    ...(await countAffected(client, topics, affected)),
    ...((isStricter || lowered.length > 0) && (await mayHideTopics(client)) ? [hiddenPart] : []),
    ...(lowered.length > 0 ? await expiringParts(client, Math.min(...lowered)) : []),
  ]
}

/** The logs of deleted topics, under a shorter retention. */
async function expiringParts(client: AdminClient, retentionMs: number): Promise<LossPart[]> {
  const now = client.ports.clock.wall()
  const { topics } = await listDeletedTopics(client, undefined, briefWait(client))
  return topics
    .filter((it) => it.expiresAt !== null)
    .flatMap((topic) =>
      keptParts(topic).map((it) =>
        it.records === null || topic.deletedAt + retentionMs <= now ? it : { ...it, records: 0, laterRecords: it.records },
      ),
    )
}

/** The layers of one broker, or of all live brokers for the empty name. */
export async function brokerLayers(client: AdminClient, name: string): Promise<BrokerLayers[]> {
  const ids = name === '' ? (await client.metadata([], briefWait(client))).brokers.map((it) => it.nodeId) : [Number(name)]
  return Promise.all(ids.map((id) => layersOfBroker(client, id)))
}

async function layersOfBroker(client: AdminClient, id: NodeId): Promise<BrokerLayers> {
  const options = { keys: lossBrokerKeys, includeSynonyms: true, ...briefWait(client) }
  const described = await describeConfigs(client, [{ type: 'broker', name: String(id) }], options)
  return brokerLayersOf(described.flatMap((it) => it.configs))
}

function affectedBy(rules: readonly DeletionRule[], topic: string, partitions: readonly PartitionDescription[]): Affected[] {
  const distinct = [...new Map(rules.map((it) => [JSON.stringify(it), it])).values()]
  return distinct
    .flatMap((rule) => partitions.map(({ partition, leader }) => ({ topic, partition, leader, rule })))
    .filter((it) => it.rule.kind !== 'election' || it.leader === null)
}

/** Every rule deletes from a log's start, so the rule that reaches furthest bounds a partition's loss. */
async function countAffected(client: AdminClient, topics: readonly TopicDescription[], affected: readonly Affected[]): Promise<LossPart[]> {
  const limits = new Map<Affected, Offset>()
  for (const own of Map.groupBy(affected, (it) => JSON.stringify(it.rule)).values()) {
    const offsets = await limitsOf(client, topics, own)
    for (const [at, it] of own.entries()) limits.set(it, offsets[at] ?? Infinity)
  }
  const byPartition = [...Map.groupBy(affected, nameOf).values()]
  const ranges = await storedRanges(
    client,
    byPartition.flatMap((it) => it.slice(0, 1)),
  )
  return ranges.map((range, at) => {
    const { topic, partition } = range
    const own = byPartition[at] ?? []
    if (own.some((it) => it.rule.kind === 'election')) return { topic, partition, records: null, reason: uncleanReason }
    if ('reason' in range) return { topic, partition, records: null, reason: range.reason }
    const limit = Math.min(range.end, Math.max(range.start, ...own.map((it) => limits.get(it) ?? Infinity)))
    const expires = own.some(({ rule }) => rule.kind === 'age' && rule.expires)
    return { topic, partition, records: limit - range.start, laterRecords: expires ? range.end - limit : 0 }
  })
}

/** For partitions that share a rule: the offset below which it may delete. Null, as after an error, stands for the whole log. */
async function limitsOf(client: AdminClient, topics: readonly TopicDescription[], own: readonly Affected[]): Promise<(Offset | null)[]> {
  const rule = own[0]?.rule
  if (rule === undefined || rule.kind === 'election') return []
  if (rule.kind === 'size') {
    const names = new Set(own.map((it) => it.topic))
    const sizes = await leaderSizes(
      client,
      topics.filter((it) => names.has(it.name)),
    )
    return own.map((it) => {
      const { sizeBytes = null, remote = { sizeBytes: 0 } } = sizes.get(nameOf(it)) ?? {}
      return sizeBytes !== null && remote.sizeBytes !== null && sizeBytes + remote.sizeBytes <= rule.bytes ? 0 : null
    })
  }
  // Without a minimum lag, compaction also takes records whose timestamp is in the future.
  if (rule.kind === 'age' && !rule.expires && rule.ms === 0) return []
  const timestamp = rule.kind === 'remote' ? earliestLocalTimestamp : Math.max(0, client.ports.clock.wall() - rule.ms)
  return (await offsetsAt(client, own, timestamp)).map((it) => it.offset)
}

// A queue's own timer and dead-letter topics follow the settings of its topic. The values are stored on each part, so brokers of any
// release, mirrors and backups need no rule for them.
import { deadLetterPrefixOf, deadLetterTopicOf } from '../../../config/dead-letter-configs.ts'
import { MIN_ISR } from '../../../config/default-min-isr.ts'
import { topicText } from '../../../config/layers.ts'
import type { ConfigLayer } from '../../../config/primitives.ts'
import { rateLimitKey } from '../../../config/queue-rate-limit.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { linkOwnedKeys, owningLink } from '../../../metadata/mirror-settings.ts'
import { ownerQueueOf } from '../../../metadata/queue-parts.ts'
import { runsTimers } from '../../../metadata/supported-features.ts'
import { replicationFactorOf } from '../../../metadata/timer-topics.ts'
import type { NodeFinding } from '../../../protocol/health-fields.ts'
import { timersKey, timersPendingKey, timerTopicOf } from '../../../protocol/queues/job-timers.ts'
import { deadLetterConfigs, durabilityKeys, sizeKeys, timerTopicConfigs } from '../../../protocol/queues/part-configs.ts'
import { retryNowKey } from '../../../protocol/queues/retry-now.ts'
import type { ClusterSettingSources, ControllerState, RecordBatch } from '../state.ts'
import { clearElr } from './min-isr.ts'

/** Null deletes the key. */
type Changes = ReadonlyMap<string, string | null>

const findingsMax = 10
const partKinds = {
  // `neverLowered` must still fit the jobs that were accepted under a higher limit.
  timers: { configsFor: timerTopicConfigs, neverLowered: 'segment.bytes', compared: [...durabilityKeys, ...sizeKeys] },
  deadLetters: { configsFor: deadLetterConfigs, neverLowered: 'max.message.bytes', compared: durabilityKeys },
}
type Part = (typeof partKinds)[keyof typeof partKinds] & { readonly name: string; readonly queue: string }

/** Adds the parts' changes to those of a request in `out`. A value that the request sets on a part wins. */
export function followQueueChanges(state: ControllerState, out: RecordBatch): void {
  const requested = new Map<string, Map<string, string | null>>()
  for (const { type, message } of out.records) {
    if (type !== 'config' || message.resourceType !== ResourceType.TOPIC) continue
    const changes = requested.get(message.resourceName) ?? new Map<string, string | null>()
    requested.set(message.resourceName, changes.set(message.name, message.value))
  }
  for (const queue of requested.keys()) for (const part of partsOf(state.image, queue)) follow(state, part, requested, out)
}

/** For a new active controller, because earlier releases did not pass changes on. It only adds stronger values. */
export function strengthenQueueParts(state: ControllerState, out: RecordBatch): void {
  for (const part of allParts(state.image)) follow(state, part, new Map(), out)
}

function follow(state: ControllerState, part: Part, requested: ReadonlyMap<string, Changes>, out: RecordBatch): void {
  const { image } = state
  const broker = brokerDefaults(state)
  if (ownerQueueOf(image, part.name, deadLetterPrefixOf(broker)) !== part.queue) return
  const own = image.configs.ofTopic(part.name)
  const changed = new Map(image.configs.ofTopic(part.queue))
  const before = part.configsFor(changed)
  for (const [name, value] of requested.get(part.queue) ?? []) {
    if (value === null) changed.delete(name)
    else changed.set(name, value)
  }
  const after = part.configsFor(changed)
  for (const name of new Set([...before.keys(), ...after.keys()])) {
    const isSetByOthers = requested.get(part.name)?.has(name) || (linkOwnedKeys.includes(name) && owningLink(image, part.name) !== null)
    if (isSetByOthers || own.get(name) === after.get(name)) continue
    const isStronger = strength(name, after, broker) > strength(name, own, broker)
    const isNeeded = name === part.neverLowered ? before.get(name) !== after.get(name) : !own.has(name) && part.compared.includes(name)
    // A value that differs from the queue's is the operator's choice.
    const follows = name !== part.neverLowered && own.get(name) === before.get(name)
    if (!follows && !(isNeeded && isStronger)) continue
    out.add('config', { resourceType: ResourceType.TOPIC, resourceName: part.name, name, value: after.get(name) ?? null })
    if (name === MIN_ISR) clearElr(state, { type: ResourceType.TOPIC, name: part.name }, out)
  }
}

/** Warnings of `health` for the differences that remain: a part's own value, a shared dead-letter topic, and the replication factor. */
export function queuePartFindings(state: ClusterSettingSources): readonly NodeFinding[] {
  const { image } = state
  const broker = brokerDefaults(state)
  const weaker = allParts(image).flatMap(({ name, queue, compared }) => {
    const keys = compared.filter(
      (it) => strength(it, image.configs.ofTopic(name), broker) < strength(it, image.configs.ofTopic(queue), broker),
    )
    if (replicationFactorOf(image, name) < replicationFactorOf(image, queue)) keys.push('replication factor')
    return keys.length === 0 ? [] : `Topic ${name} has weaker settings than its queue: ${keys.join(', ')}. Give it those of topic ${queue}.`
  })
  const messages = [...unsupportedKeyWarnings(image), ...weaker].slice(0, findingsMax)
  return messages.map((message) => ({ kind: 'settings-differ', message, nodes: [], partitions: [], isWarning: true }))
}

/** A Kafka broker that joins after these keys were set ignores them. */
function unsupportedKeyWarnings({ brokers, configs }: ClusterImage): string[] {
  const kafka = [...brokers.all()].find((it) => !runsTimers(it))
  if (kafka === undefined) return []
  const remedies = [
    [rateLimitKey, 'delete the key'],
    [retryNowKey, 'delete the key'],
    [timersPendingKey, 'run "odradek queue create NAME --job-delays"'],
  ] as const
  return [...configs.all()].flatMap(({ type, name }) =>
    remedies
      .filter(([key]) => configs.of(type, name).has(key))
      .map(([key, remedy]) => `Broker ${kafka.id} does not support ${key} of group ${name}. Replace the broker, or ${remedy}.`),
  )
}

/** A higher number means safer or larger records. */
function strength(name: string, topic: ConfigLayer, broker: ConfigLayer): number {
  const text = topicText(topic, broker, name)?.trim().toLowerCase()
  if (name === 'unclean.leader.election.enable') return Number(text === 'false')
  return name.startsWith('flush.') ? -Number(text) : Number(text)
}

function brokerDefaults({ image, settings }: ClusterSettingSources): ConfigLayer {
  return new Map([...settings.staticConfig, ...image.configs.clusterDefaults()])
}

function allParts(image: ClusterImage): Part[] {
  return [...image.configs.all()].flatMap(({ type, name }) => (type === ResourceType.GROUP ? partsOf(image, name) : []))
}

function partsOf({ configs, topics }: ClusterImage, queue: string): Part[] {
  const dead = deadLetterTopicOf(configs.of(ResourceType.GROUP, queue))
  if (dead === null || topics.byName(queue) === undefined) return []
  const parts: Part[] = [{ ...partKinds.deadLetters, name: dead, queue }]
  if (configs.ofTopic(timerTopicOf(queue)).has(timersKey)) parts.push({ ...partKinds.timers, name: timerTopicOf(queue), queue })
  return parts.filter((it) => topics.byName(it.name) !== undefined)
}

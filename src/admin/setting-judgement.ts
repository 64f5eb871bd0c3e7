// Judges what a change of settings does to writes and to guarantees. The records that it deletes are counted in `loss/setting-loss.ts`.
//
// Promise: every partition that accepts writes with acks=all before the change, and refuses them after it, is named in a `stops-writes`
// finding. No other partition is named, unless a broker in its ISR does not respond: that broker counts as in sync only before the change.
// The change is judged, not the state. So a repair, or a change that leaves every effective value as it is, has no such finding.
//
// Beyond the promise: a failure after the facts were read, the moment between two changes of one set, and a leader that runs Kafka while
// a reassignment copies the partition.
import { assert, unreachable } from '../base/assert.ts'
import { type NodeId, partitionName } from '../base/units.ts'
import { defaultMinIsr, safeReplicationFactor } from '../config/default-min-isr.ts'
import { brokerKey, type BrokerLayers, chosenMinIsr, mergeLayers, noLayer, topicValue } from '../config/layers.ts'
import type { ConfigLayer } from '../config/primitives.ts'
import { asList } from '../config/values.ts'
import type { ConfigResource, ResourceChanges } from '../network/client/configs.ts'
import { abbreviated } from './abbreviated.ts'
import { counted } from './counted.ts'
import { changedLayer } from './setting-layers.ts'
import { toleratedFailures } from './topic-impact.ts'

export interface SettingFinding {
  /** `unknown`: the cluster did not show what the change does. `no-effect`: a broker ignores the change. */
  readonly kind: 'stops-writes' | 'weakens' | 'unknown' | 'no-effect'
  /** The changed resource that causes it. */
  readonly resource: ConfigResource
  readonly message: string
}

export interface PartitionFacts {
  readonly partition: number
  readonly leader: NodeId | null
  /** Without those that a reassignment is still copying. */
  readonly replicas: readonly NodeId[]
  readonly isr: readonly NodeId[]
}

export interface TopicFacts {
  readonly name: string
  /** The topic's own settings. */
  readonly config: ConfigLayer
  readonly partitions: readonly PartitionFacts[]
}

export interface SettingFacts {
  /** They take effect together, and must be valid. */
  readonly changes: readonly ResourceChanges[]
  /** The brokers that respond. */
  readonly brokers: ReadonlyMap<NodeId, BrokerLayers>
  readonly topics: readonly TopicFacts[]
}

const minIsrKey = 'min.insync.replicas'
const uncleanKey = 'unclean.leader.election.enable'
const policyKey = 'cleanup.policy'
/** The topic keys that the judgement reads. */
export const judgedKeys: readonly string[] = [minIsrKey, uncleanKey, policyKey]
export const defaultReplicasKey = 'default.replication.factor'

type Situation =
  /** The ISR is large enough for the old minimum, but not for the new one. */
  | 'writes-stop'
  /** Every replica must now be in sync. */
  | 'no-spare-replica'
  /** The leader alone now acknowledges a write. */
  | 'single-copy'
  | 'unclean-election'
  | 'keys-required'

/** The effective settings of one topic on one broker. */
interface Guarantees {
  /** Null if it is not set. */
  readonly minIsr: number | null
  readonly electsUnclean: boolean
  readonly compacts: boolean
}

interface Change<T> {
  readonly before: T
  readonly after: T
}

interface Case {
  readonly situation: Situation
  readonly resource: ConfigResource
  /** The new minimum, for `writes-stop`. */
  readonly minIsr?: number
  /** A partition for `writes-stop`, and otherwise a topic. Null stands for the topics that are created later. */
  readonly subject: string | null
}

type Brokers = ReadonlyMap<NodeId, Change<ConfigLayer>>

/** The findings that stop writes come first. */
export function judgeSettings(facts: SettingFacts): SettingFinding[] {
  const { changes } = facts
  const brokers: Brokers = new Map(Array.from(facts.brokers, ([id, layers]) => [id, brokerChange(changes, id, layers)]))
  const cases = [...facts.topics.flatMap((it) => topicCases(changes, brokers, it)), ...newTopicCases(changes, brokers)]
  const alike = Map.groupBy(cases, ({ situation, resource, minIsr }) => JSON.stringify([situation, resource, minIsr]))
  const findings = [...alike.values()].map(findingOf)
  const isStop = (it: SettingFinding): boolean => it.kind === 'stops-writes'
  return [...findings.filter(isStop), ...findings.filter((it) => !isStop(it)), ...ineffective(facts)]
}

/** A new topic has no earlier settings, so its own are compared with the defaults. Compaction is its purpose, and no weakening. */
export function judgeNewTopic(name: string, config: ConfigLayer, replicaCount: number): SettingFinding[] {
  return weakenings(guaranteesOf({ before: noLayer, after: config }, { before: noLayer, after: noLayer }), replicaCount)
    .filter((it) => it !== 'keys-required')
    .map((situation) => findingOf([{ situation, resource: { type: 'topic', name }, subject: name }]))
}

function brokerChange(changes: readonly ResourceChanges[], id: NodeId, layers: BrokerLayers): Change<ConfigLayer> {
  const dynamicDefault = changedLayer(layers.dynamicDefault, changesOf(changes, 'broker', ''))
  const dynamicBroker = changedLayer(layers.dynamicBroker, changesOf(changes, 'broker', String(id)))
  return { before: mergeLayers(layers), after: mergeLayers({ ...layers, dynamicDefault, dynamicBroker }) }
}

function changesOf(all: readonly ResourceChanges[], type: ConfigResource['type'], name: string) {
  return all.filter((it) => it.type === type && it.name === name).flatMap((it) => it.changes)
}

function guaranteesOf(topic: Change<ConfigLayer>, broker: Change<ConfigLayer>): Change<Guarantees> {
  const at = (time: 'before' | 'after'): Guarantees => ({
    minIsr: chosenMinIsr(topic[time], broker[time]),
    electsUnclean: topicValue(topic[time], broker[time], uncleanKey) === true,
    // Stryker disable next-line ArrayDeclaration: the key has a default, so the fallback only satisfies the type
    compacts: asList(topicValue(topic[time], broker[time], policyKey) ?? []).includes('compact'),
  })
  return { before: at('before'), after: at('after') }
}

function topicCases(changes: readonly ResourceChanges[], brokers: Brokers, { name, config, partitions }: TopicFacts): Case[] {
  const topic = { before: config, after: changedLayer(config, changesOf(changes, 'topic', name)) }
  const guarantees = new Map(Array.from(brokers, ([id, broker]) => [id, guaranteesOf(topic, broker)]))
  // Any other broker stands for one that does not respond.
  const on = (id: NodeId | null): Change<Guarantees>[] => {
    // Stryker disable next-line ConditionalExpression: no broker has the id null
    const own = id === null ? undefined : guarantees.get(id)
    return own === undefined ? [...guarantees.values()] : [own]
  }
  const caseOf = (situation: Situation, subject: string): Case => ({ situation, subject, resource: causeOf(changes, situation, name) })
  const stopped: Case[] = []
  const weakened = new Set<Situation>()
  for (const partition of partitions) {
    const stop = on(partition.leader).find((it) => stopsWrites(it, partition, brokers))
    if (stop !== undefined) {
      const minIsr = minIsrWith(stop.after, partition.replicas.length)
      stopped.push({ ...caseOf('writes-stop', partitionName(name, partition.partition)), minIsr })
    }
    // Each replica can become the leader.
    for (const change of partition.replicas.flatMap(on))
      for (const situation of weakenings(change, partition.replicas.length)) weakened.add(situation)
  }
  if (stopped.length > 0) weakened.delete('no-spare-replica')
  return [...stopped, ...Array.from(weakened, (it) => caseOf(it, name))]
}

function newTopicCases(changes: readonly ResourceChanges[], brokers: Brokers): Case[] {
  const topic = { before: new Map(), after: new Map() }
  return [...brokers.values()]
    .flatMap((it) =>
      weakenings(guaranteesOf(topic, it), Number(it.after.get(defaultReplicasKey) ?? Math.min(safeReplicationFactor, brokers.size))),
    )
    .map((situation) => ({ situation, subject: null, resource: causeOf(changes, situation, null) }))
}

function minIsrWith({ minIsr }: Guarantees, replicaCount: number): number {
  return minIsr ?? defaultMinIsr(replicaCount)
}

/** Like the leader, this caps the minimum at the number of replicas. */
function stopsWrites({ before, after }: Change<Guarantees>, { leader, replicas, isr }: PartitionFacts, brokers: Brokers): boolean {
  const neededBy = (guarantees: Guarantees): number => Math.min(minIsrWith(guarantees, replicas.length), replicas.length)
  const [needed, neededAfter] = [neededBy(before), neededBy(after)]
  if (leader === null || isr.length < needed || neededAfter <= needed) return false
  // A broker that has just died is listed in ISRs until its session expires.
  return isr.filter((id) => brokers.has(id)).length < neededAfter
}

function weakenings({ before, after }: Change<Guarantees>, replicaCount: number): Situation[] {
  const toleratedBy = (guarantees: Guarantees) => toleratedFailures(replicaCount, minIsrWith(guarantees, replicaCount))
  const [was, is] = [toleratedBy(before), toleratedBy(after)]
  const situations: Situation[] = []
  if (was.writes > 0 && is.writes === 0) situations.push('no-spare-replica')
  if (was.records > 0 && is.records === 0) situations.push('single-copy')
  if (!before.electsUnclean && after.electsUnclean && replicaCount > 1) situations.push('unclean-election')
  if (!before.compacts && after.compacts) situations.push('keys-required')
  return situations
}

/** The topic, if its own change has the key, and otherwise the changed default. */
function causeOf(changes: readonly ResourceChanges[], situation: Situation, topic: string | null): ConfigResource {
  const key = situation === 'unclean-election' ? uncleanKey : situation === 'keys-required' ? policyKey : minIsrKey
  const cause =
    changes.find((it) => it.type === 'topic' && it.name === topic && it.changes.some(({ name }) => name === key)) ??
    changes.find((it) => it.type === 'broker')
  // Stryker disable next-line ConditionalExpression,StringLiteral: no input violates it
  assert(cause !== undefined, 'only a change of settings has a finding')
  return { type: cause.type, name: cause.name }
}

function findingOf(cases: readonly Case[]): SettingFinding {
  const [first] = cases
  // Stryker disable next-line ConditionalExpression,StringLiteral: no input violates it
  assert(first !== undefined, 'a group has a case')
  const { situation, resource, minIsr } = first
  const names = cases.flatMap((it) => it.subject ?? [])
  const existing = names.length === 0 ? [] : [`${names.length === 1 ? 'topic' : 'topics'} ${abbreviated(names)}`]
  const topics = [...existing, ...(names.length < cases.length ? ['new topics'] : [])].join(' and in ')
  const weakens = (text: string): SettingFinding => ({ kind: 'weakens', resource, message: `In ${topics}, ${text}` })
  switch (situation) {
    case 'writes-stop': {
      const partitions = `${counted(names.length, 'partition')} (${abbreviated(names)})`
      const message = `Writes with acks=all to ${partitions} would fail with ${minIsrKey}=${minIsr}, because too few replicas are in sync.`
      return { kind: 'stops-writes', resource, message }
    }
    case 'no-spare-replica':
      return weakens('writes with acks=all will stop when one replica is out of sync, as during a restart.')
    case 'single-copy':
      return weakens('an acknowledged record may have only one copy, so the loss of one disk can lose it.')
    case 'unclean-election':
      return weakens('a replica outside the ISR may become leader, which loses acknowledged records.')
    case 'keys-required':
      return weakens('compaction will keep only the last record of each key, and records without a key will be refused.')
    // Stryker disable next-line ConditionalExpression: the cases above are all situations
    default:
      return unreachable(situation)
  }
}

function ineffective({ changes, brokers }: SettingFacts): SettingFinding[] {
  return changes
    .filter((it) => it.type === 'broker')
    .flatMap(({ changes: own, ...resource }) =>
      own.flatMap(({ name, operation }) => {
        const overriding = resource.name === '' ? [...brokers].filter(([, it]) => it.dynamicBroker.has(name)) : []
        const messages = overriding.map(([id]) => `Broker ${id} has its own ${name}, and keeps it.`)
        if (operation !== 'delete' && brokerKey(name)?.acted === false)
          messages.push(
            name.startsWith('odradek.')
              ? `${name} has no effect in this release, but brokers of an earlier release may still obey it.`
              : `${name} is accepted for compatibility with Kafka, but has no effect.`,
          )
        return messages.map((message): SettingFinding => ({ kind: 'no-effect', resource, message }))
      }),
    )
}

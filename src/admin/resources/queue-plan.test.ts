// A model cluster holds the truth: a queue from one declaration, which operators, other applications and interruptions then damage. The
// plan for another declaration is carried out in the model, and the result is compared with both.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { deadLetterKeys } from '../../config/dead-letter-configs.ts'
import { pausedKey, timersKey, timersPendingKey } from '../../protocol/queues/job-timers.ts'
import { type Setting, settingsOf } from '../queues/new-settings.ts'
import { groupOptionKeys, queueKeys } from '../queues/queue.ts'
import type { DeclaredConfig, DeclaredQueue } from './declared.ts'
import { assertWithinDeclaration, planQueue, type QueueFacts, type QueuePlan } from './queue-plan.ts'
import type { TopicState } from './read-state.ts'

type Own = Record<string, string>

interface Cluster {
  topics: Record<string, Own>
  group: Own
  /** Of a new queue. */
  readonly deadLetterTopic: string
  readonly namesParts: boolean
}

const name = 'jobs'
const layer = (config: Record<string, string | null>): DeclaredConfig => new Map(Object.entries(config))
const ownOf = (settings: readonly Setting[]): Own => Object.fromEntries(settings.map((it) => [it.name, it.value]))
const hasQueueGroup = ({ group }: Cluster): boolean => Boolean(group[deadLetterKeys.topicName])
const deadLetterName = (cluster: Cluster): string => cluster.group[deadLetterKeys.topicName] || cluster.deadLetterTopic
const hasTimerTopic = ({ topics }: Cluster): boolean => topics['jobs.timers']?.[timersKey] !== undefined
const partsIn = (cluster: Cluster): string[] => [deadLetterName(cluster), ...(hasTimerTopic(cluster) ? ['jobs.timers'] : [])]

function factsOf(cluster: Cluster): QueueFacts {
  const namesParts = cluster.namesParts && hasQueueGroup(cluster) && name in cluster.topics
  const stateOf = (topic: string, own: Own): TopicState => {
    const described = { name: topic, id: topic, isInternal: false, partitions: [], replicationFactor: 1 }
    const isNamed = namesParts && partsIn(cluster).includes(topic)
    // The settings of a timer topic are read only if the brokers do not name it.
    const config = new Map(isNamed && topic === 'jobs.timers' ? [] : Object.entries(own))
    return { ...described, config, owner: null, kind: 'topic', ...(isNamed && { queue: name }) }
  }
  return {
    topics: new Map(Object.entries(cluster.topics).map(([topic, own]) => [topic, stateOf(topic, own)])),
    group: new Map(Object.entries(cluster.group)),
    broker: new Map([[deadLetterKeys.namePrefix, cluster.deadLetterTopic.slice(0, -name.length)]]),
    defaultAttempts: 10,
  }
}

/** As `createQueue` does. */
function addMissingParts(cluster: Cluster, queue: DeclaredQueue): Cluster {
  const wanted = settingsOf(queue, deadLetterName(cluster), 10, new Map())
  cluster.topics[deadLetterName(cluster)] ??= ownOf(wanted.dead)
  if (queue.jobDelays === true) cluster.topics['jobs.timers'] = { [timersKey]: '1' }
  if (!hasQueueGroup(cluster)) {
    cluster.group = { ...ownOf(wanted.group), ...cluster.group, [deadLetterKeys.topicName]: deadLetterName(cluster) }
    if (queue.jobDelays === undefined) cluster.group[timersPendingKey] = 'true'
  }
  cluster.topics[name] ??= ownOf(wanted.topic)
  return cluster
}

function created(queue: Partial<DeclaredQueue> = {}, brokers: Partial<Cluster> = {}): Cluster {
  return addMissingParts({ topics: {}, group: {}, deadLetterTopic: 'dlq.jobs', namesParts: true, ...brokers }, { name, ...queue })
}

function updated(before: Cluster, plan: Extract<QueuePlan, { updates: unknown }>): Cluster {
  const cluster = structuredClone(before)
  for (const update of plan.updates) {
    assert.match(update.part, /^(?:dead-letter-topic|topic|group)$/)
    if (update.part === 'topic') cluster.topics[update.topic.name] = {}
    const own = (update.part === 'group' ? cluster.group : cluster.topics[update.topic.name]) ?? assert.fail('no such topic')
    for (const [key, value] of update.config) {
      if (value === null) delete own[key]
      else own[key] = value
    }
  }
  return cluster
}

function randomQueue(random: Prng): DeclaredQueue {
  const maybe = <T>(...values: T[]): T | undefined => (random.chance(0.4) ? random.pick(values) : undefined)
  return {
    name,
    attempts: maybe(3, 5),
    backoffMs: maybe(0, 5),
    lockDurationMs: maybe(20_000),
    keepFinishedMs: maybe(0, 1_000),
    jobDelays: maybe(true as const),
    config: maybe(layer({ 'flush.ms': '1' }), layer({ 'retention.ms': '5' }), layer({ 'retention.ms': '-1' })),
    deadLetterConfig: maybe(layer({ 'retention.ms': '7' }), layer({ 'retention.ms': null })),
  }
}

const damages: readonly ((cluster: Cluster, random: Prng) => unknown)[] = [
  (it) => delete it.topics[name],
  (it, random) => delete it.topics[random.pick(partsIn(it))],
  (it) => (it.group = {}),
  (it) => (it.group[deadLetterKeys.topicName] = ''),
  (it) => (it.topics[name] = {}),
  (it) => (it.topics['jobs.timers'] = {}),
  (it) => (it.group[timersPendingKey] = 'false'),
  (it, random) => (it.topics[random.pick(['other', 'dlq.jobs'])] = { 'retention.ms': '9' }),
  (it) => Object.assign(it.topics[name] ?? {}, { 'retention.bytes': '9', 'segment.ms': '9' }),
  (it, random) => (it.group[random.pick([pausedKey, 'share.auto.offset.reset', ...groupOptionKeys])] = random.pick(['', '7', 'x'])),
]

function checkAbsence(cluster: Cluster, plan: QueuePlan): void {
  if (!hasQueueGroup(cluster)) return assert.equal(plan.situation, name in cluster.topics ? 'not-a-queue' : 'already-absent')
  assert.ok(plan.situation === 'removal')
  const own = [name, ...partsIn(cluster)].filter((it) => it in cluster.topics)
  assert.ok(plan.topics.every((it) => own.includes(it)))
  if (cluster.namesParts && name in cluster.topics) assert.deepEqual(plan.topics.toSorted(), own.toSorted())
}

function checkPresence(before: Cluster, queue: DeclaredQueue, plan: QueuePlan): void {
  const converges = queue.ifExists === undefined
  assert.ok('updates' in plan)
  const after = updated(before, plan)
  if (!converges) assert.deepEqual(after, before)
  if (plan.situation !== 'complete') addMissingParts(after, queue)
  checkSafety(before, after, queue, plan)
  checkProgress(after, queue)
}

/** The plan touches nothing that the file cannot state, and names its losses. */
function checkSafety(before: Cluster, after: Cluster, queue: DeclaredQueue, plan: Extract<QueuePlan, { updates: unknown }>): void {
  const stated = queue.deadLetterConfig === undefined ? [name] : [name, deadLetterName(before)]
  if (queue.jobDelays === true) stated.push('jobs.timers')
  for (const [topic, own] of Object.entries(before.topics)) if (!stated.includes(topic)) assert.deepEqual(after.topics[topic], own)
  const unstated = Object.keys(before.group).filter((it) => ![...groupOptionKeys, deadLetterKeys.topicName, timersPendingKey].includes(it))
  for (const key of unstated) assert.equal(after.group[key], before.group[key])
  const consumesRecords = queue.ifExists === undefined && name in before.topics && !hasQueueGroup(before)
  assert.equal('consumed' in plan ? (plan.consumed?.name ?? null) : null, consumesRecords ? name : null)
  assert.equal(/can lose unfinished jobs/.test(plan.warnings.join()), queue.config?.get('retention.ms') === '5')
}

/** The queue is whole and as declared, and the next plan changes nothing. */
function checkProgress(after: Cluster, queue: DeclaredQueue): void {
  assert.ok(hasQueueGroup(after) && name in after.topics && deadLetterName(after) in after.topics)
  if (queue.jobDelays === true) assert.ok(hasTimerTopic(after))
  const next = planQueue(queue, factsOf(after))
  assert.ok(next.situation === 'complete')
  assert.deepEqual(updated(after, next), after)
  if (queue.ifExists !== undefined) return
  // The queue differs from a new one exactly where a warning says so.
  const fresh = created(queue)
  const warned: Own = Object.fromEntries(
    Array.from(next.warnings.join().matchAll(/([\w.]+)=(\w+)/g), ([, key = '', value = '']) => [key, value]),
  )
  const settingsIn = ({ topics, group }: Cluster): Own => ({
    ...topics[name],
    ...group,
    [pausedKey]: '',
    [timersPendingKey]: '',
    [deadLetterKeys.topicName]: '',
  })
  assert.deepEqual({ ...settingsIn(after), ...warned }, settingsIn(fresh))
  for (const [key, value] of Object.entries(warned)) assert.notEqual(settingsIn(after)[key], value)
  for (const key of [queueKeys.attempts, queueKeys.backoffMs]) assert.equal(after.group[key], fresh.group[key])
  for (const [key, value] of queue.deadLetterConfig ?? []) assert.equal(after.topics[deadLetterName(after)]?.[key] ?? null, value)
}

test('a plan reaches the declared queue, changes nothing else, and names its loss', () => {
  const met = new Set<string>()
  for (let seed = 1; seed <= 3_000; seed += 1) {
    const random = new Prng(seed)
    const cluster = created(randomQueue(random), {
      namesParts: random.chance(0.5),
      deadLetterTopic: random.pick(['dlq.jobs', 'dead.jobs']),
    })
    for (const damage of damages) if (random.chance(0.15)) damage(cluster, random)
    const queue = { ...randomQueue(random), absent: random.chance(0.2), ...(random.chance(0.2) && { ifExists: 'keep' as const }) }
    try {
      const plan = planQueue(queue, factsOf(cluster))
      met.add(plan.situation)
      if (queue.absent) checkAbsence(cluster, plan)
      else checkPresence(cluster, queue, plan)
    } catch (cause) {
      throw new Error(`seed ${seed}: ${JSON.stringify({ cluster, queue })}`, { cause })
    }
  }
  const withoutUpdates = ['already-absent', 'not-a-queue', 'removal']
  assert.deepEqual(met, new Set([...withoutUpdates, 'new-queue', 'plain-topic', 'missing-topics', 'complete']))
})

test('a queue of Kafka keeps its unset defaults, with a warning', () => {
  const cluster = created()
  delete cluster.group[queueKeys.backoffMs]
  delete cluster.topics[name]?.[queueKeys.keepFinishedMs]
  const plan = planQueue({ name }, factsOf(cluster))
  assert.ok(plan.situation === 'complete')
  assert.deepEqual(updated(cluster, plan), cluster)
  const pairs = `${queueKeys.backoffMs}=30000, ${queueKeys.keepFinishedMs}=86400000`
  assert.deepEqual(plan.warnings, [`Queue jobs lacks the usual ${pairs}. To change that, use "odradek config set".`])
})

test('a topic that a producer has created in place of a deleted one gets all settings of the queue', () => {
  const cluster = { ...created(), topics: { ...created().topics, [name]: {} } }
  const plan = planQueue({ name }, factsOf(cluster))
  assert.ok(plan.situation === 'complete')
  assert.deepEqual([updated(cluster, plan), plan.warnings], [created(), []])
})

test('a queue keeps its attempts if the brokers do not allow the default', () => {
  const cluster = created({ attempts: 4 })
  const plan = planQueue({ name }, { ...factsOf(cluster), defaultAttempts: undefined })
  assert.ok(plan.situation === 'complete')
  assert.deepEqual([updated(cluster, plan), plan.warnings], [cluster, []])
})

test('a new queue needs no update, and its plan shows its options', () => {
  const plan = planQueue({ name, attempts: 3 }, factsOf({ ...created(), topics: {}, group: {} }))
  const options = layer({ [queueKeys.attempts]: '3', [queueKeys.backoffMs]: '30000' })
  assert.deepEqual(plan, { situation: 'new-queue', updates: [], warnings: [], options })
})

test('the assertion finds plans that break the promise', () => {
  const [whole, empty] = [factsOf(created()), factsOf({ ...created(), group: {} })]
  const removal = { situation: 'removal', topics: [] } as const
  assert.throws(() => assertWithinDeclaration({ name }, whole, removal), /no absent queue/)
  assert.throws(() => assertWithinDeclaration({ name, absent: true }, empty, removal), /no absent queue/)
  const updates = [{ part: 'group', config: layer({ [queueKeys.attempts]: '3', [pausedKey]: null }) }] as const
  const complete = { situation: 'complete', updates, warnings: [] } as const
  assert.throws(() => assertWithinDeclaration({ name, ifExists: 'keep' }, whole, complete), /must keep/)
  assert.throws(() => assertWithinDeclaration({ name }, whole, complete), /cannot state/)
  assert.throws(() => assertWithinDeclaration({ name }, empty, { ...complete, situation: 'plain-topic', consumed: null }), /name its loss/)
})

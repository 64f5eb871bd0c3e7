// A model cluster holds the truth. Random requests create a queue in it, operators and other applications damage it, and each plan's
// changes are made in the model, whole or in part.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { deadLetterKeys } from '../../config/dead-letter-configs.ts'
import { rateLimitKey } from '../../config/queue-rate-limit.ts'
import { timersKey, timersPendingKey } from '../../protocol/queues/job-timers.ts'
import {
  assertOnlyAdds,
  type CreationFacts,
  type CreationPlan,
  type FoundSettings,
  lacksTimers,
  needsAdoption,
  type PartChange,
  planCreation,
  type TimerOutcome,
  type TimerSupport,
  type TopicUse,
} from './creation-plan.ts'
import { classifyParts } from './missing-parts.ts'
import { type Setting, settingsOf } from './new-settings.ts'
import { groupOptionKeys, type NewQueue, queueKeys } from './queue.ts'

type Own = Record<string, string>

interface Cluster {
  topics: Record<string, { partitions: number; replicationFactor: number; own: Own }>
  group: Own
  timers: 'on-first-use' | 'at-once' | 'unavailable'
  use?: TopicUse
}

interface Request extends NewQueue {
  readonly converges?: boolean
  readonly expectsNoTopic?: boolean
  readonly keepsTopic?: boolean
}

const name = 'jobs'
const brokerDefaults: Own = { 'cleanup.policy': 'delete', 'retention.ms': '604800000', 'retention.bytes': '-1', [queueKeys.attempts]: '5' }
const emptyCluster = (timers: Cluster['timers'] = 'on-first-use'): Cluster => ({ topics: {}, group: {}, timers })
const plainTopic = (own: Own = {}) => ({ partitions: 1, replicationFactor: 1, own })
const readBy = (...readers: string[]): TopicUse => ({ kind: 'known', readers, records: 1 })
const ownOf = (settings: readonly Setting[]): Own => Object.fromEntries(settings.map((it) => [it.name, it.value]))
const hasTimerTopic = ({ topics }: Cluster): boolean => topics['jobs.timers']?.own[timersKey] !== undefined
const delaysJobs = (cluster: Cluster): boolean => hasTimerTopic(cluster) || cluster.group[timersPendingKey] === 'true'
const isQueue = ({ topics, group }: Cluster): boolean => name in topics && group[deadLetterKeys.topicName] === 'dlq.jobs'
const isWhole = (cluster: Cluster): boolean => isQueue(cluster) && 'dlq.jobs' in cluster.topics

function described(own: Own): FoundSettings {
  const get = (key: string): string | null => own[key] ?? brokerDefaults[key] ?? null
  return { get, isEnabled: (key) => get(key) === 'true', own: new Map(Object.entries(own)) }
}

function supportIn({ topics, timers }: Cluster): TimerSupport {
  if ('jobs.timers' in topics) return { kind: 'name-taken' }
  return timers === 'unavailable' ? { kind: 'unavailable', reason: 'No.' } : { kind: 'available', onFirstUse: timers === 'on-first-use' }
}

function factsOf(cluster: Cluster, queue: Request): CreationFacts {
  const topicOf = (topic: string) => {
    const it = cluster.topics[topic]
    return it === undefined ? null : { ...it, settings: described(it.own) }
  }
  const found = {
    queue,
    converges: queue.converges === true,
    expectsNoTopic: queue.expectsNoTopic === true,
    keepsTopic: queue.keepsTopic === true,
    deadLetterTopicName: 'dlq.jobs',
    wanted: settingsOf(queue, 'dlq.jobs', 10, new Map()),
    topic: topicOf(name),
    deadLetterTopic: topicOf('dlq.jobs'),
    group: described(cluster.group),
    hasTimerTopic: hasTimerTopic(cluster),
  }
  const topicUse = needsAdoption(found) ? (cluster.use ?? readBy()) : null
  return { ...found, timerSupport: lacksTimers(found) ? supportIn(cluster) : null, topicUse }
}

function changed(before: Cluster, queue: Request, changes: readonly PartChange[]): Cluster {
  const cluster = structuredClone(before)
  const { wanted } = factsOf(before, queue)
  const { partitions = 1, replicationFactor = 1 } = queue
  for (const change of changes) {
    if (change.part === 'group') Object.assign(cluster.group, ownOf(change.settings))
    if (change.part === 'adopted-topic') Object.assign(cluster.topics[name]?.own ?? assert.fail(), ownOf(change.settings))
    if (change.part === 'dead-letter-topic') cluster.topics['dlq.jobs'] = plainTopic(ownOf(wanted.dead))
    if (change.part === 'timer-topic') cluster.topics['jobs.timers'] = plainTopic({ [timersKey]: '1' })
    if (change.part === 'topic') cluster.topics[name] = { partitions, replicationFactor, own: ownOf(wanted.topic) }
  }
  return cluster
}

function created(queue: Request, cluster = emptyCluster()): Cluster {
  const plan = planCreation(factsOf(cluster, queue))
  assert.ok(plan.situation === 'compatible', JSON.stringify(plan))
  return changed(cluster, queue, plan.changes)
}

function reasonOf(cluster: Cluster, queue: Request): string {
  const plan = planCreation(factsOf(cluster, queue))
  return 'reason' in plan ? plan.reason : ''
}

function randomRequest(random: Prng): Request {
  const maybe = <T>(...values: T[]): T | undefined => (random.chance(0.25) ? random.pick(values) : undefined)
  return {
    name,
    partitions: maybe(1, 2),
    replicationFactor: maybe(1, 3),
    attempts: maybe(3, 5),
    keepFinishedMs: maybe(0, 1_000),
    rateLimit: maybe({ max: 1, perMs: 60_000 }, { max: 2, perMs: 60_000 }),
    jobDelays: maybe(true as const),
    converges: random.chance(0.3),
    keepsTopic: random.chance(0.1),
  }
}

/** These leave every remaining part as the creation made it. */
const deletions: readonly ((cluster: Cluster) => unknown)[] = [
  (it) => delete it.topics['jobs'],
  (it) => delete it.topics['dlq.jobs'],
  (it) => delete it.topics['jobs.timers'],
  (it) => (it.group = {}),
]

const intrusions: readonly ((cluster: Cluster, random: Prng) => unknown)[] = [
  (it, random) => (it.topics[random.pick([name, 'dlq.jobs', 'jobs.timers'])] = plainTopic()),
  (it, random) => Object.assign(it.topics[random.pick([name, 'dlq.jobs'])]?.own ?? {}, { 'retention.ms': '1000' }),
  (it, random) => (it.group[random.pick([...groupOptionKeys, timersPendingKey, deadLetterKeys.copyRecord])] = random.pick(['', '7', 'x'])),
  (it, random) => delete it.group[random.pick([queueKeys.backoffMs, deadLetterKeys.topicName, deadLetterKeys.copyRecord])],
  (it) => (it.group[deadLetterKeys.topicName] = ''),
  (it, random) => (it.use = random.pick<TopicUse>([readBy(name), readBy('billing'), { kind: 'unknown', reason: 'No.' }])),
]

function isAdoptable(cluster: Cluster, { keepsTopic }: Request): boolean {
  const { topics, use = readBy() } = cluster
  const isUnread = use.kind === 'known' && use.readers.every((it) => it === name && isQueue(cluster))
  return name in topics && Object.keys(topics[name]?.own ?? {}).length === 0 && isUnread && keepsTopic !== true
}

function assertNothingLost(before: Cluster, after: Cluster, queue: Request): void {
  for (const [topic, state] of Object.entries(before.topics))
    if (topic !== name || !isAdoptable(before, queue)) assert.deepEqual(after.topics[topic], state)
  for (const [key, value] of Object.entries(before.group)) if (key !== timersPendingKey) assert.equal(after.group[key], value)
  if (isQueue(before)) assert.deepEqual({ ...after.group, [timersPendingKey]: '' }, { ...before.group, [timersPendingKey]: '' })
  if (delaysJobs(before)) assert.ok(delaysJobs(after))
}

function assertFulfils(cluster: Cluster, queue: Request): void {
  const [topic, dead] = [cluster.topics[name], cluster.topics['dlq.jobs']]
  assert.ok(isWhole(cluster))
  assert.equal(cluster.group[deadLetterKeys.copyRecord], 'true')
  assert.equal(dead?.own[deadLetterKeys.topicEnable], 'true')
  if (queue.converges === true) return
  assert.deepEqual([topic?.own['retention.ms'], dead.own['retention.ms']], ['-1', '-1'])
  const chosenAndActual = [
    [queue.partitions, topic?.partitions],
    [queue.replicationFactor, topic?.replicationFactor],
    [queue.attempts, described(cluster.group).get(queueKeys.attempts)],
    [queue.keepFinishedMs, topic?.own[queueKeys.keepFinishedMs]],
    [queue.rateLimit && `${queue.rateLimit.max}/1m`, cluster.group[rateLimitKey]],
  ]
  for (const [chosen, actual] of chosenAndActual) if (chosen !== undefined) assert.equal(String(actual), String(chosen))
}

/** Runs the commands that a refusal prints. */
function withAdvice(before: Cluster, reason: string): Cluster {
  const cluster = structuredClone(before)
  for (const [, type, target = '', pairs = ''] of reason.matchAll(/"odradek config set --(topic|group) (\S+) (.*?)"/g)) {
    const own = type === 'group' ? cluster.group : cluster.topics[target]?.own
    Object.assign(own ?? assert.fail(reason), Object.fromEntries(pairs.split(' ').map((it) => it.split('='))))
  }
  return cluster
}

/** A refusal has a cause in the cluster. */
function checkRefusal(before: Cluster, queue: Request, plan: Extract<CreationPlan, { reason: string }>): void {
  if (plan.situation === 'foreign-topic') return assert.ok(name in before.topics && !isAdoptable(before, queue))
  if (plan.situation === 'timer-name-taken') return assert.ok('jobs.timers' in before.topics && queue.jobDelays === true)
  // The first command can make the group a queue's, which then shows its other differences.
  const advised = withAdvice(before, plan.reason)
  assert.doesNotMatch(reasonOf(withAdvice(advised, reasonOf(advised, queue)), queue), /other settings.*config set/)
}

function checkTimers(before: Cluster, after: Cluster, { jobDelays }: Request, { kind }: TimerOutcome): void {
  const mayGainTimers = jobDelays ?? !(isQueue(before) && delaysJobs(before))
  const isBlocked = !hasTimerTopic(before) && supportIn(before).kind !== 'available'
  assert.equal(kind === 'omitted', mayGainTimers && isBlocked)
  if (kind === 'omitted') return
  assert.ok(delaysJobs(after))
  if (jobDelays === true) assert.ok(hasTimerTopic(after))
  if (jobDelays === undefined && before.timers === 'on-first-use') assert.equal(hasTimerTopic(after), hasTimerTopic(before))
}

/** Returns the names of the situations that it has met. */
function checkPlan(before: Cluster, queue: Request): string[] {
  const plan = planCreation(factsOf(before, queue))
  // A caller that has not seen the topic never gets a queue with its records.
  const unaware = planCreation(factsOf(before, { ...queue, expectsNoTopic: true }))
  assert.deepEqual(unaware, name in before.topics ? { situation: 'topic-appeared' } : plan)
  assert.ok(plan.situation !== 'topic-appeared')
  if (plan.situation !== 'compatible') {
    checkRefusal(before, queue, plan)
    return [plan.situation]
  }
  const after = changed(before, queue, plan.changes)
  const { kind } = plan.timers
  assertFulfils(after, queue)
  checkTimers(before, after, queue, plan.timers)
  for (let count = 0; count <= plan.changes.length; count += 1) {
    const interrupted = changed(before, queue, plan.changes.slice(0, count))
    assertNothingLost(before, interrupted, queue)
    if (!(name in before.topics) && name in interrupted.topics) assert.deepEqual(interrupted, after, 'a job can arrive too early')
    assert.deepEqual(created(queue, interrupted), after, 'a repeated call finishes')
  }
  const again = planCreation(factsOf(after, queue))
  assert.deepEqual('changes' in again && again.changes, [])

  // A resource file calls the command only for a queue that is not complete.
  const parts = classifyParts({
    hasTopic: name in before.topics,
    hasQueueGroup: Boolean(before.group[deadLetterKeys.topicName]),
    hasDeadLetterTopic: 'dlq.jobs' in before.topics,
    timerTopic: hasTimerTopic(before) ? 'exists' : delaysJobs(before) ? 'pending' : 'missing',
    jobDelays: queue.jobDelays,
  })
  // A file leaves an existing queue without timers unless it asks for them, and changes the topic's settings itself.
  const lacksOnlyDefaults = isWhole(before) && queue.jobDelays === undefined
  const additions = plan.changes.filter((it) => it.part !== 'adopted-topic')
  assert.equal(parts === 'complete', lacksOnlyDefaults || (additions.length === 0 && kind !== 'omitted'))
  assert.equal(parts === 'new-queue', !(name in before.topics))
  assert.equal(parts === 'plain-topic', name in before.topics && !isQueue(before))
  return [parts, kind, ...(additions.length < plan.changes.length ? ['adopted'] : [])]
}

test('a plan only adds parts, fulfils the request or refuses, and can be finished after any change', () => {
  const met = new Set<string>()
  for (let seed = 1; seed <= 2_000; seed += 1) {
    const random = new Prng(seed)
    const first = randomRequest(random)
    const cluster = created(first, emptyCluster(random.pick(['on-first-use', 'at-once', 'unavailable'])))
    try {
      for (const deletion of deletions) if (random.chance(0.3)) deletion(cluster)
      assert.equal(reasonOf(cluster, first), '', 'the same request restores deleted parts')
      cluster.timers = random.pick([cluster.timers, 'on-first-use'])
      for (const intrusion of intrusions) if (random.chance(0.15)) intrusion(cluster, random)
      for (const queue of [first, randomRequest(random)]) for (const it of checkPlan(cluster, queue)) met.add(it)
    } catch (cause) {
      throw new Error(`seed ${seed}: ${JSON.stringify(cluster)}`, { cause })
    }
  }
  const refusals = ['foreign-topic', 'other-settings', 'timer-name-taken']
  const parts = ['new-queue', 'plain-topic', 'missing-topics', 'complete']
  assert.deepEqual(met, new Set([...refusals, ...parts, 'kept', 'created', 'deferred', 'omitted', 'adopted']))
})

test('a refusal names every difference, and the command that removes it', () => {
  const cluster = created({ name, attempts: 3 })
  Object.assign(cluster.topics['dlq.jobs']?.own ?? {}, { 'retention.ms': '1', 'retention.bytes': '2' })
  assert.equal(
    reasonOf(cluster, { name, partitions: 2, replicationFactor: 3, lockDurationMs: 9 }),
    'it exists in part or whole, with other settings. Topic jobs has partition count 1, not 2. Topic jobs has replication factor 1, not 3. ' +
      'Group jobs has share.record.lock.duration.ms= instead of 9; to change that, run "odradek config set --group jobs share.record.lock.duration.ms=9". ' +
      'Topic dlq.jobs has retention.ms=1 instead of -1, retention.bytes=2 instead of -1; to change that, ' +
      'run "odradek config set --topic dlq.jobs retention.ms=-1 retention.bytes=-1".',
  )
})

test('an adopted topic keeps its records as long as before, unless the user chooses a time', () => {
  const plain = { ...emptyCluster(), topics: { jobs: plainTopic() } }
  const keptMs = (queue: Request) => created(queue, plain).topics[name]?.own[queueKeys.keepFinishedMs]
  assert.deepEqual([keptMs({ name }), keptMs({ name, keepFinishedMs: 5 })], ['604800000', '5'])
  const settings = { ...described({ 'cleanup.policy': 'compact' }), own: new Map() }
  const plan = planCreation({ ...factsOf(plain, { name }), topic: { ...plainTopic(), settings } })
  assert.match(JSON.stringify(plan), /finished.retention.ms","value":"-1"/)
})

test('a topic that is not adopted is refused without configuration keys', () => {
  const plain = { ...emptyCluster(), topics: { jobs: plainTopic() } }
  const cases: [Cluster, Request, RegExp][] = [
    [{ ...plain, topics: { jobs: plainTopic({ 'segment.ms': '1' }) } }, { name }, /It has settings of its own/],
    [{ ...plain, use: readBy('billing', name) }, { name }, /It is read by 2 groups: billing, jobs\./],
    [{ ...plain, use: { kind: 'unknown', reason: 'No.' } }, { name }, /It may have readers\. No\./],
    [plain, { name, keepsTopic: true }, /changes no existing topic/],
    [plain, { name, partitions: 2 }, /partition count 1, not 2\. Omit that option/],
  ]
  for (const [cluster, queue, reason] of cases) {
    assert.match(reasonOf(cluster, queue), reason)
    assert.doesNotMatch(reasonOf(cluster, queue), /\w\.\w|=/)
  }
  assert.throws(() => planCreation({ ...factsOf(plain, { name }), topicUse: null }), /was not checked/)
})

test('earlier choices outrank defaults, and a rate limit may be spelled in another way', () => {
  const cluster = created({ name, attempts: 3, keepFinishedMs: 0, partitions: 2 })
  cluster.group[rateLimitKey] = '1/60s'
  assert.equal(reasonOf(cluster, { name, rateLimit: { max: 1, perMs: 60_000 } }), '')
})

test("a resource file's caller changes the options itself, and keeps the retention of the dead-letter topic", () => {
  const cluster = created({ name, attempts: 3, keepFinishedMs: 0 })
  Object.assign(cluster.topics['dlq.jobs']?.own ?? {}, { 'retention.ms': '1' })
  assert.equal(reasonOf(cluster, { name, attempts: 4, keepFinishedMs: 1, partitions: 2, converges: true }), '')
})

test('a conflict about job delays names its cause', () => {
  const taken = { ...emptyCluster(), topics: { 'jobs.timers': plainTopic() } }
  assert.match(reasonOf(taken, { name, jobDelays: true }), /^topic jobs.timers exists, and is no timer topic.*omit --job-delays/)
  assert.match(
    JSON.stringify(planCreation(factsOf(taken, { name }))),
    /"omitted","reason":"Topic jobs.timers exists, and is no timer topic."/,
  )
})

test('the support for timers is checked only for a queue that may gain them', () => {
  assert.equal(lacksTimers(factsOf(created({ name }), { name })), false)
  assert.throws(() => planCreation({ ...factsOf(emptyCluster(), { name, jobDelays: true }), timerSupport: null }), /was not checked/)
})

test('the assertion finds changes that break the promise', () => {
  const whole = factsOf(created({ name, jobDelays: true }), { name })
  for (const part of ['dead-letter-topic', 'timer-topic', 'topic'] as const)
    assert.throws(() => assertOnlyAdds(whole, [{ part }]), /creates an existing topic/)
  const settings = ['other', queueKeys.attempts].map((key) => ({ name: key, value: '2' }))
  assert.throws(() => assertOnlyAdds(whole, [{ part: 'group', settings }]), /overwrites a setting/)
  assert.throws(() => assertOnlyAdds(whole, [{ part: 'adopted-topic', settings }]), /adopts a topic that it must keep/)
  for (const changes of [[], [{ part: 'topic' }, { part: 'dead-letter-topic' }]] as const)
    assert.throws(() => assertOnlyAdds(factsOf(emptyCluster(), { name }), changes), /does not end with/)
})

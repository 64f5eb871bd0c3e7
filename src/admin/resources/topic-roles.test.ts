// Builds every small cluster with a queue or its look-alike, hides facts as old brokers and ACLs do, and compares the roles with the truth.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deadLetterKeys } from '../../config/dead-letter-configs.ts'
import { timersKey } from '../../protocol/queues/job-timers.ts'
import { queueKeys } from '../queues/queue.ts'
import { assertQueuesProtected, classifyTopics, possibleQueues } from './topic-roles.ts'

const flags = [
  'isQueue',
  'hasKeepFinished',
  'hasCustomPrefix',
  'hasDeadLetterTopic',
  'hasTimerTopic',
  'isMirrored',
  'brokersNameQueues',
  'hidesGroup',
  'hidesParts',
  'readsTopic',
  'readsParts',
] as const
type World = Record<(typeof flags)[number], boolean>

const layer = (...entries: [string, string][]) => new Map(entries)
const listedTopic = (name: string) => ({ name, isInternal: false })
const noFacts = { configs: new Map(), groups: new Map(), mirrored: new Set<string>() }

/** Without `isQueue`, other applications have topics with the same names. */
function observe(world: World) {
  const dead = world.hasCustomPrefix ? 'dead.jobs' : 'dlq.jobs'
  const parts = [...(world.hasDeadLetterTopic ? [dead] : []), ...(world.hasTimerTopic ? ['jobs.timers'] : [])]
  const visibleParts = world.hidesParts ? [] : parts
  const owner = world.isQueue && world.brokersNameQueues ? { queue: 'jobs' } : {}
  const listed = [listedTopic('jobs'), ...visibleParts.map((it) => ({ ...listedTopic(it), ...owner }))]
  const stored = new Map([
    ['jobs', world.hasKeepFinished ? layer([queueKeys.keepFinishedMs, '1']) : layer()],
    [dead, layer([deadLetterKeys.topicEnable, 'true'])],
    ['jobs.timers', world.isQueue ? layer([timersKey, '1']) : layer()],
  ])
  const read = [...(world.readsTopic ? ['jobs'] : []), ...(world.readsParts ? visibleParts : [])]
  const configs = new Map([...stored].filter(([name]) => read.includes(name)))
  const asked = possibleQueues({ listed, configs })
  const seesGroup = world.isQueue && !world.hidesGroup && asked.includes('jobs')
  const groups = new Map(seesGroup ? [['jobs', layer([deadLetterKeys.topicName, dead])]] : [])
  const [topic, ...others] = classifyTopics({ listed, configs, groups, mirrored: new Set(world.isMirrored ? ['jobs'] : []) })
  return { topic: topic ?? assert.fail('no role'), others, asked, seesGroup }
}

function checkQueue(world: World, { topic, others, seesGroup }: ReturnType<typeof observe>): void {
  const isNamed = world.brokersNameQueues && others.length > 0
  const showsDefaultName = others.some((it) => it.name === 'dlq.jobs')
  assert.equal(topic.kind === 'queue', seesGroup)
  if (isNamed) assert.ok(topic.kind !== 'topic' && others.every((it) => it.owner === 'queue'))
  if (world.readsParts) assert.ok(others.every((it) => it.name !== 'jobs.timers' || it.owner === 'queue'))
  if (world.hidesGroup) return
  const hasSign = [isNamed, showsDefaultName, world.hasKeepFinished].includes(true)
  if (world.readsTopic && hasSign) assert.equal(topic.kind, 'queue')
  if (world.readsParts && showsDefaultName) assert.equal(others[0]?.owner, 'queue')
}

test('a queue and its parts are recognized by either source, and a name alone proves nothing', () => {
  const met = new Set<unknown>()
  for (let bits = 0; bits < 2 ** flags.length; bits += 1) {
    const world = Object.fromEntries(flags.map((it, index) => [it, ((bits >> index) & 1) === 1])) as World
    const observed = observe(world)
    const { topic, others, asked } = observed
    for (const it of [topic, ...others]) met.add(`${it.kind} of ${it.owner}`)
    try {
      assert.equal(topic.owner, world.isMirrored ? 'mirror' : null)
      assert.ok(others.every((it) => it.kind === 'topic'))
      assert.ok(asked.every((it) => it === 'jobs'))
      if (!world.readsTopic && !world.readsParts) assert.deepEqual(asked, [])
      if (world.isQueue) checkQueue(world, observed)
      else assert.ok(topic.kind === 'topic' && others.every((it) => it.owner === null))
    } catch (cause) {
      throw new Error(JSON.stringify(world), { cause })
    }
  }
  const roles = ['topic', 'queue', 'queue-with-unread-group'].flatMap((it) => [`${it} of null`, `${it} of mirror`])
  assert.deepEqual(met, new Set([...roles, 'topic of queue']))
})

test('internal topics belong to the cluster, even if a mirror copies them', () => {
  const listed = [{ name: '__consumer_offsets', isInternal: true }, listedTopic('_schemas')]
  const owners = classifyTopics({ ...noFacts, listed, mirrored: new Set(['_schemas']) }).map((it) => it.owner)
  assert.deepEqual(owners, ['cluster', 'cluster'])
})

test('a queue that takes the dead jobs of another one is no part of it', () => {
  const groups = new Map([
    ['jobs', layer([deadLetterKeys.topicName, 'dlq.jobs'])],
    ['dlq.jobs', layer([deadLetterKeys.topicName, 'dlq.last'])],
  ])
  const [role] = classifyTopics({ ...noFacts, listed: [listedTopic('dlq.jobs')], groups })
  assert.deepEqual([role?.owner, role?.kind], [null, 'queue'])
})

test('brokers that name a missing queue, or the topic itself, trigger no assertion', () => {
  for (const queue of ['', 'gone', 'a'])
    assert.equal(classifyTopics({ ...noFacts, listed: [{ ...listedTopic('a'), queue }] })[0]?.owner, 'queue')
})

test('the assertion finds roles that break the promise', () => {
  const part = { ...listedTopic('dlq.jobs'), queue: 'jobs', kind: 'topic' } as const
  assert.throws(() => assertQueuesProtected([{ ...part, owner: null }]), /has no owner/)
  const queue = { ...listedTopic('jobs'), kind: 'topic', owner: null } as const
  assert.throws(() => assertQueuesProtected([queue, { ...part, owner: 'queue' }]), /counts as a plain topic/)
})

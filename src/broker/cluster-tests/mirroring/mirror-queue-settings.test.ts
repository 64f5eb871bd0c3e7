// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAcls } from '../../../admin/acls.ts'
import { alterShareOffsets } from '../../../admin/groups/share-offsets.ts'
import { describeMirrors } from '../../../admin/mirrors/describe-mirrors.ts'
import { failback, planFailback } from '../../../admin/mirrors/failback.ts'
import { createLink, type LinkChanges } from '../../../admin/mirrors/links.ts'
import { failover, promote } from '../../../admin/mirrors/switch-over.ts'
import { changeConfigs } from '../../../admin/propagation.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { deliveryDelayKey, queueKeys } from '../../../admin/queues/queue.ts'
import { createTopic } from '../../../admin/topic-changes.ts'
import { matchesGroup } from '../../../metadata/mirror-patterns.ts'
import type { ClusterWorld } from '../../../sim/cluster-world.ts'
import { bootstrapServersOf, startSites } from '../../../sim/scenario/sites.ts'

const syncMs = 3_000
const rateLimit = { max: 10, perMs: 60_000 }
const queue = {
  name: 'jobs',
  rateLimit,
  attempts: 8,
  backoffMs: 700,
  config: new Map([[deliveryDelayKey, '60000']]),
  keepFinishedMs: 5_000,
  lockDurationMs: 20_000,
}
const wholeQueue = ['dlq.jobs', 'jobs', 'jobs.timers']
const coordinators = {
  'transaction.state.log.num.partitions': '1',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
}

async function sites(properties: Partial<Record<'east' | 'west', Record<string, string>>> = {}) {
  const { east, west } = await startSites({
    east: { properties: { ...coordinators, ...properties.east } },
    west: { properties: { ...coordinators, ...properties.west } },
  })
  await east.run(createQueue(east.admin(), { ...queue, jobDelays: true }))
  /** Returns the link's problems. */
  const link = async (changes: LinkChanges = {}) => {
    await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['jobs'], ...changes }))
    await west.clock.advance(syncMs)
    const { links } = await west.run(describeMirrors(west.admin()))
    return links
      .flatMap((it) => it.problems)
      .map((it) => `${it.topic} ${it.problem}: ${it.detail}`)
      .join('\n')
  }
  return { east, west, link }
}

async function settingsOf(site: ClusterWorld) {
  const described = await site.run(describeQueue(site.admin(), 'jobs'))
  return { ...described.settings, rateLimit: described.rateLimit }
}

function change(site: ClusterWorld, type: 'topic' | 'group', name: string, value?: string) {
  const changes = [value === undefined ? ({ name, operation: 'delete' } as const) : ({ name, operation: 'set', value } as const)]
  return changeConfigs(site.admin(), { type, name: 'jobs', changes })
}

test('a queue stays whole through a promotion, a failback and a failover that name only its topic', async () => {
  const { east, west, link } = await sites()
  const topics = ['jobs']
  assert.equal(await link(), '')
  await assert.rejects(west.run(promote(west.admin(), 'east', { topics: ['dlq.jobs'] })), /jobs \(queue-incomplete\)/)
  const confirm = () => change(east, 'group', queueKeys.attempts, '3')
  assert.deepEqual((await west.run(promote(west.admin(), 'east', { topics, confirm }))).topics.toSorted(), wholeQueue)
  assert.equal((await west.run(createQueue(west.admin(), { ...queue, attempts: 3 }))).created, false)

  await west.run(Promise.all([change(west, 'group', queueKeys.lockDurationMs), change(west, 'topic', deliveryDelayKey)]))
  const plan = await east.run(planFailback(east.admin(), 'west', { bootstrapServers: bootstrapServersOf(west), topics }))
  await east.run(failback(east.admin(), plan))
  await east.clock.advance(syncMs)
  assert.deepEqual((await east.run(failover(east.admin(), 'west', { topics, fencesSource: false }))).topics.toSorted(), wholeQueue)
  assert.deepEqual(await settingsOf(east), { ...(await settingsOf(west)), lockDurationMs: 30_000, delayMs: 0, rateLimit })
})

test('a redirect takes the whole queue', async () => {
  const { west, link } = await sites()
  await link()
  assert.deepEqual(await west.run(promote(west.admin(), 'east', { redirects: true })), { topics: wholeQueue, findings: [] })
  assert.equal((await west.run(createQueue(west.admin(), queue))).created, false)
})

test('a refused setting stops a promotion, and a failover has the other settings', async () => {
  const { west, link } = await sites({ west: { 'group.share.max.delivery.count.limit': '6' } })
  assert.match(await link(), /^jobs queue-incomplete: .*share.delivery.count.limit/)
  await assert.rejects(west.run(promote(west.admin(), 'east')), /jobs \(queue-incomplete\)/)
  assert.equal((await west.run(failover(west.admin(), 'east'))).skipped[0]?.problem, 'queue-incomplete')
  assert.equal((await settingsOf(west)).backoffMs, queue.backoffMs)
})

test('hidden group settings stop a promotion, but only that of a queue', async () => {
  const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
  const { east, west, link } = await sites({ east: { 'authorizer.class.name': authorizer, 'allow.everyone.if.no.acl.found': 'true' } })
  await east.run(createTopic(east.admin(), { name: 'plain' }))
  await east.run(alterShareOffsets(east.admin(), 'plain', [{ topic: 'plain', partition: 0, newOffset: 0 }]))
  const entry = { principal: 'User:ANONYMOUS', host: '*', permission: 'ALLOW', patternType: 'LITERAL' } as const
  await east.run(createAcls(east.admin(), [{ ...entry, operation: 'DESCRIBE', resourceType: 'GROUP', resourceName: '*' }]))
  assert.match(await link({ topics: ['.*'] }), /^jobs queue-incomplete: .*DescribeConfigs on the source group jobs\.$/)
  await assert.rejects(west.run(promote(west.admin(), 'east')), /loss: jobs \(queue-incomplete\)\./)
  assert.deepEqual((await west.run(promote(west.admin(), 'east', { allowLoss: true }))).topics, [...wholeQueue, 'plain'])
})

test('a local topic can replace an excluded dead-letter topic', async () => {
  const { west, link } = await sites()
  assert.match(await link({ excludedTopics: ['dlq.*'] }), /^jobs queue-incomplete: .*dlq.jobs is not mirrored/)
  await assert.rejects(west.run(promote(west.admin(), 'east')), /jobs \(queue-incomplete\)/)
  await west.run(createQueue(west.admin(), queue))
  assert.deepEqual((await west.run(promote(west.admin(), 'east'))).topics.toSorted(), ['jobs', 'jobs.timers'])
})

test("a link selects the groups of a queue's retries with the queue's group", () => {
  const selected = ['jobs:retry', 'jobs:retried', 'jobs:other', 'mail:retry'].filter((it) => matchesGroup({ groups: ['jobs'] }, it))
  assert.deepEqual(selected, ['jobs:retry', 'jobs:retried'])
})

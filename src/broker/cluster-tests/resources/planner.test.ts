// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AclName, bindingsOf } from '../../../admin/acl-bindings.ts'
import { createAcls } from '../../../admin/acls.ts'
import { createLink } from '../../../admin/mirrors/links.ts'
import { promote } from '../../../admin/mirrors/switch-over.ts'
import { changeConfigs } from '../../../admin/propagation.ts'
import { isGroupPaused, setQueuePaused } from '../../../admin/queues/pause-queue.ts'
import { queueKeys } from '../../../admin/queues/queue.ts'
import { listReassignments, reassign } from '../../../admin/rebalance/reassignments.ts'
import { applyResources, changeOf, executePlan } from '../../../admin/resources/apply.ts'
import type { Resources } from '../../../admin/resources/declared.ts'
import { checkResources } from '../../../admin/resources/file/check.ts'
import { exportResources } from '../../../admin/resources/file/export.ts'
import type { Change } from '../../../admin/resources/step.ts'
import { createTopic } from '../../../admin/topic-changes.ts'
import { deadLetterKeys } from '../../../config/dead-letter-configs.ts'
import { timersKey } from '../../../protocol/queues/job-timers.ts'
import { onRequest, startResourceCluster as start } from '../../../sim/scenario/resource-cluster.ts'
import { bootstrapServersOf, startSites } from '../../../sim/scenario/sites.ts'

const layer = (config: Record<string, string | null>) => new Map(Object.entries(config))
const topic = (name: string, config: Record<string, string> = {}, partitions?: number) => ({ name, config: layer(config), partitions })
const hour = { 'retention.ms': '3600000' }
const jobs = { name: 'jobs' }
const properties = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
}
const quota = (rate: number) => ({ entity: { user: 'ann' }, quotas: { producer_byte_rate: rate } })

test('a listed topic converges, unlisted ones stay, and the report equals the preview', async () => {
  const { world, admin, apply, plan, configOf } = await start()
  await apply({ topics: [topic('a', hour, 2), topic('other', hour)], queues: [jobs] })
  const config = { 'min.cleanable.dirty.ratio': '0.50', 'cleanup.policy': 'compact, delete', 'flush.ms': '9223372036854775807' }
  const file = { topics: [topic('a', config, 6)] }
  const preview = await plan(file)
  const report: Change[] = []
  await world.run(executePlan(admin, preview, { onChange: (it) => report.push(it) }))
  assert.deepEqual(report, preview.steps.map(changeOf))
  assert.deepEqual(preview.unlisted, ['jobs', 'other'])
  assert.ok(world.partition('a', 5))
  assert.deepEqual(configOf('a'), { ...config, 'min.cleanable.dirty.ratio': '0.5', 'cleanup.policy': 'compact,delete' })
  assert.deepEqual(configOf('other'), hour)
  assert.deepEqual((await plan(file)).steps, [])
})

test('one refused resource prevents every change', async () => {
  const { world, apply } = await start()
  await apply({ topics: [topic('a', { 'cleanup.policy': 'compact' }, 2)], queues: [jobs] })
  const cluster = { config: layer({ 'log.retention.ms': '1000' }) }
  for (const [bad, message] of [
    [topic('a', {}, 1), /cannot shrink/],
    [{ name: 'a', replicationFactor: 2 }, /odradek topic alter a --replication-factor 2/],
    [topic('a', { 'cleanup.policy': 'delete' }), /one change at a time/],
    [topic('b', { 'retension.ms': '1' }), /f:3: .*retension.ms.*apply that setting first/],
    [{ name: '__share_group_state', absent: true }, /is internal/],
    [{ name: 'dlq.jobs', absent: true }, /part of a queue/],
    [jobs, /is a queue/],
  ] as const)
    await assert.rejects(apply({ cluster, topics: [topic('new'), { ...bad, place: 'f:3' }] }, { allowLoss: true }), message)
  assert.equal(world.partition('new', 0), undefined)
})

test('each change that deletes records needs allowLoss', async () => {
  const { apply, produce } = await start()
  const queueLike = topic('b', { 'retention.ms': '-1', [queueKeys.keepFinishedMs]: '1' })
  await apply({ topics: [topic('a', { 'retention.ms': '-1' }), queueLike], queues: [{ ...jobs, keepFinishedMs: 1e9 }] })
  for (const name of ['a', 'b', 'jobs']) await produce(name)
  for (const file of [
    { topics: [topic('a')] },
    { cluster: { config: layer({ 'log.retention.ms': '3600000' }) } },
    { topics: [{ name: 'a', absent: true }] },
    { queues: [{ name: 'b' }] },
    { queues: [jobs] },
    { queues: [{ ...jobs, absent: true }] },
  ]) {
    await assert.rejects(apply(file), /1 record.*--allow-loss/)
    assert.notDeepEqual((await apply(file, { allowLoss: true })).steps, [])
  }
})

test("the consent to one topic's deletion covers no other loss", async () => {
  const { apply, produce, configOf } = await start()
  await apply({ topics: [topic('scratch'), topic('ledger')] })
  for (const name of ['scratch', 'ledger']) await produce(name)
  const file = { topics: [{ name: 'scratch', absent: true }, topic('ledger', hour)] }
  await assert.rejects(apply(file, { allowLoss: ['scratch'] }), /retention.ms.*--allow-loss=ledger,scratch /)
  assert.deepEqual(configOf('ledger'), {})
  assert.equal((await apply(file, { allowLoss: ['ledger', 'scratch'] })).steps.length, 2)
})

test("a default that is accepted by its topics' names stops at a topic that got records after the plan", async () => {
  const { world, admin, apply, plan, produce } = await start()
  await apply({ topics: [topic('a'), topic('b')] })
  await produce('a')
  const planned = await plan({ cluster: { config: layer({ 'log.retention.ms': '3600000' }) } })
  await assert.rejects(world.run(executePlan(admin, planned)), /--allow-loss=a /)
  await produce('b')
  await assert.rejects(world.run(executePlan(admin, planned, { allowLoss: ['a'] })), /did not show that.*--allow-loss=a,b .*Applied 0/)
  await world.run(executePlan(admin, planned, { allowLoss: ['a', 'b'] }))
})

test('deleting a queue that has only dead jobs needs allowLoss', async () => {
  const { apply, produce } = await start()
  await apply({ queues: [jobs] })
  await produce('dlq.jobs')
  await assert.rejects(apply({ queues: [{ ...jobs, absent: true }] }), /1 record.*--allow-loss=jobs /)
})

test('a plan deletes neither a record nor a queue that appeared after it', async () => {
  const { world, admin, apply, plan, produce } = await start()
  await apply({ topics: [topic('a')], queues: [jobs] })
  const ofTopic = await plan({ topics: [topic('b'), { name: 'a', absent: true, place: 'f:2' }] })
  await produce('a')
  await assert.rejects(
    world.run(executePlan(admin, ofTopic, { allowLoss: true })),
    /f:2: .*did not show that.*--allow-loss=.* Applied 1 of 2 changes/,
  )
  const ofQueue = await apply({ queues: [{ ...jobs, absent: true }] })
  assert.deepEqual(ofQueue.steps[0]?.details, ['topic dlq.jobs', 'topic jobs'])
  await apply({ queues: [jobs] })
  await assert.rejects(world.run(executePlan(admin, ofQueue)), /created it again/)
})

test('a topic that a producer creates after the plan fails a confirmed plan, and is otherwise planned again', async () => {
  const { world, admin, apply, plan, configOf } = await start()
  const confirmed = await plan({ topics: [topic('a', hour)] })
  await world.run(createTopic(admin, { name: 'a' }))
  await assert.rejects(world.run(executePlan(admin, confirmed, { onChange: () => assert.fail() })), /still differs/)
  let created: Promise<unknown> | undefined
  const { steps } = await apply(
    { topics: [topic('b', hour)] },
    { assign: (_, it) => (created ??= createTopic(admin, { name: 'b' })).then(() => it) },
  )
  assert.deepEqual([steps.map((it) => it.action), configOf('b')], [['update'], hour])
})

test('a topic that appears after the plan for a new queue does not become that queue', async () => {
  const { world, admin, apply, plan, produce } = await start()
  const confirmed = await plan({ queues: [jobs] })
  await world.run(createTopic(admin, jobs))
  await produce('jobs')
  await assert.rejects(world.run(executePlan(admin, confirmed)), /still differs.*the topic becomes a queue/)
  await assert.rejects(apply({ queues: [jobs] }), /runs and then deletes.*1 record.*--allow-loss/)
})

test('two runs at once succeed, also with a lagging broker', async () => {
  let lagMs = 0
  const { world, plan } = await start({ nodes: 2, controllers: 1, metadataDelayMs: (id) => (id === 1 ? lagMs : 0) })
  for (lagMs of [0, 400])
    for (const file of [
      { topics: [topic('a')], queues: [jobs] },
      { topics: [topic('a', hour, 3)], queues: [{ ...jobs, attempts: 3 }] },
      { topics: [{ name: 'a', absent: true }], queues: [{ ...jobs, absent: true }] },
    ]) {
      await world.run(Promise.all([1, 2].map(() => applyResources(world.admin(), file))))
      assert.deepEqual((await plan(file)).steps, [])
    }
})

test('with a broker down, a reassignment keeps its throttle, and more topics need no more requests', async () => {
  const { world, admin, apply, plan, configOf } = await start({ nodes: 3 })
  const throttle = { name: 'leader.replication.throttled.replicas', value: '0:1' }
  await world.run(createTopic(admin, { name: 'moving', assignment: [[1]], configs: [throttle] }))
  const topics = ['a', 'b', 'c', 'd'].map((name) => ({ name, replicationFactor: 3 }))
  await apply({ topics })
  await world.stop(3)
  await world.run(reassign(admin, [{ topic: 'moving', partition: 0, to: [3] }]))
  assert.equal((await world.run(listReassignments(admin))).length, 1)
  await apply({ topics: [{ ...topic('moving', hour), replicationFactor: 1 }] })
  assert.deepEqual(configOf('moving'), { ...hour, [throttle.name]: throttle.value })
  let requests = 0
  onRequest(admin, () => (requests += 1))
  await plan({ topics: topics.slice(0, 1) })
  const forOne = requests
  await plan({ topics })
  assert.ok(forOne > 0)
  assert.equal(requests, 2 * forOne)
})

test('a queue keeps its pause and its dead-letter retention, and unusual settings get a warning', async () => {
  const { world, admin, apply, plan, configOf } = await start()
  await apply({ queues: [{ ...jobs, attempts: 3, deadLetterConfig: layer(hour) }] })
  await world.run(setQueuePaused(admin, 'jobs', true))
  assert.match((await apply({ queues: [{ ...jobs, jobDelays: true }] })).steps[0]?.details.join() ?? '', /limit: 3 -> 10/)
  assert.ok(await world.run(isGroupPaused(admin, 'jobs')))
  assert.equal(configOf('dlq.jobs')['retention.ms'], '3600000')
  const changes = [queueKeys.backoffMs, 'share.auto.offset.reset'].map((name) => ({ name, operation: 'delete' }) as const)
  await world.run(changeConfigs(admin, { type: 'group', name: 'jobs', changes }))
  const { warnings } = await plan({
    queues: [jobs],
    topics: [topic('a', { 'min.insync.replicas': '2' })],
    cluster: { config: layer({ 'num.partition': null }) },
  })
  assert.match(warnings.join(), /num.partition is unknown.*backoff.ms=30000, share.auto.offset.reset=earliest.*only replication factor 1/)
})

test("an unrelated topic with the timer topic's name does not fulfil jobDelays", async () => {
  const { apply, plan } = await start()
  await apply({ topics: [topic('jobs.timers')] })
  await apply({ queues: [jobs] })
  await assert.rejects(plan({ queues: [{ ...jobs, jobDelays: true }] }), /jobs.timers exists, and is no timer topic/)
})

test("a new queue's deadLetterConfig goes to the topic with the brokers' prefix", async () => {
  const { apply, configOf } = await start({ properties: { [deadLetterKeys.namePrefix]: 'dead.' } })
  await apply({ topics: [topic('dlq.jobs'), topic('dead.jobs', { [deadLetterKeys.topicEnable]: 'true' })] })
  await apply({ queues: [{ ...jobs, deadLetterConfig: layer(hour) }] })
  assert.deepEqual([configOf('dlq.jobs'), configOf('dead.jobs')['retention.ms']], [{}, hour['retention.ms']])
})

test("a queue's config cannot drop jobs or override an option in silence", async () => {
  const { plan } = await start()
  const { warnings } = await plan({ queues: [topic('jobs', { ...hour, 'retention.bytes': '-1' })] })
  assert.match(warnings.join(), /^Queue jobs can lose unfinished jobs, because its retention.ms is not -1[^,]*, and use "keepFinished".$/)
  const config = { [queueKeys.keepFinishedMs]: 1, [timersKey]: 1 }
  for (const message of [/"keepFinished" sets this key too/, /marks the timer topic/])
    assert.throws(() => checkResources({ queues: { jobs: { keepFinished: '30d', config } } }), message)
})

test('a dead-letter topic without a queue is declared and exported, and one that is a queue leaves the export valid', async () => {
  const { world, admin, apply, plan } = await start()
  const config = layer({ [deadLetterKeys.topicEnable]: 'true' })
  await apply({ topics: [topic('a'), { name: 'dlq.a', config }], queues: [{ name: 'dlq.jobs', config }] })
  await apply({ queues: [jobs] })
  const { resources, warnings } = await world.run(exportResources(admin))
  const file = checkResources(resources)
  assert.equal(file.topics?.map((it) => it.name).join(), 'a,dlq.a')
  assert.match(warnings.join(), /part of another queue: dlq.jobs/)
  assert.deepEqual((await plan(file)).steps, [])
})

test('an export omits the name of the cluster', async () => {
  const { world, admin, apply } = await start()
  await apply({ cluster: { config: layer({ 'odradek.cluster.name': 'production' }) } })
  assert.doesNotMatch(JSON.stringify(await world.run(exportResources(admin))), /production/)
})

test('a queue with a hidden group is neither changed nor exported as a topic', async () => {
  const { world, admin, apply } = await start({ properties })
  await apply({ queues: [jobs] })
  await apply(checkResources({ users: { ann: { acls: [{ operations: ['all'], groups: ['jobs'] }] } } }))
  await assert.rejects(apply({ topics: [jobs] }), /is a queue/)
  const { resources, warnings } = await world.run(exportResources(admin))
  assert.equal(resources['topics'], undefined)
  assert.match(warnings.join(), /lacks DescribeConfigs: jobs/)
})

test('"keep" only creates the missing resources', async () => {
  const { apply } = await start()
  const file = (value: number, absent: boolean, ifExists = 'keep' as const): Resources => ({
    topics: [{ name: 'a', absent, ifExists }],
    queues: [{ ...jobs, absent, ifExists }],
    quotas: [{ ...quota(value), absent, ifExists }],
    cluster: { config: layer({ 'log.retention.ms': absent ? null : String(value) }), ifExists },
  })
  assert.equal((await apply(file(1e9, false))).steps.length, 4)
  for (const absent of [false, true]) assert.deepEqual((await apply(file(2e9, absent))).steps, [])
})

test('a read-only caller sees drift, and an incomplete read fails', async () => {
  const { world, admin, apply, plan } = await start({ properties })
  await apply({ topics: [topic('hidden')], queues: [{ ...jobs, attempts: 3 }] })
  const allowOnly = (name: string, operations: AclName<'operation'>[], principal = 'User:ANONYMOUS') => {
    const resources = (['TOPIC', 'GROUP'] as const).map((resourceType) => ({ resourceType, resourceName: name }))
    return world.run(createAcls(admin, bindingsOf({ principals: [{ principal, permission: 'ALLOW' }], resources, operations, roles: [] })))
  }
  await allowOnly('jobs', ['DESCRIBE', 'DESCRIBE_CONFIGS'])
  await allowOnly('hidden', ['ALL'], 'User:ann')
  await allowOnly('new', ['DESCRIBE'])
  await world.clock.advance(100)
  assert.match((await plan({ queues: [jobs] }, { dryRun: true })).warnings.join(), /queue jobs was not validated/)
  await assert.rejects(apply({ queues: [jobs] }), /Nothing was changed/)
  await assert.rejects(apply({ topics: [topic('hidden')] }), /Cannot describe topic hidden/)
  await assert.rejects(apply({ topics: [topic('new')] }), /lacks DescribeConfigs on it.\nNothing was changed/)
  await apply({ topics: [{ name: 'hidden', ifExists: 'keep' }] })
})

test('a standby site accepts the file, unless it would change or block a copy', async () => {
  const { east, west } = await startSites()
  const apply = (file: Resources, site = west) => site.run(applyResources(site.admin(), file))
  await apply({ topics: [topic('a', hour)] }, east)
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['a.*'] }))
  await west.clock.advance(3_000)
  assert.equal((await apply({ topics: [topic('a', hour), topic('local')], quotas: [quota(1)] })).steps.length, 2)
  await assert.rejects(apply({ topics: [topic('a', { 'retention.ms': '-1' })] }), /belongs to a mirror/)
  await assert.rejects(apply({ topics: [topic('a2')] }), /would block its copy by mirror east/)
  await west.run(promote(west.admin(), 'east', {}))
  await apply({ topics: [topic('a'), topic('a2')] })
})

test('a stricter default needs allowLoss if the caller cannot see every topic', async () => {
  const { apply, produce } = await start({ properties })
  await apply({ topics: [topic('hidden')] })
  await produce('hidden')
  await apply(checkResources({ users: { ann: { acls: [{ operations: ['all'], topics: ['*'] }] } } }))
  await apply(checkResources({ cluster: { config: { 'log.retention.ms': '30d' } } }))
  await assert.rejects(
    apply(checkResources({ cluster: { config: { 'log.retention.ms': '1h' } } })),
    /may not describe all topics.*--allow-loss/,
  )
})

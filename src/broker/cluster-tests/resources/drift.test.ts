// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { createAcls } from '../../../admin/acls.ts'
import { driftText } from '../../../admin/drift.ts'
import { countSettingLoss, deletedRetentionKey } from '../../../admin/loss/setting-loss.ts'
import { changeConfigs } from '../../../admin/propagation.ts'
import { alterQuotas } from '../../../admin/quotas.ts'
import type { ResourcePlan } from '../../../admin/resources/apply.ts'
import { checkResources } from '../../../admin/resources/file/check.ts'
import { exportResources } from '../../../admin/resources/file/export.ts'
import { reviewResources } from '../../../admin/resources/review.ts'
import { listDeletedTopics, purgeDeletedTopic } from '../../../admin/restore/deleted-topics.ts'
import { apis } from '../../../protocol/apis.ts'
import { deletedReplicasField, intendedUseField } from '../../../protocol/deleted-topics.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { healthRequestField } from '../../../protocol/health-fields.ts'
import { ask } from '../../../sim/cluster-requests.ts'
import { startResourceCluster as start } from '../../../sim/scenario/resource-cluster.ts'

const properties = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
}
const keeping = { 'odradek.deleted.topic.retention.ms': '3600000' }
const file = (given: object) => checkResources(given, { env: { PASSWORD: 'made-up' } })
const driftOf = ({ drift }: ResourcePlan): string => drift.map(driftText).join('\n')
const reading = (name: string, rest = {}) => ({ users: { ann: { acls: [{ operations: ['read'], topics: [name], ...rest }] } } })

for (const section of ['topics', 'queues'])
  test(`a reverted deletion names the restore, and needs a consent of its own (${section})`, async () => {
    const { world, admin, apply, plan, produce } = await start({ properties: keeping })
    const orders = file({ [section]: { orders: {}, empty: {} } })
    await apply(orders)
    await produce('orders')
    await apply(file({ [section]: { orders: { absent: true }, empty: { absent: true } } }), { allowLoss: true })
    await world.clock.advance(1_000)
    assert.equal((await plan(orders)).losses.size, 1)
    assert.equal((await plan(orders, { ignoresKeptTopics: true })).losses.size, 0)
    const refusal = /up to 1 record of topic orders.* until \d{4}-.*"odradek topic restore orders".*kept:orders/
    await assert.rejects(apply(orders, { allowLoss: ['orders'] }), refusal)
    await apply(orders, { allowLoss: ['kept:orders'] })
    assert.match((await plan(orders)).warnings.join(), /topic restore orders --keep-as/)
    for (const it of (await world.run(listDeletedTopics(admin))).topics) await world.run(purgeDeletedTopic(admin, it))
    assert.deepEqual((await plan(orders)).warnings, [])
  })

test('a reverted deletion of a queue that has only dead letters is refused too', async () => {
  const { world, apply, produce } = await start({ properties: keeping })
  const jobs = file({ queues: { jobs: {} } })
  await apply(jobs)
  await produce('dlq.jobs')
  await apply(file({ queues: { jobs: { absent: true } } }), { allowLoss: true })
  await world.clock.advance(1_000)
  await assert.rejects(apply(jobs), /"odradek topic restore dlq\.jobs".*kept:jobs/)
})

test('a creation is drift while a broker that may keep the deleted topic is down', async () => {
  const { world, apply, plan, produce } = await start({ nodes: 3, properties: keeping })
  const topics = Object.fromEntries(['a', 'b', 'c', 'd', 'e', 'f'].map((it) => [it, { replicationFactor: 1 }]))
  await apply(file({ topics }))
  const name = Object.keys(topics).find((it) => world.leaderOf(it, 0) !== world.activeController()) ?? assert.fail()
  const holder = world.leaderOf(name, 0)
  await produce(name)
  await apply(file({ topics: { [name]: { absent: true } } }), { allowLoss: true })
  await world.clock.advance(1_000)
  world.kill(holder)
  for (const waitMs of [0, 30_000]) {
    await world.clock.advance(waitMs)
    const planned = await plan(file({ topics }))
    assert.match(driftOf(planned), new RegExp(`keep deleted records of ${name}\\. .* incomplete for broker ${holder}\\.`))
    assert.match(planned.warnings.join(), new RegExp(`${name} will start empty`))
  }
  world.start(holder)
  await world.untilAllServe()
  await assert.rejects(apply(file({ topics })), new RegExp(`kept:${name}`))
})

/** The topics orders and secret are deleted. The login has no right on secret, and may not describe the cluster. */
async function startAsTeam() {
  const cluster = await start({ properties: { ...properties, ...keeping } })
  const { world, admin, apply, produce } = cluster
  await apply(file({ topics: { orders: {}, secret: {} } }))
  for (const name of ['orders', 'secret']) await produce(name)
  await apply(file({ topics: { orders: { absent: true }, secret: { absent: true } } }), { allowLoss: true })
  const acls = [
    { operations: ['all'], topics: ['secret', '__odradek_any_topic'], deny: true },
    { operations: ['cluster-action', 'describe-configs'], cluster: true },
  ]
  await world.run(createAcls(admin, file({ users: { ANONYMOUS: { acls } } }).users?.[0]?.acls ?? []))
  await world.clock.advance(1_000)
  return cluster
}

test('a login without Describe on the cluster gets the same refusal of a reverted deletion', async () => {
  const { apply, plan } = await startAsTeam()
  const orders = file({ topics: { orders: {} } })
  await assert.rejects(apply(orders), /up to 1 record of topic orders.*"odradek topic restore orders".*kept:orders/)
  assert.doesNotMatch(driftOf(await apply(orders, { allowLoss: ['kept:orders'] })), /deleted/)
  const { steps, drift } = await plan(orders)
  assert.deepEqual([steps, drift], [[], []])
})

test('such a login learns of its own deleted topics, and of nothing else', async () => {
  const { world, admin } = await startAsTeam()
  const list = deletedReplicasField.write({ replicas: [] })
  const response = await ask(world, 1, apis.describeLogDirs, { topics: null, ...healthRequestField.write({}, list) })
  assert.deepEqual([response.errorCode, response.results, response.unknownTags?.length], [ErrorCode.NONE, [], 1])
  assert.deepEqual(
    deletedReplicasField.read(response)?.replicas.map((it) => it.topic),
    ['orders'],
  )
  for (const fields of [{}, healthRequestField.write({}), intendedUseField.write({ topics: ['orders'], use: 'purge' }, list)]) {
    const { errorCode, results, unknownTags = [] } = await ask(world, 1, apis.describeLogDirs, { topics: null, ...fields })
    assert.deepEqual([errorCode, results, unknownTags], [ErrorCode.CLUSTER_AUTHORIZATION_FAILED, [], []])
  }
  const changes = [{ name: deletedRetentionKey, operation: 'set', value: '0' }] as const
  assert.deepEqual((await world.run(countSettingLoss(admin, { type: 'broker', name: '', changes }))).uncounted, ['other topics'])
})

/** Kafka denies the list, as this broker denies a request without the field. */
function denyList(t: TestContext): void {
  t.mock.method(deletedReplicasField, 'isIn', () => false)
}

test('a creation is drift if Kafka brokers deny the list of deleted topics, and the next run is clean', async (t) => {
  const { apply, plan } = await startAsTeam()
  denyList(t)
  const orders = file({ topics: { orders: {} } })
  const applied = await apply(orders)
  assert.match(driftOf(applied), /whether the brokers keep deleted records of orders\..*replace the brokers that run Kafka/)
  assert.match(applied.warnings.join(), /orders will start empty.*topic restore NAME --keep-as/)
  const { steps, drift, warnings } = await plan(orders)
  assert.deepEqual([steps, drift, warnings], [[], [], []])
})

test('a plan for Kafka mentions neither deleted topics nor mirrors', async (t) => {
  const { admin, plan } = await startAsTeam()
  denyList(t)
  const version = admin.version.bind(admin)
  t.mock.method(admin, 'version', (api: Parameters<typeof version>[0]) =>
    api === apis.describeMirrors ? Promise.resolve(undefined) : version(api),
  )
  const { steps, drift, warnings } = await plan(file({ topics: { orders: {} } }))
  assert.deepEqual([steps.length, drift, warnings], [1, [], []])
})

test('a new ACL or quota that matches nothing is refused, and a stored one is drift until it is removed', async () => {
  const { world, admin, apply, plan } = await start({ properties })
  const [pattern, quota] = [file(reading('pii.*', { deny: true })), { user: '*', producer_byte_rate: 1024 }]
  await assert.rejects(plan(pattern), /Write "pii\." with "prefixed: true"/)
  await assert.rejects(plan(file({ quotas: [quota] })), /"user: null"/)
  assert.match((await plan(file(reading('a', { groups: ['app.*'] })))).warnings.join(), /group "app\.\*" matches only/)
  await world.run(createAcls(admin, pattern.users?.[0]?.acls ?? []))
  await world.run(alterQuotas(admin, { user: '*' }, new Map([['producer_byte_rate', 1024]])))
  assert.match(
    driftOf(await apply({ ...pattern, quotas: file({ quotas: [quota] }).quotas })),
    /ACL of ann has no effect.*\n.*quota of user \*/,
  )
  assert.match((await world.run(exportResources(admin))).warnings.join(), /"pii\.\*" matches nothing/)
  const corrected = await apply(file({ ...reading('pii.', { deny: true, prefixed: true }), quotas: [{ user: '*', absent: true }] }))
  assert.deepEqual([corrected.steps.length, corrected.drift], [3, []])
})

test('the plan names the unlisted principals and quotas of the sections that the file has', async () => {
  const { apply, plan } = await start({ properties })
  const acls = [{ operations: ['all'], topics: ['x'] }]
  const users = { contractor: { password: { env: 'PASSWORD' } }, debugging: { acls }, billing: { acls } }
  await apply(file({ users, groups: { ops: { acls } }, quotas: [{ user: 'contractor', producer_byte_rate: 1024 }] }))
  const { steps, drift, unlistedPrincipals, unlistedQuotas } = await plan(file({ users: { billing: { acls } }, quotas: [] }))
  assert.deepEqual(unlistedPrincipals, [
    { principal: 'Group:ops', hasPassword: false, acls: ['ALLOW ALL on topic x'] },
    { principal: 'User:contractor', hasPassword: true, acls: [] },
    { principal: 'User:debugging', hasPassword: false, acls: ['ALLOW ALL on topic x'] },
  ])
  assert.deepEqual([steps, drift, unlistedQuotas], [[], [], ['user contractor']])
  assert.equal((await plan(file({ users: {} }))).unlistedPrincipals.length, 4)
  const ofTopics = await plan(file({ topics: { a: {} } }))
  assert.deepEqual([ofTopics.unlistedPrincipals, ofTopics.unlistedQuotas], [[], []])
})

test("a broker's own value is drift if it differs from the declared one", async () => {
  const { world, admin, apply, plan } = await start()
  const declared = file({ cluster: { config: { 'log.retention.ms': '30d' } } })
  const override = (value: string) =>
    world.run(changeConfigs(admin, { type: 'broker', name: '1', changes: [{ name: 'log.retention.ms', operation: 'set', value }] }))
  await override('3600000')
  assert.match(driftOf(await apply(declared)), /log.retention.ms=3600000 of broker 1.*config delete --broker 1 log.retention.ms/)
  assert.deepEqual((await plan(file({ cluster: { config: { 'log.roll.ms': '1d' } } }))).drift, [])
  await override('2592000000')
  assert.deepEqual((await plan(declared)).drift, [])
})

test('a broker that does not respond is drift, but only for a file with cluster-wide settings', async () => {
  const { world, apply, plan } = await start({ nodes: 3 })
  const declared = file({ cluster: { config: { 'log.retention.ms': '30d' } }, topics: { a: {} } })
  await apply(declared)
  const away = world.activeController() === 3 ? 2 : 3
  world.kill(away)
  for (const waitMs of [0, 30_000]) {
    await world.clock.advance(waitMs)
    assert.match(driftOf(await plan(declared)), new RegExp(`^.*whether broker ${away} overrides .*node remove ${away}"\\.$`))
  }
  assert.deepEqual((await plan(file({ topics: { a: {} } }))).drift, [])
  world.start(away)
  await world.untilAllServe()
  assert.deepEqual((await plan(declared)).drift, [])
})

test('the plan warns of a new topic with a weak guarantee', async () => {
  const { plan } = await start({ nodes: 3 })
  const topicWith = (minIsr: number) => ({ replicationFactor: 3, config: { 'min.insync.replicas': minIsr } })
  const { warnings } = await plan(file({ topics: { one: topicWith(1), two: topicWith(2), three: topicWith(3) } }))
  assert.match(warnings.toSorted().join('\n'), /^In topic one, .* only one copy.*\nIn topic three, writes .* will stop.*$/)
})

test('a forbidden read that only checks a step is drift, until the step is applied', async () => {
  const { world, admin, apply, plan } = await start({ properties })
  await apply(file({ topics: { a: {} } }))
  await world.run(
    createAcls(admin, file({ users: { ANONYMOUS: { acls: [{ operations: ['cluster-action'], cluster: true }] } } }).users?.[0]?.acls ?? []),
  )
  await world.clock.advance(100)
  const unchanged = await plan(file({ topics: { a: {} }, users: {} }))
  assert.deepEqual(unchanged.drift, [])
  assert.match(unchanged.warnings.join(), /does not name the unlisted users.*unlisted ACLs/)
  const changed = file({ topics: { a: { partitions: 2 }, b: {} }, queues: { jobs: { deadLetterConfig: { 'retention.ms': '30d' } } } })
  assert.match(driftOf(await apply(changed)), /whether a mirror copies a, b, jobs\..*\n.*queue jobs gets the dead-letter topic dlq.jobs/)
  const { steps, drift } = await plan(changed)
  assert.deepEqual([steps, drift], [[], []])
})

test('an export has no value that its check doubts', async () => {
  const { world, admin, apply, plan } = await start()
  const config = { 'retention.ms': '360s', 'retention.bytes': '10B', 'segment.ms': '7ms', 'max.message.bytes': '2MB' }
  const quotas = [{ user: 'ann', producer_byte_rate: '50B', request_percentage: 0.5 }]
  await apply(file({ topics: { a: { config } }, queues: { jobs: { backoff: '30ms', keepFinished: '60s' } }, quotas }))
  const { resources } = await world.run(exportResources(admin))
  assert.deepEqual([resources['topics'], resources['quotas']], [{ a: { partitions: 1, replicationFactor: 1, config } }, quotas])
  assert.deepEqual(reviewResources(file(resources)).warnings, [])
  assert.deepEqual((await plan(file(resources))).steps, [])
})

test('an export names the settings that it leaves to their owners', async () => {
  const { world, admin, apply } = await start({ properties: { 'log.retention.hours': '24' } })
  const config = { 'log.retention.ms': '30d', 'min.insync.replicas': 1, 'log.roll.ms': '1d', 'message.max.bytes': 2000000 }
  await apply(file({ cluster: { config } }))
  const { resources, warnings } = await world.run(exportResources(admin, new Map([['log.roll.ms', 'a directory sets it']])))
  assert.deepEqual(resources['cluster'], { config: { 'message.max.bytes': '2MB' } })
  assert.match(
    warnings.join(),
    /log.retention.ms=2592000000, .*configuration file.*log.roll.ms=86400000, .*directory.*min.insync.replicas=1, /,
  )
})

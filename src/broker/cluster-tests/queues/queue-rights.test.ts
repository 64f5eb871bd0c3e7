// @tier integration
// @needs only-cpu
// @seconds 4
// Users have ACLs only on the queue's topic and group. Between brokers, the principal has only ClusterAction.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type AclSelection, bindingsOf } from '../../../admin/acl-bindings.ts'
import { createAcls } from '../../../admin/acls.ts'
import { createBackup } from '../../../admin/backup/create.ts'
import { listGroups } from '../../../admin/groups/list-groups.ts'
import { applyReset } from '../../../admin/groups/reset-offsets.ts'
import { createLink } from '../../../admin/mirrors/links.ts'
import { promote } from '../../../admin/mirrors/switch-over.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { deleteQueue, planQueueDeletion } from '../../../admin/queues/delete-queue.ts'
import { describeQueue, listQueues } from '../../../admin/queues/describe-queue.ts'
import { listDeadJobs } from '../../../admin/queues/list-dead-jobs.ts'
import { listJobs } from '../../../admin/queues/list-jobs.ts'
import { setQueuePaused } from '../../../admin/queues/pause-queue.ts'
import { purgeQueue } from '../../../admin/queues/purge-queue.ts'
import { retryNow } from '../../../admin/queues/retry-now.ts'
import { discardDeadJobs, retryQueue } from '../../../admin/queues/retry-queue.ts'
import { planDeletion } from '../../../admin/records/delete-records.ts'
import { createTopic, deleteTopic } from '../../../admin/topic-changes.ts'
import { describeTopic, listTopics } from '../../../admin/topics.ts'
import { openClient } from '../../../client/client.ts'
import { RejectJob } from '../../../client/worker/reject-job.ts'
import { RetryJob } from '../../../client/worker/retry-job.ts'
import { interBrokerSecurity } from '../../../config/node-security.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { alterConfigs } from '../../../network/client/configs.ts'
import { CLUSTER_NAME } from '../../../network/security/acls/acl.ts'
import { apis } from '../../../protocol/apis.ts'
import { errorName } from '../../../protocol/errors.ts'
import { timersKey, timersPendingKey } from '../../../protocol/queues/job-timers.ts'
import { bootstrapServersOf, Sites } from '../../../sim/scenario/sites.ts'
import { singleBrokerProperties } from '../../../sim/single-broker.ts'

const name = 'jobs'
const cluster = { queues: [], resources: [{ resourceType: 'CLUSTER', resourceName: CLUSTER_NAME }] } as const
const users = ['root', 'broker', 'owner', 'sender', 'worker', 'auditor'].map((it) => `user_${it}="secret"`).join(' ')
const loginOf = (user: string) =>
  `org.apache.kafka.common.security.plain.PlainLoginModule required username="${user}" password="secret" ${users};`
const properties = {
  ...singleBrokerProperties,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:root',
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  'listener.name.controller.plain.sasl.jaas.config': loginOf('root'),
  'listener.name.internal.plain.sasl.jaas.config': loginOf('broker'),
}

async function start(nodes = 1) {
  const sites = new Sites()
  const [denials, errors]: [string[], string[]] = [[], []]
  const world = sites.add('east', {
    nodes,
    properties,
    hasInternalListener: true,
    onLine: ({ event, message }) => {
      if (event === 'authorization-denied') denials.push(message)
    },
  })
  await world.startAll()
  const run = <T>(promise: Promise<T>): Promise<T> => world.run(promise, 60_000)
  const optionsOf = (username: string) => ({
    bootstrap: [world.interBrokerEndpoint(1)],
    timeoutMs: 10_000,
    security: { ...interBrokerSecurity(world.node(1).config), sasl: { mechanism: 'PLAIN' as const, username, password: 'secret' } },
  })
  const adminOf = (user: string) => new AdminClient(world.clientPorts(), optionsOf(user))
  const reporter = { emit() {}, onError: ({ code }: { code: string }) => errors.push(code) }
  const clientOf = (user: string) => run(openClient(world.clientPorts(), { ...optionsOf(user), reporter }))
  const [root, owner] = [adminOf('root'), adminOf('owner')]
  const grant = (user: string, selection: Partial<AclSelection> = {}) => {
    const principals = [{ principal: `User:${user}`, permission: 'ALLOW' }] as const
    return run(createAcls(root, bindingsOf({ principals, resources: [], queues: [name], operations: [], roles: [], ...selection })))
  }
  await grant('broker', { ...cluster, operations: ['CLUSTER_ACTION'] })
  await grant('owner')
  await grant('sender', { roles: ['producer'] })
  await grant('worker', { roles: ['consumer'] })
  denials.length = 0
  return { sites, world, run, root, owner, adminOf, clientOf, grant, denials, errors }
}

test('delayed and retried jobs run with the ACLs of a producer and a consumer', async () => {
  const { world, run, owner, clientOf, denials, errors } = await start(3)
  await run(createQueue(owner, { name, partitions: 3, attempts: 2, rateLimit: { max: 100, perMs: 1_000 } }))
  assert.equal((await run(retryNow(owner, name))).retrying, 0, 'before the timer topic exists')
  const [sender, worker] = [await clientOf('sender'), await clientOf('worker')]
  const runs: string[] = []
  worker.work(name, ({ value, attempt }) => {
    if (String(value) === 'bad') throw new RejectJob('bad')
    if (runs.push(`${String(value)} ${attempt}`) < 3) throw new RetryJob({ after: '1s' })
  })
  await run(sender.send(name, [{ value: 'later', delay: '1s' }, ...[0, 1, 2].map((partition) => ({ value: 'bad', partition }))]))
  await world.until(() => runs.length === 3, 30_000)
  assert.deepEqual(runs, ['later 1', 'later 1', 'later 1'])
  assert.equal((await run(describeQueue(owner, name))).dead, 3)
  assert.deepEqual(new Set(errors), new Set(['JOB_REJECTED', 'JOB_DEAD']))
  assert.doesNotMatch(denials.join('\n'), /User:(broker|sender)|timers/)
})

test("the queue's owner can run every command, and a worker can neither skip nor add jobs", async () => {
  const { world, run, root, owner, adminOf, clientOf, grant } = await start()
  await grant('worker', { queues: ['mail'], roles: ['producer'] })
  const { missing, warning } = await run(createQueue(owner, { name, jobDelays: true }))
  assert.deepEqual([missing, warning], [[], undefined])
  const [sender, worker] = [await clientOf('sender'), await clientOf('worker')]
  await run(sender.send(name, [{ value: 'one' }, { value: 'two' }, { value: 'three' }, { value: 'later', delay: '1h' }]))
  let rejected = 0
  const working = worker.work(name, () => Promise.reject(new RejectJob(String(++rejected))))
  await world.until(() => rejected === 3, 30_000)
  await run(working.close())
  await world.clock.advance(1_000)

  await assert.rejects(run(worker.send(name, { value: 'added', delay: '1s' })), { code: 'TOPIC_AUTHORIZATION_FAILED' })
  for (const [groupId, topic] of Object.entries({ 'jobs:timers': 'jobs.timers', 'jobs:retry': 'dlq.jobs' })) {
    const changes = (await run(planDeletion(root, { topic }, { type: 'end' }))).map((it) => ({ ...it, newOffset: it.offset }))
    await assert.rejects(run(applyReset(adminOf('worker'), { groupId, changes })), { code: 'GROUP_AUTHORIZATION_FAILED' })
  }

  assert.deepEqual(
    (await run(listQueues(owner))).map((it) => [it.delayed, it.dead]),
    [[1, 3]],
  )
  assert.equal((await run(listJobs(owner, name, { state: 'delayed' }))).jobs.length, 1)
  await grant('auditor', { operations: ['DESCRIBE', 'DESCRIBE_CONFIGS'] })
  await assert.rejects(run(listJobs(adminOf('auditor'), name, { state: 'retrying' })), { code: 'TOPIC_AUTHORIZATION_FAILED' })
  assert.equal((await run(listDeadJobs(owner, name, {}))).jobs.length, 3)
  assert.equal((await run(discardDeadJobs(owner, name, { match: 'three' }))).discarded, 1)
  assert.equal((await run(retryQueue(owner, name))).retried, 2)
  assert.equal((await run(retryNow(owner, name))).retrying, 0)
  await assert.rejects(run(retryNow(adminOf('auditor'), name)), { code: 'GROUP_AUTHORIZATION_FAILED' })
  for (const paused of [true, false]) assert.deepEqual(await run(setQueuePaused(owner, name, paused)), { changed: true })
  assert.equal((await run(purgeQueue(owner, name))).records, 3)
  await run(deleteQueue(owner, await run(planQueueDeletion(owner, name))))
  assert.deepEqual([...(await run(listTopics(root))).filter((it) => !it.isInternal), ...(await run(listGroups(root)))], [])
  assert.equal(world.image().configs.of(ResourceType.GROUP, name).size, 0)
})

test('a backup and a switch of sites take the parts of the queue that their user may read', async () => {
  const { sites, world, run, owner, clientOf, grant } = await start()
  await run(createQueue(owner, { name, jobDelays: true }))
  await run((await clientOf('sender')).send(name, { value: 'later', delay: '1h' }))
  await grant('ANONYMOUS', { operations: ['DESCRIBE', 'DESCRIBE_CONFIGS'] })
  await grant('ANONYMOUS', { queues: [], resources: [{ resourceType: 'TOPIC', resourceName: name }], operations: ['READ'] })
  const backup = await run(createBackup(world.admin(), world.bucket.open(), { topics: [name] }))
  assert.equal(backup.topicCount, 3)

  await grant('ANONYMOUS', { ...cluster, operations: ['ALTER'] })
  const west = sites.add('west', { properties: singleBrokerProperties })
  await west.startAll()
  await run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(world), topics: [name] }))
  await world.clock.advance(3_000)
  assert.deepEqual((await run(promote(west.admin(), 'east', { topics: [name] }))).topics.toSorted(), ['dlq.jobs', 'jobs', 'jobs.timers'])
  assert.equal((await run(describeQueue(west.admin(), name))).delayed, 1)
})

test('only a user who may change a topic can give it timers, whose records the brokers write to it', async () => {
  const { run, root, adminOf, grant } = await start()
  await run(createTopic(root, { name }))
  await grant('worker', { queues: ['jobs.timers'], resources: [{ resourceType: 'GROUP', resourceName: '*' }] })
  await grant('worker', { ...cluster, operations: ['CREATE'] })
  const [worker, denied, configs] = [adminOf('worker'), { code: 'TOPIC_AUTHORIZATION_FAILED' }, [{ name: timersKey, value: '1' }]]
  await assert.rejects(run(createTopic(worker, { name: 'jobs.timers', configs })), denied)
  await run(createTopic(worker, { name: 'jobs.timers' }))
  const resources = [{ resourceType: ResourceType.TOPIC, resourceName: 'jobs.timers', configs }]
  const { responses } = await run(worker.toAny(apis.alterConfigs, { resources, validateOnly: false }))
  assert.deepEqual(
    responses.map((it) => errorName(it.errorCode)),
    [denied.code],
  )
  const changes = [
    { type: 'group', name, changes: [{ name: timersPendingKey, value: 'true', operation: 'set' }] },
    { type: 'topic', name: 'jobs.timers', changes: [{ name: timersKey, value: '1', operation: 'set' }] },
  ] as const
  for (const change of changes) await assert.rejects(run(alterConfigs(worker, [change])), denied)
  await grant('worker', { roles: ['producer'] })
  await run(alterConfigs(worker, changes))
})

test('a list names the queue of a part only if the queue exists and the user may describe it', async () => {
  const { run, owner, adminOf, grant } = await start()
  await run(createQueue(owner, { name, jobDelays: true }))
  await grant('auditor', { queues: [], resources: [{ resourceType: 'TOPIC', resourceName: 'dlq.jobs' }] })
  const listOf = async (user: string) => Object.fromEntries((await run(listTopics(adminOf(user)))).map((it) => [it.name, it.queue]))
  assert.deepEqual(await listOf('worker'), { 'dlq.jobs': name, jobs: undefined, 'jobs.timers': name })
  assert.deepEqual(await listOf('auditor'), { 'dlq.jobs': undefined })
  await run(deleteTopic(owner, await run(describeTopic(owner, name))))
  assert.deepEqual(await listOf('worker'), { 'dlq.jobs': undefined, 'jobs.timers': undefined })
})

test("the counts of failures need Describe, and their errors need Read on the queue's topic", async () => {
  const { world, run, owner, adminOf, clientOf, grant } = await start()
  await grant('auditor', { operations: ['DESCRIBE', 'DESCRIBE_CONFIGS'] })
  await run(createQueue(owner, { name, backoffMs: 120_000, jobDelays: true }))
  const client = await clientOf('owner')
  await run(client.send(name, { value: 'one' }))
  let runs = 0
  client.work(name, () => Promise.reject(new Error(`secret ${++runs}`)))
  await world.until(() => runs === 1, 30_000)
  await world.clock.advance(500)
  assert.equal((await run(describeQueue(owner, name))).recentErrors?.[0]?.message, 'secret 1')
  const { failed, retrying, recentErrors } = await run(describeQueue(adminOf('auditor'), name))
  assert.deepEqual([failed, retrying, recentErrors], [1, 1, null])
})

// @tier integration
// @needs only-cpu
// @seconds 4
// The admin layer's queue operations, through interruptions and faults.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAcls } from '../../../admin/acls.ts'
import { updateFeatures } from '../../../admin/features.ts'
import { findGroup } from '../../../admin/groups/describe-group.ts'
import { changeConfigs } from '../../../admin/propagation.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { deleteQueue, planQueueDeletion } from '../../../admin/queues/delete-queue.ts'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { discardDeadJobs, retryQueue } from '../../../admin/queues/retry-queue.ts'
import { deleteTopic } from '../../../admin/topic-changes.ts'
import { describeTopic } from '../../../admin/topics.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { readRecords } from '../../../admin/records/read-records.ts'
import { apis } from '../../../protocol/apis.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { createTopic, produceRaw, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'
import { BrokerGroupsContext } from '../../coordinators/groups-context.ts'

const name = 'jobs'

async function start(nodes: number, options: ClusterWorldOptions = {}, properties: Readonly<Record<string, string>> = {}) {
  const internal = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].flatMap((it) => [
    [`${it}.num.partitions`, '1'] as const,
    [`${it}.replication.factor`, String(nodes)] as const,
  ])
  const settings = { ...Object.fromEntries(internal), 'transaction.state.log.min.isr': '1', ...properties }
  const world = new ClusterWorld(nodes, 1, settings, options)
  await world.startAll()
  return world
}

async function produce(world: ClusterWorld, topic: string, batch: Buffer): Promise<void> {
  assert.equal((await produceRaw(world, world.leaderOf(topic, 0), { topic, partition: 0 }, batch)).errorCode, 0)
}

/** Writes dead letters with the values `from` to `from + count - 1`. */
function addDeadLetters(world: ClusterWorld, from: number, count: number): Promise<void> {
  const letters = Array.from({ length: count }, (_, index) => {
    const context = Object.entries({ topic: name, group: name, partition: 0, offset: from + index })
    const headers = context.map(([key, value]) => ({ key: `__dlq.errors.${key}`, value: Buffer.from(String(value)) }))
    return { value: Buffer.from(String(from + index)), headers }
  })
  return produce(world, 'dlq.jobs', buildBatch({ timestamp: 1 }, letters))
}

async function committedJobs(world: ClusterWorld) {
  // The markers follow the response to a commit.
  await world.clock.advance(1_000)
  const read = async () => {
    const jobs = []
    for await (const page of readRecords(world.admin(), { topic: name, from: { type: 'start' }, toEnd: true, readCommitted: true }))
      jobs.push(...page.records)
    return jobs
  }
  return world.run(read())
}

async function assertRetriedOnce(world: ClusterWorld, count: number): Promise<void> {
  const values = (await committedJobs(world)).map((it) => Number(String(it.value)))
  assert.deepEqual(values, [...Array(count).keys()])
  assert.equal((await world.run(describeQueue(world.admin(), name))).dead, 0)
}

test('a retry sends each job once, whenever a second one starts or a broker dies', async () => {
  const world = await start(3)
  await world.run(createQueue(world.admin(), { name, replicationFactor: 3 }))
  const retry = () => retryQueue(world.admin(), name, { transactionJobsMax: 2 })
  await addDeadLetters(world, 0, 1)
  await world.run(retry())
  await addDeadLetters(world, 1, 3)
  const began = world.clock.mono()
  await world.run(retry())
  const durationMs = world.clock.mono() - began
  let count = 4
  for (let step = 0; step < 8; step += 1, count += 3) {
    await addDeadLetters(world, count, 3)
    const first = Promise.allSettled([retry()])
    await world.clock.advance((durationMs * step) / 8)
    const victim = step === 4 ? world.leaderOf(name, 0) : null
    if (victim !== null) world.kill(victim)
    await world.run(Promise.allSettled([first, retry()]), 120_000)
    if (victim !== null) world.start(victim)
    await world.untilAllServe(30_000)
    await world.run(retry())
  }
  await assertRetriedOnce(world, count)
})

test('a cancelled retry continues where it stopped, also after its offsets have expired', async (t) => {
  // As in Kafka.
  t.mock.method(BrokerGroupsContext.prototype, 'keepsOffsets', () => false)
  const world = await start(1, {}, { 'offsets.retention.minutes': '1', 'offsets.retention.check.interval.ms': '10000' })
  await world.run(createQueue(world.admin(), { name }))
  await addDeadLetters(world, 0, 5)
  const client = new AdminClient(world.clientPorts(), { bootstrap: world.endpoints, timeoutMs: requestMs })
  const onProgress = (retried: number): void => {
    if (retried > 0) client.close()
  }
  await assert.rejects(world.run(retryQueue(client, name, { onProgress, transactionJobsMax: 2 })), {
    code: 'CANCELLED',
    message: /stopped after 2 jobs/,
  })
  await world.clock.advance(90_000)
  assert.equal((await world.run(retryQueue(world.admin(), name))).retried, 3)
  await assertRetriedOnce(world, 5)
})

/** Writes dead letters 0 to 4. Returns a function that elects a replica with only two of them, and then writes 5 to 8. */
async function prepareTruncation(world: ClusterWorld): Promise<() => Promise<void>> {
  await world.run(createQueue(world.admin(), { name, replicationFactor: 3 }))
  await world.run(deleteTopic(world.admin(), await world.run(describeTopic(world.admin(), 'dlq.jobs'))))
  await createTopic(world, 'dlq.jobs', 2, { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' })
  const partition = () => world.partition('dlq.jobs', 0) ?? assert.fail('no partition')
  const { leader, replicas } = partition()
  const follower = replicas.find((it) => it !== leader) ?? assert.fail('no follower')
  await addDeadLetters(world, 0, 2)
  await world.stop(follower)
  await world.until(() => partition().isr.length === 1, 60_000)
  await addDeadLetters(world, 2, 3)
  return async () => {
    world.start(follower)
    world.kill(leader)
    await world.until(() => world.partition('dlq.jobs', 0)?.leader === follower, 60_000)
    world.start(leader)
    await world.untilAllServe(30_000)
    await world.until(() => partition().isr.length === 2, 60_000)
    await addDeadLetters(world, 5, 4)
  }
}

test('a truncation just before the deletion of a retry costs no dead letter', async () => {
  const world = await start(3)
  const truncate = await prepareTruncation(world)
  const client = new AdminClient(world.clientPorts(), { bootstrap: world.endpoints, timeoutMs: 120_000 })
  const toBroker = client.toBroker.bind(client)
  const held: (() => void)[] = []
  client.toBroker = async (broker, api, ...rest) => {
    if (api.key === apis.deleteRecords.key && held.length === 0) await new Promise<void>((resume) => held.push(resume))
    return toBroker(broker, api, ...rest)
  }
  const first = retryQueue(client, name)
  await world.until(() => held.length > 0, 60_000)
  await truncate()
  held[0]?.()
  await assert.rejects(world.run(first), { message: /stopped after 5 jobs.*was truncated during the retry/ })
  assert.equal((await world.run(retryQueue(world.admin(), name))).retried, 4)
  await assertRetriedOnce(world, 9)
})

test('after an unclean election, a retry sends the dead letters at reused offsets, and no earlier one again', async () => {
  const world = await start(3)
  const truncate = await prepareTruncation(world)
  assert.equal((await world.run(retryQueue(world.admin(), name, { transactionJobsMax: 5 }))).retried, 5)
  await truncate()
  assert.equal((await world.run(describeQueue(world.admin(), name))).dead, 4)
  assert.equal((await world.run(retryQueue(world.admin(), name))).retried, 4)
  await assertRetriedOnce(world, 9)
})

test('discarded jobs hide no dead letter at a reused offset, and stay discarded in each leader epoch', async () => {
  const world = await start(3)
  const truncate = await prepareTruncation(world)
  const discard = (match: string) => world.run(discardDeadJobs(world.admin(), name, { match }))
  await discard('3')
  await truncate()
  assert.equal((await world.run(describeQueue(world.admin(), name))).dead, 6)
  await discard('7')
  // This run commits before it has read the second epoch.
  const client = world.admin().fork()
  await assert.rejects(world.run(retryQueue(client, name, { onProgress: client.close, transactionJobsMax: 1 })), { code: 'CANCELLED' })
  await world.run(retryQueue(world.admin(), name))
  assert.equal((await committedJobs(world)).map((it) => String(it.value)).join(' '), '0 1 5 6 8')
})

test('a retry needs only the rights that the manual lists', async () => {
  const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
  const world = await start(1, {}, { 'authorizer.class.name': authorizer, 'allow.everyone.if.no.acl.found': 'true' })
  await world.run(createQueue(world.admin(), { name }))
  await addDeadLetters(world, 0, 3)
  const rights = [
    ['WRITE', 'TOPIC', name],
    ['WRITE', 'TRANSACTIONAL_ID', 'jobs:retry'],
    ['READ', 'TOPIC', 'dlq.jobs'],
    ['DELETE', 'TOPIC', 'dlq.jobs'],
    ['READ', 'GROUP', 'jobs:retry'],
    ['READ', 'GROUP', 'jobs:retried'],
    ['DESCRIBE_CONFIGS', 'GROUP', name],
    // Any ACL of the cluster denies the other operations on it.
    ['CLUSTER_ACTION', 'CLUSTER', 'kafka-cluster'],
  ] as const
  const entry = { principal: 'User:ANONYMOUS', host: '*', permission: 'ALLOW', patternType: 'LITERAL' } as const
  const acls = rights.map(([operation, resourceType, resourceName]) => ({ ...entry, operation, resourceType, resourceName }))
  await world.run(createAcls(world.admin(), acls))
  await world.clock.advance(1_000)
  assert.equal((await world.run(retryQueue(world.admin(), name, { transactionJobsMax: 2 }))).retried, 3)
  await assert.rejects(committedJobs(world), { code: 'TOPIC_AUTHORIZATION_FAILED' })
})

test('the offsets of a deleted dead-letter topic hide no job of its successor', async () => {
  const world = await start(1)
  await world.run(createQueue(world.admin(), { name }))
  await addDeadLetters(world, 0, 2)
  await world.run(retryQueue(world.admin(), name, { transactionJobsMax: 2 }))
  await world.run(deleteTopic(world.admin(), await world.run(describeTopic(world.admin(), 'dlq.jobs'))))
  await world.run(createQueue(world.admin(), { name }))
  await addDeadLetters(world, 2, 3)
  await world.run(retryQueue(world.admin(), name))
  await assertRetriedOnce(world, 5)
})

test('delete spares the queues whose names derive from the deleted one', async () => {
  const world = await start(1)
  for (const it of [name, 'jobs.retry']) await world.run(createQueue(world.admin(), { name: it }))
  const changes = [{ name: 'errors.deadletterqueue.topic.name', value: 'dlq.last', operation: 'set' }] as const
  await world.run(changeConfigs(world.admin(), { type: 'group', name: 'dlq.jobs', changes }))
  const body = { groupId: 'jobs.retry', topics: [{ topicName: 'jobs.retry', partitions: [{ partitionIndex: 0, startOffset: 0 }] }] }
  await world.run(world.admin().toCoordinator(body.groupId, apis.alterShareGroupOffsets, body))
  await world.run(deleteQueue(world.admin(), await world.run(planQueueDeletion(world.admin(), name))))
  assert.ok(world.image().topics.byName('dlq.jobs'))
  assert.equal((await world.run(findGroup(world.admin(), 'jobs.retry')))?.type, 'share')
})

test('over ZooKeeper, a compressed job above the size limit dies and returns with its key and headers', async () => {
  const world = await start(1, { quorum: 'zookeeper' })
  await world.run(createQueue(world.admin(), { name }))
  assert.ok(world.image().topics.byName('__share_group_state'))
  const job = { key: Buffer.from('k'), value: Buffer.alloc(2 ** 21), headers: [{ key: 'trace', value: Buffer.from('t') }] }
  await produce(world, name, buildBatch({ timestamp: 1, codec: 'gzip' }, [job]))
  const topicId = world.image().topics.byName(name)?.id ?? ''
  const letter = { groupId: name, topicId, topic: name, partition: 0, firstOffset: 0, lastOffset: 0, deliveryCount: 1 }
  const writer = (world.node(1).incarnation ?? assert.fail('the broker is down')).broker.deadLetters
  await world.run(new Promise<void>((resolve) => writer.write({ ...letter, cause: 'rejected' }, resolve)))
  assert.equal((await world.run(retryQueue(world.admin(), name))).retried, 1)
  const [, retried] = await committedJobs(world)
  assert.deepEqual([retried?.key, retried?.headers], [job.key, [{ key: Buffer.from('trace'), value: Buffer.from('t') }]])
  assert.ok(retried?.value?.equals(job.value))
})

test('create names the remedy if the cluster cannot run share groups', async () => {
  const world = await start(1, {}, { 'share.coordinator.state.topic.replication.factor': '3' })
  const create = () => world.run(createQueue(world.admin(), { name }))
  await assert.rejects(create(), { message: /replication.factor is 3, but the cluster has 1 live broker\. Start more/ })
  await world.run(updateFeatures(world.admin(), [{ name: 'share.version', from: 1, to: 0 }]))
  await assert.rejects(create(), { message: /Run "odradek cluster feature upgrade --feature share.version=/ })
  assert.equal(world.image().topics.byName('dlq.jobs'), undefined)
})

// @tier integration
// @always lost records
// Held dead letters survive the death of their leader and the deletion of their source. Every listener has TLS, SASL and an authorizer.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startCluster, until } from '../../rig/cluster.mjs'
import { append } from '../../rig/records.mjs'
import { ask } from '../../rig/wire.mjs'
import { configure, openConsumer, progressOf, readPartition } from '../../coordinators/share/dead-letter-queue.mjs'

async function createTopic(cluster, name, brokerIds, configs = []) {
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds }], configs }]
  assert.equal((await cluster.ask('createTopics', 5, { topics, timeoutMs: 10_000 })).topics[0].errorCode, 0)
  await cluster.waitInSync(name)
}

async function heldOn({ httpUrl }) {
  const text = await (await fetch(`${httpUrl}/metrics`)).text()
  return Number(/^odradek_share_dead_letters_held (\d+)/m.exec(text)?.[1])
}

test('a new leader writes the dead letters that the killed leader held, and delivers none of their records', async (t) => {
  const properties = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }
  const cluster = await startCluster({ kind: 'odradek', security: 'sasl_ssl', http: true, properties })
  t.after(() => cluster.stop())
  await createTopic(cluster, 'jobs', [1, 2, 3])
  await append(
    cluster,
    'jobs',
    0,
    ['deleted', 'accepted', 'rejected', 'released'].map((it) => ({ value: Buffer.from(it) })),
  )
  await configure(cluster, 'group', 'workers', {
    'share.auto.offset.reset': 'earliest',
    'errors.deadletterqueue.topic.name': 'dlq.jobs',
    'errors.deadletterqueue.copy.record.enable': 'true',
  })
  const first = await openConsumer(cluster, 'workers', 'jobs', 0)
  await first.acquire()
  await first.acknowledge(0, ['reject', 'accept', 'reject', 'release'])
  await until('broker 1 holds two records', async () => (await heldOn(cluster.node(1))) === 2)
  assert.match(cluster.node(1).logTail(), /DLQ topic dlq.jobs does not exist/)
  const deletion = { topics: [{ name: 'jobs', partitions: [{ partitionIndex: 0, offset: 1 }] }], timeoutMs: 10_000 }
  assert.equal((await ask(cluster.node(1).port, 'deleteRecords', 2, deletion)).topics[0].partitions[0].errorCode, 0)

  cluster.signal(cluster.node(1), 'SIGKILL')
  await cluster.node(1).waitDown()
  first.close()
  await until('broker 2 leads', async () => (await cluster.leaderOf('jobs')).id === 2)
  const second = await openConsumer(cluster, 'workers', 'jobs', 0)
  t.after(() => second.close())
  assert.deepEqual(
    (await second.acquire()).map((it) => [it.firstOffset, it.lastOffset]),
    [[3, 3]],
  )
  await second.acknowledge(3, ['accept'])
  await until('broker 2 holds two records', async () => (await heldOn(cluster.node(2))) === 2)
  assert.equal((await progressOf(cluster, 'workers', 'jobs', 0)).startOffset, 0)

  await createTopic(cluster, 'dlq.jobs', [3, 2], [{ name: 'errors.deadletterqueue.group.enable', value: 'true' }])
  await until('all records are archived', async () => (await progressOf(cluster, 'workers', 'jobs', 0)).startOffset === 4)
  const letters = (await readPartition(cluster, 'dlq.jobs', 0)).map(
    ({ headers, value }) => `${headers[2].value} ${value} ${headers[5].value}`,
  )
  assert.deepEqual(new Set(letters), new Set(['0 null Offset rejected by client.', '2 rejected Offset rejected by client.']))
  assert.equal(await heldOn(cluster.node(2)), 0)
})

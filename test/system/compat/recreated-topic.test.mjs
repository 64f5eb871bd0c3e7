// @tier integration
// @always lost records
// A running librdkafka consumer reads a recreated topic from its first record. With Kafka it stalls, or skips records.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { underTest, until } from '../../rig/cluster.mjs'
import { CommandProcess } from '../../rig/command-process.mjs'
import { pythonProgram, without } from '../../rig/peers.mjs'
import { append, createTopic } from '../../rig/records.mjs'
import { startSteadyCluster, steadyGroups } from '../../rig/steady-cluster.mjs'
import { ask } from '../../rig/wire.mjs'

const skip = underTest === 'kafka' ? 'Kafka starts a recreated topic at epoch 0' : without('python')

void test('librdkafka skips no record of a recreated topic that has passed its position', { skip }, async (t) => {
  const cluster = await startSteadyCluster({ nodes: 1, properties: { ...steadyGroups, 'auto.create.topics.enable': 'false' } })
  t.after(() => cluster.stop())
  const written = []
  const create = async (...values) => {
    await createTopic(cluster, 'orders')
    await append(
      cluster,
      'orders',
      0,
      values.map((it) => ({ value: Buffer.from(it) })),
    )
    written.push(...values)
  }
  await create('old 0', 'old 1')

  const read = []
  const member = new CommandProcess(pythonProgram('member.py', 'confluent-kafka', cluster.bootstrap, 'readers', 'orders', '{}'))
  t.after(() => member.kill())
  member.onLine = (line) => {
    const { records = [] } = JSON.parse(line)
    read.push(...records.map(([, , value]) => value))
  }
  await until('the consumer has committed the old records', async () => {
    const { topics } = await cluster.ask('offsetFetch', 7, { groupId: 'readers', topics: [{ name: 'orders', partitionIndexes: [0] }] })
    return topics[0]?.partitions[0]?.committedOffset === 2
  })

  // The consumer must not see the new topic while it is shorter than the old one.
  member.child.kill('SIGSTOP')
  await ask(cluster.node(1).port, 'deleteTopics', 5, { topicNames: ['orders'], timeoutMs: 30_000 })
  await create('new 0', 'new 1', 'new 2')
  member.child.kill('SIGCONT')
  await until('the consumer has read the last record', () => read.includes('new 2'))
  assert.deepEqual(read, written)
})

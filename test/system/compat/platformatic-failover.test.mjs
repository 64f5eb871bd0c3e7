// @tier integration
// @needs little-cpu, npm-registry
// A stream of @platformatic/kafka with its default retries continues when one broker's partitions go to two other brokers.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { test } from 'node:test'
import * as version2 from '@platformatic/kafka'
import kafkajs from 'kafkajs'
import { startCluster } from 'odradek/testing'
import { platformatic1Directory } from '../../rig/peers.mjs'
import { until } from '../../rig/processes.mjs'

const version1 = createRequire(join(platformatic1Directory(), 'package.json'))('@platformatic/kafka')
const topic = 'orders'
const replicaAssignment = [
  [1, 2, 3],
  [1, 3, 2],
  [2, 3, 1],
  [3, 1, 2],
].map((replicas, partition) => ({ partition, replicas }))

async function reassignAndKill(t, { Consumer, Producer }) {
  const cluster = await startCluster({ brokers: 3 })
  const options = { clientId: 'orders', bootstrapBrokers: cluster.bootstrapServers }
  const admin = new kafkajs.Kafka({ brokers: cluster.bootstrapServers, logLevel: kafkajs.logLevel.NOTHING }).admin()
  const consumer = new Consumer({ ...options, groupId: 'billing' })
  const producer = new Producer(options)
  t.after(async () => {
    // Version 1 cannot leave a group whose coordinator has moved.
    await Promise.all([consumer.close(true).catch(() => consumer.connections.close()), producer.close(), admin.disconnect()])
    await cluster.stop()
  })
  await admin.createTopics({ topics: [{ topic, replicaAssignment }] })
  const consumed = new Set()
  const stream = await consumer.consume({ topics: [topic], mode: 'earliest', autocommit: false })
  stream.on('data', ({ value, partition }) => consumed.add(`${String(value)} ${partition}`)).on('error', () => {})

  async function produceAndConsume(value) {
    await cluster.produce(
      topic,
      replicaAssignment.map(({ partition }) => ({ partition, value })),
    )
    const isConsumed = () => replicaAssignment.every(({ partition }) => consumed.has(`${value} ${partition}`))
    await until(`the records from ${value} are consumed`, () => stream.destroyed || isConsumed(), { timeoutMs: 60_000 })
    assert.ifError(stream.errored)
  }

  await produceAndConsume('before the faults')
  await producer.metadata({ topics: [topic] })
  await admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment: [{ partition: 3, replicas: [1, 2] }] }] })
  await cluster.waitForLeader(topic, 3, { not: 3 })
  await producer.send({ messages: [{ topic, partition: 3, value: Buffer.from('with stale metadata') }], acks: -1 })
  await produceAndConsume('after the reassignment')
  await cluster.broker(1).kill()
  await produceAndConsume('after the kill')
}

test('a stream of version 1 continues through a reassignment and a kill', (t) => reassignAndKill(t, version1))

test('a stream of version 2 continues through a reassignment and a kill', (t) => reassignAndKill(t, version2))

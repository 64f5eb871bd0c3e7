// @seconds 10
// A producer outlives its cluster, and a new cluster takes over the address.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import kafkajs from 'kafkajs'
import { startCluster } from 'odradek/testing'

test('a producer of a wiped cluster loses no acknowledged record beside a producer of the new one', async (t) => {
  const wiped = await startCluster({ topics: { orders: {} } })
  t.after(() => wiped.stop())
  const [address] = wiped.bootstrapServers
  const kafka = new kafkajs.Kafka({ brokers: [address], logLevel: kafkajs.logLevel.NOTHING })
  async function startProducer() {
    const producer = kafka.producer({ idempotent: true })
    t.after(() => producer.disconnect())
    await producer.connect()
    return (value) => producer.send({ topic: 'orders', messages: [{ partition: 0, value }] })
  }
  const sendOld = await startProducer()
  await sendOld('wiped')
  await wiped.stop()

  const cluster = await startCluster({ topics: { orders: {} }, port: Number(address.split(':')[1]) })
  t.after(() => cluster.stop())
  const sendNew = await startProducer()
  // The sequences of the old producer's next batches are then among those that the log remembers for the new producer.
  for (const value of ['new 0', 'new 1', 'new 2']) await sendNew(value)
  for (const value of ['old 1', 'old 2']) await sendOld(value)
  const stored = await cluster.records('orders')
  assert.deepEqual(
    stored.map((it) => String(it.value)),
    ['new 0', 'new 1', 'new 2', 'old 1', 'old 2'],
  )
})

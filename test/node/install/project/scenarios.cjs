// The scenarios that every test runner runs. The caller passes in the modules, so that they come from its own import or require.
const assert = require('node:assert/strict')
const { execFileSync } = require('node:child_process')
const { join } = require('node:path')
const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka, logLevel, Partitioners } = require('kafkajs')

const topic = 'orders'
const group = 'billing'
const values = Array.from({ length: 20 }, (_, at) => `order ${at}`)

/** Produces half of the values, kills the leader, produces the rest, and consumes all of them in a group. */
async function failover(startCluster, connect) {
  const cluster = await startCluster({ brokers: 3, topics: { [topic]: { partitions: 1 } } })
  const client = await connect(cluster.bootstrapServers)
  try {
    await client.produce(values.slice(0, 10))
    const leader = await cluster.leaderOf(topic, 0)
    await cluster.broker(leader).kill()
    await client.produce(values.slice(10))
    assert.notEqual(await cluster.leaderOf(topic, 0), leader)
    const consumed = await client.consume()
    await cluster.waitForCommittedOffset(group, topic, 0, values.length)
    assert.deepEqual(consumed, values)
    await cluster.heal()
    assert.deepEqual(await storedValues(cluster), values)
  } finally {
    await client.close().finally(() => cluster.stop())
  }
}

async function storedValues(cluster) {
  return (await cluster.records(topic)).map(({ value }) => String(value))
}

exports.kafkajsFailover = (startCluster) =>
  failover(startCluster, async (brokers) => {
    const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 50, maxRetryTime: 500 } })
    const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner, retry: { retries: 50 } })
    const consumer = kafka.consumer({ groupId: group, maxWaitTimeInMs: 50, retry: { retries: 50 } })
    let isRunning = false
    await producer.connect()
    return {
      produce: (batch) => producer.send({ topic, messages: batch.map((value) => ({ value })) }),
      async consume() {
        const consumed = []
        await consumer.subscribe({ topic, fromBeginning: true })
        await consumer.run({ eachMessage: async ({ message }) => void consumed.push(String(message.value)) })
        isRunning = true
        return consumed
      },
      async close() {
        // See "A disconnect that never returns" in docs/build/other-clients.md.
        if (isRunning) await new Promise((resolve) => consumer.on(consumer.events.FETCH_START, resolve))
        await Promise.all([consumer.disconnect(), producer.disconnect()])
      },
    }
  })

exports.platformaticFailover = (startCluster, { Consumer, Producer, stringDeserializers, stringSerializers }) =>
  failover(startCluster, (bootstrapBrokers) => {
    const options = { clientId: 'orders', bootstrapBrokers, retries: 50, retryDelay: 100 }
    const producer = new Producer({ ...options, serializers: stringSerializers, idempotent: true, retries: 2 })
    const consumer = new Consumer({ ...options, groupId: group, deserializers: stringDeserializers, maxWaitTime: 50 })
    // The producer's own retries stay with an unreachable leader, so the application refreshes the metadata and sends again.
    async function produce(batch, attemptsLeft = 50) {
      try {
        await producer.send({ messages: batch.map((value) => ({ topic, value })), acks: -1 })
      } catch (error) {
        if (attemptsLeft === 0) throw error
        await sleep(100)
        producer.clearMetadata()
        await produce(batch, attemptsLeft - 1)
      }
    }
    return {
      produce,
      async consume() {
        const consumed = []
        for await (const message of await consumer.consume({ topics: [topic], mode: 'earliest', autocommit: false })) {
          await message.commit()
          if (consumed.push(message.value) === values.length) break
        }
        return consumed
      },
      close: () => Promise.all([producer.close(), new Promise((resolve) => consumer.close(true, resolve))]),
    }
  })

/** Needs no timer of the calling thread. A client does need timers, so it runs in a child process, and that blocks this thread too. */
exports.failoverWithoutTimers = async (startCluster) => {
  const cluster = await startCluster({ brokers: 3, topics: { [topic]: { partitions: 1 } } })
  try {
    execFileSync(process.execPath, [join(__dirname, 'produce.cjs'), cluster.bootstrapServers.join(), topic, ...values])
    await cluster.broker(await cluster.leaderOf(topic, 0)).kill()
    await cluster.waitForIsr(topic, 0, 2)
    assert.deepEqual(await storedValues(cluster), values)
    await assert.rejects(cluster.waitForIsr(topic, 0, 3, { timeoutMs: 50 }), /50 ms/)
  } finally {
    await cluster.stop()
  }
}

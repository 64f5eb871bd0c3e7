// Runs the steps of transaction-scenario.mjs with kafkajs.
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import './kafkajs-guard.mjs'
import { until } from './processes.mjs'

const fetchWaitMs = 20
/** A reader that crashes while it joins leaves a member behind. Its next join waits until that session has expired. */
const readerOptions = { sessionTimeout: 10_000 }
/** Drivers can share a cluster, and each reader needs a new group. */
let readers = 0

/** By default one partition per call, because kafkajs can drop or duplicate records when it retries a call for several partitions. */
async function send(sender, topic, records, inOneCall = false) {
  const messages = records.map(([partition, value]) => ({ partition, value }))
  if (inOneCall) {
    await sender.send({ topic, messages })
    return
  }
  for (const partition of new Set(messages.map((it) => it.partition)))
    await sender.send({ topic, messages: messages.filter((it) => it.partition === partition) })
}

/** @param {string[]} brokers */
export function kafkajsDriver(brokers) {
  const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING, retry: { initialRetryTime: 50, retries: 12 } })
  /** @type {Map<string, { client: import('kafkajs').Producer, transaction?: import('kafkajs').Transaction }>} */
  const producers = new Map()

  async function openProducer(transactionalId) {
    const createPartitioner = kafkajs.Partitioners.DefaultPartitioner
    const client = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1, createPartitioner })
    await client.connect()
    return client
  }

  /** Calls `use` with at least `count` records, while the consumer is in its group. */
  async function consume({ groupId, topic, count, ...options }, use) {
    const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: fetchWaitMs, ...options })
    let records = []
    // kafkajs forgets its positions when it joins again, as after the loss of its coordinator. This consumer commits none. So each
    // partition starts again, unless a fetch from before the join restores its position.
    const hasReadSinceJoin = new Set()
    consumer.on(consumer.events.GROUP_JOIN, () => hasReadSinceJoin.clear())
    try {
      await consumer.connect()
      await consumer.subscribe({ topics: [topic], fromBeginning: true })
      const eachMessage = async ({ partition, message }) => {
        const offset = Number(message.offset)
        if (!hasReadSinceJoin.has(partition)) records = records.filter((it) => it.partition !== partition || it.offset < offset)
        hasReadSinceJoin.add(partition)
        records.push({ partition, offset, value: String(message.value) })
      }
      await consumer.run({ autoCommit: false, eachMessage })
      do {
        await until(`${count} records of ${topic} have arrived`, () => records.length >= count)
        await sleep(2 * fetchWaitMs)
      } while (records.length < count)
      return await use([...records])
    } finally {
      await consumer.disconnect()
    }
  }

  const steps = {
    // kafkajs sends InitProducerId in the first call of `transaction`.
    init: async ({ producer, transactionalId }) => producers.set(producer, { client: await openProducer(transactionalId ?? undefined) }),
    async begin(_, producer) {
      producer.transaction = await producer.client.transaction()
    },
    send: ({ topic, records, inOneCall }, { client, transaction }) => send(transaction ?? client, topic, records, inOneCall),
    commit: (_, { transaction }) => transaction.commit(),
    abort: (_, { transaction }) => transaction.abort(),
    close: (_, { client }) => client.disconnect(),
    read: ({ topic, isolation, count }) =>
      consume(
        { groupId: `reader-${(readers += 1)}`, topic, count, readUncommitted: isolation === 'read_uncommitted', ...readerOptions },
        (records) => records.map(({ partition, value }) => [partition, value]),
      ),
    async transform({ transactionalId, group, from, to, count, commit }) {
      const client = await openProducer(transactionalId)
      try {
        const transaction = await client.transaction()
        await consume({ groupId: group, topic: from, count }, async (records) => {
          const output = records.map(({ partition, value }) => [partition, value.toUpperCase()])
          await send(transaction, to, output)
          const next = new Map(records.map(({ partition, offset }) => [partition, { partition, offset: String(offset + 1) }]))
          await transaction.sendOffsets({ consumerGroupId: group, topics: [{ topic: from, partitions: [...next.values()] }] })
          await (commit ? transaction.commit() : transaction.abort())
        })
      } finally {
        await client.disconnect()
      }
    },
  }

  return {
    /** @type {import('./transaction-scenario.mjs').Driver} */
    driver: (step, options) => steps[step](options, producers.get(options.producer)),
    async close() {
      for (const { client } of producers.values()) await client.disconnect()
    },
  }
}

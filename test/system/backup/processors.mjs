// Read-process-write loops with stock clients. Each runs until `isStopped()`, and rejects at the first error of its client.
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import '../../rig/kafkajs-guard.mjs'

/**
 * @typedef {{ partition: number, offset: number, value: string }} Input
 * @typedef {{ topic: string, partition: number, key: string, value: string | null }} Output
 * @typedef {(records: Output[], commit: boolean) => Promise<void>} Transact also sends the offsets after the inputs
 * @typedef {object} Job
 * @property {string} bootstrap
 * @property {string} name the group and the transactional id
 * @property {string} topic
 * @property {(inputs: Input[], transact: Transact) => Promise<void>} handle
 * @property {() => boolean} isStopped
 */

/** Uses transaction version 2. @param {import('../../rig/java.mjs').Java} java @param {Job} job */
export async function processWithJava(java, { bootstrap, name, topic, handle, isStopped }) {
  try {
    await java.run('processorOpen', { bootstrap, name, topic })
    while (!isStopped()) {
      const inputs = await java.run('processorPoll')
      if (inputs.length > 0) await handle(inputs, (records, commit) => java.run('processorTransact', { records, commit }))
    }
  } finally {
    await java.run('processorClose')
  }
}

/** Uses the older transaction protocol, in which all transactions of a producer have one epoch. @param {Job} job */
export async function processWithKafkajs({ bootstrap, name, topic, handle, isStopped }) {
  const kafka = new kafkajs.Kafka({ brokers: bootstrap.split(','), logLevel: kafkajs.logLevel.NOTHING })
  const createPartitioner = kafkajs.Partitioners.DefaultPartitioner
  const producer = kafka.producer({ transactionalId: name, idempotent: true, maxInFlightRequests: 1, createPartitioner })
  // With the default wait, each `disconnect` would take 5 s. After a crash, the next join waits until the old session has expired.
  const consumer = kafka.consumer({ groupId: name, maxWaitTimeInMs: 100, sessionTimeout: 10_000 })
  let failure

  async function transact(batch, records, commit) {
    const transaction = await producer.transaction()
    // kafkajs can drop or duplicate records when it retries a call for several partitions.
    for (const [first, ...others] of groupByPartition(records)) await transaction.send({ topic: first.topic, messages: [first, ...others] })
    const partitions = [{ partition: batch.partition, offset: String(Number(batch.lastOffset()) + 1) }]
    await transaction.sendOffsets({ consumerGroupId: name, topics: [{ topic, partitions }] })
    await (commit ? transaction.commit() : transaction.abort())
  }

  async function eachBatch({ batch }) {
    if (failure !== undefined || isStopped()) return
    const inputs = batch.messages.map((it) => ({ partition: batch.partition, offset: Number(it.offset), value: String(it.value) }))
    await handle(inputs, (records, commit) => transact(batch, records, commit)).catch((error) => (failure = error))
  }

  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || (failure ??= payload.error))
  try {
    await Promise.all([producer.connect(), consumer.connect()])
    await consumer.subscribe({ topics: [topic], fromBeginning: true })
    await consumer.run({ autoCommit: false, eachBatch })
    const isOver = () => failure !== undefined || isStopped()
    while (!isOver()) await sleep(20)
  } finally {
    await consumer.disconnect()
    await producer.disconnect()
  }
  if (failure !== undefined) throw new Error(String(failure), { cause: failure })
}

/** @param {Output[]} records */
function groupByPartition(records) {
  const idOf = ({ topic, partition }) => `${topic}-${partition}`
  return [...new Set(records.map(idOf))].map((id) => records.filter((it) => idOf(it) === id))
}

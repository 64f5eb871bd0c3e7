// The application of kafkajs. With --safe, its producers come from odradek/kafkajs.
import { Kafka } from 'kafkajs'
import { safeProducer } from 'odradek/kafkajs'
import '../../../rig/kafkajs-guard.mjs'
import { brokers, offsetsAfter, plan, runRoles } from './roles.mjs'

const kafka = new Kafka({ brokers })
const createProducer = (options) => (process.argv.includes('--safe') ? safeProducer(kafka, options) : kafka.producer(options))

async function consume(consumer, onRecord, options = {}) {
  const crashed = new Promise((resolve) => consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || resolve(payload.error)))
  await consumer.connect()
  await consumer.subscribe({ topics: [plan.input], fromBeginning: true })
  await consumer.run({ ...options, eachMessage: async ({ partition, message }) => onRecord({ partition, ...message }) })
  throw await crashed
}

/** kafkajs loops for ever if a consumer stops while it adapts to a changed list of brokers. A consumer that no longer fetches has disconnected. */
async function disconnect(consumer) {
  await new Promise((resolve) => consumer.on(consumer.events.FETCH_START, resolve))
  await consumer.disconnect()
}

runRoles({
  async openProducer() {
    const producer = createProducer()
    await producer.connect()
    return (messages) => producer.send({ topic: plan.produced, messages, acks: -1 })
  },
  consume: (onRecord) => consume(kafka.consumer({ groupId: plan.group }), onRecord),
  createCopier() {
    const producer = createProducer({ transactionalId: plan.transactionalId, idempotent: true, maxInFlightRequests: 1 })
    const consumer = kafka.consumer({ groupId: plan.copyGroup })
    const connected = producer.connect()
    return {
      begin: () => connected.then(() => producer.transaction()),
      consume: (onRecord) => consume(consumer, onRecord, { autoCommit: false }),
      async commit(transaction, messages, last) {
        await transaction.send({ topic: plan.copied, messages })
        await transaction.sendOffsets({ consumerGroupId: plan.copyGroup, topics: offsetsAfter(last) })
        await transaction.commit()
      },
      close: () => Promise.allSettled([disconnect(consumer), producer.disconnect()]),
    }
  },
})

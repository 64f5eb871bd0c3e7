// The application of @confluentinc/kafka-javascript, with its promise API.
import confluent from '@confluentinc/kafka-javascript'
import { offsetsAfter, plan, runRoles } from './roles.mjs'

const kafka = new confluent.KafkaJS.Kafka({ 'bootstrap.servers': plan.bootstrap })
const createConsumer = (group, settings = {}) => kafka.consumer({ 'group.id': group, 'auto.offset.reset': 'earliest', ...settings })

/** This consumer has no event for its end, so one that fails counts as stalled. */
async function consume(consumer, onRecord) {
  await consumer.connect()
  await consumer.subscribe({ topics: [plan.input] })
  await consumer.run({ eachMessage: async ({ partition, message }) => onRecord({ partition, ...message }) })
  await new Promise(() => {})
}

runRoles({
  async openProducer() {
    const producer = kafka.producer({ acks: -1 })
    await producer.connect()
    return (messages) => producer.send({ topic: plan.produced, messages })
  },
  consume: (onRecord) => consume(createConsumer(plan.group), onRecord),
  createCopier() {
    const producer = kafka.producer({ 'transactional.id': plan.transactionalId })
    const consumer = createConsumer(plan.copyGroup, { 'enable.auto.commit': false })
    const connected = producer.connect()
    return {
      begin: () => connected.then(() => producer.transaction()),
      consume: (onRecord) => consume(consumer, onRecord),
      async commit(transaction, messages, last) {
        await transaction.send({ topic: plan.copied, messages })
        await transaction.sendOffsets({ consumer, topics: offsetsAfter(last) })
        await transaction.commit()
      },
      close: () => Promise.allSettled([consumer.disconnect(), producer.disconnect()]),
    }
  },
})

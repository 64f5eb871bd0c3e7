import confluent from '@confluentinc/kafka-javascript'
import { plan, runRoles } from './roles.mjs'

const kafka = new confluent.KafkaJS.Kafka({ 'bootstrap.servers': plan.bootstrap })

/** commit() and abort() time out after 5 s, and the client then accepts only the same call again. */
const resuming = (call) =>
  call().catch((error) => {
    if (error.name !== 'KafkaJSTimeout') throw error
    return resuming(call)
  })

runRoles({
  async openProducer(role, id) {
    const producer = kafka.producer(role === 'transactional' ? { 'transactional.id': id } : { 'enable.idempotence': role === 'idempotent' })
    await producer.connect()
    return producer
  },
  async begin(producer) {
    const transaction = await producer.transaction()
    return {
      send: (batch) => transaction.send(batch),
      commit: () => resuming(() => transaction.commit()),
      abort: () => resuming(() => transaction.abort()),
    }
  },
  send: (sender, message) => sender.send({ topic: plan.produced, messages: [message] }),
  async consume(role, id, onValue) {
    const consumer = kafka.consumer({ 'group.id': id, ...(role === 'kip848' && { 'group.protocol': 'consumer' }) })
    await consumer.connect()
    await consumer.subscribe({ topics: [plan.input] })
    await consumer.run({ eachMessage: async ({ message }) => onValue(message.value) })
    // This consumer has no event for its end, so one that fails counts as stalled.
    await new Promise(() => {})
  },
})

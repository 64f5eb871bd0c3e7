import { Kafka, logLevel } from 'kafkajs'
import { bootstrap, fetchWaitMs, serve } from './driver.mjs'

const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING })

await serve({
  async openProducer(topic) {
    const producer = kafka.producer({ idempotent: true })
    await producer.connect()
    return (messages) => producer.send({ topic, messages, acks: -1 })
  },
  async startConsumer(topic, groupId, onValue) {
    const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: fetchWaitMs })
    await consumer.connect()
    await consumer.subscribe({ topics: [topic], fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => onValue(message.value) })
    return () => consumer.disconnect()
  },
})

import { createRequire } from 'node:module'
import { bootstrap, fetchWaitMs, serve } from './driver.mjs'

const { Kafka } = createRequire(import.meta.url)(process.argv[3]).KafkaJS
const kafka = new Kafka({ 'bootstrap.servers': bootstrap, log_level: 0 })

await serve({
  async openProducer(topic) {
    const producer = kafka.producer({ acks: -1, 'enable.idempotence': true })
    await producer.connect()
    return (messages) => producer.send({ topic, messages })
  },
  async startConsumer(topic, group, onValue) {
    const consumer = kafka.consumer({
      'group.id': group,
      'auto.offset.reset': 'earliest',
      'fetch.wait.max.ms': fetchWaitMs,
      // By default, librdkafka stops fetching for a second whenever its queue is full.
      'fetch.queue.backoff.ms': 10,
      // By default, it converts the records for 1.5 s of handlers at once, which is longer than a window.
      'js.consumer.max.cache.size.per.worker.ms': 20,
    })
    await consumer.connect()
    await consumer.subscribe({ topics: [topic] })
    await consumer.run({ eachMessage: async ({ message }) => onValue(message.value) })
    return () => consumer.disconnect()
  },
})

import { Consumer, Producer } from '@platformatic/kafka'
import { bootstrap, fetchWaitMs, serve } from './driver.mjs'

const client = { clientId: 'bench', bootstrapBrokers: [bootstrap] }

await serve({
  async openProducer(topic) {
    const producer = new Producer({ ...client, idempotent: true })
    return (records) => producer.send({ acks: -1, messages: records.map(({ key, value }) => ({ topic, key, value })) })
  },
  async startConsumer(topic, groupId, onValue) {
    // By default, it fetches 50 MiB at once, and spends most of its time collecting garbage.
    const consumer = new Consumer({ ...client, groupId, maxWaitTime: fetchWaitMs, maxBytes: 1024 * 1024 })
    const stream = await consumer.consume({ topics: [topic], mode: 'earliest' })
    stream.on('data', ({ value }) => onValue(value))
    return () => consumer.close(true)
  },
})

import { connect } from 'odradek/client'
import { bootstrap, serve } from './driver.mjs'

const client = await connect({ bootstrapServers: bootstrap, compression: 'none' })

await serve({
  openProducer: async (topic) => (records) => (records.length === 1 ? client.send(topic, records[0]) : client.send(topic, records)),
  async startConsumer(topic, group, onValue) {
    const consumer = client.consume({ group, topics: [topic] }, async ({ value }) => onValue(value))
    await consumer.ready
    return () => consumer.close()
  },
})

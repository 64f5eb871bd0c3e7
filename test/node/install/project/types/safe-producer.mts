// Compiled as an ES module and as CommonJS.
import kafkajs, { type Producer } from 'kafkajs'
import { safeProducer } from 'odradek/kafkajs'
import { startCluster } from 'odradek/testing'

async function main(): Promise<void> {
  await using cluster = await startCluster({ topics: { orders: { partitions: 2 } } })
  const kafka = new kafkajs.Kafka({ brokers: [...cluster.bootstrapServers], logLevel: kafkajs.logLevel.NOTHING })
  // @ts-expect-error The options have kafkajs's type.
  safeProducer(kafka, { idempotent: 'yes' })
  const producer: Producer = safeProducer(kafka, { idempotent: true })
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value: 'a' }, { value: 'b' }] })
  await producer.disconnect()
  console.log(`${(await cluster.records('orders')).length} records`)
}

void main()

// An application's consumer, which prints its partitions. Its session outlasts the test, so only a closed connection can remove it.
import kafkajs from 'kafkajs'

const kafka = new kafkajs.Kafka({ brokers: process.argv.slice(2), logLevel: kafkajs.logLevel.NOTHING, retry: { retries: 20 } })
const consumer = kafka.consumer({ groupId: 'billing', sessionTimeout: 600_000, rebalanceTimeout: 600_000 })
consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => console.log(`assigned ${payload.memberAssignment['orders']?.length} partitions`))
await consumer.connect()
await consumer.subscribe({ topic: 'orders' })
await consumer.run({ eachMessage: async () => {} })

// Creates a topic, produces records and consumes them, using only @platformatic/kafka.
import { Admin, Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'

const topic = 'orders-ts'
const partitions = 3
const replicationFactor = 3
const records = 1000
const bootstrapBrokers = (process.argv[2] ?? '127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094').split(',')

async function createTopic(): Promise<void> {
  const admin = new Admin({ clientId: 'orders', bootstrapBrokers })
  try {
    if ((await admin.listTopics()).includes(topic)) {
      console.log(`${topic} already exists`)
    } else {
      await admin.createTopics({ topics: [topic], partitions, replicas: replicationFactor })
      console.log(`created ${topic}: ${partitions} partitions, replication factor ${replicationFactor}`)
    }
  } finally {
    await admin.close()
  }
}

/** acks -1 means "all": every in-sync replica has the record before it is acknowledged. */
async function produce(): Promise<void> {
  const producer = new Producer({ clientId: 'orders', bootstrapBrokers, serializers: stringSerializers, idempotent: true, retries: 3 })
  try {
    for (let i = 0; i < records; i += 100) {
      const messages = Array.from({ length: 100 }, (_, n) => ({ topic, key: `customer-${n % 10}`, value: `order ${i + n}` }))
      await producer.send({ messages, acks: -1 })
    }
    console.log(`sent ${records} records`)
  } finally {
    await producer.close()
  }
}

/** Consumes as a member of a group and commits each processed record, so the next run resumes there. Two instances share the partitions. */
async function consume(): Promise<void> {
  const consumer = new Consumer({ clientId: 'orders', bootstrapBrokers, groupId: 'orders-ts-readers', deserializers: stringDeserializers })
  try {
    const stream = await consumer.consume({ topics: [topic], mode: 'committed', fallbackMode: 'earliest', autocommit: false })
    let read = 0
    for await (const message of stream) {
      await message.commit()
      read += 1
      if (read === records) break
    }
    console.log(`read ${read} records`)
  } finally {
    await new Promise((done) => consumer.close(true, done))
  }
}

await createTopic()
await produce()
await consume()

//   node produce.cjs BOOTSTRAP_SERVERS TOPIC VALUE...
const { Kafka, logLevel, Partitioners } = require('kafkajs')

async function produce([servers, topic, ...values]) {
  const kafka = new Kafka({ brokers: servers.split(','), logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await producer.send({ topic, messages: values.map((value) => ({ value })) })
  await producer.disconnect()
}

void produce(process.argv.slice(2))

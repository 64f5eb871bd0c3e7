// kafkajs producers and group consumers that report their progress. clients.mjs defines the argument and the output.
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, Partitioners } from 'kafkajs'
import { safeProducer } from 'odradek/kafkajs'
import '../../rig/kafkajs-guard.mjs'
import { until } from '../../rig/processes.mjs'

const { bootstrap, partitions, intervalMs, clients } = JSON.parse(process.argv[2] ?? '')
const report = (line) => void process.stdout.write(`${line}\n`)

async function produce(name, producer, partition) {
  for (let sequence = 0; ; sequence += 1) {
    const value = `${name} write ${partition} ${sequence} ${Date.now()}`
    // After a leader change, send() can resolve with no result for a record that it has dropped.
    const results = await producer.send({ topic: name, messages: [{ partition, value }] }).catch(() => [])
    if (results.length > 0) report(value)
    await sleep(intervalMs)
  }
}

async function connect(kafka, { name, group, settings }) {
  const config = { createPartitioner: Partitioners.DefaultPartitioner, ...settings }
  // The manual's tuned producer is a safeProducer, which does not depend on one gateway.
  const producer = settings?.metadataMaxAge === undefined ? kafka.producer(config) : safeProducer(kafka, config)
  await producer.connect()
  await producer.send({ topic: name, messages: [{ value: 'connected' }] })
  const consumer = kafka.consumer({ groupId: group, ...settings })
  await consumer.connect()
  await consumer.subscribe({ topics: [name] })
  return { producer, consumer }
}

async function run({ name, group, settings }) {
  const log = (entry) =>
    process.stderr.write(`${entry.log.timestamp} ${name} ${entry.namespace} ${entry.log.message} ${entry.log.error ?? ''}\n`)
  const kafka = new Kafka({ clientId: name, brokers: bootstrap.split(','), logCreator: () => log, ...settings })
  // A client whose first connection times out is unusable, which short timeouts cause while the other probes start.
  const { producer, consumer } = await until(`${name} is connected`, () => connect(kafka, { name, group, settings }))
  for (let partition = 0; partition < partitions; partition += 1) void produce(name, producer, partition)
  await consumer.run({ eachBatch: async ({ batch }) => report(`${name} read ${batch.partition} ${batch.lastOffset()}`) })
}

await Promise.all(clients.map(run))

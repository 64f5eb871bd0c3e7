// @tier integration
// @always lost records
// @seconds 10
// A kafkajs call spans two brokers, and only one of them stores its part before a redirect (decision 0144).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import kafkajs from 'kafkajs'
import Broker from 'kafkajs/src/broker/index.js'
import { safeProducer } from 'odradek/kafkajs'
import { until } from '../../rig/processes.mjs'
import { startSite } from '../../rig/sites.mjs'
import { valuesOf, waitForEqualLogs } from './logs.mjs'

const { Kafka, logLevel, Partitioners } = kafkajs
const plainProducer = (kafka, config) => kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...config })
const cases = [
  { topic: 'plain', create: plainProducer, idempotent: false, expected: [['early'], ['late']] },
  { topic: 'idempotent', create: plainProducer, idempotent: true, expected: [['early', 'early'], ['late']] },
  { topic: 'safe', create: safeProducer, idempotent: false, expected: [['early'], ['late']] },
  { topic: 'safe-idempotent', create: safeProducer, idempotent: true, expected: [['early'], ['late']] },
]

/** Delays the requests for partition 1 until `release()`, and notes the topics of acknowledged requests. */
function delaySecondPartition(t) {
  const { produce } = Broker.prototype
  const acknowledged = new Set()
  let release
  const released = new Promise((resolve) => (release = resolve))
  t.mock.method(Broker.prototype, 'produce', async function (request) {
    if (request.topicData.some(({ partitions }) => partitions.some((it) => Number(it.partition) === 1))) await released
    const response = await produce.call(this, request)
    for (const { topic } of request.topicData) acknowledged.add(topic)
    return response
  })
  return { acknowledged, release }
}

test('a call that a redirect splits loses no record, and safeProducer repeats none', async (t) => {
  const [sites, clients] = [[], []]
  t.after(async () => {
    await Promise.all(clients.map((it) => it.disconnect()))
    await Promise.all(sites.map((it) => it.stop()))
  })
  const properties = { 'offsets.topic.num.partitions': 1, 'auto.create.topics.enable': 'false' }
  sites.push(await startSite('east', { isSecured: false, properties }))
  sites.push(await startSite('west', { nodes: 1, isSecured: false, properties }))
  const [east, west] = sites
  const kafka = new Kafka({ brokers: east.cluster.bootstrap.split(','), logLevel: logLevel.NOTHING, connectionTimeout: 10_000 })
  const connect = async (client) => {
    clients.push(client)
    await client.connect()
    return client
  }
  const admin = await connect(kafka.admin())
  const replicaAssignment = [1, 2].map((id, partition) => ({ partition, replicas: [id] }))
  await admin.createTopics({ topics: cases.map(({ topic }) => ({ topic, replicaAssignment })), waitForLeaders: false })
  for (const { topic } of cases) await valuesOf(east, topic)
  await west.cli.ok(`mirror create east ${east.from} --topics .*`)

  const { acknowledged, release } = delaySecondPartition(t)
  const messages = ['early', 'late'].map((value, partition) => ({ value, partition }))
  const calls = cases.map(async ({ topic, create, idempotent }) => (await connect(create(kafka, { idempotent }))).send({ topic, messages }))
  try {
    // The plain producer's call is one request to its gateway, so it is delayed as a whole.
    await until('east has acknowledged the first parts', () => acknowledged.size === cases.length - 1)
    await waitForEqualLogs(east, west, ...acknowledged)
    await west.cli.ok('mirror promote east --redirect --max-pause 60s --yes')
  } finally {
    release()
  }
  await Promise.all(calls)
  for (const { topic, expected } of cases) assert.deepEqual({ [topic]: await valuesOf(west, topic) }, { [topic]: expected })
})

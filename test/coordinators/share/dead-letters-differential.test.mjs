// Compares the dead-letter settings, their errors and the written records with kafka-responses.json, which Kafka 4.4.0 produced.
// After changing a scenario, record it again:
//
//   CLUSTER=kafka node test/coordinators/share/dead-letters-differential.test.mjs --record
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { after, before, test } from 'node:test'
import { startCluster, underTest, until } from '../../rig/cluster.mjs'
import { append, createTopic } from '../../rig/records.mjs'
import {
  alterConfigs,
  configure,
  describeConfigs,
  openConsumer,
  progressOf,
  readPartition,
  smallCoordinators,
} from './dead-letter-queue.mjs'

const recording = new URL('kafka-dead-letter-responses.json', import.meta.url)
const isRecording = process.argv.includes('--record')
const responses = isRecording ? {} : JSON.parse(readFileSync(recording, 'utf8'))
const key = (name) => `errors.deadletterqueue.${name}`
const [topicName, copy, enable, prefix, autoCreate] = [
  'topic.name',
  'copy.record.enable',
  'group.enable',
  'topic.name.prefix',
  'auto.create.topics.enable',
].map(key)

let cluster

before(async () => {
  assert.ok(!isRecording || underTest === 'kafka', '--record needs CLUSTER=kafka')
  cluster = await startCluster({ nodes: 1, properties: smallCoordinators })
  await createTopic(cluster, 'jobs', 4)
  const headers = [{ key: 'trace', value: Buffer.from('t') }]
  const record = (name, value) => ({ key: name && Buffer.from(name), value: value && Buffer.from(value), headers })
  const records = [record('a', 'accepted'), record('b', 'rejected'), record(null, 'no key'), record('d', null), record('e', 'released')]
  // Kafka lists a leader before that leader accepts records.
  await until('the records are appended', () => append(cluster, 'jobs', 3, records, { codec: 'gzip' }).then(() => true))
})

after(async () => {
  await cluster?.stop()
  if (isRecording) writeFileSync(recording, `${JSON.stringify(responses, null, 2)}\n`)
})

/** `adjust` applies the deliberate differences to Kafka's responses. */
function scenario(name, run, adjust = (it) => it) {
  test(name, async () => {
    const found = await run()
    if (isRecording) responses[name] = found
    else assert.deepEqual(found, underTest === 'kafka' ? responses[name] : adjust(responses[name]))
  })
}

const summaryOf = ({ name, value, configSource, configType, readOnly, synonyms }) =>
  `${name}=${value} source ${configSource} type ${configType} readOnly ${readOnly} synonyms [${synonyms.map((it) => `${it.name}=${it.value}:${it.source}`)}]`

const withOwnDefaults = (kafka) => ({ ...kafka, group: kafka.group.map((it) => it.replaceAll(`${copy}=false`, `${copy}=true`)) })

scenario(
  'defaults',
  async () => ({
    broker: (await describeConfigs(cluster.node(1), 'broker', '1', [prefix, autoCreate])).map(summaryOf),
    group: (await describeConfigs(cluster.node(1), 'group', 'none', [topicName, copy])).map(summaryOf),
    topic: (await describeConfigs(cluster.node(1), 'topic', 'jobs', [enable])).map(summaryOf),
  }),
  withOwnDefaults,
)

scenario('validation', async () => {
  const changes = [
    ...['dlq.missing', 'no-prefix', '', '__internal', ' __padded', '_one', 'dlq.not a name'].map((it) => ['group', 'g', topicName, it]),
    ...['TRUE', 'yes', ''].map((it) => ['group', 'g', copy, it]),
    ...['true', '1'].map((it) => ['topic', 'jobs', enable, it]),
    ...['', '1'].flatMap((broker) => [
      ['broker', broker, autoCreate, 'true'],
      ['broker', broker, autoCreate, 'maybe'],
      ['broker', broker, prefix, ''],
      ['broker', broker, prefix, '__'],
    ]),
    ['group', 'g', enable, 'true'],
    ['topic', 'jobs', topicName, 'dlq.x'],
  ]
  const found = {}
  for (const [type, resource, name, value] of changes)
    found[`${type} '${resource}' ${name}='${value}'`] = await alterConfigs(
      cluster,
      type,
      resource,
      { [name]: value },
      { validateOnly: true },
    )
  found.append = await alterConfigs(cluster, 'group', 'g', { [topicName]: 'dlq.x' }, { validateOnly: true, configOperation: 2 })
  return found
})

/** Rejects offsets 1 to 3 of jobs-3, and releases offset 4 until its delivery limit. Returns the dead letters. */
async function deadLettersOf(group, topic, partition, settings) {
  const common = { 'share.auto.offset.reset': 'earliest', 'share.delivery.count.limit': '2', [topicName]: topic }
  await configure(cluster, 'group', group, { ...common, ...settings })
  const consumer = await openConsumer(cluster, group, 'jobs', 3)
  const startedAt = Date.now()
  await consumer.acquire()
  await consumer.acknowledge(0, ['accept', 'reject', 'reject', 'reject', 'release'])
  await consumer.acquire()
  await consumer.acknowledge(4, ['release'])
  await until('all records are archived', async () => (await progressOf(cluster, group, 'jobs', 3)).lag === 0, { timeoutMs: 10_000 })
  consumer.close()
  const letters = (await readPartition(cluster, topic, partition)).map((it) => ({
    headers: it.headers.map((header) => `${header.key}=${header.value}`),
    key: it.key?.toString() ?? null,
    value: it.value?.toString() ?? null,
    hasNewTimestamp: it.timestamp >= startedAt,
  }))
  return letters.toSorted((a, b) => (a.headers.join() < b.headers.join() ? -1 : 1))
}

scenario('headers only, in the source partition modulo the partition count', async () => {
  await createTopic(cluster, 'dlq.headers', 2, { [enable]: 'true' })
  return deadLettersOf('headers', 'dlq.headers', 1, { [copy]: 'false' })
})

scenario('copies, in a topic that the broker creates', async () => {
  await configure(cluster, 'broker', '', { [autoCreate]: 'true', [prefix]: 'failed-' })
  const letters = await deadLettersOf('copies', 'failed-jobs', 0, { [copy]: 'true' })
  const overrides = (await describeConfigs(cluster.node(1), 'topic', 'failed-jobs', null)).filter((it) => it.configSource === 1)
  return { letters, overrides: overrides.map((it) => `${it.name}=${it.value}`) }
})

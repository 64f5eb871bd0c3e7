// Looks for leaks under change. Three nodes with short retention serve steady and compacted topics, while topics, transactional ids, groups
// and share groups come and go. Nodes 2 and 3 are restarted in turn, by SIGKILL and by SIGTERM. Node 1 keeps running, so a leak shows there.
//   node test/performance/measure/churn.mjs [--minutes 30] [--dir DIRECTORY] [--collect]
// It prints the medians of each tenth of the run. It exits with 1 if a figure of the last third exceeds that of the middle third by more
// than its allowance. --collect adds the live memory after a garbage collection, which distinguishes garbage from a leak.
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { median } from '../../../bench/results.mjs'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import '../../rig/kafkajs-guard.mjs'
import { ShareMember } from '../../rig/raw-share-groups.mjs'
import { enableHeapSampling, sampleHeap } from './heap.mjs'

const restartEveryMs = 75_000
const sampleEveryMs = 10_000
/** Only a few files of each partition get this old. The number of younger ones varies with the rate of the clients. */
const oldFileMs = 300_000
const cycleEveryMs = 4_000
const value = Buffer.alloc(1024, 'x')

/** A figure has levelled off if it grows by at most 5 % plus this amount. */
const allowances = { 'resident MiB': 2, 'live MiB': 0.5, 'open files': 10, 'disk MiB': 2, 'old files': 10 }

/** Every kind of state expires within about two minutes. */
const properties = {
  'log.retention.check.interval.ms': 5_000,
  'log.segment.delete.delay.ms': 1_000,
  'log.cleaner.backoff.ms': 5_000,
  'log.cleaner.delete.retention.ms': 30_000,
  'log.roll.ms': 30_000,
  'odradek.deleted.topic.retention.ms': 30_000,
  'offsets.retention.minutes': 1,
  'offsets.retention.check.interval.ms': 10_000,
  'offsets.topic.num.partitions': 3,
  'producer.id.expiration.ms': 60_000,
  'producer.id.expiration.check.interval.ms': 10_000,
  'transactional.id.expiration.ms': 60_000,
  'transaction.remove.expired.transaction.cleanup.interval.ms': 10_000,
  'transaction.state.log.num.partitions': 3,
  'share.coordinator.state.topic.num.partitions': 3,
  'share.coordinator.state.topic.prune.interval.ms': 20_000,
  'share.coordinator.cold.partition.snapshot.interval.ms': 20_000,
  'group.initial.rebalance.delay.ms': 0,
  'metadata.log.max.snapshot.interval.ms': 60_000,
}

const topicOf = (topic, numPartitions, settings = {}) => ({
  topic,
  numPartitions,
  replicationFactor: 3,
  configEntries: Object.entries(settings).map(([name, setting]) => ({ name, value: String(setting) })),
})

/** The files at or below `path`. A node may delete any of them meanwhile. */
function filesAt(path) {
  try {
    const stats = statSync(path)
    return stats.isDirectory() ? readdirSync(path).flatMap((name) => filesAt(join(path, name))) : [stats]
  } catch (error) {
    if (error.code === 'ENOENT') return []
    throw error
  }
}

function diskUse(directories) {
  const files = directories.flatMap(filesAt)
  return {
    'disk MiB': files.reduce((sum, { size }) => sum + size, 0) / 2 ** 20,
    'old files': files.filter(({ mtimeMs }) => Date.now() - mtimeMs > oldFileMs).length,
  }
}

const options = optionsOf({
  minutes: { type: 'string', default: '30' },
  dir: { type: 'string' },
  collect: { type: 'boolean', default: false },
})
const cluster = await startCluster({
  kind: 'odradek',
  properties,
  dir: options.dir,
  prepare: (node) => options.collect && node.id === 1 && enableHeapSampling(node),
})
const lasting = cluster.node(1)
const kafka = new Kafka({ brokers: cluster.bootstrapList, logLevel: logLevel.NOTHING })
const createProducer = (settings) => kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...settings })
const admin = kafka.admin()
const durationMs = Number(options.minutes) * 60_000
const endsAt = performance.now() + durationMs

/** Runs `step` at most once per interval until the end. A restart can fail a step, so failures are counted. */
async function repeat(name, everyMs, step) {
  const counts = { done: 0, failed: 0 }
  for (let round = 0; performance.now() < endsAt; round += 1) {
    const [{ status, reason }] = await Promise.allSettled([step(round), sleep(everyMs)])
    counts[status === 'fulfilled' ? 'done' : 'failed'] += 1
    if (status === 'rejected') process.stderr.write(`${name} ${round}: ${reason.message.split('\n')[0]}\n`)
  }
  if (counts.failed > counts.done) process.exitCode = 1
  return `${name}: ${counts.done} done, ${counts.failed} failed`
}

async function writeTransaction(name, round) {
  const producer = createProducer({ transactionalId: name, allowAutoTopicCreation: false, transactionTimeout: 10_000 })
  try {
    await producer.connect()
    for (const end of ['abort', 'commit']) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: name, messages: [0, 1, 2].map((partition) => ({ partition, value })) })
      const messages = [
        { key: `key-${round}`, value },
        { key: `key-${round - 3}`, value: null },
      ]
      await transaction.send({ topic: 'compacted', messages })
      await transaction[end]()
    }
  } finally {
    await producer.disconnect()
  }
}

async function readInGroup(name) {
  const consumer = kafka.consumer({ groupId: name, maxWaitTimeInMs: 200, allowAutoTopicCreation: false })
  let records = 0
  try {
    await consumer.subscribe({ topic: name, fromBeginning: true })
    await consumer.run({ eachMessage: async () => void (records += 1) })
    await until(`${name} is read`, () => records >= 3, { everyMs: 100 })
  } finally {
    await consumer.disconnect()
  }
}

/** The member disappears without leaving its group. */
async function fetchInShareGroup(name) {
  const member = new ShareMember(cluster, 'workers', { memberId: name, topic: name })
  try {
    await member.join()
    await member.openSession((await cluster.leaderOf(name)).port)
    await member.fetch(1)
  } finally {
    member.close()
  }
}

async function useTopicOnce(round) {
  const name = `churn-${round}`
  try {
    await admin.createTopics({ topics: [topicOf(name, 3)] })
    await writeTransaction(name, round)
    await Promise.all([readInGroup(name), fetchInShareGroup(name)])
  } finally {
    await until(`${name} is deleted`, async () => {
      const { responses } = await cluster.ask('deleteTopics', 5, { topicNames: [name], timeoutMs: 5_000 })
      return [0, 3].includes(responses[0].errorCode)
    })
  }
}

async function restartNode(round) {
  await sleep(restartEveryMs / 2)
  const node = cluster.node(2 + (round % 2))
  cluster.signal(node, round % 4 < 2 ? 'SIGKILL' : 'SIGTERM')
  await node.waitDown(60_000)
  await sleep(5_000)
  await node.restart()
}

const samples = []
let printed = 0
const medians = (part) =>
  Object.fromEntries(Object.keys(samples[0].figures).map((name) => [name, median(part.map((it) => it.figures[name]))]))
const between = (from, to) => samples.filter(({ progress }) => progress > from && progress <= to)
const listed = (figures) => Object.entries(figures).map(([name, figure]) => `${name} ${Number(figure.toFixed(1))}`)

async function sample() {
  const heap = options.collect ? await sampleHeap(lasting) : null
  const figures = {
    'resident MiB': lasting.rssMiB(),
    ...(heap && { 'live MiB': heap.objects / 2 ** 20 }),
    'open files': readdirSync(`/proc/${lasting.pid}/fd`).length,
    // All nodes, because a kill may leave files behind.
    ...diskUse(cluster.nodes.map(({ id }) => join(cluster.dataDir, `data-${id}`))),
  }
  const progress = 1 - (endsAt - performance.now()) / durationMs
  samples.push({ progress, figures })
  if (progress * 10 < printed + 1) return
  const part = between(printed / 10, 1)
  printed += 1
  process.stdout.write(`${(printed * durationMs) / 600_000} min: ${listed(medians(part)).join(', ')}\n`)
}

try {
  await admin.createTopics({
    topics: [
      topicOf('steady', 6, { 'retention.ms': 20_000, 'segment.ms': 2_000 }),
      topicOf('compacted', 2, { 'cleanup.policy': 'compact', 'segment.ms': 5_000, 'min.cleanable.dirty.ratio': 0.1 }),
    ],
  })
  const producer = createProducer({ idempotent: true })
  const consumer = kafka.consumer({ groupId: 'steady', maxWaitTimeInMs: 500 })
  await producer.connect()
  await consumer.subscribe({ topics: ['steady', 'compacted'] })
  await consumer.run({ eachBatch: async () => {} })
  const messages = Array.from({ length: 60 }, () => ({ value }))
  const results = await Promise.all([
    repeat('sends', 500, () => producer.send({ topic: 'steady', messages })),
    repeat('topics', cycleEveryMs, useTopicOnce),
    repeat('restarts', restartEveryMs, restartNode),
    repeat('samples', sampleEveryMs, sample),
  ])
  const [middle, last] = [medians(between(1 / 3, 2 / 3)), medians(between(2 / 3, 1))]
  const growing = Object.keys(last).filter((name) => last[name] > middle[name] * 1.05 + allowances[name])
  process.stdout.write(`${results.join('; ')}\nmiddle third: ${listed(middle).join(', ')}\nlast third: ${listed(last).join(', ')}\n`)
  process.stdout.write(growing.length === 0 ? 'All figures have levelled off.\n' : `Still growing: ${growing.join(', ')}.\n`)
  if (growing.length > 0) process.exitCode = 1
} finally {
  await cluster.stop()
}
process.exit()

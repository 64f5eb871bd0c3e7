// Compares odradek/client with the other Node clients, on one Odradek broker. bench/README.md describes the method.
//
//   node bench/node-clients.mjs [--rounds 3] [--window-ms 800] [--clients odradek,kafkajs] [--only produce,consume-100]
//                               [--call-size 500] [--concurrency 8] [--baseline DIRECTORY]
//
// --only selects cases by their prefix. A producer keeps --concurrency calls of --call-size records pending.
// --baseline adds the odradek/client of another built checkout, such as the last release.
// It needs a build, an idle machine and the clients of scripts/peers.mjs. The first run compiles an addon, which takes about a minute.
import { randomBytes } from 'node:crypto'
import { join, resolve } from 'node:path'
import { buildBatch } from '../test/rig/build.mjs'
import { startCluster, withoutFsync } from '../test/rig/cluster.mjs'
import { CommandProcess } from '../test/rig/command-process.mjs'
import { nodeClientProgram, optimizedConfluentPackage, without } from '../test/rig/peers.mjs'
import { createTopic } from '../test/rig/records.mjs'
import { comparisonOptions, inTurn, medianAndRange, rounded } from './comparison.mjs'
import { loadAverage, machine } from './machine.mjs'
import { median } from './results.mjs'

const titles = {
  odradek: 'odradek/client',
  kafkajs: 'kafkajs',
  platformatic: '@platformatic/kafka',
  confluent: '@confluentinc/kafka-javascript',
}
const cases = [
  { topic: 'produce-100', action: 'produce', title: 'Produce 100 B', recordBytes: 100 },
  { topic: 'produce-1k', action: 'produce', title: 'Produce 1 KiB', recordBytes: 1024 },
  { topic: 'consume-100', action: 'consume', title: 'Consume 100 B', recordBytes: 100, backlog: 1_800_000, batchSize: 500 },
  { topic: 'consume-1k', action: 'consume', title: 'Consume 1 KiB', recordBytes: 1024, backlog: 420_000, batchSize: 50 },
  {
    topic: 'consume-skewed',
    action: 'consume',
    title: 'Consume 1 KiB, 1 of 200 partitions',
    recordBytes: 1024,
    backlog: 300_000,
    batchSize: 10,
    partitions: 200,
    filled: 1,
  },
].map((it) => ({ partitions: 6, filled: 6, ...it }))
const properties = {
  ...withoutFsync,
  'offsets.topic.num.partitions': 1,
  'group.initial.rebalance.delay.ms': 0,
}

const defaults = {
  rounds: 3,
  'window-ms': 800,
  'call-size': 500,
  concurrency: 8,
  clients: Object.keys(titles).join(),
  only: '',
  baseline: '',
}
const values = comparisonOptions(defaults)
const { rounds, 'window-ms': windowMs, 'call-size': callSize, concurrency } = values
const names = values.clients.split(',')
if (!names.every((name) => name in titles)) throw new Error(`--clients must be among ${defaults.clients}`)
if (values.baseline !== '') names.push('baseline')
const selected = cases.filter(({ topic }) => values.only.split(',').some((prefix) => topic.startsWith(prefix)))
if (selected.length === 0) throw new Error(`--only must match one of ${cases.map(({ topic }) => topic).join()}`)
const missing = without('nodeClients', 'python')
if (missing !== false) throw new Error(`the benchmark ${missing}`)
const packages = {
  odradek: join(import.meta.dirname, '..'),
  baseline: resolve(values.baseline),
  confluent: names.includes('confluent') ? optimizedConfluentPackage() : '',
}

/** No library writes the backlog, so that none reads its own batch sizes. */
async function writeBacklog(cluster, benchCase) {
  const { topic, recordBytes, backlog, batchSize, filled } = benchCase
  const batch = Array.from({ length: batchSize }, (_, at) => ({ key: Buffer.from(`key-${at}`), value: randomBytes(recordBytes) }))
  const records = buildBatch({ timestamp: Date.now() }, batch)
  const partitionData = Array.from({ length: filled }, (_, index) => ({ index, records }))
  const body = { transactionalId: null, acks: 1, timeoutMs: 30_000, topicData: [{ name: topic, partitionData }] }
  for (let count = 0; count < backlog; count += filled * batchSize) await cluster.ask('produce', 9, body)
  const stored = await storedRecords(cluster, benchCase)
  if (stored !== backlog) throw new Error(`${topic} has ${stored} records instead of ${backlog}`)
}

async function storedRecords(cluster, { topic: name, partitions }) {
  const latest = Array.from({ length: partitions }, (_, partitionIndex) => ({ partitionIndex, timestamp: -1 }))
  const { topics } = await cluster.ask('listOffsets', 5, { replicaId: -1, topics: [{ name, partitions: latest }] })
  return topics[0].partitions.reduce((sum, { offset }) => sum + Number(offset), 0)
}

/** Returns each client's windows, without the warm-up. Every case has a new broker and new client processes. */
async function measure(benchCase) {
  const { topic, action, partitions } = benchCase
  const cluster = await startCluster({ kind: 'odradek', nodes: 1, security: 'plaintext', properties })
  const program = (name) => {
    const file = join(import.meta.dirname, 'node-clients', `${name === 'baseline' ? 'odradek' : name}.mjs`)
    return nodeClientProgram(file, cluster.bootstrap, packages[name] ?? '')
  }
  const clients = names.map((name) => ({ name, driver: new CommandProcess(program(name)), windows: [] }))
  try {
    await createTopic(cluster, topic, partitions)
    if (action === 'consume') await writeBacklog(cluster, benchCase)
    for (let round = 0; round <= rounds; round += 1) {
      for (const { name, driver, windows } of inTurn(clients, round)) {
        const before = await storedRecords(cluster, benchCase)
        const window = await driver.run(action, { ...benchCase, group: `${name}-${round}`, windowMs, callSize, concurrency })
        const stored = (await storedRecords(cluster, benchCase)) - before
        if (action === 'produce' && stored !== window.records)
          throw new Error(`${name} sent ${window.records} records, and stored ${stored}`)
        if (round > 0) windows.push(window)
      }
    }
    return clients
  } finally {
    await Promise.all(clients.map(({ driver }) => driver.kill()))
    await cluster.stop()
  }
}

console.log('| Case | Client | Records/s | CPU time per record | Peak RSS |\n| --- | --- | --- | --- | --- |')
for (const benchCase of selected) {
  for (const [at, { name, windows }] of (await measure(benchCase)).entries()) {
    const rates = windows.map(({ records, seconds }) => records / seconds)
    const cells = [
      at === 0 ? benchCase.title : '',
      titles[name] ?? 'odradek/client (baseline)',
      medianAndRange(rates),
      `${rounded(median(windows.map(({ records, cpuSeconds }) => (1e6 * cpuSeconds) / records)), 2)} µs`,
      `${Math.round(windows.at(-1).peakMiB)} MiB`,
    ]
    console.log(`| ${cells.join(' | ')} |`)
  }
}
const { processor, processors } = machine()
console.log(`\nMedians and ranges of ${rounds} rounds on ${processors} cores of ${processor}; load average ${loadAverage()}.`)

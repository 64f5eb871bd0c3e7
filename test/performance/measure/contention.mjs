// Checks that a busy machine or a busier broker is not mistaken for a fault: producers saturate three nodes while threads compete for the CPUs.
//   node test/performance/measure/contention.mjs [--minutes 10] [--hogs 2] [--uneven]
// Prints one line per round, then the elections and the log events of each fault detector. Exits with 1 if a detector has acted.
import { readFileSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import { generate } from '../../../bench/generator/generator.mjs'
import { Subject } from '../../../bench/subject.mjs'
import { million, producePlan, withTopic } from '../../../bench/workload-helpers.mjs'
import { optionsOf } from '../../../scripts/lib/options.mjs'

const detectorEvents = [
  'broker-degraded',
  'broker-isolated',
  'link-broken',
  'broker-excluded',
  'broker-hung',
  'controller-unreachable',
  'controller-takeover',
]
const full = { connections: 12, window: 8, batchBytes: 16_000, recordSize: 1024 }
const light = { batchBytes: 2000, recordSize: 1024, ratePerSecond: 100 }
const values = optionsOf({
  minutes: { type: 'string', default: '10' },
  hogs: { type: 'string', default: '2' },
  uneven: { type: 'boolean' },
})
const totalSeconds = Number(values.minutes) * 60
/** Each round deletes its topics, which bounds the disk space. */
const roundSeconds = Math.min(30, totalSeconds)
const subject = await Subject.start('odradek')
const hogs = Array.from({ length: Number(values.hogs) }, () => new Worker('for (;;);', { eval: true }))
const print = (line) => process.stdout.write(`${line}\n`)
const planOf = async (topic, settings) => ({ ...(await producePlan(subject, topic, settings, roundSeconds)), warmUpSeconds: 0 })

/** One broker leads all the busy partitions. It also has the only replica of a second topic, so it writes more than its followers. */
async function unevenLoads(topic, { id, port }) {
  const name = `${topic}-unreplicated`
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds: [id] }], configs: [] }]
  await subject.controllerCall('createTopics', 7, { topics, timeoutMs: 30_000 })
  await subject.waitServed(1, name)
  const busy = await planOf(topic, full)
  const plans = [
    { ...busy, leaders: busy.leaders.filter((it) => it.port === port) },
    await planOf(name, { ...full, connections: 2 }),
    await planOf(topic, light),
  ]
  // A demoted broker leads no replicated partition.
  const loads = await Promise.all(plans.filter((it) => it.leaders.length > 0).map((it) => generate(it)))
  await subject.remove(name)
  return loads
}

try {
  const { cluster } = subject
  const before = { epochs: await subject.epochs(), quorum: await cluster.quorum() }
  for (let round = 1; round <= totalSeconds / roundSeconds; round += 1) {
    const loads = await withTopic(subject, 6, async (topic) =>
      values.uneven ? unevenLoads(topic, cluster.nodes[round % cluster.nodes.length]) : [await generate(await planOf(topic, full))],
    )
    const rates = loads.map((it) => (it.bytes / million / it.seconds).toFixed(1)).join(' + ')
    print(`${round * roundSeconds} s: ${rates} MB/s, errors by code ${loads.map((it) => JSON.stringify(it.errors)).join(' ')}`)
  }
  print(`elections: ${(await subject.epochs()) - before.epochs}`)
  print(`controller elections: ${(await cluster.quorum()).leaderEpoch - before.quorum.leaderEpoch}`)
} finally {
  const lines = subject.cluster.nodes.flatMap(({ logFile }) => readFileSync(logFile, 'utf8').split('\n'))
  for (const event of ['broker-ready', 'broker-fenced', ...detectorEvents]) {
    const found = lines.filter((it) => it.includes(`(${event})`))
    print([`${event}: ${found.length}`, ...found].join('\n  '))
    if (found.length > 0 && detectorEvents.includes(event)) process.exitCode = 1
  }
  await Promise.all([subject.stop(), ...hogs.map((it) => it.terminate())])
}

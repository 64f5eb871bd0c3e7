// Measures the cost of flush.messages=1, with three replicas on one disk. Needs Linux, Java, cc, 40 GB and about 40 minutes.
//
//   node bench/durability.mjs [--only single,limited,java-durable,failover] [--seconds 60] [--rounds 3] [--warm-up 30] [--set KEY=VALUE]
//
//   single         durable writes against those without fsync, of Odradek and Kafka: 64 producers of single records, --partitions (200)
//   limited        those durable writes against Kafka's, if the three brokers together get --fsyncs (1000) a second
//   java-durable   like single: Java's producer with its defaults, 1 KiB records
//   failover       the longest time for which any of 1,000 partitions acknowledges nothing after a SIGKILL, with --fsyncs a second.
//                  Java's producer writes to each of them every 250 ms. Each round kills another broker.
//   java           default writes of that producer against Kafka's, 6 partitions. `npm run bench` warms Kafka up for longer.
//
// The sides of a comparison alternate. In rounds of a few seconds, default writes only fill the page cache.
// --set configures the brokers: odradek.log.journal.bytes=0 measures without the journal. --without-kafka leaves Kafka out.
import { readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { optionsOf } from '../scripts/lib/options.mjs'
import { buildOnce, runOrThrow } from '../test/rig/peers.mjs'
import { selectCases } from './cases.mjs'
import { longestPause } from './failover.mjs'
import { runJavaLoad, startPeer } from './java.mjs'
import { fileSystemOf, loadAverage, prefaultMemory } from './machine.mjs'
import { waitUntilQuiet } from './meter.mjs'
import { median } from './results.mjs'
import { Subject } from './subject.mjs'
import { workloads } from './workloads.mjs'

/** @typedef {{ system: string, isDurable: boolean }} Side */
/** @typedef {(subject: Subject, topic: string, seconds: number) => Promise<number>} Load returns records/s */
/** @typedef {{ sides: Side[], load: Load, partitions: number, fsyncsMax?: number }} Comparison */

const values = optionsOf({
  only: { type: 'string', default: 'single,limited,java-durable,failover' },
  seconds: { type: 'string', default: '60' },
  rounds: { type: 'string', default: '3' },
  'warm-up': { type: 'string', default: '30' },
  fsyncs: { type: 'string', default: '1000' },
  partitions: { type: 'string', default: '200' },
  'without-kafka': { type: 'boolean', default: false },
  set: { type: 'string', multiple: true, default: [] },
})
const [windowSeconds, rounds, warmUpSeconds, fsyncsLimit, manyPartitions] = ['seconds', 'rounds', 'warm-up', 'fsyncs', 'partitions'].map(
  (name) => {
    const value = Number(values[name])
    if (!Number.isInteger(value) || value < 1) throw new Error(`--${name} must be a positive integer`)
    return value
  },
)
const leadInSeconds = 0.5
const newTopicSeconds = 3
const quietWaitSeconds = 5
const print = (/** @type {string} */ text) => process.stdout.write(`${text}\n`)

/** @type {Map<string, Subject>} */
const subjects = new Map()
/** @type {ReturnType<typeof startPeer> | undefined} */
let peer

const limitFileOf = (/** @type {Subject} */ { cluster }) => join(cluster.dataDir, 'fsync-limit')
const fsyncsOf = (/** @type {Subject} */ subject) => Number(readFileSync(limitFileOf(subject)).readBigUInt64LE(8))
/** @param {Subject} subject @param {number} perSecond 0 for no limit */
const limitFsyncs = (subject, perSecond) => writeFileSync(limitFileOf(subject), BigUint64Array.of(BigInt(perSecond)), { flag: 'r+' })

/** @param {import('../test/rig/node.mjs').Node} node */
function prepare(node) {
  const source = join(import.meta.dirname, 'fsync-limit.c')
  const built = buildOnce('fsync-limit', [source], (out) =>
    runOrThrow('cc', ['-O2', '-shared', '-fPIC', '-o', join(out, 'limit.so'), source]),
  )
  const file = join(node.dataDir, 'fsync-limit')
  writeFileSync(file, new BigUint64Array(3))
  Object.assign(node.environment, { LD_PRELOAD: join(built, 'limit.so'), FSYNC_LIMIT_FILE: file })
}

/** @param {string} system */
async function subjectOf(system) {
  const overrides = Object.fromEntries(values.set.map((pair) => pair.split(/=(.*)/)))
  const subject = subjects.get(system) ?? (await Subject.start(system, { overrides, prepare }))
  subjects.set(system, subject)
  return subject
}

/** @type {Load} */
async function singleRecords(subject, filledTopic, seconds) {
  const [{ settings }] = selectCases(['single-200'])
  return (await workloads['record-rate']({ subject, filledTopic, settings, warmUpSeconds: leadInSeconds, seconds })).value
}

/** @type {Load} */
async function javaDefaults(subject, topic, seconds) {
  peer ??= startPeer()
  const job = { subject, peer, settings: { recordSize: 1024 }, warmUpSeconds: leadInSeconds, seconds }
  return (await runJavaLoad('timedProduce', topic, job)).records / seconds
}

const againstDefault = [
  { system: 'odradek', isDurable: true },
  { system: 'odradek', isDurable: false },
  { system: 'kafka', isDurable: false },
]
const settingsOf = (/** @type {boolean} */ isDurable) => (isDurable ? { 'flush.messages': 1 } : {})
const againstKafka = (/** @type {boolean} */ isDurable) => ['odradek', 'kafka'].map((system) => ({ system, isDurable }))
/** @type {Record<string, Comparison>} */
const comparisons = {
  single: { sides: againstDefault, load: singleRecords, partitions: manyPartitions },
  limited: { sides: againstKafka(true), load: singleRecords, partitions: manyPartitions, fsyncsMax: fsyncsLimit },
  'java-durable': { sides: againstDefault, load: javaDefaults, partitions: manyPartitions },
  java: { sides: againstKafka(false), load: javaDefaults, partitions: 6 },
}

/** @param {string} name @param {Comparison} comparison */
async function compare(name, { sides, load, partitions, fsyncsMax = 0 }) {
  if (load !== singleRecords) await prefaultMemory(1)
  const runs = []
  for (const { system, isDurable } of sides.filter((it) => it.system !== 'kafka' || !values['without-kafka'])) {
    const subject = await subjectOf(system)
    // The disk holds the data of one window at most, so each has a new topic. This one keeps the journals in between.
    const idleTopic = await subject.topic(1, undefined, settingsOf(isDurable))
    const newTopic = () => subject.topic(partitions, undefined, settingsOf(isDurable))
    const label = `${system}, ${isDurable ? 'durable' : 'without fsync'}`
    print(`  ${label}: warming up`)
    const topic = await newTopic()
    await load(subject, topic, warmUpSeconds)
    await remove(subject, topic)
    runs.push({ subject, idleTopic, newTopic, label, rates: /** @type {number[]} */ ([]) })
  }
  for (let round = 0; round < rounds; round++) {
    for (const { subject, newTopic, label, rates } of runs) {
      const topic = await newTopic()
      await load(subject, topic, newTopicSeconds)
      // Otherwise this window would pay for writing the previous window's data to disk.
      runOrThrow('sync', ['-f', subject.cluster.dataDir])
      limitFsyncs(subject, fsyncsMax)
      const [fsyncsBefore, startedAt] = [fsyncsOf(subject), performance.now()]
      const rate = await load(subject, topic, windowSeconds)
      const fsyncRate = (1000 * (fsyncsOf(subject) - fsyncsBefore)) / (performance.now() - startedAt)
      limitFsyncs(subject, 0)
      rates.push(rate)
      print(`  ${label}: ${Math.round(rate)} records/s, ${Math.round(fsyncRate)} fsyncs/s`)
      await remove(subject, topic)
    }
  }
  const [first, ...others] = runs.map(({ label, rates }) => ({ label, rate: median(rates) }))
  for (const { label, rate } of others)
    print(`${name}, against ${label}: ${Math.round(first.rate)} / ${Math.round(rate)} records/s = ${(first.rate / rate).toFixed(2)}`)
  for (const { subject, idleTopic } of runs) await subject.remove(idleTopic)
}

/** @param {Subject} subject @param {string} topic */
async function remove(subject, topic) {
  await subject.remove(topic)
  await waitUntilQuiet(subject.pids, quietWaitSeconds)
}

/** @param {Subject} subject @param {string} topic @param {number[]} partitions @param {import('../test/rig/node.mjs').Node} victim */
async function pauseAfterKill(subject, topic, partitions, victim) {
  const acknowledgedAt = partitions.map(() => /** @type {number[]} */ ([]))
  peer ??= startPeer()
  peer.on('acks', ({ acks }) => acks.forEach(([partition, , micros]) => acknowledgedAt[partition].push(micros / 1000)))
  await peer.run('loadStart', { bootstrap: subject.bootstrap, topic, partitions, intervalMs: 250 })
  await sleep(warmUpSeconds * 1000)
  limitFsyncs(subject, fsyncsLimit)
  const killedAt = Number(process.hrtime.bigint()) / 1e6
  victim.kill('SIGKILL')
  await sleep(8000)
  const { sent, acknowledged, errors } = await peer.run('loadStop')
  limitFsyncs(subject, 0)
  if (acknowledged < sent) throw new Error(`${sent - acknowledged} records were not acknowledged: ${JSON.stringify(errors)}`)
  return Math.max(...acknowledgedAt.map((times) => longestPause(times, killedAt)))
}

async function failover() {
  const subject = await subjectOf('odradek')
  const { cluster } = subject
  const partitions = Array.from({ length: 1000 }, (_, index) => index)
  for (const isDurable of [true, false]) {
    const pauses = []
    for (let round = 0; round < rounds; round++) {
      const topic = await subject.topic(partitions.length, undefined, settingsOf(isDurable))
      const victim = cluster.nodes[round % cluster.nodes.length]
      const role = victim === (await cluster.activeController()) ? 'the active controller' : 'a broker'
      const ms = await pauseAfterKill(subject, topic, partitions, victim)
      pauses.push(ms)
      print(`  killed ${role}: ${Math.round(ms)} ms`)
      await victim.waitDown()
      await victim.restart()
      await cluster.waitInSync(topic)
      await remove(subject, topic)
    }
    print(`failover, ${isDurable ? 'durable' : 'without fsync'}: ${Math.round(median(pauses))} ms`)
  }
}

const names = values.only.split(',')
const known = [...Object.keys(comparisons), 'failover']
if (!names.every((name) => known.includes(name))) throw new Error(`--only takes ${known.join(', ')}`)
if (fileSystemOf(tmpdir()) === 'tmpfs') throw new Error(`an fsync in ${tmpdir()} does nothing. Set TMPDIR to a directory on a disk.`)
print(`Node ${process.version}, load average ${loadAverage()}`)
try {
  for (const name of names) await (name === 'failover' ? failover() : compare(name, comparisons[name]))
} finally {
  await Promise.all([peer?.kill(), ...[...subjects.values()].map((subject) => subject.stop())])
}

// Measures the write latency of a quiet application while the brokers do background work, and the duration of that work.
//
//   node bench/neighbours.mjs [--systems odradek,kafka,../other/dist] [--only compaction,create] [--rounds 3] [--warm-up-rounds 1]
//
// The application sends one record to each of three partitions every 20 ms with acks=all, and never waits for a response first.
// A window lasts until the work has ended, and at least 10 s. The table has the medians and ranges of the rounds.
// "other CPU" is the part of a core that went to other processes, the kernel's writeback, and a virtual machine's host.
//
//   idle                 no other work
//   compaction           900,000 records of 150 bytes, with 510,000 keys, become due for compaction on each broker
//   compaction-alone     the same without the application
//   compaction-loaded    the same beside a producer of 2 KB batches that saturates the brokers
//   create, delete       a topic with 500 partitions; the work ends when every replica's directory has appeared or is renamed
//
// The systems run one after the other. Each first takes a mixed load until its JIT compilers are quiet, and then the warm-up rounds.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { optionsOf } from '../scripts/lib/options.mjs'
import { buildBatch } from '../test/rig/build.mjs'
import { until } from '../test/rig/processes.mjs'
import { ask } from '../test/rig/wire.mjs'
import { open } from './generator/connection.mjs'
import { letterBytes, PreparedPartition } from './generator/frames.mjs'
import { ProduceConnection, ProduceStats } from './generator/produce.mjs'
import { waitForMemoryReturn } from './machine.mjs'
import { BackgroundCpu, compilerSeconds, waitUntilQuiet } from './meter.mjs'
import { median } from './results.mjs'
import { Subject } from './subject.mjs'
import { compilerCoresMax } from './warm-up.mjs'
import { requireNoErrors } from './workload-helpers.mjs'
import { mixedLoad } from './workloads.mjs'

const windowMsMin = 10_000
const waiting = { timeoutMs: 300_000, everyMs: 200 }
const widePartitions = 500
const table = { batches: 60, recordsPerBatch: 5_000, keys: 170_000, value: letterBytes(135, 1) }
const quiet = { everyMs: 20, window: 1_000, batchBytes: 200 }
const saturating = { everyMs: 0, window: 50, batchBytes: 2_000 }
const warmUp = { seconds: 15, periodsMax: 20 }
const now = () => performance.now()

/** Returns a function that stops the producer, and resolves with its latencies. */
async function startProducer(subject, topic, { everyMs, window, batchBytes }) {
  const stats = new ProduceStats(everyMs > 0)
  const leaders = await subject.leaders(topic)
  const schedule = { firstDueAt: now() + 100, everyMs }
  const loops = []
  let failure
  for (const { partition, port } of leaders) {
    const partitions = [new PreparedPartition(topic, partition, { batchBytes, recordSize: 100, codec: 'none' })]
    const loop = new ProduceConnection({ topic, partitions, window, schedule, stats, now })
    loop.socket = await open(port, { receiveBytes: 16_384, onFrame: (frame) => loop.onFrame(frame), onEnd: (error) => (failure = error) })
    loops.push(loop)
  }
  let timer
  const pump = () => {
    for (const loop of loops) loop.pump()
    if (everyMs > 0) timer = setTimeout(pump, Math.max(1, Math.ceil(loops[0].dueAt - now())))
  }
  pump()
  await sleep(500)
  stats.fromMs = now()
  return async () => {
    stats.untilMs = now()
    if (everyMs === 0) for (const loop of loops) loop.stop()
    await until('the last responses arrive', () => failure !== undefined || loops.every((it) => it.isDone), waiting)
    clearTimeout(timer)
    if (failure !== undefined) throw failure
    for (const loop of loops) loop.socket.destroy()
    return requireNoErrors(stats).latency.summary()
  }
}

async function fillTable(subject, topic) {
  const leaders = await subject.leaders(topic)
  for (let batch = 0; batch < table.batches; batch += 1) {
    const recordAt = (_, index) => ({ key: Buffer.from(`key-${(batch * table.recordsPerBatch + index) % table.keys}`), value: table.value })
    const records = buildBatch({ timestamp: Date.now(), codec: 'none' }, Array.from({ length: table.recordsPerBatch }, recordAt))
    for (const { partition, port } of leaders) {
      const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }]
      const { responses } = await ask(port, 'produce', 7, { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData }, 30_000)
      const { errorCode } = responses[0].partitionResponses[0]
      if (errorCode !== 0) throw new Error(`filling ${topic} failed with error ${errorCode}`)
    }
  }
}

function cleanedIn(directory, topic) {
  const path = join(directory, 'cleaner-offset-checkpoint')
  return existsSync(path) ? (readFileSync(path, 'utf8').match(new RegExp(`^${topic} \\d+ [1-9]`, 'gm'))?.length ?? 0) : 0
}

function replicasIn(directory, topic) {
  return readdirSync(directory).filter((name) => name.startsWith(`${topic}-`) && !name.includes('.')).length
}

const compaction = {
  prepare: async (subject, topic) => fillTable(subject, await subject.topic(3, topic, { 'segment.bytes': 8 << 20 })),
  start: (subject, topic) => subject.configure(topic, { 'cleanup.policy': 'compact' }),
  isDone: (directory, topic) => cleanedIn(directory, topic) === 3,
  leavesTopic: true,
}
const cases = {
  idle: { producer: quiet },
  compaction: { ...compaction, producer: quiet },
  'compaction-alone': compaction,
  'compaction-loaded': { ...compaction, producer: saturating },
  create: {
    producer: quiet,
    start: (subject, topic) => subject.create(widePartitions, topic),
    isDone: (directory, topic) => replicasIn(directory, topic) === widePartitions,
    leavesTopic: true,
  },
  delete: {
    producer: quiet,
    prepare: (subject, topic) => subject.topic(widePartitions, topic),
    start: (subject, topic) => subject.remove(topic),
    isDone: (directory, topic) => replicasIn(directory, topic) === 0,
  },
}

async function measure(subject, { producer, prepare, start, isDone, leavesTopic }) {
  const written = await subject.topic(3)
  const topic = `beside-${written}`
  await prepare?.(subject, topic)
  await waitUntilQuiet(subject.pids, 25)
  const stop = producer && (await startProducer(subject, written, producer))
  const background = new BackgroundCpu(() => subject.pids)
  const startedAt = now()
  await start?.(subject, topic)
  await until('the work ends', () => subject.directories.every((it) => isDone?.(it, topic) ?? true), waiting)
  const workMs = now() - startedAt
  if (producer === quiet) await sleep(Math.max(0, windowMsMin - workMs))
  const latency = await stop?.()
  const otherCores = background.cores()
  await subject.remove(written)
  if (leavesTopic) await subject.remove(topic)
  if (producer === saturating) await waitForMemoryReturn()
  await until('the files are erased', () => subject.directories.every((it) => !readdirSync(it).join().includes(topic)), waiting)
  return {
    ...(producer === quiet && { 'p50, ms': latency.p50, 'p99, ms': latency.p99, 'max, ms': latency.max }),
    ...(start && { 'work, s': workMs / 1000 }),
    'other CPU, %': 100 * otherCores,
  }
}

async function warm(subject) {
  for (let period = 0; period < warmUp.periodsMax; period += 1) {
    const before = compilerSeconds(subject.pids)
    await mixedLoad(subject, undefined, warmUp.seconds)
    if (compilerSeconds(subject.pids) - before <= compilerCoresMax * warmUp.seconds) return
  }
  console.log(`${subject.system}: the warm-up reached its limit`)
}

function summaryOf(rounds) {
  const text = (all) => median(all).toFixed(1) + (all.length > 1 ? ` (${Math.min(...all).toFixed(1)}–${Math.max(...all).toFixed(1)})` : '')
  return Object.fromEntries(Object.keys(rounds[0]).map((figure) => [figure, text(rounds.map((it) => it[figure]))]))
}

const values = optionsOf({
  systems: { type: 'string', default: 'odradek,kafka' },
  only: { type: 'string', default: Object.keys(cases).join() },
  rounds: { type: 'string', default: '3' },
  'warm-up-rounds': { type: 'string', default: '1' },
})
const names = values.only.split(',')
if (!names.every((it) => Object.hasOwn(cases, it))) throw new Error(`--only takes ${Object.keys(cases).join(', ')}`)
if (!/^[1-9]\d*$/.test(values.rounds) || !/^\d+$/.test(values['warm-up-rounds'])) throw new Error('the rounds must be whole numbers')
const rows = {}
for (const system of values.systems.split(',')) {
  // Keeping a deleted topic costs fsyncs, which belong in its window.
  const subject = await Subject.start(system, { overrides: { 'odradek.deleted.topic.retention.ms': 3_000 } })
  try {
    await warm(subject)
    await waitForMemoryReturn()
    subject.deletePauseMs = 0
    for (let round = -Number(values['warm-up-rounds']); round < Number(values.rounds); round += 1) {
      for (const name of names) {
        const figures = await measure(subject, cases[name])
        console.log(`${system}, ${round < 0 ? 'warm-up' : `round ${round + 1}`}, ${name}: ${JSON.stringify(summaryOf([figures]))}`)
        if (round >= 0) (rows[`${name}, ${system}`] ??= []).push(figures)
      }
    }
  } catch (error) {
    console.error(subject.cluster.logTails())
    throw error
  } finally {
    await subject.stop()
  }
}
console.table(
  Object.fromEntries(
    Object.keys(rows)
      .sort()
      .map((name) => [name, summaryOf(rows[name])]),
  ),
)

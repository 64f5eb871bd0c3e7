// Checks memory and stability under overload: 500 connections each keep as many requests in flight as a broker accepts. Some workloads
// produce; others fetch and read the responses slowly or not at all.
//   node test/performance/measure/pressure.mjs [--seconds 15] [--only read]      --only selects workloads by substring
// Prints one line per workload: each node's peak resident memory in the first and second half of the run, and the number of elections.
import { createConnection } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { fetchFrame } from '../../../bench/generator/frames.mjs'
import { generate } from '../../../bench/generator/generator.mjs'
import { Subject } from '../../../bench/subject.mjs'
import { fill, limits, million, producePlan, withTopic } from '../../../bench/workload-helpers.mjs'
import { optionsOf } from '../../../scripts/lib/options.mjs'

const connections = 500
const window = 32
const everyMs = 100
const values = optionsOf({ seconds: { type: 'string', default: '15' }, only: { type: 'string', default: '' } })
const seconds = Number(values.seconds)
const subject = await Subject.start('odradek')

/** The peak resident memory of each node, in each half of the run. */
async function peakResident() {
  const halves = []
  while (halves.length < 2) {
    let most = subject.cluster.nodes.map(() => 0)
    for (const until = performance.now() + seconds * 500; performance.now() < until; await sleep(everyMs))
      most = subject.cluster.nodes.map((node, index) => Math.max(most[index], node.rssMiB()))
    halves.push(most.map(Math.round).join(', '))
  }
  return `${halves.join(', then ')} MiB`
}

/** @param {string} topic @param {number} batchBytes */
async function write(topic, batchBytes) {
  const plan = await producePlan(subject, topic, { connections, window, batchBytes, recordSize: 1024 }, seconds)
  const [memory, load] = await Promise.all([peakResident(), generate({ ...plan, warmUpSeconds: 0 })])
  return `${memory}; ${Math.round(load.bytes / million / load.seconds)} MB/s, errors by code ${JSON.stringify(load.errors)}`
}

/** @param {string} topic @param {number} readBytes bytes that each connection reads at a time */
async function read(topic, readBytes) {
  await fill(topic, { subject, settings: { batchBytes: 900_000, recordSize: 1024 } }, 300 * million)
  const leaders = await subject.leaders(topic)
  const sockets = Array.from({ length: connections }, (_, index) => {
    const { port, partition } = leaders[index % leaders.length]
    const { frame } = fetchFrame(topic, [partition], limits)
    const socket = createConnection({ host: '127.0.0.1', port }).on('error', () => {})
    socket.write(Buffer.concat(Array.from({ length: window }, () => frame)))
    return socket
  })
  const reading = setInterval(() => sockets.forEach((socket) => socket.read(readBytes)), everyMs)
  const memory = await peakResident()
  clearInterval(reading)
  for (const socket of sockets) socket.destroy()
  return memory
}

/** @type {Record<string, (topic: string) => Promise<string>>} */
const workloads = {
  'write single records': (topic) => write(topic, 1_200),
  'write batches of 16 KB': (topic) => write(topic, 16_000),
  'write batches of 128 KB': (topic) => write(topic, 128_000),
  'write batches of 900 KB': (topic) => write(topic, 900_000),
  'read nothing': (topic) => read(topic, 0),
  'read slowly': (topic) => read(topic, 16_384),
}

try {
  for (const [name, workload] of Object.entries(workloads).filter(([it]) => it.includes(values.only))) {
    process.stdout.write(`${connections} connections ${name}: `)
    const before = await subject.epochs()
    const seen = await withTopic(subject, 6, workload)
    const elections = (await subject.epochs()) - before
    process.stdout.write(`${seen}; ${elections} elections\n`)
    if (elections > 0) process.stdout.write(`${subject.cluster.logTails()}\n`)
  }
} finally {
  await subject.stop()
}

// Whether a crowd makes a cluster grow or stumble: 500 connections keep as many requests on their way as a broker takes of each. First they write, then they ask for what was
// written and read nothing of it, or a little now and then.
//   node test/measure/pressure.mjs [--seconds 15] [--only read]      (crowds in whose name that stands)
// For each crowd a line: the most resident memory of each node in the first half of its time and in the second, and whether leaders or the controller have changed.
import { createConnection } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { fetchFrame } from '../../bench/generator/frames.mjs'
import { generate } from '../../bench/generator/generator.mjs'
import { Subject } from '../../bench/subject.mjs'
import { fill, limits, million, producePlan, withTopic } from '../../bench/work.mjs'
import { optionsOf } from '../../scripts/options.mjs'

const connections = 500
const window = 32
const everyMs = 100
const values = optionsOf({ seconds: { type: 'string', default: '15' }, only: { type: 'string', default: '' } })
const seconds = Number(values.seconds)
const subject = await Subject.start('odradek')

/** Of each node, in each half of the time. */
async function mostResident() {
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
  const [memory, load] = await Promise.all([mostResident(), generate({ ...plan, warmUpSeconds: 0 })])
  return `${memory}; ${Math.round(load.bytes / million / load.seconds)} MB/s, errors by code ${JSON.stringify(load.errors)}`
}

/** @param {string} topic @param {number} sipBytes what each reads at a time */
async function read(topic, sipBytes) {
  await fill(topic, { subject, settings: { batchBytes: 900_000, recordSize: 1024 } }, 300 * million)
  const led = await subject.led(topic)
  const sockets = Array.from({ length: connections }, (_, index) => {
    const { port, partition } = led[index % led.length]
    const { frame } = fetchFrame(topic, [partition], limits)
    const socket = createConnection({ host: '127.0.0.1', port }).on('error', () => {})
    socket.write(Buffer.concat(Array.from({ length: window }, () => frame)))
    return socket
  })
  const sipping = setInterval(() => sockets.forEach((socket) => socket.read(sipBytes)), everyMs)
  const memory = await mostResident()
  clearInterval(sipping)
  for (const socket of sockets) socket.destroy()
  return memory
}

/** @type {Record<string, (topic: string) => Promise<string>>} */
const crowds = {
  'write single records': (topic) => write(topic, 1_200),
  'write batches of 16 KB': (topic) => write(topic, 16_000),
  'write batches of 128 KB': (topic) => write(topic, 128_000),
  'write batches of 900 KB': (topic) => write(topic, 900_000),
  'read nothing': (topic) => read(topic, 0),
  'read slowly': (topic) => read(topic, 16_384),
}

try {
  for (const [name, crowd] of Object.entries(crowds).filter(([it]) => it.includes(values.only))) {
    process.stdout.write(`${connections} connections ${name}: `)
    const before = await subject.epochs()
    const seen = await withTopic(subject, 6, crowd)
    const elections = (await subject.epochs()) - before
    process.stdout.write(`${seen}; ${elections} elections\n`)
    if (elections > 0) process.stdout.write(`${subject.cluster.logTails()}\n`)
  }
} finally {
  await subject.stop()
}

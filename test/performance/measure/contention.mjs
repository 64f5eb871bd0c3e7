// Checks that a busy machine is not mistaken for a fault: producers saturate three nodes while threads compete for the CPUs.
//   node test/performance/measure/contention.mjs [--minutes 10] [--hogs 2]
// The rounds alternate between an even load and one that a single broker leads.
// Prints one line per round, then the elections and the log events of each fault detector. Exits with 1 if a detector has acted.
import { readFileSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import { generate } from '../../../bench/generator/generator.mjs'
import { Subject } from '../../../bench/subject.mjs'
import { million, producePlan, withTopic } from '../../../bench/workload-helpers.mjs'
import { optionsOf } from '../../../scripts/options.mjs'

const detectorEvents = [
  'broker-isolated',
  'link-broken',
  'broker-excluded',
  'broker-degraded',
  'broker-hung',
  'controller-unreachable',
  'controller-takeover',
]
/** Each round deletes its topic, which bounds the disk space. */
const roundSeconds = 30
const settings = { connections: 12, window: 8, batchBytes: 16_000, recordSize: 1024 }
const values = optionsOf({ minutes: { type: 'string', default: '10' }, hogs: { type: 'string', default: '2' } })
const subject = await Subject.start('odradek')
const hogs = Array.from({ length: Number(values.hogs) }, () => new Worker('for (;;);', { eval: true }))

try {
  const before = await subject.epochs()
  for (let seconds = roundSeconds; seconds <= Number(values.minutes) * 60; seconds += roundSeconds) {
    const load = await withTopic(subject, (seconds / roundSeconds) % 2 === 0 ? 6 : 1, async (topic) =>
      generate({ ...(await producePlan(subject, topic, settings, roundSeconds)), warmUpSeconds: 0 }),
    )
    process.stdout.write(
      `${seconds} s: ${Math.round(load.bytes / million / load.seconds)} MB/s, errors by code ${JSON.stringify(load.errors)}\n`,
    )
  }
  const logs = subject.cluster.nodes.map(({ logFile }) => readFileSync(logFile, 'utf8')).join('')
  process.stdout.write(`elections: ${(await subject.epochs()) - before}\n`)
  for (const event of ['broker-ready', 'broker-fenced', ...detectorEvents])
    process.stdout.write(`${event}: ${logs.split(event).length - 1}\n`)
  if (detectorEvents.some((event) => logs.includes(event))) process.exitCode = 1
} finally {
  await Promise.all([subject.stop(), ...hogs.map((it) => it.terminate())])
}

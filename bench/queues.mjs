// Compares a queue of Odradek with BullMQ on Redis. bench/README.md describes the method.
//
//   node bench/queues.mjs [--rounds 3] [--window-ms 2000] [--concurrency 100] [--job-bytes 100]
//                         [--systems odradek-3,odradek-1,bullmq,bullmq-fsync]
//
// It needs a build, an idle machine and redis-server. The first run installs BullMQ in the cache of test peers.
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cliFor } from '../test/rig/cli.mjs'
import { startCluster } from '../test/rig/cluster.mjs'
import { CommandProcess } from '../test/rig/command-process.mjs'
import { bullmqDirectory, missingTool } from '../test/rig/peers.mjs'
import { freePorts, spawnBound, temporaryDirectory, until } from '../test/rig/processes.mjs'
import { comparisonOptions, inTurn, medianAndRange, rounded } from './comparison.mjs'
import { Histogram } from './generator/histogram.mjs'
import { fileSystemOf, loadAverage, machine } from './machine.mjs'

/** @type {(() => unknown)[]} */
const stops = []

function startDriver(name, ...args) {
  const driver = new CommandProcess([process.execPath, join(import.meta.dirname, 'queues', `${name}.mjs`), ...args])
  stops.unshift(() => driver.kill())
  return driver
}

async function startOdradek(nodes) {
  const cluster = await startCluster({ kind: 'odradek', nodes, security: 'plaintext' })
  stops.push(() => cluster.stop())
  await cliFor(cluster.bootstrap).ok('queue create jobs')
  return startDriver('odradek', cluster.bootstrap)
}

/** Debian's configuration file does not change Redis's persistence, so the server runs without it. */
async function startBullmq(...flags) {
  const missing = missingTool('redis')
  if (missing !== undefined) throw new Error(`the benchmark ${missing}`)
  const port = String((await freePorts(1))[0])
  const argv = ['redis-server', '--bind', '127.0.0.1', '--port', port, '--dir', temporaryDirectory('redis'), ...flags]
  const server = spawnBound(argv, { stdio: ['ignore', 'pipe', 'inherit'] })
  stops.push(() => server.kill('SIGKILL'))
  let log = ''
  server.stdout.on('data', (chunk) => (log += chunk))
  await until('Redis has started', () => log.includes('Ready to accept connections') || server.exitCode !== null)
  if (server.exitCode !== null) throw new Error(`Redis did not start:\n${log}`)
  return startDriver('bullmq', port, bullmqDirectory())
}

const systems = {
  'odradek-3': { title: 'Odradek, three replicas', survives: 'the loss of a host', start: () => startOdradek(3) },
  'odradek-1': { title: 'Odradek, one replica', survives: 'a crash of the process', start: () => startOdradek(1) },
  bullmq: { title: "BullMQ, Redis with Debian's defaults", survives: 'a crash only after the next snapshot', start: () => startBullmq() },
  'bullmq-fsync': {
    title: 'BullMQ, Redis with `appendfsync always`',
    survives: 'a power loss, but not a lost disk',
    start: () => startBullmq('--appendonly', 'yes', '--appendfsync', 'always'),
  },
}

const defaults = { rounds: 3, 'window-ms': 2000, concurrency: 100, 'job-bytes': 100, systems: Object.keys(systems).join() }
const values = comparisonOptions(defaults)
const { rounds, 'window-ms': windowMs, concurrency, 'job-bytes': jobBytes } = values
const names = values.systems.split(',')
if (!names.every((name) => name in systems)) throw new Error(`--systems must be among ${defaults.systems}`)

const subjects = []
try {
  for (const name of names) {
    const driver = await systems[name].start()
    await driver.run('start', { concurrency, jobBytes })
    subjects.push({ ...systems[name], driver, rates: [], latencies: new Histogram() })
  }
  // Round 0 is the warm-up.
  for (let round = 0; round <= rounds; round += 1) {
    for (const { driver, rates, latencies } of inTurn(subjects, round)) {
      const rate = await driver.run('throughput', { windowMs })
      const histogram = await driver.run('latency', { windowMs: 0.75 * windowMs })
      if (round === 0) continue
      rates.push(rate)
      latencies.merge(Histogram.fromJSON(histogram))
    }
  }
} finally {
  for (const stop of stops) await stop()
}

console.log('| System | A confirmed job survives | Jobs/s | Send to start, p50 | p99 |\n| --- | --- | --- | --- | --- |')
for (const { title, survives, rates, latencies } of subjects) {
  const { p50, p99 } = latencies.summary()
  console.log(`| ${title} | ${survives} | ${medianAndRange(rates)} | ${rounded(p50, 2)} ms | ${rounded(p99, 2)} ms |`)
}
const { processor, processors } = machine()
console.log(`\nMedians and ranges of ${rounds} rounds with ${concurrency} handlers, on Node ${process.versions.node}.`)
console.log(`${processors} cores of ${processor}; data on ${fileSystemOf(tmpdir())}; load average ${loadAverage()}.`)

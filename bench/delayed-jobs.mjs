// Compares the delayed jobs of Odradek with those of BullMQ on Redis. bench/README.md describes the method.
//
//   node bench/delayed-jobs.mjs [--jobs 1000000] [--min-delay-ms 20000] [--max-delay-ms 140000] [--concurrency 100] [--job-bytes 100]
//                               [--systems odradek-1,bullmq]
//
// It needs Linux, a build, an idle machine and redis-server. It takes the same systems as queues.mjs.
import { readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { comparisonOptions, rounded } from './comparison.mjs'
import { Histogram } from './generator/histogram.mjs'
import { fileSystemOf, loadAverage, machine } from './machine.mjs'
import { numberIn, usageOf } from './meter.mjs'
import { stopSystems, systemsOf } from './queues/systems.mjs'

const values = comparisonOptions({
  jobs: 1_000_000,
  'min-delay-ms': 20_000,
  'max-delay-ms': 140_000,
  concurrency: 100,
  'job-bytes': 100,
  systems: 'odradek-1,bullmq',
})
const { jobs, 'min-delay-ms': delayMsMin, 'max-delay-ms': delayMsMax, concurrency, 'job-bytes': jobBytes } = values
if (delayMsMin > delayMsMax) throw new Error('--min-delay-ms must not exceed --max-delay-ms')
const systems = systemsOf(values.systems)
for (const { title, hasDelays } of systems) if (!hasDelays) throw new Error(`${title} cannot delay jobs`)

const sum = (pids, measure) => pids.reduce((total, pid) => total + measure(pid), 0)
const peakMiB = (pid) => numberIn(readFileSync(`/proc/${pid}/status`, 'utf8'), 'VmHWM') / 1024
const cpuSeconds = (pid) => usageOf(pid).cpuSeconds
const printRow = (cells) => console.log(`| ${cells.join(' | ')} |`)

const columns = [
  'System',
  'Sent/s',
  'Stored at once',
  'Early',
  'Lateness, p50',
  'p99',
  'Maximum',
  'Server memory, start',
  'Peak',
  'CPU, servers',
  'Client',
]
printRow(columns)
printRow(columns.map(() => '---'))
for (const { title, start } of systems) {
  try {
    const { driver, serverPids } = await start()
    driver.child.stderr.pipe(process.stderr)
    await driver.run('start', { concurrency, jobBytes })
    const startMiB = sum(serverPids, peakMiB)
    const { rate, storedMax, early, lateness } = await driver.run('delayed', { jobs, delayMsMin, delayMsMax })
    const { p50, p99, max } = Histogram.fromJSON(lateness).summary()
    printRow([
      title,
      ...[rate, storedMax, early].map((it) => rounded(it)),
      ...[p50, p99, max].map((it) => `${rounded(it, 2)} ms`),
      ...[startMiB, sum(serverPids, peakMiB)].map((it) => `${rounded(it)} MiB`),
      ...[serverPids, [driver.child.pid]].map((it) => `${rounded(sum(it, cpuSeconds))} s`),
    ])
  } finally {
    await stopSystems()
  }
}
const { processor, processors } = machine()
console.log(
  `\n${jobs} jobs with delays from ${delayMsMin} to ${delayMsMax} ms, and ${concurrency} handlers, on Node ${process.versions.node}.`,
)
console.log(`${processors} cores of ${processor}; data on ${fileSystemOf(tmpdir())}; load average ${loadAverage()}.`)

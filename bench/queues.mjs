// Compares a queue of Odradek with BullMQ on Redis. bench/README.md describes the method.
//
//   node bench/queues.mjs [--rounds 3] [--window-ms 2000] [--concurrency 100] [--job-bytes 100]
//                         [--systems odradek-3,odradek-1,bullmq,bullmq-fsync]
//
// A system such as odradek-3@0.5.0 runs that release's brokers and client, built from the git history.
// It needs a build, an idle machine and redis-server. The first run installs BullMQ in the cache of test peers.
import { tmpdir } from 'node:os'
import { comparisonOptions, inTurn, medianAndRange, rounded } from './comparison.mjs'
import { Histogram } from './generator/histogram.mjs'
import { fileSystemOf, loadAverage, machine } from './machine.mjs'
import { stopSystems, systems, systemsOf } from './queues/systems.mjs'

const defaults = { rounds: 3, 'window-ms': 2000, concurrency: 100, 'job-bytes': 100, systems: Object.keys(systems).join() }
const values = comparisonOptions(defaults)
const { rounds, 'window-ms': windowMs, concurrency, 'job-bytes': jobBytes } = values
const latencyWindowMs = 0.75 * windowMs
const delayMsMax = Math.min(windowMs, 2000)

const subjects = []
try {
  for (const system of systemsOf(values.systems)) {
    const { driver } = await system.start()
    await driver.run('start', { concurrency, jobBytes })
    subjects.push({ ...system, driver, rates: [], latencies: new Histogram(), alone: new Histogram(), beside: new Histogram() })
  }
  // Round 0 is the warm-up.
  for (let round = 0; round <= rounds; round += 1) {
    for (const { driver, rates, latencies } of inTurn(subjects, round)) {
      const rate = await driver.run('throughput', { windowMs })
      const histogram = await driver.run('latency', { windowMs: latencyWindowMs })
      if (round === 0) continue
      rates.push(rate)
      latencies.merge(Histogram.fromJSON(histogram))
    }
  }
  // These rounds come last, because the first delayed job gives the queue a timer topic.
  for (let round = 0; round <= rounds; round += 1) {
    for (const { driver, alone, beside } of inTurn(subjects, round).filter((it) => it.hasDelays)) {
      for (const latencies of inTurn([beside, alone], round)) {
        const histogram = await driver.run('latency', { windowMs: latencyWindowMs, delayMsMax: latencies === beside ? delayMsMax : 0 })
        if (round > 0) latencies.merge(Histogram.fromJSON(histogram))
      }
    }
  }
} finally {
  await stopSystems()
}

console.log('| System | A confirmed job survives | Jobs/s | Send to start, p50 | p99 |\n| --- | --- | --- | --- | --- |')
for (const { title, survives, rates, latencies } of subjects) {
  const { p50, p99 } = latencies.summary()
  console.log(`| ${title} | ${survives} | ${medianAndRange(rates)} | ${rounded(p50, 2)} ms | ${rounded(p99, 2)} ms |`)
}
console.log('\n| System | Ordinary jobs alone, p99 | Beside ten delayed jobs a second | Ratio |\n| --- | --- | --- | --- |')
for (const { title, alone, beside } of subjects.filter((it) => it.hasDelays)) {
  const [aloneMs, besideMs] = [alone, beside].map((it) => it.summary().p99)
  console.log(`| ${title} | ${rounded(aloneMs, 2)} ms | ${rounded(besideMs, 2)} ms | ${(besideMs / aloneMs).toFixed(2)} |`)
}
const { processor, processors } = machine()
console.log(`\nMedians and ranges of ${rounds} rounds with ${concurrency} handlers, on Node ${process.versions.node}.`)
console.log(`${processors} cores of ${processor}; data on ${fileSystemOf(tmpdir())}; load average ${loadAverage()}.`)

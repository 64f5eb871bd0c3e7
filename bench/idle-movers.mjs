// Measures what the movers of delayed jobs cost a broker: idle, and while one queue gets ten delayed jobs a second. bench/README.md
// describes the method.
//
//   node bench/idle-movers.mjs [--queues 50] [--window-ms 20000] [--dist dist]
//
// It needs Linux and a build. `--dist` runs the broker from another build.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectAdmin } from 'odradek'
import { connect } from 'odradek/client'
import { startCluster } from '../test/rig/cluster.mjs'
import { addBuild } from '../test/rig/node.mjs'
import { comparisonOptions, rounded } from './comparison.mjs'
import { loadAverage, machine } from './machine.mjs'
import { usageOf } from './meter.mjs'

const { queues, 'window-ms': windowMs, dist } = comparisonOptions({ queues: 50, 'window-ms': 20_000, dist: 'dist' })
const startMsMax = 300_000
const settleMs = 15_000
const jobIntervalMs = 100
const jobDelayMs = 1_000

const properties = { 'transaction.state.log.replication.factor': 1, 'transaction.state.log.min.isr': 1 }
const cluster = await startCluster({ kind: addBuild(dist), nodes: 1, security: 'plaintext', properties })
const [node] = cluster.nodes

async function measure(load) {
  await sleep(settleMs)
  const before = usageOf(node.pid).cpuSeconds
  await sleep(windowMs)
  const share = (usageOf(node.pid).cpuSeconds - before) / (windowMs / 1000)
  console.log(`| ${queues} | ${load} | ${rounded(100 * share, 3)}% |`)
}

try {
  const admin = await connectAdmin({ bootstrapServers: cluster.bootstrap })
  for (let at = 0; at < queues; at += 1) {
    const { timerTopic } = await admin.createQueue(`jobs-${at}`, { jobDelays: true })
    assert.notEqual(timerTopic, null, 'the queue has no timer topic, and therefore no mover')
  }
  await admin.close()
  const client = await connect({ bootstrapServers: cluster.bootstrap, timeoutMs: startMsMax, sendTimeoutMs: startMsMax })
  // The broker creates the logs in order, so this waits for all of them.
  await client.send(`jobs-${queues - 1}`, { value: 'job' })
  console.log("| Movers | Delayed jobs/s | Broker's CPU, share of one core |")
  console.log('| --- | --- | --- |')
  await measure(0)

  const sends = []
  const sender = setInterval(() => sends.push(client.send('jobs-0', { value: 'job', delay: jobDelayMs })), jobIntervalMs)
  await measure(1000 / jobIntervalMs)
  clearInterval(sender)
  await Promise.all(sends)
  await client.close()
} finally {
  await cluster.stop()
}
const { processor, processors } = machine()
console.log(`\nNode ${process.versions.node}; ${processors} cores of ${processor}; load average ${loadAverage()}.`)

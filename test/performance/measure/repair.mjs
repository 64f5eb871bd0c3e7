// Measures produce latency before, during and after a replica repair, in about 90 seconds.
//   node test/performance/measure/repair.mjs [--seconds 10] [--warm-up 30] [--rate 2000] [--repair-mib 32] [--idle-target]
// One Java producer with default settings sends --rate records of 1,000 bytes per second to four partitions under repair, and to two that
// the target of the repair already follows. --idle-target omits those two, so the target compiles its replication code during the repair.
// One of four brokers is killed before the warm-up, so no window includes the failover. The partitions hold enough data for the copy, at
// --repair-mib MiB/s, to fill the second window; the "ending" window includes its completion.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { startPeer } from '../../../bench/java.mjs'
import { percentiles } from '../../../bench/results.mjs'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { clusterClient } from '../../log/cluster-client.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'

const values = optionsOf({
  seconds: { type: 'string', default: '10' },
  'warm-up': { type: 'string', default: '30' },
  'idle-target': { type: 'boolean', default: false },
  rate: { type: 'string', default: '2000' },
  'repair-mib': { type: 'string', default: '32' },
})
const seconds = Number(values.seconds)
const repairBytesPerSecond = Number(values['repair-mib']) * 1024 ** 2
const topic = 'repair'
const [spare, lost] = [3, 4]
const underRepair = [1, 2, 1, 2].map((leader) => [leader, 3 - leader, lost])
const healthy = values['idle-target'] ? [] : [1, 2].map((leader) => [leader, 3 - leader, spare])
const assignment = [...underRepair, ...healthy]
const windows = ['before', 'copying', 'ending', 'after']

const cluster = await startCluster({
  kind: 'odradek',
  nodes: 4,
  security: 'plaintext',
  properties: { 'odradek.replica.repair.bytes.per.second': repairBytesPerSecond },
})
const { bootstrap } = cluster
// The JVM's optimizing compiler would use up to half a core throughout the run. This load does not need it.
process.env.JDK_JAVA_OPTIONS = '-XX:TieredStopAtLevel=1'
const java = startPeer()

async function preload(bytes) {
  const client = clusterClient(cluster.responsive)
  const value = randomBytes(256 * 1024)
  for (let count = 0; count * value.length < bytes; count += 1)
    await client.produce({ topic, partition: count % underRepair.length }, [{ value }], { timeoutMs: 30_000 })
  client.close()
}

async function startRepair() {
  const configs = [{ name: 'odradek.replica.repair.delay.ms', value: '0', configOperation: 0 }]
  await cluster.ask('incrementalAlterConfigs', 1, { resources: [{ resourceType: 4, resourceName: '', configs }] })
  await until('the repair starts', async () =>
    (await cluster.partitions(topic)).some((it) => it.replicas.includes(spare) && it.replicas.includes(lost)),
  )
}

const isRepaired = async () => (await cluster.partitions(topic)).every((it) => !it.replicas.includes(lost))

/** Resolves when the repair has started and ended within its two windows. */
async function runRepair() {
  await new Promise((resolve) => java.on('measuring', resolve))
  const start = performance.now()
  const endOfWindow = (count) => sleep(start + count * seconds * 1000 - performance.now())
  await endOfWindow(1)
  await startRepair()
  await endOfWindow(2)
  assert.ok(!(await isRepaired()), 'the copy ended within its window; raise --seconds')
  await endOfWindow(3)
  assert.ok(await isRepaired(), 'the repair outlasted the "ending" window; raise --seconds, or lower --rate')
}

/** The latencies are in order of acknowledgement, and the rate is constant. */
function report(latencies) {
  const size = latencies.length / windows.length
  process.stdout.write('latency (ms)      p50      p99      max\n')
  const [before, copying, ending, after] = windows.map((name, at) => {
    const window = latencies.slice(at * size, (at + 1) * size)
    const { p50, p99, max } = percentiles(window)
    process.stdout.write(`${name.padEnd(12)}${[p50, p99, max].map((ms) => ms.toFixed(1).padStart(9)).join('')}\n`)
    return { window, p99 }
  })
  const [during, outside] = [copying.window.concat(ending.window), before.window.concat(after.window)].map((it) => percentiles(it).p99)
  process.stdout.write(
    `p99 is ${during.toFixed(1)} ms with a repair and ${outside.toFixed(1)} ms without: ${(during / outside).toFixed(2)} times.\n`,
  )
  const ratio = Math.max(copying.p99, ending.p99) / Math.min(before.p99, after.p99)
  process.stdout.write(`The higher p99 with a repair is ${ratio.toFixed(2)} times the lower one without.\n`)
}

try {
  await java.run('createTopicAssigned', { bootstrap, topic, assignment })
  await cluster.waitInSync(topic)
  cluster.node(lost).kill('SIGKILL')
  await cluster.node(lost).waitDown()
  await preload(seconds * repairBytesPerSecond)
  const load = { bootstrap, topic, clientSettings: {}, recordSize: 1000, ratePerSecond: Number(values.rate) }
  const timing = { warmUpSeconds: Number(values['warm-up']), seconds: windows.length * seconds }
  const [, { latencies }] = await Promise.all([runRepair(), java.run('timedProduceAtRate', { ...load, ...timing })])
  report(latencies)
} finally {
  await java.stop()
  await cluster.stop()
}
process.exit(0)

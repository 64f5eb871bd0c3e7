// Measures produce latency before, during and after a replica repair, in about a minute.
//   node test/performance/measure/repair.mjs [--seconds 10] [--rate 2000] [--repair-mib 32]
// A Java producer with default settings sends --rate records of 1,000 bytes per second to the four partitions under repair. One of four
// brokers is killed before the first window, so no window includes the failover. The partitions hold enough data for the copy, at
// --repair-mib MiB/s, to fill the second window; the "ending" window includes its completion.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { startPeer } from '../../../bench/java.mjs'
import { percentiles } from '../../../bench/results.mjs'
import { optionsOf } from '../../../scripts/options.mjs'
import { clusterClient } from '../../log/cluster-client.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'

const values = optionsOf({
  seconds: { type: 'string', default: '10' },
  rate: { type: 'string', default: '2000' },
  'repair-mib': { type: 'string', default: '32' },
})
const seconds = Number(values.seconds)
const repairBytesPerSecond = Number(values['repair-mib']) * 1024 ** 2
const topic = 'repair'
const [spare, lost] = [3, 4]
const assignment = [1, 2, 1, 2].map((leader) => [leader, 3 - leader, lost])
/** Each window has a new producer, which must connect first. */
const connectSeconds = 0.3

const cluster = await startCluster({
  kind: 'odradek',
  nodes: 4,
  security: 'plaintext',
  properties: { 'odradek.replica.repair.bytes.per.second': repairBytesPerSecond },
})
const { bootstrap } = cluster
const java = startPeer()

async function preload(bytes) {
  const client = clusterClient(cluster.responsive)
  const value = randomBytes(256 * 1024)
  for (let count = 0; count * value.length < bytes; count += 1)
    await client.produce({ topic, partition: count % assignment.length }, [{ value }], { timeoutMs: 30_000 })
  client.close()
}

async function startRepair() {
  const configs = [{ name: 'odradek.replica.repair.delay.ms', value: '0', configOperation: 0 }]
  await cluster.ask('incrementalAlterConfigs', 1, { resources: [{ resourceType: 4, resourceName: '', configs }] })
  await until('the repair starts', async () => (await cluster.partitions(topic)).some((it) => it.replicas.includes(spare)))
}

const isRepaired = async () => (await cluster.partitions(topic)).every((it) => !it.replicas.includes(lost))

/** Prints one window, and returns its p99. */
async function measure(name, warmUpSeconds = connectSeconds) {
  const load = { bootstrap, topic, clientSettings: {}, recordSize: 1000, ratePerSecond: Number(values.rate), warmUpSeconds, seconds }
  const { p50, p99, max } = percentiles((await java.run('timedProduceAtRate', load)).latencies)
  process.stdout.write(`${name.padEnd(12)}${[p50, p99, max].map((ms) => ms.toFixed(1).padStart(9)).join('')}\n`)
  return p99
}

try {
  await java.run('createTopicAssigned', { bootstrap, topic, assignment })
  await cluster.waitInSync(topic)
  cluster.node(lost).kill('SIGKILL')
  await cluster.node(lost).waitDown()
  await preload((seconds + 1) * repairBytesPerSecond)
  process.stdout.write('latency (ms)      p50      p99      max\n')
  const before = await measure('before', seconds)
  await startRepair()
  const copying = await measure('copying')
  assert.ok(!(await isRepaired()), 'the copy ended within its window; raise --seconds')
  const ending = await measure('ending')
  assert.ok(await isRepaired(), 'the repair outlasted the "ending" window; raise --seconds, or lower --rate')
  const after = await measure('after')
  const ratio = Math.max(copying, ending) / Math.min(before, after)
  process.stdout.write(`The higher p99 with a repair is ${ratio.toFixed(2)} times the lower one without.\n`)
} finally {
  await java.stop()
  await cluster.stop()
}
process.exit(0)

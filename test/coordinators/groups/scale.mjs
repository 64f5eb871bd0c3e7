// Measures groups at scale: 1,000 members in one group, 1,000 groups, and rebalances of 100 members.
//   node test/coordinators/groups/scale.mjs [--members 1000] [--groups 1000] [--rebalancing 100] [--rounds 10]
// CLUSTER=kafka measures Apache Kafka in the same way. The header of large-groups.mjs defines the measurements.
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { startCluster, underTest } from '../../rig/cluster.mjs'
import { LargeClassicGroup, LargeConsumerGroup, createTopic, ManyGroups } from './large-groups.mjs'

const values = optionsOf({
  members: { type: 'string', default: '1000' },
  groups: { type: 'string', default: '1000' },
  rebalancing: { type: 'string', default: '100' },
  rounds: { type: 'string', default: '10' },
})
const initialDelayMs = 1000
const members = Number(values.members)
const rebalancing = Number(values.rebalancing)
const rounds = Number(values.rounds)

const quantile = (numbers, share) =>
  numbers.toSorted((a, b) => a - b)[Math.min(numbers.length - 1, Math.ceil(share * numbers.length) - 1)] ?? NaN
const print = (text) => process.stdout.write(`${text}\n`)
const spread = (numbers) =>
  `p50 ${quantile(numbers, 0.5).toFixed(1)}, p99 ${quantile(numbers, 0.99).toFixed(1)}, max ${Math.max(...numbers).toFixed(1)} ms`

// The initial delay lets 1,000 members connect in time for the first generation
const cluster = await startCluster({
  properties: {
    'group.initial.rebalance.delay.ms': initialDelayMs,
    'group.consumer.min.heartbeat.interval.ms': 100,
    'group.consumer.assignment.interval.ms': Number(process.env.ASSIGNMENT_INTERVAL_MS ?? 1000),
  },
})
const memory = () => print(`  broker memory: ${cluster.nodes.map((node) => node.rssMiB().toFixed(0)).join(', ')} MiB`)

/** @param {number} size @param {number} times */
async function classic(size, times) {
  const group = new LargeClassicGroup(cluster, `classic-${size}`, 'crowd', 1000, size)
  const first = await group.rebalance()
  print(
    `${size} classic members in one group: first generation, last join to all synced (with an initial delay of ${initialDelayMs} ms) ${first.lastJoinToSyncedMs.toFixed(0)} ms`,
  )
  const all = []
  for (let i = 0; i < times; i += 1) all.push(await group.rebalance())
  print(
    `  rebalances, last join to all synced: ${spread(all.map((it) => it.lastJoinToSyncedMs))}; first join to all synced: ${spread(all.map((it) => it.firstJoinToSyncedMs))}`,
  )
  const began = performance.now()
  await group.beat()
  print(`  one heartbeat per member: ${(performance.now() - began).toFixed(0)} ms`)
  group.close()
}

/** @param {number} size */
async function consumer(size) {
  const group = new LargeConsumerGroup(cluster, `consumer-${size}`, 'crowd', 1000, size)
  const { lastJoinToStableMs, joinsMs } = await group.grow()
  print(
    `${size} members in one consumer group: last join to stable ${lastJoinToStableMs.toFixed(0)} ms (joins took ${joinsMs.toFixed(0)} ms)`,
  )
  await group.leave()
}

/** @param {'classic' | 'consumer'} protocol */
async function many(protocol) {
  const groups = new ManyGroups(cluster, `many-${protocol}`, 'single', Number(values.groups), protocol)
  print(`${values.groups} ${protocol} groups of one member: all joined and committed after ${(await groups.start()).toFixed(0)} ms`)
  print(`  one commit per group, ten at a time: ${spread(await groups.commits(2))}`)
  groups.close()
}

try {
  print(underTest)
  await createTopic(cluster, 'crowd', 1000)
  await createTopic(cluster, 'single', 1)
  const warm = new LargeClassicGroup(cluster, 'warm', 'crowd', 1000, 1)
  await warm.rebalance()
  warm.close()
  await cluster.waitInSync('__consumer_offsets')
  memory()
  await classic(rebalancing, rounds)
  await classic(members, 3)
  memory()
  await consumer(rebalancing)
  await consumer(members)
  memory()
  await many('classic')
  await many('consumer')
  memory()
} finally {
  await cluster.stop()
}
process.exit(0)

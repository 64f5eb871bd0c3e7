// Measures mirroring beside MirrorMaker 2, each between two new clusters of three nodes on this machine.
//   node bench/mirroring.mjs [--systems odradek,mm2] [--megabytes 1000] [--seconds 15] [--rate 10] [--round-trip-ms 50] [--partitions 1000]
// Systems: "odradek" is a link, "mm2" is MirrorMaker 2 between Odradek clusters, and "mm2-kafka" is the same between Kafka clusters.
//   catch-up  the rate at which a backlog of --megabytes is copied without network delay; the first 30 % are the warm-up
//   lag       the age of the oldest record that the destination lacks, sampled for --seconds at --rate MB/s and --round-trip-ms
//   memory    the most that a destination broker's peak RSS exceeds its peak when a local producer wrote the same backlog;
//             for MirrorMaker, the peak RSS of its process
//   failover  from the start of `odradek mirror failover` until each of --partitions has acknowledged a write; the source is killed
// A Java producer writes records of 1,000 bytes to six partitions with three replicas. The offsets come from ListOffsets on both clusters.
// MirrorMaker (Kafka 4.3.1) has three tasks, and producer batches of 256 KiB instead of 16 KiB. The first run fetches its jars with Maven.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { optionsOf } from '../scripts/lib/options.mjs'
import { buildBatch } from '../test/rig/build.mjs'
import { mirrorMakerClassPath } from '../test/rig/peers.mjs'
import { spawnBound, until } from '../test/rig/processes.mjs'
import { startSite } from '../test/rig/sites.mjs'
import { ask } from '../test/rig/wire.mjs'
import { startPeer } from './java.mjs'
import { numberIn } from './meter.mjs'
import { percentiles } from './results.mjs'
import { million } from './workload-helpers.mjs'

const options = optionsOf({
  systems: { type: 'string', default: 'odradek,mm2' },
  megabytes: { type: 'string', default: '1000' },
  seconds: { type: 'string', default: '15' },
  rate: { type: 'string', default: '10' },
  'round-trip-ms': { type: 'string', default: '50' },
  partitions: { type: 'string', default: '1000' },
})
const recordSize = 1000
const warmUpShare = 0.3
const warmUpSeconds = 5
const sampleMs = 50
/** Linux's default limit of a TCP send buffer. */
const windowBytes = 4 * 1024 ** 2
const timeoutMs = 120_000
const patiently = { timeoutMs, everyMs: sampleMs }

const peakMiB = ({ pid }) => numberIn(readFileSync(`/proc/${pid}/status`, 'utf8'), 'VmHWM') / 1024

/** Each function starts to copy one topic from `address` to the site `west`. */
const copiers = { odradek: startLink, mm2: startMirrorMaker, 'mm2-kafka': startMirrorMaker }

async function startLink(address, west, topic) {
  await west.cli.ok(`mirror create ${topic} --from ${address} --topics ${topic}`)
  return { stop: () => west.cli.ok(`mirror pause ${topic}`) }
}

function startMirrorMaker(address, west, topic) {
  // The source's alias names MirrorMaker's group and internal topics, so each start gets its own.
  const properties = [
    `clusters=${topic},west`,
    `${topic}.bootstrap.servers=${address}`,
    `west.bootstrap.servers=${west.cluster.bootstrap}`,
    `${topic}->west.enabled=true`,
    `${topic}->west.topics=${topic}`,
    `${topic}->west.producer.override.batch.size=262144`,
    'replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy',
    'replication.factor=3',
    'tasks.max=3',
    'sync.topic.acls.enabled=false',
    'emit.heartbeats.enabled=false',
    'plugin.discovery=service_load',
  ]
  const file = join(west.cluster.dataDir, 'mirror-maker.properties')
  writeFileSync(file, properties.join('\n'))
  const jvm = ['java', '-Xms256m', '-Xmx2g', '-XX:+UseG1GC']
  const argv = [...jvm, '-cp', mirrorMakerClassPath(), 'org.apache.kafka.connect.mirror.MirrorMaker', file, '--clusters', 'west']
  const child = spawnBound(argv, { stdio: ['ignore', process.stderr, process.stderr] })
  return { child, stop: () => child.kill('SIGKILL') }
}

/** Calls `request` with the port of each leader and the indexes of its partitions, and joins the results. */
async function askLeaders({ cluster }, topic, request) {
  const partitions = await cluster.partitions(topic)
  const leaders = [...new Set(partitions.map((it) => it.leader))]
  const indexesOf = (leader) => partitions.filter((it) => it.leader === leader).map((it) => it.partition)
  const results = (await Promise.all(leaders.map((id) => request(cluster.node(id).port, indexesOf(id))))).flat()
  for (const { errorCode } of results) assert.equal(errorCode, 0)
  return results
}

async function endOffsets(site, name) {
  const results = await askLeaders(site, name, async (port, indexes) => {
    const topics = [{ name, partitions: indexes.map((partitionIndex) => ({ partitionIndex, timestamp: -1 })) }]
    return (await ask(port, 'listOffsets', 5, { replicaId: -1, topics }, timeoutMs)).topics[0].partitions
  })
  return results.toSorted((a, b) => a.partitionIndex - b.partitionIndex).map((it) => it.offset)
}

const recordCount = async (site, topic) => (await endOffsets(site, topic)).reduce((sum, offset) => sum + offset, 0)

/** Waits until the topic has at least `least` records, and returns the count and the time. */
function waitForRecords(site, topic, least) {
  const probe = async () => {
    const count = await recordCount(site, topic)
    return count >= least && { count, atMs: performance.now() }
  }
  return until(`${topic} has ${least} records`, probe, patiently)
}

function writeToEveryPartition(site, name) {
  const records = buildBatch({ timestamp: Date.now() }, [{ value: Buffer.alloc(recordSize) }])
  const produce = async (port, indexes) => {
    const topicData = [{ name, partitionData: indexes.map((index) => ({ index, records })) }]
    return (await ask(port, 'produce', 9, { transactionalId: null, acks: -1, timeoutMs, topicData })).responses[0].partitionResponses
  }
  return until(`every partition of ${name} accepts a write`, () => askLeaders(site, name, produce), patiently)
}

async function createTopic(site, topic, partitions = 6) {
  await site.cli.ok(`topic create ${topic} -p ${partitions}`)
  await site.cluster.waitInSync(topic)
  await writeToEveryPartition(site, topic)
}

const loadOf = ({ cluster }, topic) => ({ bootstrap: cluster.bootstrap, topic, recordSize, clientSettings: {}, warmUpSeconds: 0 })

async function writeBacklog(site, topic) {
  await createTopic(site, topic)
  while ((await recordCount(site, topic)) * recordSize < Number(options.megabytes) * million)
    await java.run('timedProduce', { ...loadOf(site, topic), seconds: 1 })
}

/** In MB/s. */
async function catchUpRate(east, west, topic) {
  const total = await recordCount(east, topic)
  const first = await waitForRecords(west, topic, total * warmUpShare)
  assert.ok(first.count < total, 'the backlog was copied between two samples; raise --megabytes')
  const last = await waitForRecords(west, topic, total)
  return ((last.count - first.count) * recordSize * 1000) / million / (last.atMs - first.atMs)
}

/** Each sample is an upper bound: the time since the source last had only records that the destination has now. */
async function lagPercentiles(east, west, topic) {
  await waitForRecords(west, topic, await recordCount(east, topic))
  const sample = async () => ({ atMs: performance.now(), offsets: await endOffsets(east, topic) })
  const history = [await sample()]
  const seconds = warmUpSeconds + Number(options.seconds)
  const elapsedSeconds = () => (performance.now() - history[0].atMs) / 1000
  const lags = []
  const watch = async () => {
    while (elapsedSeconds() < seconds) {
      history.push(await sample())
      const copied = await endOffsets(west, topic)
      const reached = history.findLast(({ offsets }) => offsets.every((offset, at) => offset <= copied[at]))
      if (elapsedSeconds() > warmUpSeconds) lags.push(performance.now() - reached.atMs)
      await sleep(sampleMs)
    }
  }
  const ratePerSecond = (Number(options.rate) * million) / recordSize
  const [{ records }] = await Promise.all([java.run('timedProduceAtRate', { ...loadOf(east, topic), ratePerSecond, seconds }), watch()])
  return { ...percentiles(lags), rate: (records * recordSize) / million / seconds }
}

async function failoverMs(east, west, topic) {
  await createTopic(east, topic, Number(options.partitions))
  await startLink(east.address, west, topic)
  await waitForRecords(west, topic, await recordCount(east, topic))
  await west.cluster.waitInSync(topic)
  for (const node of east.cluster.nodes) node.kill('SIGKILL')
  const began = performance.now()
  const { status, stderr } = await west.cli.spawn(`mirror failover ${topic} --yes`)
  assert.equal(status, 0, stderr)
  await writeToEveryPartition(west, topic)
  return performance.now() - began
}

async function measure(system, east, west) {
  const print = (name, text) => process.stdout.write(`${system.padEnd(11)}${name.padEnd(10)}${text}\n`)
  await writeBacklog(west, 'local')
  await west.cli.ok('topic delete local --yes')
  const localPeaks = west.cluster.nodes.map(peakMiB)

  await writeBacklog(east, 'backlog')
  const near = await copiers[system](east.cluster.bootstrap, west, 'backlog')
  print('catch-up', `${(await catchUpRate(east, west, 'backlog')).toFixed(1)} MB/s`)
  if (near.child !== undefined) print('memory', `${peakMiB(near.child).toFixed(0)} MiB in its own process`)
  await near.stop()

  east.shape({ delayMs: Number(options['round-trip-ms']) / 2, windowBytes })
  await createTopic(east, 'steady')
  const far = await copiers[system](east.address, west, 'steady')
  const { p50, p99, max, rate } = await lagPercentiles(east, west, 'steady')
  print('lag', `p50 ${p50.toFixed(0)} ms, p99 ${p99.toFixed(0)} ms, max ${max.toFixed(0)} ms at ${rate.toFixed(1)} MB/s`)
  await far.stop()
  if (system !== 'odradek') return

  const growth = Math.max(...west.cluster.nodes.map((node, at) => peakMiB(node) - localPeaks[at]))
  print('memory', `${growth.toFixed(0)} MiB more per broker`)
  print('failover', `${(await failoverMs(east, west, 'wide')).toFixed(0)} ms for ${options.partitions} partitions`)
}

const systems = options.systems.split(',')
for (const system of systems) assert.ok(system in copiers, `unknown system ${system}; see --help`)
const java = startPeer()
// After an error, the rig kills all child processes as this process exits.
for (const system of systems) {
  const settings = { kind: system === 'mm2-kafka' ? 'kafka' : 'odradek', isSecured: false }
  const [east, west] = [await startSite('east', settings), await startSite('west', settings)]
  await measure(system, east, west)
  await Promise.all([east.stop(), west.stop()])
}
await java.stop()

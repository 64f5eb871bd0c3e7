// Measures three nodes with many partitions of 3 replicas: creation under load, failover after SIGKILL, restart and shutdown.
//   node test/performance/measure/scale.mjs [--partitions 10000] [--rounds 1] [--only hang,standby,active,shutdown] [--profile DIRECTORY] [--keep DIRECTORY]
// A round kills one node that is not the active controller, and then the one that is. TMPDIR sets the data location.
// --keep puts the data and the nodes' logs in a directory that is not removed.
// --only measures the creation and the listed events. `hang` pauses a standby's node, once the sessions are no longer extended.
// Failover is the time from the signal until each of 60 partitions, spread evenly, has acknowledged a write with acks=all. The client
// retries every 10 ms and requests no metadata. Every partition holds a record and has been checkpointed before the first kill.
// These 60 have traffic until the signal. A second time is for 60 idle partitions, which are written next.
// Each line ends with the elections, fencings and demotions since the previous line, the longest event-loop delay of any thread, and the
// CPU time of the nodes that ran throughout. A signal accounts for one fencing, and for one election if it hits the active controller.
// --profile writes a CPU profile of each thread for each line, which slows the nodes.
import { readFileSync } from 'node:fs'
import { loadavg } from 'node:os'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { buildBatch, ErrorCode } from '../../rig/build.mjs'
import { quorumMode, startCluster, until } from '../../rig/cluster.mjs'
import { ask, connect } from '../../rig/wire.mjs'
import { loadIntoThreads, sampleThreads } from './threads.mjs'

/** @typedef {import('../../rig/node.mjs').Node} Node */
/** @typedef {{ topic: string, partition: number }} TopicPartition */

const values = optionsOf({
  partitions: { type: 'string', default: '10000' },
  rounds: { type: 'string', default: '1' },
  only: { type: 'string', default: '' },
  profile: { type: 'string', default: '' },
  keep: { type: 'string', default: '' },
})
const rounds = Array.from({ length: Number(values.rounds) }, () => ['standby', 'active']).flat()
const events = values.only === '' ? [...rounds, 'shutdown'] : values.only.split(',')
if (!events.every((it) => ['hang', 'standby', 'active', 'shutdown'].includes(it)))
  throw new Error('--only takes hang, standby, active and shutdown')
const count = Number(values.partitions)
/** The most partitions that one request may create. */
const partitionsPerTopic = 10_000
const partitionsPerProduce = 500
const probeCount = 60
const retryMs = 10
/** After this time without a write, a partition has been checkpointed and counts as idle. */
const idleAfterMs = 10_000
const timeoutMs = 300_000

const all = Array.from({ length: count }, (_, at) => ({
  topic: `many-${Math.floor(at / partitionsPerTopic)}`,
  partition: at % partitionsPerTopic,
}))
const topics = [...new Set(all.map((it) => it.topic))]
// Runs of three neighbours, because leaders rotate among the nodes. The last run is the last to be opened.
const probesOf = (/** @type {number} */ run) =>
  all.filter((_, at) => Math.floor(((count - 1 - at) % Math.ceil((3 * count) / probeCount)) / 3) === run)
const probes = probesOf(0)
let kills = 0
const batchOf = (/** @type {number} */ bytes) => buildBatch({ timestamp: Date.now() }, [{ value: Buffer.alloc(bytes) }])
const seconds = (/** @type {number} */ ms) => `${(ms / 1000).toFixed(2)} s`

const cluster = await startCluster({
  kind: values.profile === '' ? 'odradek' : 'modules',
  ...(values.keep === '' ? {} : { dir: resolve(values.keep) }),
  // Test clusters have a much shorter session than this default.
  properties: quorumMode === 'zookeeper' ? { 'zookeeper.session.timeout.ms': 18_000 } : {},
  prepare(node) {
    loadIntoThreads(node, 'loop-on-signal.mjs')
    if (values.profile !== '') node.environment.PROFILE_PREFIX = resolve(values.profile, `node-${node.id}`)
  },
})

/** @param {() => Promise<unknown>} work */
async function timed(work) {
  const started = performance.now()
  await work()
  return performance.now() - started
}

/** User and system time, from Linux's ticks of 10 ms. @param {Node} node */
function cpuMs(node) {
  const fields = readFileSync(`/proc/${node.pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? []
  return (Number(fields[11]) + Number(fields[12])) * 10
}

const countedEvents = {
  elections: 'controller-elected',
  fencings: 'broker-fenced',
  demotions: 'broker-degraded',
  'ISR shrinks': 'isr-shrunk',
}
/** @type {Map<Node, number>} */
const countedLengths = new Map()

/** Counts the events that the nodes have logged since the last call. */
function newEvents() {
  let text = ''
  for (const node of cluster.nodes) {
    const log = readFileSync(node.logFile, 'utf8')
    text += log.slice(countedLengths.get(node))
    countedLengths.set(node, log.length)
  }
  return Object.entries(countedEvents)
    .map(([name, event]) => `${text.split(`(${event})`).length - 1} ${name}`)
    .join(', ')
}

/** Prints one line. @param {string} name @param {readonly Node[]} nodes the nodes that run throughout @param {() => Promise<string>} work */
async function phase(name, nodes, work) {
  const cpu = () => nodes.reduce((sum, node) => sum + cpuMs(node), 0)
  await Promise.all(nodes.map(sampleThreads))
  const cpuBefore = cpu()
  const result = await work()
  const cpuUsed = cpu() - cpuBefore
  const threads = (await Promise.all(nodes.map(sampleThreads))).flat()
  const stall = Math.max(...threads.map((it) => it.max)).toFixed(0)
  process.stdout.write(`${name}: ${result}; ${newEvents()}, stall ${stall} ms, CPU ${seconds(cpuUsed)}\n`)
}

/** Sends the unacknowledged partitions to every node until all are acknowledged. @param {readonly Node[]} nodes @param {readonly TopicPartition[]} partitions */
async function writeTo(nodes, partitions, records = batchOf(100)) {
  const pending = new Map(partitions.map((it) => [`${it.topic}-${it.partition}`, it]))
  const deadline = performance.now() + timeoutMs
  const isWriting = () => pending.size > 0 && performance.now() < deadline
  const writeOver = async (/** @type {Node} */ node) => {
    const wire = await connect(node.port, timeoutMs)
    while (isWriting()) {
      const topicData = topics
        .map((name) => ({
          name,
          partitionData: [...pending.values()].filter((it) => it.topic === name).map((it) => ({ index: it.partition, records })),
        }))
        .filter((it) => it.partitionData.length > 0)
      const { responses } = await wire.call('produce', 9, { acks: -1, timeoutMs: 30_000, topicData }, timeoutMs)
      for (const { name, partitionResponses } of responses)
        for (const { index, errorCode } of partitionResponses) if (errorCode === ErrorCode.NONE) pending.delete(`${name}-${index}`)
      if (pending.size > 0) await sleep(retryMs)
    }
    wire.close()
  }
  // A broker that stalls for longer than its session is fenced, and closes its clients' connections.
  const writeWithReconnects = async (/** @type {Node} */ node) => {
    while (isWriting()) await writeOver(node).catch(() => sleep(retryMs))
  }
  await Promise.all(nodes.map(writeWithReconnects))
  if (pending.size > 0) throw new Error(`${pending.size} partitions acknowledged no write within ${timeoutMs} ms`)
}

/** @param {string} name @param {number} numPartitions */
async function createTopic(name, numPartitions) {
  const body = { topics: [{ name, numPartitions, replicationFactor: 3 }], timeoutMs }
  const { errorCode } = (await cluster.ask('createTopics', 7, body)).topics[0]
  if (errorCode !== ErrorCode.NONE) process.stdout.write(`CreateTopics for ${name} returned error ${errorCode}\n`)
}

/** Writes 16 KB batches to three partitions, each as fast as it acknowledges. The returned function stops and gives the longest wait. */
async function startLoad() {
  await createTopic('load', 3)
  await cluster.waitInSync('load')
  let isRunning = true
  let longestMs = 0
  const records = batchOf(16_000)
  const writers = (await cluster.partitions('load')).map(async ({ partition, leader }) => {
    let wire = await connect(cluster.node(leader).port)
    const reconnect = async () => void (wire = await connect(cluster.node(leader).port))
    const body = { acks: -1, timeoutMs: 30_000, topicData: [{ name: 'load', partitionData: [{ index: partition, records }] }] }
    while (isRunning) {
      const waitedMs = await timed(() => wire.call('produce', 9, body, timeoutMs).catch(reconnect))
      longestMs = Math.max(longestMs, waitedMs)
    }
    wire.close()
  })
  return async () => {
    isRunning = false
    await Promise.all(writers)
    return longestMs
  }
}

/** @param {(partition: { leaderId: number, replicaNodes: number[], isrNodes: number[] }) => boolean} holds */
function untilEveryPartition(holds) {
  const body = { topics: topics.map((name) => ({ name })), allowAutoTopicCreation: false }
  const check = async () =>
    (await ask(cluster.node(1).port, 'metadata', 12, body, timeoutMs)).topics.every(
      (it) => it.errorCode === 0 && it.partitions.every(holds),
    )
  return until('every partition has the expected state', check, { timeoutMs, everyMs: 250 })
}

async function measureCreation() {
  const stopLoad = await startLoad()
  newEvents()
  await phase('creation under load', cluster.nodes, async () => {
    const createdMs = await timed(async () => {
      for (const topic of topics) await createTopic(topic, all.filter((it) => it.topic === topic).length)
    })
    const openedMs = await timed(() => writeTo(cluster.nodes, probes))
    return `committed after ${seconds(createdMs)}, writable after ${seconds(createdMs + openedMs)}, longest produce ${seconds(await stopLoad())}`
  })
  await phase('first record in every partition', cluster.nodes, async () => {
    const writtenMs = await timed(async () => {
      for (let at = 0; at < count; at += partitionsPerProduce) await writeTo(cluster.nodes, all.slice(at, at + partitionsPerProduce))
    })
    return `${seconds(writtenMs)}, ${cluster.rssMiB().toFixed(0)} MiB resident in all`
  })
}

/** Waits until the ISRs are full and the preferred replicas lead. */
async function electPreferredLeaders() {
  await untilEveryPartition((it) => it.isrNodes.length === 3)
  // One request elects at most 10,000 leaders.
  for (let elected = 0; elected < count; elected += partitionsPerTopic)
    await cluster.ask('electLeaders', 2, { electionType: 0, topicPartitions: null, timeoutMs })
  await untilEveryPartition((it) => it.isrNodes.length === 3 && it.leaderId === it.replicaNodes[0])
}

async function untilSessionsAreRestored() {
  const { logFile } = await cluster.activeController()
  const latest = () =>
    readFileSync(logFile, 'utf8')
      .match(/\(sessions-\w+\)/g)
      ?.at(-1)
  await until('the sessions have their configured length', () => latest() !== '(sessions-extended)', { timeoutMs, everyMs: 250 })
}

async function keepProbesBusy() {
  for (const endsAt = performance.now() + 2000; performance.now() < endsAt; await sleep(100)) await writeTo(cluster.nodes, probes)
}

/** @param {string} name @param {Node} node @param {boolean} isLast @param {NodeJS.Signals} signal */
async function measureKill(name, node, isLast, signal = 'SIGKILL') {
  const others = cluster.nodes.filter((it) => it !== node)
  await phase(`${signal} of ${name}`, others, async () => {
    node.kill(signal)
    const failoverMs = await timed(() => writeTo(others, probes))
    kills += 1
    const idleMs = failoverMs + (await timed(() => writeTo(others, probesOf(kills))))
    // The stall and the CPU time include the work that follows the first acknowledgements.
    await sleep(1000)
    return `failover ${seconds(failoverMs)}, idle partitions ${seconds(idleMs)}`
  })
  if (signal !== 'SIGKILL') node.kill('SIGKILL')
  await node.waitDown()
  if (isLast) return
  await phase('  restart', others, async () => {
    const inSyncMs = await timed(() => node.restart().then(() => untilEveryPartition((it) => it.isrNodes.length === 3)))
    return `in every ISR after ${seconds(inSyncMs)}`
  })
}

async function standby() {
  const active = await cluster.activeController()
  return cluster.node((active.id % 3) + 1)
}

async function measureShutdown() {
  const node = await standby()
  const others = cluster.nodes.filter((it) => it !== node)
  await sampleThreads(node)
  await phase('SIGTERM', others, async () => {
    node.kill('SIGTERM')
    const stoppedMs = await timed(() => node.waitDown(timeoutMs))
    return `exit code ${node.ended?.code} after ${seconds(stoppedMs)}`
  })
}

try {
  process.stdout.write(`${count} partitions of 3 replicas on three nodes\n`)
  await measureCreation()
  await sleep(idleAfterMs)
  for (const [at, event] of events.entries()) {
    const isLast = at === events.length - 1
    await phase('  preferred elections', cluster.nodes, async () => seconds(await timed(electPreferredLeaders)))
    if (event === 'hang') await untilSessionsAreRestored()
    await keepProbesBusy()
    if (event === 'standby') await measureKill('a node with a standby controller', await standby(), isLast)
    else if (event === 'hang') await measureKill('a node with a standby controller', await standby(), isLast, 'SIGSTOP')
    else if (event === 'active') await measureKill('the node with the active controller', await cluster.activeController(), isLast)
    else await measureShutdown()
  }
  process.stdout.write(`load average ${loadavg()[0]?.toFixed(1)}\n`)
} catch (error) {
  process.stderr.write(`${cluster.logTails()}\n`)
  throw error
} finally {
  for (const node of cluster.nodes) node.kill('SIGKILL')
  await cluster.stop()
}
process.exit(0)

// Counts one operation of one build. The programs are the bundles that users run, with real sockets and files.
import { execFile } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { startCluster, withoutFsync } from '../../test/rig/cluster.mjs'
import { addBuild } from '../../test/rig/node.mjs'
import { removeDirectory, spawnBound, temporaryDirectory, until } from '../../test/rig/processes.mjs'
import { ask } from '../../test/rig/wire.mjs'
import { callgrindCommand, readCounts, startCounting } from './callgrind.mjs'
import { nodeFlags, runOperations, runUntilSettled, SteppedProcess } from './lockstep.mjs'

const windows = 3
const emptyTurns = 500
const fields = ['instructions', 'collector', 'allocatedBytes', 'systemCalls', 'clockReads']
const startMs = 300_000
const topicName = 'load'

/** The controller lives in real time, and must not notice that the brokers do not. */
const patience = {
  'broker.session.timeout.ms': 3_600_000,
  'metadata.max.idle.interval.ms': 0,
  'odradek.broker.hang.timeout.ms': 0,
  'odradek.log.dir.stall.max.ms': 0,
  'group.initial.rebalance.delay.ms': 0,
}

/** Node 1 is only a controller. `prepare` is called for each broker. */
async function startNodes(dist, brokerCount, prepare) {
  const perNode = async (addresses) => {
    const controller = `127.0.0.1:${addresses[0].controllerPort}`
    return addresses.map(({ id, port }) => ({
      'controller.quorum.voters': `1@${controller}`,
      'process.roles': id === 1 ? 'controller' : 'broker',
      listeners: id === 1 ? `CONTROLLER://${controller}` : `PLAINTEXT://127.0.0.1:${port}`,
    }))
  }
  const replicated = ['default', 'offsets.topic', 'share.coordinator.state.topic', 'transaction.state.log']
  const minimums = ['min.insync.replicas', 'share.coordinator.state.topic.min.isr', 'transaction.state.log.min.isr']
  const properties = Object.fromEntries([
    ...Object.entries({ ...patience, ...withoutFsync }),
    ...replicated.map((name) => [`${name}.replication.factor`, brokerCount]),
    ...minimums.map((name) => [name, Math.min(brokerCount, 2)]),
  ])
  const options = { kind: addBuild(dist), nodes: brokerCount + 1, security: 'plaintext', quorum: 'kraft', start: false }
  const cluster = await startCluster({ ...options, properties, perNode })
  const [controller, ...brokers] = cluster.nodes
  brokers.forEach(prepare)
  for (const node of cluster.nodes) node.spawn()
  return { cluster, controller, brokers }
}

/** Resolves when every broker knows the whole cluster, and the topic if it is named. */
function metadataOf(brokers, names = []) {
  const complete = async () => {
    const body = { topics: names.map((name) => ({ name })), allowAutoTopicCreation: false }
    const responses = await Promise.all(brokers.map(({ port }) => ask(port, 'metadata', 12, body, startMs)))
    const isComplete = (it) => it.brokers.length === brokers.length && it.topics.every(({ errorCode }) => errorCode === 0)
    return responses.every(isComplete) && responses[0]
  }
  return until('the brokers serve', complete, { timeoutMs: startMs, everyMs: 200 })
}

/** Every broker leads the same number of partitions. @returns {Promise<import('./operations.mjs').Topic>} */
async function createTopic(brokers, { partitions, topicSettings = {} }) {
  const indexes = Array.from({ length: partitions }, (_, index) => index)
  const assignments = indexes.map((partitionIndex) => ({
    partitionIndex,
    brokerIds: brokers.map((_, at) => brokers[(partitionIndex + at) % brokers.length].id),
  }))
  const configs = Object.entries(topicSettings).map(([name, value]) => ({ name, value }))
  const topics = [{ name: topicName, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await ask(brokers[0].port, 'createTopics', 7, { topics, timeoutMs: startMs })
  const [{ topicId }] = (await metadataOf(brokers, [topicName])).topics
  return { topicId, leaders: brokers.map(({ port }, at) => ({ port, partitions: indexes.filter((it) => it % brokers.length === at) })) }
}

function createQueue(dist, [{ port }]) {
  return promisify(execFile)(process.execPath, [join(dist, 'app', 'odradek.cjs'), 'queue', 'create', topicName, '-b', `127.0.0.1:${port}`])
}

function spawnClient(dist, [{ port }], role, { command, flags, environment }) {
  const library = pathToFileURL(join(dist, 'app', 'client.js')).href
  const program = [join(import.meta.dirname, 'client.mjs'), library, `127.0.0.1:${port}`, role]
  return spawnBound([...command, process.execPath, ...flags, ...program], { stdio: 'inherit', env: { ...process.env, ...environment } })
}

/** Returns a function that counts what the process does during some work. */
function counterOf(process, directory) {
  let allocated = process.report()
  let reports = 1
  return async (work) => {
    const before = { allocated, turns: process.turns }
    const operations = await work()
    allocated = process.report()
    reports += 1
    const counts = readCounts(directory, process.pid, reports)
    return { ...counts, operations, allocatedBytes: allocated - before.allocated, turns: process.turns - before.turns }
  }
}

/** The totals of each window, without the meter's own work. `counted` is one of `processes`. */
async function countWindows({ processes, counted, completed, controller, directory }, { warmUp, window }) {
  await runOperations(processes, completed, warmUp)
  await runUntilSettled(processes, startCounting(counted.pid))
  await runOperations(processes, completed, window / 10)
  // The controller's responses would arrive at a rate that depends on the machine.
  controller.kill('SIGSTOP')
  const countDuring = counterOf(counted, directory)
  const counts = []
  while (counts.length < windows) counts.push(await countDuring(() => runOperations(processes, completed, window)))
  // The first empty turns complete the work in progress.
  await countDuring(() => counted.takeEmptyTurns(emptyTurns))
  const empty = await countDuring(() => counted.takeEmptyTurns(emptyTurns))
  for (const it of counts) for (const field of fields) it[field] -= (it.turns * empty[field]) / emptyTurns
  return counts
}

/** One of three brokers does a third of the work, because each leads a third of the partitions and follows the others. */
function perOperation(counts, processCount) {
  const operations = counts.reduce((sum, it) => sum + it.operations, 0) / processCount
  const mean = (valueOf) => counts.reduce((sum, it) => sum + valueOf(it), 0) / operations
  const names = new Set(counts.flatMap((it) => [...it.byFunction.keys()]))
  return {
    ...Object.fromEntries(fields.map((field) => [field, mean((it) => it[field])])),
    byFunction: [...names].map((name) => [name, mean((it) => it.byFunction.get(name) ?? 0)]).sort((a, b) => b[1] - a[1]),
  }
}

/**
 * @param {string} dist @param {(typeof import('./operations.mjs').operations)[string]} operation
 * @param {{ namesFunctions?: boolean }} [options] the names of JavaScript functions slightly change the count
 */
export async function count(dist, operation, { namesFunctions = false } = {}) {
  const directory = temporaryDirectory('instructions')
  const environment = { ODRADEK_TURNS: directory, NODE_DISABLE_COMPILE_CACHE: '1' }
  const steppedFlags = nodeFlags(operation.client === undefined ? 4 : 16)
  const flags = [...steppedFlags, ...(namesFunctions ? ['--perf-basic-prof', `--logfile=${join(directory, 'v8.log')}`] : [])]
  const subject = { command: callgrindCommand(directory), flags, environment }
  const { cluster, controller, brokers } = await startNodes(dist, operation.brokers, (node, index) => {
    const isCounted = index === 0 && operation.client === undefined
    Object.assign(node, { environment, flags: isCounted ? flags : steppedFlags, startedBy: isCounted ? subject.command : [] })
  })
  const processes = []
  let client
  try {
    await metadataOf(brokers)
    const topic = await (operation.client === 'worker' ? createQueue(dist, brokers) : createTopic(brokers, operation))
    const startLoad = await operation.prepare?.(topic)
    if (operation.client !== undefined) client = spawnClient(dist, brokers, operation.client, subject)
    const children = [...(client === undefined ? [] : [client]), ...brokers.map((it) => it.child)]
    for (const child of children) processes.push(await SteppedProcess.attach(directory, child))
    const [counted] = processes
    const completed = client === undefined ? startLoad().completed : () => counted.operations
    const counts = await countWindows({ processes, counted, completed, controller, directory }, operation)
    return perOperation(counts, client === undefined ? brokers.length : 1)
  } catch (error) {
    throw new Error(`counting "${operation.title}" failed: ${error.message}\n${cluster.logTails()}`, { cause: error })
  } finally {
    for (const it of [client, ...cluster.nodes]) it?.kill('SIGKILL')
    for (const it of processes) it.close()
    await cluster.stop()
    removeDirectory(directory)
    if (namesFunctions) rmSync(`/tmp/perf-${processes[0]?.pid}.map`, { force: true })
  }
}

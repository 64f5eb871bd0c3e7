// The load generator's process. It reads a plan as one line from stdin, and writes JSON lines to stdout with these values of `event`:
//   prepared    a producer has built its batches, and continues when stdin closes
//   measuring   the measurement window has opened
//   measured    the measurement window has closed
//   result      the last responses have arrived
//   failed      `why` has the reason
import { performance } from 'node:perf_hooks'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '../../test/rig/wire.mjs'
import { open } from './connection.mjs'
import { FetchConnection, Fetches } from './fetch.mjs'
import { pingErrorAtByte, pingFrame, PreparedPartition } from './frames.mjs'
import { assignConnections } from './plan.mjs'
import { ProduceConnection, ProduceStats } from './produce.mjs'

const tickMs = 1
const drainMs = 30_000
const responseBytes = 16 * 1024
const recordsBytes = 512 * 1024
/** Below a broker's limit of in-flight requests per connection. */
const pingsWaitingMax = 20
const now = () => performance.now()

/** @param {object} line */
const emit = (line) => process.stdout.write(`${JSON.stringify(line)}\n`)

/** @param {unknown} error */
function fail(error) {
  emit({ event: 'failed', why: error instanceof Error ? error.message : String(error) })
  process.exit(1)
}

let isFinished = false
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]()

/** @param {number} port @param {{ socket: unknown, onFrame(frame: Buffer): void }} connection @param {number} receiveBytes */
async function attachSocket(port, connection, receiveBytes) {
  const onEnd = (/** @type {Error} */ error) => {
    if (!isFinished) fail(error)
  }
  const onFrame = (/** @type {Buffer} */ frame) => connection.onFrame(frame)
  connection.socket = await open(port, { receiveBytes, onFrame, onEnd })
}

/** @param {number} port */
async function newProducer(port) {
  const client = await connect(port)
  const response = await client.call('initProducerId', 0, { transactionalId: null, transactionTimeoutMs: 0 })
  client.close()
  if (response.errorCode !== 0) throw new Error(`InitProducerId failed with error ${response.errorCode}`)
  return { producerId: response.producerId, producerEpoch: response.producerEpoch }
}

/** @param {import('./plan.mjs').ProducePlan} plan @param {ProduceStats} stats */
async function producers(plan, stats) {
  const shares = assignConnections(plan.leaders, plan.connections)
  /** @type {Map<number, PreparedPartition>} */
  const prepared = new Map()
  /** Without a producer id, all connections send the same bytes. @param {number} partition */
  const shared = (partition) => {
    const found = prepared.get(partition) ?? new PreparedPartition(plan.topic, partition, plan.content)
    prepared.set(partition, found)
    return found
  }
  const everyMs = plan.ratePerSecond === 0 ? 0 : (1000 * shares.length) / plan.ratePerSecond
  const assigned = []
  for (const { port, partitions } of shares) {
    const producer = plan.idempotent ? await newProducer(port) : undefined
    const preparedPartitions = partitions.map((it) =>
      producer === undefined ? shared(it) : new PreparedPartition(plan.topic, it, plan.content, producer),
    )
    assigned.push({ port, preparedPartitions })
  }
  emit({ event: 'prepared' })
  await input.next()
  const begin = now() + 100
  const connections = assigned.map(({ port, preparedPartitions }, index) => {
    const schedule = { firstDueAt: begin + (everyMs * index) / assigned.length, everyMs }
    return {
      port,
      loop: new ProduceConnection({ topic: plan.topic, partitions: preparedPartitions, window: plan.window, schedule, stats, now }),
    }
  })
  for (const { port, loop } of connections) await attachSocket(port, loop, responseBytes)
  return connections.map(({ loop }) => loop)
}

/**
 * Sends due requests until the deadline, or until `isDone`.
 * @param {readonly ProduceConnection[]} loops
 * @param {number} untilMs
 * @param {() => boolean} [isDone]
 */
async function run(loops, untilMs, isDone = () => false) {
  while (now() < untilMs && !isDone()) {
    for (const loop of loops) loop.pump()
    await sleep(tickMs)
  }
}

/** @param {import('./plan.mjs').ProducePlan} plan */
async function produce(plan) {
  const stats = new ProduceStats(plan.ratePerSecond > 0)
  const loops = await producers(plan, stats)
  await run(loops, now() + plan.warmUpSeconds * 1000)
  const cpu = process.cpuUsage()
  stats.fromMs = now()
  stats.untilMs = stats.fromMs + plan.seconds * 1000
  emit({ event: 'measuring' })
  await run(loops, stats.untilMs, () => stats.records * plan.content.recordSize >= plan.bytesMax)
  stats.untilMs = Math.min(stats.untilMs, now())
  const seconds = (stats.untilMs - stats.fromMs) / 1000
  const { user, system } = process.cpuUsage(cpu)
  emit({ event: 'measured' })
  if (plan.ratePerSecond === 0) for (const loop of loops) loop.stop()
  await run(loops, now() + drainMs, () => loops.every((loop) => loop.isDone))
  for (const loop of loops) loop.giveUp()
  const { requests, records, errors, latency, lateness } = stats
  const bytes = records * plan.content.recordSize
  return {
    seconds,
    requests,
    records,
    bytes,
    errors,
    latency: latency.toJSON(),
    lateness: lateness.toJSON(),
    cpuSeconds: (user + system) / 1e6,
  }
}

/** @param {import('./plan.mjs').PingPlan} plan */
async function ping({ ports, everyMs, seconds }) {
  const stats = new ProduceStats(true)
  const frame = pingFrame()
  const partitions = [{ next: () => frame, done: () => {}, recordCount: 1 }]
  const loops = []
  for (const [index, port] of ports.entries()) {
    const schedule = { firstDueAt: now() + 100 + (everyMs * index) / ports.length, everyMs }
    const loop = new ProduceConnection({
      topic: '',
      errorAtByte: pingErrorAtByte,
      partitions,
      window: pingsWaitingMax,
      schedule,
      stats,
      now,
    })
    await attachSocket(port, loop, responseBytes)
    loops.push(loop)
  }
  stats.fromMs = now()
  stats.untilMs = stats.fromMs + seconds * 1000
  emit({ event: 'measuring' })
  await run(loops, stats.untilMs)
  emit({ event: 'measured' })
  await run(loops, now() + drainMs, () => loops.every((loop) => loop.isDone))
  for (const loop of loops) loop.giveUp()
  const { requests, records, errors, latency, lateness } = stats
  return { seconds, requests, records, bytes: 0, errors, latency: latency.toJSON(), lateness: lateness.toJSON(), cpuSeconds: 0 }
}

/**
 * The earliest (-2) or latest (-1) offset of each partition.
 * @param {string} topic
 * @param {import('./plan.mjs').PartitionLeader[]} leaders
 * @param {-1 | -2} timestamp
 */
async function offsets(topic, leaders, timestamp) {
  /** @type {Map<number, number>} */
  const found = new Map()
  for (const port of new Set(leaders.map((it) => it.port))) {
    const client = await connect(port)
    const partitions = leaders.filter((it) => it.port === port).map(({ partition }) => ({ partitionIndex: partition, timestamp }))
    const response = await client.call('listOffsets', 2, { replicaId: -1, isolationLevel: 0, topics: [{ name: topic, partitions }] })
    client.close()
    for (const { partitionIndex, errorCode, offset } of response.topics[0].partitions) {
      if (errorCode !== 0) throw new Error(`ListOffsets for ${topic}-${partitionIndex} failed with error ${errorCode}`)
      found.set(partitionIndex, offset)
    }
  }
  return found
}

/** @param {import('./plan.mjs').FetchPlan} plan @param {Fetches} fetches */
async function consumers(plan, fetches) {
  const ends = await offsets(plan.topic, [...plan.leaders], -1)
  const begins = plan.from === 'tail' ? ends : await offsets(plan.topic, [...plan.leaders], -2)
  const loops = []
  const readers = Array.from({ length: plan.readers ?? 1 }, () => assignConnections(plan.leaders, plan.connections))
  for (const { port, partitions } of readers.flat()) {
    const positions = partitions.map((partition) => ({
      partition,
      offset: begins.get(partition) ?? 0,
      ...(plan.repeats === true && { restartOffset: begins.get(partition) ?? 0 }),
      endOffset: plan.from === 'tail' ? Number.POSITIVE_INFINITY : (ends.get(partition) ?? 0),
    }))
    const loop = new FetchConnection({ topic: plan.topic, positions, limits: plan.limits, fetches })
    await attachSocket(port, loop, recordsBytes)
    loops.push(loop)
  }
  return loops
}

/** @param {import('./plan.mjs').FetchPlan} plan */
async function fetch(plan) {
  const fetches = new Fetches()
  const loops = await consumers(plan, fetches)
  for (const loop of loops) loop.sendFetch()
  // Even a sleep of 0 ms would leave the first responses out of the count.
  if (plan.warmUpSeconds > 0) await sleep(plan.warmUpSeconds * 1000)
  const cpu = process.cpuUsage()
  const from = { ms: now(), requests: fetches.requests, records: fetches.records, bytes: fetches.bytes }
  emit({ event: 'measuring' })
  const untilMs = from.ms + plan.seconds * 1000
  while (now() < untilMs && !loops.every((loop) => loop.isDone)) await sleep(tickMs)
  const seconds = (now() - from.ms) / 1000
  const { user, system } = process.cpuUsage(cpu)
  emit({ event: 'measured' })
  const { requests, records, bytes, errors } = fetches
  for (const loop of loops) loop.stop()
  return {
    seconds,
    requests: requests - from.requests,
    records: records - from.records,
    bytes: bytes - from.bytes,
    errors,
    complete: loops.every((loop) => loop.isDone),
    cpuSeconds: (user + system) / 1e6,
  }
}

try {
  /** @type {import('./plan.mjs').Plan} */
  const plan = JSON.parse((await input.next()).value)
  const result = await (plan.kind === 'produce' ? produce(plan) : plan.kind === 'fetch' ? fetch(plan) : ping(plan))
  isFinished = true
  emit({ event: 'result', ...result })
  process.stdout.write('', () => process.exit(0))
} catch (error) {
  fail(error)
}

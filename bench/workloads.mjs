// The workloads that a case can name as its `tool`. A workload takes a running cluster and returns one result, with details. Each creates
// and deletes its own topics, so that no case reads the data of another. Only the topic with 1,000 partitions is kept for later cases.
import { setTimeout as sleep } from 'node:timers/promises'
import { stallsFromColdReads, stallsFromCompaction, stallsFromTopicCreation, stallsFromLargeRequests } from './stalls.mjs'
import { generate } from './generator/generator.mjs'
import { consumerFigures, consumerPerf, endToEnd, endToEndFigures, payloads, producerFigures, producerPerf, runTool } from './java.mjs'
import { prefaultMemory, evictFromPageCache } from './machine.mjs'
import { Meter } from './meter.mjs'
import { aclsFor } from './security.mjs'
import { shareFailover, shareRate } from './share-groups.mjs'
import { Subject as RealSubject } from './subject.mjs'
import { transactionFailover, transactionRate } from './transactions.mjs'
import { requireNoErrors, fill, limits, manyPartitionsTopic, million, producePlan, segments, withTopic } from './workload-helpers.mjs'

/** @typedef {import('./workload-helpers.mjs').Subject} Subject */
/** @typedef {import('./workload-helpers.mjs').Load} Load */
/** @typedef {import('./workload-helpers.mjs').Outcome} Outcome */
/** @typedef {import('./workload-helpers.mjs').Job} Job */

const javaPartitions = 6

/** Creates the shared topic with many partitions, unless it exists. @param {Subject} subject @param {number} partitions */
async function manyPartitions(subject, partitions) {
  if (!(await subject.hasLeaders(manyPartitionsTopic).catch(() => false))) await subject.topic(partitions, manyPartitionsTopic)
  return manyPartitionsTopic
}

/** The brokers' resource usage, per produced or fetched MB where that applies. @param {Meter} meter @param {number} bytes */
function cost(meter, bytes) {
  const perMB = (/** @type {number} */ value) => Number((value / (bytes / million)).toFixed(3))
  return {
    cpuMsPerMB: perMB(meter.sum('cpuSeconds') * 1000),
    callBytesPerByte: perMB((meter.sum('readBytes') + meter.sum('writtenBytes')) / million),
    rssMiB: Math.round(meter.sum('rssMiB')),
    nodes: meter.spent,
  }
}

/** @param {Subject} subject @param {import('./generator/plan.mjs').Plan} plan */
async function metered(subject, plan) {
  const meter = new Meter(subject.pids)
  const load = requireNoErrors(await generate(plan, { onMeasuring: () => meter.begin(), onMeasured: () => meter.end() }))
  return { load, meter }
}

/** @param {Load} load @param {Meter} meter */
function details({ errors: _none, ...load }, meter) {
  return { ...load, generatorCpu: load.cpuSeconds / load.seconds, brokers: cost(meter, load.bytes) }
}

/** @param {string} topic @param {Job} job */
async function load(topic, { subject, settings, amount }) {
  return metered(subject, await producePlan(subject, topic, settings, amount))
}

/** Converts a rate to the case's unit. @param {string} unit @param {number} recordsPerSecond @param {number} recordSize */
const rate = (unit, recordsPerSecond, recordSize) => (unit === 'MB/s' ? (recordsPerSecond * recordSize) / million : recordsPerSecond)

const producerSettings = ['batch.size', 'linger.ms', 'compression.type']

/** First sends 10 % more records as a warm-up. @type {(job: Job) => Promise<Outcome>} */
function javaProduce({ subject, settings, unit, amount }) {
  const { recordSize, throughput = -1 } = settings
  const own = producerSettings.filter((name) => name in settings).map((name) => `${name}=${settings[name]}`)
  const properties = [...own, ...(subject.clientProperties ?? [])]
  const warmUp = Math.floor(amount / 10)
  const payloadFile = payloads(recordSize)
  return withTopic(subject, javaPartitions, async (topic) => {
    const meter = new Meter(subject.pids)
    const records = amount + warmUp
    const args = producerPerf({ bootstrap: subject.bootstrap, topic, records, warmUp, payloadFile, throughput, properties })
    const figures = producerFigures(await runTool('producer-perf', args))
    meter.end()
    const value = unit === 'ms' ? figures.latency.p99 : rate(unit, figures.recordsPerSecond, recordSize)
    return { value, details: { ...figures, brokers: cost(meter, records * recordSize) } }
  })
}

/** @type {(job: Job) => Promise<Outcome>} */
function javaConsume(job) {
  const { subject, settings, unit, amount } = job
  return withTopic(subject, javaPartitions, async (topic) => {
    await fill(topic, job, amount * settings.recordSize)
    const meter = new Meter(subject.pids)
    const args = consumerPerf({ bootstrap: subject.bootstrap, topic, records: amount, properties: subject.clientProperties })
    const figures = consumerFigures(await runTool('consumer-perf', args))
    meter.end()
    if (figures.records < amount) throw new Error(`consumed only ${figures.records} of ${amount} records`)
    const brokers = cost(meter, figures.records * settings.recordSize)
    return { value: rate(unit, figures.recordsPerSecond, settings.recordSize), details: { ...figures, brokers } }
  })
}

/** @type {(job: Job) => Promise<Outcome>} */
function javaEndToEnd({ subject, settings, amount }) {
  return withTopic(subject, 1, async (topic) => {
    const args = endToEnd({ bootstrap: subject.bootstrap, topic, records: amount, recordSize: settings.recordSize })
    const figures = endToEndFigures(await runTool('end-to-end', args))
    return { value: figures.latency.p99, details: figures }
  })
}

/** @type {(job: Job) => Promise<Outcome>} */
function rawProduce(job) {
  return withTopic(job.subject, job.settings.partitions, async (topic) => {
    const { load: seen, meter } = await load(topic, job)
    return { value: rate(job.unit, seen.records / seen.seconds, job.settings.recordSize), details: details(seen, meter) }
  })
}

/** The best of several batch sizes. @type {(job: Job) => Promise<Outcome>} */
async function rawBest(job) {
  /** @type {{ batchBytes: number, value: number }[]} */
  const tried = []
  for (const batchBytes of job.settings.batches) {
    const { value } = await rawProduce({ ...job, settings: { ...job.settings, batchBytes } })
    tried.push({ batchBytes, value })
  }
  return { value: Math.max(...tried.map(({ value }) => value)), details: { tried } }
}

/** @type {(job: Job) => Promise<Outcome>} */
function rawLatency(job) {
  return withTopic(job.subject, job.settings.partitions, async (topic) => {
    const { load: seen, meter } = await load(topic, job)
    return { value: seen.latency.p99, details: details(seen, meter) }
  })
}

/** @type {(job: Job) => Promise<Outcome>} */
function rawCost(job) {
  return withTopic(job.subject, job.settings.partitions, async (topic) => {
    const { load: seen, meter } = await load(topic, job)
    return { value: (meter.sum('cpuSeconds') * 1000) / (seen.bytes / million), details: details(seen, meter) }
  })
}

/** @type {(job: Job) => Promise<Outcome>} */
function rawFetch(job) {
  const { subject, settings, amount } = job
  return withTopic(subject, settings.partitions, async (topic) => {
    await fill(topic, job, settings.megabytes * million * job.scale)
    const leaders = await subject.leaders(topic)
    const { load: seen, meter } = await metered(subject, {
      kind: 'fetch',
      topic,
      leaders,
      connections: 3,
      from: 'beginning',
      limits,
      warmUpSeconds: 0,
      seconds: amount,
    })
    return { value: seen.bytes / million / seen.seconds, details: details(seen, meter) }
  })
}

/** The throughput of a consumer that follows the log end while a producer writes at full speed. @type {(job: Job) => Promise<Outcome>} */
function rawTail(job) {
  const { subject, settings, amount } = job
  return withTopic(subject, settings.partitions, async (topic) => {
    const plan = await producePlan(subject, topic, settings, amount)
    const fetch = generate({
      kind: 'fetch',
      topic,
      leaders: plan.leaders,
      connections: 3,
      from: 'tail',
      limits,
      warmUpSeconds: plan.warmUpSeconds,
      seconds: amount,
    })
    const [produced, fetched] = await Promise.all([metered(subject, plan), fetch])
    const value = requireNoErrors(fetched).bytes / million / fetched.seconds
    const { load: seen, meter } = produced
    return { value, details: { ...details(seen, meter), produced: seen.bytes / million / seen.seconds } }
  })
}

/** @type {(job: Job) => Promise<Outcome>} */
function rawCold(job) {
  const { subject, settings, amount } = job
  return withTopic(subject, settings.partitions, (old) =>
    withTopic(subject, settings.partitions, async (fresh) => {
      await fill(old, job, settings.megabytes * million * job.scale)
      evictFromPageCache(segments(subject, old))
      const plan = await producePlan(subject, fresh, { ...settings, batchBytes: 10_600 }, amount)
      const leaders = await subject.leaders(old)
      /** @type {Promise<Load> | undefined} */
      let reading
      const meter = new Meter(subject.pids)
      const read = () =>
        generate({ kind: 'fetch', topic: old, leaders, connections: 3, from: 'beginning', limits, warmUpSeconds: 0, seconds: amount })
      const produced = requireNoErrors(
        await generate(plan, {
          onMeasuring: () => {
            meter.begin()
            reading = read()
            reading.catch(() => {}) // awaited below
          },
          onMeasured: () => meter.end(),
        }),
      )
      const cold = await reading
      if (cold === undefined) throw new Error('the read from disk never started')
      const readMB = requireNoErrors(cold).bytes / million / cold.seconds
      return { value: produced.latency.p99, details: { ...details(produced, meter), readMBPerSecond: readMB, readAll: cold.complete } }
    }),
  )
}

/** The brokers' CPU time per record. @param {string} topic @param {Job} job */
async function costPerRecord(topic, job) {
  const { load: seen, meter } = await load(topic, job)
  return { microseconds: (meter.sum('cpuSeconds') * million) / seen.records, details: details(seen, meter) }
}

/** @type {(job: Job) => Promise<Outcome>} */
function rawConnections(job) {
  const { subject, settings } = job
  return withTopic(subject, settings.partitions, async (topic) => {
    const few = await costPerRecord(topic, { ...job, settings: { ...settings, connections: 3, window: 5 } })
    const large = await costPerRecord(topic, { ...job, settings: { ...settings, connections: settings.to, window: 1 } })
    return { value: large.microseconds / few.microseconds, details: { few, crowd: large } }
  })
}

/**
 * Writes to every partition, so that the cost of the first batch (creating files, starting the epoch) is not measured.
 * @param {string} topic
 * @param {number} partitions
 * @param {Job} job
 */
const touch = (topic, partitions, job) => fill(topic, job, 2 * partitions * job.settings.batchBytes)

/**
 * Both measurements use the same connections and in-flight requests. The code for one partition is already warm. With many partitions, both
 * systems spend about half a minute in JIT compilation, so a first run is discarded.
 * @type {(job: Job) => Promise<Outcome>}
 */
async function rawPartitions(job) {
  const { subject, settings } = job
  const one = await withTopic(subject, 1, (topic) => costPerRecord(topic, job))
  const large = await manyPartitions(subject, settings.to)
  await touch(large, settings.to, job)
  await costPerRecord(large, { ...job, amount: 3 * job.amount })
  // Match the conditions of the single partition: the memory prefaulted for it has since been used or returned to the host
  if (job.scale === 1) await prefaultMemory()
  const all = await costPerRecord(large, job)
  return { value: all.microseconds / one.microseconds, details: { one, all } }
}

const aclsPerRequest = 1000
const aclRounds = 3

/**
 * Alternates between the session's cluster and a second one with an authorizer, and compares the median CPU time per record. The first
 * round is a warm-up.
 * @type {(job: Job) => Promise<Outcome>}
 */
async function rawAcls(job) {
  const { subject, settings } = job
  const secured = await RealSubject.start(subject.system, 'authorizer')
  try {
    secured.deletePauseMs = subject.deletePauseMs
    const acls = aclsFor(settings.acls)
    while (acls.length > 0) {
      const { results } = await secured.controllerCall('createAcls', 3, { creations: acls.splice(0, aclsPerRequest) })
      const failed = results.find(({ errorCode }) => errorCode !== 0)
      if (failed !== undefined) throw new Error(`creating ACLs failed with error ${failed.errorCode}: ${failed.errorMessage}`)
    }
    await warmUp(secured, job.amount)
    const measure = (it) => withTopic(it, settings.partitions, (topic) => costPerRecord(topic, { ...job, subject: it }))
    const rounds = []
    for (let round = 0; round <= aclRounds; round += 1) rounds.push({ none: await measure(subject), acls: await measure(secured) })
    const median = (side) =>
      rounds
        .slice(1)
        .map((it) => it[side])
        .sort((a, b) => a.microseconds - b.microseconds)[aclRounds >> 1]
    return { value: median('acls').microseconds / median('none').microseconds, details: { none: median('none'), acls: median('acls') } }
  } finally {
    await secured.stop()
  }
}

/** @type {(job: Job) => Promise<Outcome>} */
async function idle({ subject, settings, amount }) {
  await manyPartitions(subject, settings.partitions)
  await sleep(Math.min(10, amount) * 1000)
  const meter = new Meter(subject.pids)
  await sleep(amount * 1000)
  meter.end()
  return { value: (100 * meter.sum('cpuSeconds')) / amount, details: { rssMiB: Math.round(meter.sum('rssMiB')), nodes: meter.spent } }
}

/** @type {(job: Job) => Promise<Outcome>} */
async function startUp({ subject, settings }) {
  const topic = await manyPartitions(subject, settings.partitions)
  const { stopSeconds, startSeconds } = await subject.restart(topic)
  return { value: startSeconds, details: { stopSeconds } }
}

export const workloads = {
  'producer-perf': javaProduce,
  'consumer-perf': javaConsume,
  'end-to-end': javaEndToEnd,
  'raw-produce': rawProduce,
  'raw-best': rawBest,
  'raw-latency': rawLatency,
  'raw-cost': rawCost,
  'raw-fetch': rawFetch,
  'raw-tail': rawTail,
  'raw-cold': rawCold,
  'raw-connections': rawConnections,
  'raw-partitions': rawPartitions,
  'raw-acls': rawAcls,
  'gaps-requests': stallsFromLargeRequests,
  'gaps-cold': stallsFromColdReads,
  'gaps-creation': stallsFromTopicCreation,
  'gaps-compaction': stallsFromCompaction,
  'transaction-rate': transactionRate,
  'transaction-failover': transactionFailover,
  'share-rate': shareRate,
  'share-failover': shareFailover,
  idle,
  'start-up': startUp,
}

/** Warms up the JIT compiler before the first case. @param {Subject} subject @param {number} seconds */
export async function warmUp(subject, seconds) {
  await withTopic(subject, javaPartitions, async (topic) => {
    const settings = { batchBytes: 16_000, recordSize: 1024 }
    requireNoErrors(await generate({ ...(await producePlan(subject, topic, settings, seconds)), warmUpSeconds: 0 }))
    if (subject.system === 'bare') return // the no-op baseline cannot serve what was written
    const leaders = await subject.leaders(topic)
    await generate({ kind: 'fetch', topic, leaders, connections: 3, from: 'beginning', limits, warmUpSeconds: 0, seconds })
  })
}

// The workloads that a case can name as its `tool`. A workload runs one window on a running cluster and returns its result. One that
// writes much creates and deletes its own topic, so that the disk holds the data of one window at most.
import { setTimeout as sleep } from 'node:timers/promises'
import { produceFailover } from './failover.mjs'
import { generate } from './generator/generator.mjs'
import { javaConsume, javaEndToEnd, javaLatency, javaProduce, javaProduceToGroups, runJavaLoad } from './java.mjs'
import { Meter } from './meter.mjs'
import { shareFailover, shareRate } from './share-groups.mjs'
import { replicas, Subject } from './subject.mjs'
import { transactionFailover, transactionRate } from './transactions.mjs'
import { cost, requireNoErrors, fill, limits, million, producePlan, withTopic } from './workload-helpers.mjs'

/** @typedef {import('./workload-helpers.mjs').Outcome} Outcome */
/** @typedef {import('./workload-helpers.mjs').Job} Job */

const idleSeconds = 6
/** After a load or a deletion, brokers work on their files for about this long, at too low a rate for `waitUntilQuiet` to notice. */
const backgroundWorkSeconds = 40

/** Runs the load generator, and returns MB/s. @param {Job} job @param {object} plan @returns {Promise<Outcome>} */
async function throughput({ subject, warmUpSeconds, seconds }, plan) {
  const meter = new Meter(subject.pids)
  const callbacks = { onMeasuring: () => meter.begin(), onMeasured: () => meter.end() }
  const load = requireNoErrors(await generate({ ...plan, warmUpSeconds, seconds, bytesMax: Number.MAX_SAFE_INTEGER }, callbacks))
  if (load.bytes === 0) throw new Error('no record arrived during the measurement')
  const details = { latency: load.latency, generatorCpu: load.cpuSeconds / load.seconds, brokers: cost(meter, load.bytes) }
  return { value: load.bytes / million / load.seconds, details }
}

/** @param {string} topic @param {Job} job */
const produceTo = async (topic, job) => throughput(job, await producePlan(job.subject, topic, job.settings, job.seconds))

/** @type {(job: Job) => Promise<Outcome>} */
const rawFetch = async (job) =>
  throughput(job, {
    kind: 'fetch',
    topic: job.filledTopic,
    leaders: await job.subject.leaders(job.filledTopic),
    readers: job.settings.readers,
    connections: 3,
    from: 'beginning',
    repeats: true,
    limits,
  })

/** Produces to the case's own topic, and returns records/s. @type {(job: Job) => Promise<Outcome>} */
async function recordRate(job) {
  const { value, details } = await produceTo(job.filledTopic, job)
  return { value: (value * million) / job.settings.recordSize, details }
}

/** @type {(job: Job) => Promise<Outcome>} */
const rawProduce = (job) =>
  withTopic(job.subject, job.settings.partitions, (topic) =>
    job.unit === 'records/s' ? recordRate({ ...job, filledTopic: topic }) : produceTo(topic, job),
  )

/** The CPU use of an idle cluster, in percent of a core. @param {Job} job */
async function idlePercent({ subject, scale }) {
  const seconds = scale * idleSeconds
  await sleep(backgroundWorkSeconds * 1000)
  const meter = new Meter(subject.pids)
  await sleep(seconds * 1000)
  meter.end()
  return (100 * meter.sum('cpuSeconds')) / seconds
}

/** Measures the idle cluster without the partitions, the load on them, and then the idle cluster with them. @type {(job: Job) => Promise<Outcome>} */
async function manyPartitions(job) {
  const { subject, settings } = job
  const emptyPercent = await idlePercent(job)
  return withTopic(subject, settings.partitions, async (topic) => {
    // The first batch of a partition creates files, which is not to be measured
    await fill(topic, job, settings.partitions * settings.batchBytes)
    const { value, details } = await produceTo(topic, job)
    return { value, details: { ...details, emptyPercent, idlePercent: await idlePercent(job), replicas: replicas * settings.partitions } }
  })
}

/** Starts a further cluster from formatted directories, and reads its memory after an idle period. @type {(job: Job) => Promise<Outcome>} */
async function startUp({ subject, seconds }) {
  const fresh = await Subject.start(subject.system, { start: false })
  try {
    const since = performance.now()
    for (const node of fresh.cluster.nodes) node.spawn()
    await fresh.cluster.waitReady()
    await fresh.topic(replicas)
    const value = (performance.now() - since) / 1000
    await sleep(seconds * 1000)
    return { value, details: { rssMiB: fresh.cluster.rssMiB() } }
  } finally {
    await fresh.stop()
  }
}

export const workloads = {
  'raw-produce': rawProduce,
  'raw-fetch': rawFetch,
  'record-rate': recordRate,
  'java-produce': javaProduce,
  'java-groups-produce': javaProduceToGroups,
  'java-consume': javaConsume,
  'java-latency': javaLatency,
  'java-end-to-end': javaEndToEnd,
  'many-partitions': manyPartitions,
  'transaction-rate': transactionRate,
  'share-rate': shareRate,
  'start-up': startUp,
  'produce-failover': produceFailover,
  'share-failover': shareFailover,
  'transaction-failover': transactionFailover,
}

/** JIT compilation depends on the number of requests, so the batches of a warm-up are small. */
const smallBatches = { batchBytes: 4_400, recordSize: 1024 }

/** @param {object} plan @param {number} seconds */
const generateUnmeasured = async (plan, seconds) => requireNoErrors(await generate({ ...plan, warmUpSeconds: 0, seconds }))

/** Gives a new cluster its first load. @param {Job['subject']} subject @param {number} seconds */
export const warmUp = (subject, seconds) =>
  withTopic(subject, 6, async (topic) => generateUnmeasured(await producePlan(subject, topic, smallBatches, seconds), seconds))

/**
 * Runs each kind of load in turn. A JVM compiles only the branches that it has seen, and discards that code when a load takes another
 * branch. After a warm-up with one kind of load, each idempotent producer, codec or transport would start the compilation again.
 * @param {Job['subject']} subject @param {Job['peer'] | undefined} peer @param {number} seconds the total
 */
export function mixedLoad(subject, peer, seconds) {
  return withTopic(subject, 6, async (topic) => {
    const produce = (/** @type {string} */ codec) => async (/** @type {number} */ time) =>
      generateUnmeasured(await producePlan(subject, topic, { ...smallBatches, codec, json: true }, time), time)
    const java = (/** @type {string} */ command, /** @type {boolean} */ tls) => (/** @type {number} */ time) =>
      runJavaLoad(command, topic, { subject, peer, settings: { ...smallBatches, tls }, warmUpSeconds: 0, seconds: time })
    const transports = peer === undefined ? [] : subject.tls === undefined ? [false] : [false, true]
    const loads = [
      ...transports.flatMap((tls) => [
        { weight: 3, run: java('timedProduce', tls) },
        { weight: 1, run: java('timedConsume', tls) },
      ]),
      { weight: 3, run: produce('none') },
      { weight: 1, run: produce('lz4') },
      { weight: 1, run: produce('zstd') },
    ]
    const total = loads.reduce((sum, { weight }) => sum + weight, 0)
    for (const { weight, run } of loads) await run((seconds * weight) / total)
  })
}

/** The job of a case's windows. Fills the topic that they share, if the case has one. @param {import('./cases.mjs').Case} it @returns {Promise<Job>} */
export async function prepareJob(subject, peer, { settings, topicSettings, unit, leadInSeconds, seconds }, scale = 1) {
  const times = { warmUpSeconds: scale * leadInSeconds, seconds: scale * seconds }
  const job = { subject, peer, settings, unit, ...times, scale: Math.min(1, scale) }
  if (settings.megabytes === undefined) return job
  const filledTopic = await subject.topic(settings.partitions, undefined, topicSettings)
  await fill(filledTopic, job, settings.megabytes * million * job.scale)
  return { ...job, filledTopic }
}

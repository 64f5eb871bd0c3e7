// The workloads that a case can name as its `tool`. A workload takes a running cluster and returns one result, with details. Each creates
// and deletes its own topics, so that a cluster is idle between its cases.
import { setTimeout as sleep } from 'node:timers/promises'
import { produceFailover } from './failover.mjs'
import { generate } from './generator/generator.mjs'
import { javaConsume, javaEndToEnd, javaLatency, javaProduce } from './java.mjs'
import { Meter, waitUntilQuiet } from './meter.mjs'
import { shareFailover, shareRate } from './share-groups.mjs'
import { replicas, Subject } from './subject.mjs'
import { transactionFailover, transactionRate } from './transactions.mjs'
import { cost, requireNoErrors, fill, limits, million, producePlan, withTopic } from './workload-helpers.mjs'

/** @typedef {import('./workload-helpers.mjs').Outcome} Outcome */
/** @typedef {import('./workload-helpers.mjs').Job} Job */

/** Runs the load generator, and returns MB/s. @param {Job} job @param {object} plan @returns {Promise<Outcome>} */
async function throughput({ subject, warmUpSeconds, seconds }, plan) {
  const meter = new Meter(subject.pids)
  const callbacks = { onMeasuring: () => meter.begin(), onMeasured: () => meter.end() }
  const load = requireNoErrors(await generate({ ...plan, warmUpSeconds, seconds }, callbacks))
  if (load.bytes === 0) throw new Error('no record arrived during the measurement')
  const details = { latency: load.latency, generatorCpu: load.cpuSeconds / load.seconds, brokers: cost(meter, load.bytes) }
  return { value: load.bytes / million / load.seconds, details }
}

/** @param {string} topic @param {Job} job */
const produceTo = async (topic, job) => throughput(job, await producePlan(job.subject, topic, job.settings, job.seconds))

/** @param {string} topic @param {Job} job */
const fetchFrom = async (topic, job) =>
  throughput(job, {
    kind: 'fetch',
    topic,
    leaders: await job.subject.leaders(topic),
    connections: 3,
    from: 'beginning',
    repeats: true,
    limits,
  })

/** @type {(job: Job) => Promise<Outcome>} */
const rawProduce = (job) => withTopic(job.subject, job.settings.partitions, (topic) => produceTo(topic, job))

/** @type {(job: Job) => Promise<Outcome>} */
const rawFetch = (job) =>
  withTopic(job.subject, job.settings.partitions, async (topic) => {
    await fill(topic, job, job.settings.megabytes * million * job.scale)
    return fetchFrom(topic, job)
  })

/** The CPU use of an idle cluster, in percent of a core. @param {Job} job */
async function idlePercent({ subject, seconds }) {
  await waitUntilQuiet(subject.pids, seconds / 2)
  const meter = new Meter(subject.pids)
  await sleep(seconds * 1000)
  meter.end()
  return (100 * meter.sum('cpuSeconds')) / seconds
}

/** Measures the idle cluster without the partitions, the load on them, and then the idle cluster with them. @type {(job: Job) => Promise<Outcome>} */
async function manyPartitions(job) {
  const { subject, settings } = job
  const emptyPercent = await idlePercent({ ...job, seconds: job.seconds / 2 })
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
  'java-produce': javaProduce,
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

/**
 * Warms up the JIT compilers of a cluster. Compilation depends on the number of requests, so the batches are small.
 * @param {Job['subject']} subject @param {number} seconds @param {Job['peer']} [peer] adds the code paths of the Java producer
 */
export async function warmUp(subject, seconds, peer) {
  const settings = { partitions: 6, batchBytes: 4_400, recordSize: 1024 }
  // The no-op baseline cannot serve what was written, and without its proxies it has no address for Java clients
  const isReal = subject.system !== 'bare'
  const withJava = peer !== undefined && subject.bootstrap !== ''
  const topic = await subject.topic(settings.partitions)
  const plan = { ...(await producePlan(subject, topic, settings, (withJava ? 0.45 : 0.9) * seconds)), warmUpSeconds: 0 }
  requireNoErrors(await generate(plan))
  const { leaders } = plan
  if (isReal)
    await generate({
      kind: 'fetch',
      topic,
      leaders,
      connections: 3,
      from: 'beginning',
      repeats: true,
      limits,
      warmUpSeconds: 0,
      seconds: 0.1 * seconds,
    })
  if (withJava) {
    const { bootstrap } = subject
    await peer.run('timedProduce', { bootstrap, clientSettings: {}, topic, ...settings, warmUpSeconds: 0, seconds: 0.45 * seconds })
  }
  await subject.remove(topic)
}

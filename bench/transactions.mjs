// Workloads with transactional Java producers (TransactionLoad.java in test/java).
import { setTimeout as sleep } from 'node:timers/promises'
import { transactionCoordinatorOf } from '../test/rig/transaction-scenario.mjs'
import { startPeer } from './java.mjs'
import { Meter } from './meter.mjs'
import { manyPartitionsTopic, withTopic } from './workload-helpers.mjs'

/** @typedef {import('./workload-helpers.mjs').Job} Job */
/** @typedef {import('./workload-helpers.mjs').Outcome} Outcome */
/** @typedef {readonly [began: number, committed: number]} Transaction in milliseconds, on the clock of the Java process */
/** @typedef {{ times: Transaction[], requests: number, retries: number }} Totals */

/**
 * The rate and latency of the transactions that were committed in a period.
 * @param {readonly Transaction[]} times @param {number} from @param {number} to
 */
export function commitFigures(times, from, to) {
  const durations = times.flatMap(([began, committed]) => (committed > from && committed <= to ? [committed - began] : []))
  if (durations.length === 0) throw new Error('no transaction was committed during the measurement')
  durations.sort((a, b) => a - b)
  const percentile = (/** @type {number} */ share) => durations[Math.ceil(share * durations.length) - 1] ?? Number.NaN
  const latency = { p50: percentile(0.5), p99: percentile(0.99), p999: percentile(0.999), max: percentile(1) }
  return { perSecond: (1000 * durations.length) / (to - from), latency }
}

/**
 * The longest interval without a commit after `from`, in milliseconds. The first commit alone would not do: its response may have been
 * sent before the kill.
 * @param {readonly Transaction[]} times of one producer, in order @param {number} from
 */
export function longestPause(times, from) {
  const commits = times.map(([, committed]) => committed).filter((committed) => committed > from)
  if (commits.length === 0) throw new Error('no transaction was committed after the kill')
  return commits.reduce((longest, committed, at) => Math.max(longest, committed - (commits[at - 1] ?? from)), 0)
}

/**
 * Starts the producers, warms up, and runs `measure`. `stop` waits for one more commit of each producer.
 * @param {Job} job
 * @param {(load: { topic: string, now: () => Promise<number>, stop: () => Promise<Totals> }) => Promise<Outcome>} measure
 */
function withProducers({ subject, settings, scale }, measure) {
  const { producers, partitions, recordSize, warmUpSeconds } = settings
  return withTopic(subject, partitions, async (topic) => {
    const peer = startPeer()
    try {
      const transactionalIds = Array.from({ length: producers }, (_, at) => `${topic}-${at}`)
      await peer.run('transactionLoadStart', { bootstrap: subject.bootstrap, topic, partitions, recordSize, transactionalIds })
      await sleep(warmUpSeconds * scale * 1000)
      return await measure({ topic, now: () => peer.run('transactionLoadNow'), stop: () => peer.run('transactionLoadStop') })
    } finally {
      await peer.stop()
    }
  })
}

/** @type {(job: Job) => Promise<Outcome>} */
export function transactionRate(job) {
  return withProducers(job, async ({ now, stop }) => {
    const meter = new Meter(job.subject.pids)
    const from = await now()
    await sleep(job.amount * 1000)
    const to = await now()
    meter.end()
    const { times, requests, retries } = await stop()
    const { perSecond, latency } = commitFigures(times, from, to)
    const cpuMsPerTransaction = meter.sum('cpuSeconds') / ((perSecond * (to - from)) / 1e6)
    const brokers = { cpuMsPerTransaction, rssMiB: Math.round(meter.sum('rssMiB')), nodes: meter.spent }
    // Without retries, a transaction takes one Produce request for each leader and one EndTxn request
    return { value: perSecond, details: { latency, requestsPerTransaction: requests / times.length, retries, brokers } }
  })
}

/** Kills the producer's coordinator, which also leads one of its partitions, and restarts it afterwards. @type {(job: Job) => Promise<Outcome>} */
export async function transactionFailover(job) {
  const { subject } = job
  // The result must not depend on whether earlier cases left 1,000 partitions behind
  if (await subject.hasLeaders(manyPartitionsTopic).catch(() => false)) await subject.remove(manyPartitionsTopic)
  return withProducers(job, async ({ topic, now, stop }) => {
    const { cluster } = /** @type {import('./subject.mjs').Subject} */ (subject)
    const coordinator = await transactionCoordinatorOf(cluster, `${topic}-0`)
    const wasController = coordinator === (await cluster.activeController())
    const killedAt = await now()
    coordinator.kill('SIGKILL')
    try {
      // The load goes on for the case's duration, so a pause that begins later is measured too
      await sleep(job.amount * 1000)
      return { value: longestPause((await stop()).times, killedAt), details: { wasController } }
    } finally {
      await coordinator.waitDown()
      await coordinator.restart()
      await cluster.waitInSync(topic)
    }
  })
}

// Workloads with transactional Java producers (TransactionLoad.java in test/rig/java).
import { setTimeout as sleep } from 'node:timers/promises'
import { transactionCoordinatorOf } from '../test/rig/transaction-scenario.mjs'
import { afterKillMs, beforeKillMs, killRepeatedly, longestPause } from './failover.mjs'
import { Meter } from './meter.mjs'
import { percentiles } from './results.mjs'
import { withTopic } from './workload-helpers.mjs'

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
  return { perSecond: (1000 * durations.length) / (to - from), latency: percentiles(durations) }
}

/** Starts the producers. `stop` waits for one more commit of each. @param {Job} job @param {string} topic */
async function startProducers({ subject, settings, peer }, topic) {
  const { producers, partitions, recordSize } = settings
  const transactionalIds = Array.from({ length: producers }, (_, at) => `${topic}-${at}`)
  await peer.run('transactionLoadStart', { bootstrap: subject.bootstrap, topic, partitions, recordSize, transactionalIds })
  return { now: () => peer.run('transactionLoadNow'), stop: () => /** @type {Promise<Totals>} */ (peer.run('transactionLoadStop')) }
}

/** @type {(job: Job) => Promise<Outcome>} */
export function transactionRate(job) {
  return withTopic(job.subject, job.settings.partitions, async (topic) => {
    const { now, stop } = await startProducers(job, topic)
    await sleep(job.warmUpSeconds * 1000)
    const meter = new Meter(job.subject.pids)
    const from = await now()
    await sleep(job.seconds * 1000)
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

/** Kills the coordinator of a producer. @type {(job: Job) => Promise<Outcome>} */
export function transactionFailover(job) {
  const { cluster } = job.subject
  return withTopic(job.subject, job.settings.partitions, (topic) =>
    killRepeatedly(job, topic, async (choose) => {
      const { now, stop } = await startProducers(job, topic)
      await cluster.waitInSync('__transaction_state')
      await sleep(beforeKillMs)
      const kill = await choose(await transactionCoordinatorOf(cluster, `${topic}-0`))
      const killedAt = await now()
      kill()
      await sleep(afterKillMs)
      const commits = (await stop()).times.map(([, committed]) => committed)
      return longestPause(commits, killedAt)
    }),
  )
}

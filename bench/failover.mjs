// Workloads that kill a broker under a Java client. The outage is the longest interval without progress after the kill.
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from './results.mjs'
import { withTopic } from './workload-helpers.mjs'

/** @typedef {import('./workload-helpers.mjs').Job} Job */
/** @typedef {import('./workload-helpers.mjs').Outcome} Outcome */
/** @typedef {import('../test/rig/node.mjs').Node} Node */

/** The load runs for this long before a kill. */
export const beforeKillMs = 500
/** The load goes on for this long after a kill, so that a pause that begins later is measured too. */
export const afterKillMs = 1_500

/**
 * The longest interval without an event after `from`. The first event alone would not do: its response may have been sent before the kill.
 * @param {readonly number[]} times in order @param {number} from
 */
export function longestPause(times, from) {
  const later = times.filter((at) => at > from)
  if (later.length === 0) throw new Error('the client made no progress after the kill')
  return later.reduce((longest, at, index) => Math.max(longest, at - (later[index - 1] ?? from)), 0)
}

/**
 * Kills and restarts a node until the case's time is over, and returns the median outage. A slow failover therefore gets fewer kills.
 * @param {Job} job
 * @param {string} topic
 * @param {(choose: (node: Node) => Promise<() => void>) => Promise<number>} outageMs measures one kill; `choose` returns the function that
 *   kills the node
 * @returns {Promise<Outcome>}
 */
export async function killRepeatedly({ subject, seconds }, topic, outageMs) {
  const { cluster } = subject
  const kills = []
  const endsAt = performance.now() + seconds * 1000
  do {
    let [victim, wasController] = [cluster.node(1), false]
    const ms = await outageMs(async (node) => {
      ;[victim, wasController] = [node, node === (await cluster.activeController())]
      return () => node.kill('SIGKILL')
    })
    kills.push({ ms, wasController })
    await victim.waitDown()
    await victim.restart()
    await cluster.waitInSync(topic)
  } while (performance.now() < endsAt)
  return { value: median(kills.map(({ ms }) => ms)), details: { kills } }
}

/** Kills the leader under an idempotent producer (Load.java). @type {(job: Job) => Promise<Outcome>} */
export function produceFailover(job) {
  const { subject, peer, settings } = job
  return withTopic(subject, 1, (topic) => {
    return killRepeatedly(job, topic, async (choose) => {
      /** @type {number[]} */
      const acknowledgedAt = []
      peer.on('acks', ({ acks }) => acknowledgedAt.push(...acks.map(([, , micros]) => micros / 1000)))
      await peer.run('loadStart', { bootstrap: subject.bootstrap, topic, partitions: [0], intervalMs: settings.intervalMs })
      await sleep(Math.max(beforeKillMs, job.warmUpSeconds * 1000))
      const kill = await choose(await subject.cluster.leaderOf(topic))
      const killedAt = Number(process.hrtime.bigint()) / 1e6
      kill()
      await sleep(afterKillMs)
      const { sent, acknowledged, errors } = await peer.run('loadStop')
      if (acknowledged < sent) throw new Error(`${sent - acknowledged} records were not acknowledged: ${JSON.stringify(errors)}`)
      return longestPause(acknowledgedAt, killedAt)
    })
  })
}

// Workloads with Java's KafkaShareConsumer (ShareLoad.java in test/java).
import { setTimeout as sleep } from 'node:timers/promises'
import { startPeer } from './java.mjs'
import { Meter } from './meter.mjs'
import { longestPause } from './transactions.mjs'
import { fill, withTopic } from './workload-helpers.mjs'

/** @typedef {import('./workload-helpers.mjs').Job} Job */
/** @typedef {import('./workload-helpers.mjs').Outcome} Outcome */
/** @typedef {readonly [at: number, records: number]} Delivery one poll, in milliseconds on the clock of the Java process */
/**
 * @typedef {object} Consumers
 * @property {string} topic
 * @property {(paused: boolean) => Promise<void>} pause
 * @property {() => Promise<number>} mark drops the deliveries so far, and returns the time
 * @property {(isEnough: (deliveries: Delivery[], now: number) => boolean) => Promise<Delivery[]>} collect the deliveries since the mark
 */

/** Kafka notices a dead broker after 9 s. */
const stallMsMax = 60_000
/** Two heartbeat intervals, after which every member has its partitions. */
const assignmentMs = 11_000
const warmUpShare = 0.2
/** The last records are left out, because some consumers have run out of records by then. */
const measuredShare = 0.8
const measuredMsMax = 25_000
const kills = { min: 3, max: 7, msMax: 40_000 }
/** Delivery must continue for this long after a failover, so that a second pause is measured too. */
const resumedMs = 1_500

const recordsIn = (/** @type {readonly Delivery[]} */ deliveries) => deliveries.reduce((sum, [, records]) => sum + records, 0)

/** Records per second, from the first delivery to the one that reaches `recordsMax`. @param {readonly Delivery[]} deliveries @param {number} recordsMax */
export function deliveryRate([first, ...rest], recordsMax) {
  let [records, end] = [0, 0]
  for (const [at, count] of rest) {
    if (records >= recordsMax) break
    ;[records, end] = [records + count, at]
  }
  if (first === undefined || end <= first[0]) throw new Error('too few records were delivered during the measurement')
  return (1000 * records) / (end - first[0])
}

/** Starts a new share group at the earliest offset of a new topic. @param {Job} job @param {(consumers: Consumers) => Promise<Outcome>} measure */
function withConsumers({ subject, settings }, measure) {
  const { partitions, consumers, pollPauseMs = 0, maxPollRecords } = settings
  return withTopic(subject, partitions, async (topic) => {
    await subject.configure(topic, { 'share.auto.offset.reset': 'earliest' }, 'group')
    const peer = startPeer()
    try {
      const consumerSettings = maxPollRecords === undefined ? {} : { 'max.poll.records': String(maxPollRecords) }
      await peer.run('shareLoadStart', { bootstrap: subject.bootstrap, topic, group: topic, consumers, pollPauseMs, consumerSettings })
      const outcome = await measure({
        topic,
        pause: (paused) => peer.run('shareLoadPause', { paused }),
        mark: async () => (await peer.run('shareLoadTake')).now,
        collect: (isEnough) => collect(() => peer.run('shareLoadTake'), isEnough),
      })
      await peer.run('shareLoadStop')
      return outcome
    } finally {
      await peer.stop()
    }
  })
}

/** @param {() => Promise<{ now: number, deliveries: Delivery[] }>} take @param {(deliveries: Delivery[], now: number) => boolean} isEnough */
async function collect(take, isEnough) {
  /** @type {Delivery[]} */
  let all = []
  for (let deliveredAt = performance.now(); performance.now() - deliveredAt < stallMsMax; await sleep(250)) {
    const { now, deliveries } = await take()
    if (deliveries.length > 0) deliveredAt = performance.now()
    all = all.concat(deliveries)
    if (isEnough(all, now)) return all
  }
  throw new Error(`no record was delivered for ${stallMsMax / 1000} s, after ${recordsIn(all)} records`)
}

/** The consumers warm up and get their partitions, pause while the topic is filled, and then work through it. @type {(job: Job) => Promise<Outcome>} */
export function shareRate(job) {
  const { subject, settings, amount } = job
  return withConsumers(job, async ({ topic, pause, mark, collect }) => {
    await fill(topic, job, warmUpShare * amount * settings.recordSize)
    await collect((deliveries, now) => recordsIn(deliveries) >= warmUpShare * amount && now >= (deliveries[0]?.[0] ?? now) + assignmentMs)
    await pause(true)
    await fill(topic, job, amount * settings.recordSize)
    const from = await mark()
    const meter = new Meter(subject.pids)
    await pause(false)
    const deliveries = await collect((all, now) => recordsIn(all) >= measuredShare * amount || now >= from + measuredMsMax)
    meter.end()
    const records = recordsIn(deliveries)
    const brokers = { cpuMicrosPerRecord: (1e6 * meter.sum('cpuSeconds')) / records, nodes: meter.spent }
    return { value: deliveryRate(deliveries, measuredShare * amount), details: { records, brokers } }
  })
}

/**
 * Kills the leader of the only partition several times under a consumer with a backlog. The result is the median of the longest interval
 * without a delivery after each kill.
 * @type {(job: Job) => Promise<Outcome>}
 */
export function shareFailover(job) {
  const { cluster } = /** @type {import('./subject.mjs').Subject} */ (job.subject)
  return withConsumers(job, async ({ topic, mark, collect }) => {
    await fill(topic, job, job.amount * job.settings.recordSize)
    const rounds = []
    for (const startedAt = performance.now(); rounds.length < kills.max;) {
      // An odd number of rounds has a middle one
      if (rounds.length >= kills.min && rounds.length % 2 === 1 && performance.now() - startedAt > kills.msMax) break
      await mark()
      await collect((deliveries) => hasFlowedSince(deliveries, 0))
      await cluster.waitInSync(topic, '__consumer_offsets', '__share_group_state')
      const leader = await cluster.leaderOf(topic)
      const wasController = leader === (await cluster.activeController())
      const killedAt = await mark()
      leader.kill('SIGKILL')
      try {
        const deliveries = await collect((all) => hasFlowedSince(all, killedAt))
        const times = deliveries.map(([at]) => /** @type {const} */ ([at, at]))
        rounds.push({ ms: Math.round(longestPause(times, killedAt)), wasController })
      } finally {
        await leader.waitDown()
        await leader.restart()
        await cluster.waitInSync(topic)
      }
    }
    const sorted = rounds.map(({ ms }) => ms).sort((a, b) => a - b)
    return { value: sorted[sorted.length >> 1] ?? Number.NaN, details: { rounds } }
  })
}

/** Whether deliveries have continued for `resumedMs` since the end of the longest pause. @param {readonly Delivery[]} deliveries @param {number} from */
export function hasFlowedSince(deliveries, from) {
  let [longest, resumedAt, last] = [0, from, from]
  for (const [at] of deliveries) {
    if (at - last > longest) [longest, resumedAt] = [at - last, at]
    last = at
  }
  return last - resumedAt >= resumedMs
}

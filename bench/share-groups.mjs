// Workloads with Java's KafkaShareConsumer (ShareLoad.java in test/rig/java).
import { setTimeout as sleep } from 'node:timers/promises'
import { afterKillMs, killRepeatedly, longestPause } from './failover.mjs'
import { generate } from './generator/generator.mjs'
import { Meter } from './meter.mjs'
import { fill, producePlan, requireNoErrors, withTopic } from './workload-helpers.mjs'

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

/** The consumer goes on while the last killed node restarts. */
const spareBacklogSeconds = 25
const warmUpBatchesPerSecond = 400
/** The last records are left out, because some consumers have run out of records by then. */
const measuredShare = 0.8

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
function withConsumers({ subject, settings, peer }, measure) {
  const { partitions, consumers, pollPauseMs = 0, maxPollRecords } = settings
  return withTopic(subject, partitions, async (topic) => {
    await subject.configure(topic, { 'share.auto.offset.reset': 'earliest' }, 'group')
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
  })
}

/** @param {() => Promise<{ now: number, deliveries: Delivery[] }>} take @param {(deliveries: Delivery[], now: number) => boolean} isEnough */
async function collect(take, isEnough) {
  /** @type {Delivery[]} */
  let all = []
  for (; ; await sleep(250)) {
    const { now, deliveries } = await take()
    all = all.concat(deliveries)
    if (isEnough(all, now)) return all
  }
}

/** The consumers warm up and get their partitions, pause while the topic is filled, and then work through it. @type {(job: Job) => Promise<Outcome>} */
export function shareRate(job) {
  const { subject, settings } = job
  const amount = settings.records * job.scale
  return withConsumers(job, async ({ topic, pause, mark, collect }) => {
    const warmUp = { ...settings, ratePerSecond: warmUpBatchesPerSecond }
    // The lead-in lasts two heartbeat intervals, after which every member has its partitions
    const plan = await producePlan(subject, topic, warmUp, job.warmUpSeconds)
    requireNoErrors(await generate({ ...plan, warmUpSeconds: 0 }))
    await collect((deliveries) => deliveries.length > 0)
    await pause(true)
    await fill(topic, job, amount * settings.recordSize)
    const from = await mark()
    const meter = new Meter(subject.pids)
    await pause(false)
    const deliveries = await collect(
      (all, now) => recordsIn(all) >= measuredShare * amount || (all.length > 1 && now >= from + job.seconds * 1000),
    )
    meter.end()
    const records = recordsIn(deliveries)
    const brokers = { cpuMicrosPerRecord: (1e6 * meter.sum('cpuSeconds')) / records, nodes: meter.spent }
    return { value: deliveryRate(deliveries, measuredShare * amount), details: { records, brokers } }
  })
}

/** Kills the leader of the only partition under a consumer with a backlog. @type {(job: Job) => Promise<Outcome>} */
export function shareFailover(job) {
  const { cluster } = job.subject
  return withConsumers(job, async ({ topic, mark, collect }) => {
    const { maxPollRecords, pollPauseMs, recordSize } = job.settings
    await fill(topic, job, ((job.seconds + spareBacklogSeconds) * 1000 * maxPollRecords * recordSize) / pollPauseMs)
    return killRepeatedly(job, topic, async (choose) => {
      await mark()
      await collect((deliveries) => deliveries.length > 0)
      await cluster.waitInSync(topic, '__consumer_offsets', '__share_group_state')
      const kill = await choose(await cluster.leaderOf(topic))
      const killedAt = await mark()
      kill()
      const times = (await collect((all) => hasFlowedSince(all, killedAt))).map(([at]) => at)
      return longestPause(times, killedAt)
    })
  })
}

/** Whether deliveries have continued for `afterKillMs` since the end of the longest pause. @param {readonly Delivery[]} deliveries @param {number} from */
export function hasFlowedSince(deliveries, from) {
  let [longest, resumedAt, last] = [0, from, from]
  for (const [at] of deliveries) {
    if (at - last > longest) [longest, resumedAt] = [at - last, at]
    last = at
  }
  return last - resumedAt >= afterKillMs
}

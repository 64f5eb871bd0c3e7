// Measures how long a broker's event loop stalls during heavy work. Each broker receives a trivial request at a fixed rate on a dedicated
// connection, and latency counts from the time at which the request was due.
import { statSync } from 'node:fs'
import { generate } from '../../../bench/generator/generator.mjs'
import { evictFromPageCache } from '../../../bench/machine.mjs'
import { requireNoErrors, fill, limits, million, producePlan, segments, withTopic } from '../../../bench/workload-helpers.mjs'

/**
 * @typedef {object} Job
 * @property {import('../../../bench/subject.mjs').Subject} subject
 * @property {Record<string, any>} settings
 * @property {number} amount seconds
 * @property {() => Promise<() => Promise<void>>} [watch] called when the measurement starts; the returned function is called when it ends
 */
/** @typedef {import('../../../bench/workload-helpers.mjs').Outcome} Outcome */

const pingIntervalMs = 5

/**
 * Measures the latency while `work` runs, for the duration of the case.
 * @param {Job} job
 * @param {() => Promise<unknown>} work
 * @returns {Promise<Outcome>}
 */
async function measureStalls({ subject, amount, watch }, work) {
  const { ports } = subject
  /** @type {Promise<unknown>} */
  let working = Promise.resolve()
  /** @type {Promise<() => Promise<void>> | undefined} */
  let watching
  const { latency, lateness } = requireNoErrors(
    await generate(
      { kind: 'ping', ports, everyMs: pingIntervalMs, seconds: amount },
      {
        onMeasuring: () => {
          watching = watch?.()
          working = Promise.resolve(watching).then(work)
          working.catch(() => {}) // awaited below
        },
      },
    ),
  )
  await watching?.then((end) => end())
  await working
  return { value: latency.p99, details: { latency, lateness } }
}

/** Sends one request per second of about the largest size that a broker accepts by default. @type {(job: Job) => Promise<Outcome>} */
export async function stallsFromLargeRequests(job) {
  const { subject, settings, amount } = job
  const topic = await subject.topic(3, undefined, { 'max.message.bytes': 104_857_600 })
  try {
    const content = { recordSize: settings.recordSize, batchBytes: settings.batchBytes }
    const plan = await producePlan(subject, topic, { ...content, connections: 1, window: 1, ratePerSecond: 1 }, amount)
    // Building the batches takes seconds, which are not measured
    /** @type {(begin: () => void) => void} */
    let onPrepared = () => {}
    /** @type {Promise<() => void>} */
    const prepared = new Promise((resolve) => (onPrepared = resolve))
    const load = generate({ ...plan, warmUpSeconds: 0 }, { onPrepared })
    const begin = await Promise.race([prepared, load.then(() => prepared)])
    const work = () => {
      begin()
      return load
    }
    // If the measurement fails, the generator must not wait forever
    const { value, details } = await measureStalls(job, work).finally(begin)
    // Also report the latency of the large requests: a broker could keep the trivial ones fast by starving these
    return { value, details: { ...details, requests: requireNoErrors(await load).latency } }
  } finally {
    await subject.remove(topic)
  }
}

/** @type {(job: Job) => Promise<Outcome>} */
export function stallsFromColdReads(job) {
  const { subject, settings, amount } = job
  return withTopic(subject, settings.partitions, async (topic) => {
    await fill(topic, job, settings.megabytes * million)
    evictFromPageCache(segments(subject, topic))
    const leaders = await subject.leaders(topic)
    return measureStalls(job, async () =>
      requireNoErrors(
        await generate({ kind: 'fetch', topic, leaders, connections: 3, from: 'beginning', limits, warmUpSeconds: 0, seconds: amount }),
      ),
    )
  })
}

/** Does not poll for progress while measuring, because each poll would return 1,000 partitions. @type {(job: Job) => Promise<Outcome>} */
export async function stallsFromTopicCreation(job) {
  const { subject, settings } = job
  const name = 'bench-created'
  const outcome = await measureStalls(job, () => subject.create(settings.partitions, name))
  await subject.waitServed(settings.partitions, name)
  await subject.remove(name)
  return outcome
}

/**
 * Compacts many records with few keys, so nearly all are removed. The cleaner is held back until the topic is filled, so that it does not
 * compete with the producer.
 * @type {(job: Job) => Promise<Outcome>}
 */
export async function stallsFromCompaction(job) {
  const { subject, settings } = job
  const held = { 'min.compaction.lag.ms': 3_600_000 }
  const compacted = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0.01, 'segment.bytes': 16 * 2 ** 20 }
  const topic = await subject.topic(settings.partitions, undefined, { ...compacted, ...held })
  try {
    await fill(topic, { ...job, settings: { ...settings, keys: 1000 } }, settings.megabytes * million)
    const before = bytesOf(subject, topic)
    const outcome = await measureStalls(job, () => subject.configure(topic, { 'min.compaction.lag.ms': 0 }))
    const left = bytesOf(subject, topic) / before
    if (left > 0.9) throw new Error('the cleaner removed less than 10 % of the log during the measurement')
    return { ...outcome, details: { ...outcome.details, left } }
  } finally {
    await subject.remove(topic)
  }
}

/** Tolerates segments that are deleted concurrently. @param {import('../../../bench/workload-helpers.mjs').Subject} subject @param {string} topic */
const bytesOf = (subject, topic) =>
  segments(subject, topic).reduce((sum, file) => sum + (statSync(file, { throwIfNoEntry: false })?.size ?? 0), 0)

// How long a broker stands still while it has large things to do: every broker is asked for next to nothing at a fixed pace, over a connection of its own,
// and the answers are timed from when the question was due.
import { statSync } from 'node:fs'
import { generate } from './generator/generator.mjs'
import { dropFromMemory } from './machine.mjs'
import { checked, fill, limits, million, producePlan, segments, withTopic } from './work.mjs'

/** @typedef {import('./work.mjs').Job} Job */
/** @typedef {import('./work.mjs').Outcome} Outcome */

const askEveryMs = 5
/** In a quick run too: the cleaner looks for work once a second. */
const cleaningSecondsMin = 3

/** Times the answers while `work` goes on, and for as long as the case says. @param {Job} job @param {() => Promise<unknown>} work @returns {Promise<Outcome>} */
async function timed({ subject, amount, watch }, work) {
  const { ports } = subject
  /** @type {Promise<unknown>} */
  let working = Promise.resolve()
  /** @type {Promise<() => Promise<void>> | undefined} */
  let watching
  const { latency, lateness } = checked(
    await generate(
      { kind: 'ping', ports, everyMs: askEveryMs, seconds: amount },
      {
        onMeasuring: () => {
          watching = watch?.()
          working = Promise.resolve(watching).then(work)
          working.catch(() => {}) // its failure is looked at below
        },
      },
    ),
  )
  await watching?.then((end) => end())
  await working
  return { value: latency.p99, details: { latency, lateness } }
}

/** Requests of as many bytes as a broker takes by default, one each second. @type {(job: Job) => Promise<Outcome>} */
export async function gapsOfRequests(job) {
  const { subject, settings, amount } = job
  const topic = await subject.topic(3, undefined, { 'max.message.bytes': 104_857_600 })
  try {
    const content = { recordSize: settings.recordSize, batchBytes: settings.batchBytes }
    const plan = await producePlan(subject, topic, { ...content, connections: 1, window: 1, ratePerSecond: 1 }, amount)
    // To make the batches takes seconds, which are not timed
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
    // Where the timing fails, the generator must not wait for ever
    const { value, details } = await timed(job, work).finally(begin)
    // Others are easily answered in time by a broker that neglects these
    return { value, details: { ...details, requests: checked(await load).latency } }
  } finally {
    await subject.remove(topic)
  }
}

/** @type {(job: Job) => Promise<Outcome>} */
export function gapsOfColdReads(job) {
  const { subject, settings, amount, scale } = job
  return withTopic(subject, settings.partitions, async (topic) => {
    await fill(topic, job, settings.megabytes * million * scale)
    dropFromMemory(segments(subject, topic))
    const led = await subject.led(topic)
    return timed(job, async () =>
      checked(await generate({ kind: 'fetch', topic, led, connections: 3, from: 'beginning', limits, warmUpSeconds: 0, seconds: amount })),
    )
  })
}

/** Nobody asks meanwhile how far it is: that is an answer of 1,000 partitions each time. @type {(job: Job) => Promise<Outcome>} */
export async function gapsOfCreation(job) {
  const { subject, settings } = job
  const name = 'bench-created'
  const outcome = await timed(job, () => subject.create(settings.partitions, name))
  await subject.waitServed(settings.partitions, name)
  await subject.remove(name)
  return outcome
}

/**
 * Many records of few keys, of which nearly all go. The cleaner is held back until they are there, so that it is alone with the machine.
 * @type {(job: Job) => Promise<Outcome>}
 */
export async function gapsOfCompaction(job) {
  const { subject, settings, scale } = job
  const held = { 'min.compaction.lag.ms': 3_600_000 }
  const compacted = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0.01, 'segment.bytes': Math.round(16 * 2 ** 20 * scale) }
  const topic = await subject.topic(settings.partitions, undefined, { ...compacted, ...held })
  try {
    await fill(topic, { ...job, settings: { ...settings, keys: 1000 } }, settings.megabytes * million * scale)
    const before = bytesOf(subject, topic)
    const amount = Math.max(job.amount, cleaningSecondsMin)
    const outcome = await timed({ ...job, amount }, () => subject.configure(topic, { 'min.compaction.lag.ms': 0 }))
    const left = bytesOf(subject, topic) / before
    if (left > 0.9) throw new Error('the cleaner has hardly done anything in this time')
    return { ...outcome, details: { ...outcome.details, left } }
  } finally {
    await subject.remove(topic)
  }
}

/** Some of the segments may go meanwhile. @param {import('./work.mjs').Subject} subject @param {string} topic */
const bytesOf = (subject, topic) =>
  segments(subject, topic).reduce((sum, file) => sum + (statSync(file, { throwIfNoEntry: false })?.size ?? 0), 0)

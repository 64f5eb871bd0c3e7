// Helpers shared by the workloads: temporary topics, load plans and prefilled data.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { generate } from './generator/generator.mjs'

/** @typedef {import('./subject.mjs').Measurable} Subject */
/** @typedef {import('./generator/plan.mjs').ProducePlan} ProducePlan */
/** @typedef {import('./generator/generator.mjs').Load} Load */
/** @typedef {{ value: number, details: Record<string, unknown> }} Outcome */
/**
 * @typedef {object} Job
 * @property {Subject} subject
 * @property {Record<string, any>} settings
 * @property {string} unit
 * @property {string} [filledTopic] the topic that all windows of the case share
 * @property {number} warmUpSeconds the lead-in of the window
 * @property {number} seconds the length of the measurement
 * @property {number} scale a factor for the amount of prefilled data
 * @property {import('../test/rig/command-process.mjs').CommandProcess} peer the JVM of the Java clients
 */

export const million = 1e6
const warmUpSeconds = 2
/** The default limit of value bytes in one plan. Replication triples it on disk. */
const bytesMax = 4e9
export const limits = { maxWaitMs: 500, maxBytes: 52_428_800, partitionMaxBytes: 1_048_576 }
/** @template T @param {Subject} subject @param {number} partitions @param {(topic: string) => Promise<T>} work @returns {Promise<T>} */
export async function withTopic(subject, partitions, work) {
  const topic = await subject.topic(partitions)
  try {
    return await work(topic)
  } finally {
    await subject.remove(topic)
  }
}

/** The brokers' resource usage for the produced or fetched bytes. @param {import('./meter.mjs').Meter} meter @param {number} bytes */
export function cost(meter, bytes) {
  return { cpuMsPerMB: (meter.sum('cpuSeconds') * 1000) / (bytes / million), rssMiB: Math.round(meter.sum('rssMiB')), nodes: meter.spent }
}

/** @param {Load} load */
export function requireNoErrors(load) {
  const codes = Object.entries(load.errors)
  if (codes.length > 0)
    throw new Error(`the brokers returned errors (code: count): ${codes.map(([code, times]) => `${code}: ${times}`).join(', ')}`)
  return load
}

/** @param {Subject} subject @param {string} topic @param {Record<string, any>} settings @param {number} seconds @returns {Promise<ProducePlan>} */
export async function producePlan(subject, topic, settings, seconds) {
  const { connections = 3, window = 5, batchBytes, recordSize, codec = 'none', keys, idempotent = false, ratePerSecond = 0 } = settings
  return {
    kind: 'produce',
    topic,
    leaders: await subject.leaders(topic),
    connections,
    window,
    content: { batchBytes, recordSize, codec, json: settings.json, ...(keys === undefined ? {} : { keys }) },
    idempotent,
    ratePerSecond,
    warmUpSeconds: Math.min(warmUpSeconds, seconds),
    seconds,
    bytesMax,
  }
}

/**
 * Fills a topic with the given number of value bytes, using the job's batch settings.
 * @param {string} topic
 * @param {Job} job
 * @param {number} bytes
 */
export async function fill(topic, { subject, settings }, bytes) {
  const plan = await producePlan(subject, topic, { batchBytes: 128_000, ...settings, connections: 3, ratePerSecond: 0 }, 120)
  const load = requireNoErrors(await generate({ ...plan, warmUpSeconds: 0, bytesMax: bytes }))
  if (load.bytes < bytes) throw new Error(`only ${Math.round(load.bytes / million)} MB were written in ${plan.seconds} s`)
}

/** The segments of a topic, on all nodes. @param {Pick<Subject, 'directories'>} subject @param {string} topic */
export function segments(subject, topic) {
  return subject.directories.flatMap((directory) => {
    const partitions = readdirSync(directory).filter((name) => name.startsWith(`${topic}-`))
    return partitions.flatMap((name) =>
      readdirSync(join(directory, name))
        .filter((file) => file.endsWith('.log'))
        .map((file) => join(directory, name, file)),
    )
  })
}

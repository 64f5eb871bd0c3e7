// Runs each load plan in a separate process, so that measuring does not delay the load, and reports the CPU time of that process.
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { spawnBound } from '../../test/rig/processes.mjs'
import { Histogram } from './histogram.mjs'

const worker = fileURLToPath(new URL('worker.mjs', import.meta.url))

/** @typedef {{ count: number, p50: number, p99: number, p999: number, max: number }} Latency in milliseconds */

/**
 * @typedef {object} Load
 * @property {number} seconds the length of the measurement window
 * @property {number} requests
 * @property {number} records
 * @property {number} bytes acknowledged value bytes, or fetched batch bytes
 * @property {Record<string, number>} errors by code
 * @property {Latency} latency of produce requests; zeros for a fetch
 * @property {Latency} lateness the generator's own send delay, in an open loop
 * @property {boolean} complete whether a fetch reached the end offsets; always true for a produce
 * @property {number} cpuSeconds the generator's CPU time in the measurement window
 */

/** @param {any} json */
const summaryOf = (json) => (json === undefined ? new Histogram() : Histogram.fromJSON(json)).summary()

/**
 * @param {import('./plan.mjs').Plan} plan
 * @param {{ onPrepared?: (begin: () => void) => void, onMeasuring?: () => void, onMeasured?: () => void }} [callbacks] called when a
 *   producer has built its batches and waits for `begin`, and when the measurement window opens and closes
 * @returns {Promise<Load>}
 */
export async function generate(plan, { onPrepared = (begin) => begin(), onMeasuring = () => {}, onMeasured = () => {} } = {}) {
  const child = spawnBound([process.execPath, worker], { stdio: ['pipe', 'pipe', 'inherit'] })
  const exited = new Promise((resolve) => child.once('close', resolve))
  /** @type {any} */
  let last = {}
  if (child.stdin === null || child.stdout === null) throw new Error('the load generator has no stdio pipes')
  child.stdin.on('error', () => {})
  child.stdin.write(`${JSON.stringify(plan)}\n`)
  createInterface({ input: child.stdout }).on('line', (line) => {
    last = JSON.parse(line)
    if (last.event === 'prepared') onPrepared(() => child.stdin?.end())
    if (last.event === 'measuring') onMeasuring()
    if (last.event === 'measured') onMeasured()
  })
  await exited
  if (last.event !== 'result') throw new Error(`the load generator failed: ${last.why ?? 'it exited without a result'}`)
  const { seconds, requests, records, bytes, errors, complete = true, cpuSeconds } = last
  return {
    seconds,
    requests,
    records,
    bytes,
    errors,
    complete,
    cpuSeconds,
    latency: summaryOf(last.latency),
    lateness: summaryOf(last.lateness),
  }
}

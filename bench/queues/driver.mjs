// Runs the windows of ../queues.mjs and ../delayed-jobs.mjs in the process of one queue library.
// The commands follow test/rig/command-process.mjs.
import { randomBytes, randomInt } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { Histogram } from '../generator/histogram.mjs'

/**
 * @typedef {{ id: number, sentAt: number, text: string, delayMs?: number }} Job
 * @typedef {object} Worker
 * @property {number} concurrency
 * @property {(job: Job) => Promise<void>} handler
 * @property {() => void} onCompleted called when the server has confirmed a completion
 * @typedef {(worker: Worker) => Promise<(jobs: Job[]) => Promise<unknown>>} Library starts a worker, and resolves to a function that sends
 */

const callSize = 100
/** Limits the backlog, so that a window ends soon after its last send. */
const unfinishedMax = 2000
const pacedIntervalMs = 5
const delayedIntervalMs = 100
/** Both systems count in whole milliseconds. */
const roundingMs = 1
const stallMs = 60_000

class Load {
  sent = 0
  completed = 0
  early = 0
  /** @type {Set<number>} the ids of the jobs whose handler has not started */
  waiting = new Set()
  /** Of ordinary jobs. */
  latencies = new Histogram()
  /** Of delayed jobs. */
  lateness = new Histogram()
  progress = new EventEmitter()

  /** @param {Library} library */
  async start(library, { concurrency, jobBytes }) {
    this.text = randomBytes(jobBytes).toString('base64url').slice(0, jobBytes)
    this.sendJobs = await library({
      concurrency,
      handler: async ({ id, sentAt, delayMs = 0 }) => {
        const lateMs = performance.now() - sentAt - delayMs
        if (lateMs < -roundingMs) this.early += 1
        const histogram = delayMs === 0 ? this.latencies : this.lateness
        if (this.waiting.delete(id)) histogram.record(1000 * Math.max(0, lateMs))
      },
      onCompleted: () => {
        this.completed += 1
        this.progress.emit('completed')
      },
    })
  }

  /** @param {number} count @param {() => number} [nextDelayMs] */
  send(count, nextDelayMs) {
    const jobs = Array.from({ length: count }, () => ({
      id: this.sent++,
      sentAt: performance.now(),
      text: this.text,
      delayMs: nextDelayMs?.(),
    }))
    for (const { id } of jobs) this.waiting.add(id)
    return this.sendJobs(jobs)
  }

  async waitForUnfinished(limit) {
    if (this.sent - this.completed <= limit) return
    const signal = AbortSignal.timeout(stallMs)
    while (this.sent - this.completed > limit) await once(this.progress, 'completed', { signal })
  }

  async finish() {
    await this.waitForUnfinished(0)
    if (this.waiting.size > 0 || this.completed !== this.sent)
      throw new Error(`${this.completed} of ${this.sent} jobs completed, and ${this.waiting.size} never ran`)
  }

  async throughput({ windowMs }) {
    const [start, first] = [performance.now(), this.sent]
    const keepSending = async () => {
      while (performance.now() < start + windowMs) {
        await this.waitForUnfinished(unfinishedMax)
        await this.send(callSize)
      }
    }
    await Promise.all([keepSending(), keepSending()])
    await this.finish()
    return (1000 * (this.sent - first)) / (performance.now() - start)
  }

  async delayed({ jobs, delayMsMin, delayMsMax }) {
    const start = performance.now()
    let storedMax = 0
    const keepSending = async () => {
      while (this.sent < jobs) {
        await this.send(Math.min(callSize, jobs - this.sent), () => randomInt(delayMsMin, delayMsMax + 1))
        storedMax = Math.max(storedMax, this.sent - this.completed)
      }
    }
    await Promise.all([keepSending(), keepSending()])
    const rate = (1000 * jobs) / (performance.now() - start)
    await sleep(delayMsMax)
    // A system that has fallen behind may take any time, while it makes progress.
    while (this.completed < jobs) await this.waitForUnfinished(Math.max(0, jobs - this.completed - unfinishedMax))
    await this.finish()
    return { rate, storedMax, early: this.early, lateness: this.lateness }
  }

  /**
   * A slow send does not delay the next one, which would hide the stall.
   * With `delayMsMax`, delayed jobs are sent too. They start that much earlier, so that they come due during the whole window.
   */
  async latency({ windowMs, delayMsMax = 0 }) {
    this.latencies = new Histogram()
    const sends = []
    const sendDelayed = () => sends.push(this.send(1, () => randomInt(1, delayMsMax + 1)))
    if (delayMsMax > 0) sendDelayed()
    const timer = delayMsMax > 0 ? setInterval(sendDelayed, delayedIntervalMs) : undefined
    await sleep(delayMsMax)
    for (let ms = 0; ms < windowMs; ms += pacedIntervalMs) {
      sends.push(this.send(1))
      await sleep(pacedIntervalMs)
    }
    clearInterval(timer)
    await Promise.all(sends)
    await this.finish()
    return this.latencies
  }
}

/** @param {Library} library */
export async function serve(library) {
  const load = new Load()
  for await (const line of createInterface({ input: process.stdin })) {
    const { id, do: name, ...options } = JSON.parse(line)
    const ok = await (name === 'start' ? load.start(library, options) : load[name](options))
    process.stdout.write(`${JSON.stringify({ id, ok })}\n`)
  }
  process.exit(0)
}

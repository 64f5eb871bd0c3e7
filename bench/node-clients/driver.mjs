// Runs the windows of ../node-clients.mjs in the process of one client library. The commands follow test/rig/command-process.mjs.
import { randomBytes } from 'node:crypto'
import { createInterface } from 'node:readline'

/**
 * @typedef {object} Library
 * @property {(topic: string) => Promise<(records: { key: Buffer, value: Buffer }[]) => Promise<unknown>>} openProducer
 * @property {(topic: string, group: string, onValue: (value: Buffer) => void) => Promise<() => Promise<unknown>>} startConsumer
 *   reads from the start of the log, and resolves to a function that closes the consumer
 */

export const bootstrap = process.argv[2] ?? ''
/** A short wait at the end of the log lets a consumer close quickly. It does not limit the reading of a backlog. */
export const fetchWaitMs = 100

/** Returns a function that gives the time and the CPU time of all threads since this call. */
function startClock() {
  const [start, cpuAtStart] = [performance.now(), process.cpuUsage()]
  return () => {
    const { user, system } = process.cpuUsage(cpuAtStart)
    return { seconds: (performance.now() - start) / 1000, cpuSeconds: (user + system) / 1e6 }
  }
}

/** @param {Library} library */
function commandsOf(library) {
  let send
  return {
    async produce({ topic, recordBytes, callSize, concurrency, windowMs }) {
      send ??= await library.openProducer(topic)
      const pool = Array.from({ length: concurrency * callSize }, (_, at) => [Buffer.from(`key-${at}`), randomBytes(recordBytes)])
      const deadline = performance.now() + windowMs
      const readClock = startClock()
      let records = 0
      let next = 0
      const nextRecord = () => {
        const [key, value] = pool[next++ % pool.length]
        return { key, value }
      }
      const keepSending = async () => {
        for (; performance.now() < deadline; records += callSize) await send(Array.from({ length: callSize }, nextRecord))
      }
      await Promise.all(Array.from({ length: concurrency }, keepSending))
      return { records, ...readClock() }
    },

    /**
     * The window excludes joining the group and filling the client's queues: it begins half a window after the first record, or after a
     * quarter of the backlog. It ends early with the backlog.
     */
    async consume({ topic, group, recordBytes, backlog, windowMs }) {
      const { promise, resolve, reject } = Promise.withResolvers()
      let readClock
      let deadline = Infinity
      let records = 0
      let unmeasured = 0
      const close = await library.startConsumer(topic, group, (value) => {
        if (value.length !== recordBytes) reject(new Error(`a value has ${value.length} bytes`))
        if (records === 0) deadline = performance.now() + windowMs / 2
        records += 1
        // A timer would be late in a client that handles a whole fetch without yielding.
        const isDue = records % 256 === 0 && performance.now() >= deadline
        if (readClock === undefined && (isDue || records >= backlog / 4)) {
          readClock = startClock()
          deadline = performance.now() + windowMs
          unmeasured = records
        } else if (isDue || records === backlog) {
          deadline = Infinity
          resolve({ records: records - unmeasured, ...readClock() })
        }
      })
      return promise.finally(close)
    },
  }
}

/** @param {Library} library */
export async function serve(library) {
  const commands = commandsOf(library)
  for await (const line of createInterface({ input: process.stdin })) {
    const { id, do: name, ...options } = JSON.parse(line)
    const result = await commands[name](options)
    process.stdout.write(`${JSON.stringify({ id, ok: { ...result, peakMiB: process.resourceUsage().maxRSS / 1024 } })}\n`)
  }
  process.exit(0)
}

// The built-in verifying clients. Each partition has a reader and an idempotent producer with acks=all that sends one record at a time. One
// more client commits and fetches a group's offset. Every request and its outcome is recorded in a history.
//
// The clients retry aggressively (../leader-discovery.mjs): they look for a new leader after 200 ms without a response, and retry errors after 10 ms.
// Stock clients wait longer; ../stock-verifier.mjs measures their outages.
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '../../../rig/wire.mjs'
import { retryBackoffMs, LeaderCache } from '../leader-discovery.mjs'
import { Committer } from './committer.mjs'
import { Producer } from './producer.mjs'
import { Reader } from './reader.mjs'
import { nowMs, Observations } from './observations.mjs'

/** How long pending sends are retried after `stop`. Their outcome is then recorded as unknown. */
const lastSendMs = 30_000

/** All built-in verifying clients of one topic. */
export class Verifier {
  /** @param {{ clients: readonly { id: number, port: number }[], topic: string, partitions: number, recorder: any, group?: string }} options */
  constructor({ clients, topic, partitions, recorder, group }) {
    this.topic = topic
    this.recorder = recorder
    this.observations = new Observations()
    this.leaderCache = new LeaderCache(clients, topic)
    this.isStopping = false
    this.stoppedAt = Infinity
    const numbers = Array.from({ length: partitions }, (_, partition) => partition)
    this.producers = numbers.map((partition) => new Producer(this, partition))
    this.readers = numbers.map((partition) => new Reader(this, partition, `reader-${partition}`))
    this.committers = group === undefined ? [] : [new Committer(this, group)]
    /** @type {Promise<unknown>} */
    this.running = Promise.resolve()
    for (const { key } of this.producers) this.observations.acks.set(key, [])
    if (group !== undefined) this.observations.acks.set('commits', [])
  }

  /** Whether pending sends should be abandoned. */
  get isPastDeadline() {
    return nowMs() > this.stoppedAt + lastSendMs
  }

  get writes() {
    return new Map(this.producers.map(({ key }) => [key, this.observations.acks.get(key) ?? []]))
  }

  async start() {
    await this.leaderCache.refresh()
    this.running = Promise.all([...this.producers, ...this.readers, ...this.committers].map((it) => it.run()))
    this.running.catch((error) =>
      this.observations.problem(`a verifying client failed: ${error instanceof Error ? error.stack : String(error)}`),
    )
  }

  /**
   * Sends a request to all brokers and returns the first response.
   * @param {string} name
   * @param {number} version
   * @param {object} body
   * @returns {Promise<any>}
   */
  async callAnyBroker(name, version, body) {
    const tried = await Promise.any(
      this.leaderCache.clients.map(async ({ id }) => {
        const wire = await connect(this.leaderCache.portOf(id) ?? 0, 300)
        try {
          return await wire.call(name, version, body, 1000)
        } finally {
          wire.close()
        }
      }),
    )
    return tried
  }

  /** Whether every producer and the committer have had an acknowledgement after the given time. @param {number} since */
  hasResumed(since) {
    return [...this.observations.acks.values()].every((times) => (times.at(-1) ?? -1) > since)
  }

  /** Stops the load and waits for pending requests. */
  async stop() {
    this.isStopping = true
    this.stoppedAt = nowMs()
    await this.running
  }

  /**
   * Reads all partitions from the beginning with new readers.
   * @returns {Promise<string[]>} violations, such as lost or duplicated records
   */
  async drain(timeoutMs = 30_000) {
    const deadline = nowMs() + timeoutMs
    const { recorder } = this
    const keys = this.producers.map(({ key }) => key)
    const readers = this.producers.map(({ partition }) => new Reader(this, partition, 'drain'))
    await this.leaderCache.refresh()
    const id = recorder.invoke('drain', { f: 'drain', keys }, nowMs())
    const positions = []
    for (const reader of readers) {
      let end = await reader.endOffset()
      while (typeof end === 'string' || reader.position < end) {
        if (nowMs() > deadline) {
          recorder.info(id, nowMs(), 'did not reach the end offset')
          return [`the final read of ${reader.key} reached only offset ${reader.position} within ${timeoutMs} ms (end offset: ${end})`]
        }
        if (typeof end === 'string') {
          await sleep(retryBackoffMs)
          await this.leaderCache.refresh()
          end = await reader.endOffset()
        } else await reader.pollOnce()
      }
      positions.push({ key: reader.key, offset: end })
    }
    recorder.ok(id, nowMs(), { positions })
    for (const reader of readers) reader.close()
    return this.producers.flatMap((producer, at) => producer.violations(readers[at]?.found ?? new Map()))
  }

  close() {
    this.leaderCache.close()
    for (const it of [...this.producers, ...this.readers, ...this.committers]) it.close()
  }
}

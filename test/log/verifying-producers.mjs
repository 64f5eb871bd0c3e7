// Runs one idempotent acks=all producer per partition, with one batch in flight. It records the offset of every acknowledged value, and
// later compares those offsets with the log.
import { setTimeout as sleep } from 'node:timers/promises'
import { clusterClient } from './cluster-client.mjs'

const sendMs = 30_000
const readMs = 60_000
const retryMs = 50
const recordsPerBatch = 5

export class VerifyingProducers {
  /** @param {readonly { port: number }[]} nodes @param {string} topic @param {number} partitions */
  constructor(nodes, topic, partitions) {
    this.nodes = nodes
    this.topic = topic
    this.partitions = Array.from({ length: partitions }, (_, partition) => partition)
    /** For each partition, the acknowledged offset of each value. @type {Map<number, number>[]} */
    this.acknowledged = this.partitions.map(() => new Map())
    /** The number of values whose send failed, so that their outcome is unknown. */
    this.unknown = 0
    this.isStopping = false
    /** @type {Promise<unknown>} */
    this.running = Promise.resolve()
    /** @type {Map<string, number>} */
    this.errors = new Map()
  }

  get count() {
    return this.acknowledged.reduce((sum, it) => sum + it.size, 0)
  }

  start() {
    this.running = Promise.all(this.partitions.map((partition) => this.produce(partition)))
  }

  async stop() {
    this.isStopping = true
    await this.running
  }

  /** @param {number} partition */
  async produce(partition) {
    let client = clusterClient(this.nodes, `producers-${partition}`)
    const at = { topic: this.topic, partition }
    for (let next = 0; !this.isStopping; next += recordsPerBatch) {
      const values = Array.from({ length: recordsPerBatch }, (_, i) => next + i)
      try {
        const offset = await client.produce(
          at,
          values.map((value) => ({ value: Buffer.from(String(value).padEnd(100)) })),
          { timeoutMs: sendMs },
        )
        for (const [i, value] of values.entries()) this.acknowledged[partition]?.set(value, offset + i)
      } catch (error) {
        // After data loss the producer's sequence number is out of order, so continue with a new producer.
        this.unknown += values.length
        const text = error instanceof Error ? error.message : String(error)
        this.errors.set(text, (this.errors.get(text) ?? 0) + 1)
        client.close()
        client = clusterClient(this.nodes, `producers-${partition}`)
        await sleep(retryMs)
      }
    }
    client.close()
  }

  /** Reads all partitions from the start, and counts acknowledged values that are lost, duplicated or at another offset. */
  async audit() {
    const client = clusterClient(this.nodes, 'auditor')
    const sum = { acknowledged: 0, lost: 0, doubled: 0, moved: 0 }
    try {
      for (const partition of this.partitions) {
        const found = await this.read(client, partition)
        const acknowledged = this.acknowledged[partition] ?? new Map()
        sum.acknowledged += acknowledged.size
        for (const offsets of found.values()) if (offsets.length > 1) sum.doubled += 1
        for (const [value, offset] of acknowledged) {
          const offsets = found.get(value)
          if (offsets === undefined) sum.lost += 1
          else if (!offsets.includes(offset)) sum.moved += 1
        }
      }
      return sum
    } finally {
      client.close()
    }
  }

  /** @param {any} client @param {number} partition @returns {Promise<Map<number, number[]>>} the offsets of each value */
  async read(client, partition) {
    const at = { topic: this.topic, partition }
    const end = await client.listOffset(at, -1, { timeoutMs: readMs })
    /** @type {Map<number, number[]>} */
    const found = new Map()
    for (let offset = 0; offset < end;) {
      const { records } = await client.fetch(at, offset, { timeoutMs: readMs, maxWaitMs: 100 })
      for (const record of records) {
        const value = Number(String(record.value))
        found.set(value, [...(found.get(value) ?? []), record.offset])
        offset = record.offset + 1
      }
    }
    return found
  }
}

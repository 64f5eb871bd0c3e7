// The producer and consumer that run while files are corrupted. Each value contains its partition, its number and its own checksum. The
// producer is idempotent and sends one record at a time, so record n has offset n. Many partitions share a request, which keeps thousands
// of corruptions cheap.
import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { buildBatch, ErrorCode, recordsOf } from '../rig/build.mjs'
import { until } from '../rig/processes.mjs'
import { ask, connect } from '../rig/wire.mjs'

/** Far longer than any failover takes. */
const timeoutMs = 180_000
const requestTimeoutMs = 20_000
const retryMs = 200
const textBytes = 600
const fetchBytesMax = 20_000_000
const partitionBytesMax = 200_000
const problemsMax = 20
/** The pause between two rounds of records during the faults, and the number of partitions per round. */
const pauseMs = 300
const partitionsPerRound = 60
/** Segments roll by record timestamp, so their layout does not depend on the speed of the run. See `log.roll.ms` in rot.mjs. */
export const msPerRecord = 1000
const firstTimestamp = Date.now() - 86_400_000

/** @param {number} partition @param {number} number */
function valueOf(partition, number) {
  const text = `${partition}:${String(number).padStart(6, '0')}:${'.'.repeat(textBytes)}`
  return `${text}#${createHash('sha256').update(text).digest('hex').slice(0, 16)}`
}

/** Sends requests for many partitions at once: one request per leader, over persistent connections. */
class Leaders {
  /** @param {any} cluster @param {string} topic */
  constructor(cluster, topic) {
    this.cluster = cluster
    this.topic = topic
    /** @type {Map<number, Promise<any>>} by port */
    this.wires = new Map()
    /** @type {Map<number, number> | null} the port of each partition's leader; null if the metadata must be refreshed */
    this.ports = null
  }

  /**
   * Repeats requests until every partition is done. `body` builds the request for one leader. `take` receives a partition's response and
   * returns whether that partition is done.
   * @param {readonly number[]} partitions @param {'produce' | 'fetch'} api @param {(own: readonly number[]) => object} body
   * @param {(partition: any) => boolean} take @returns {Promise<string | null>} the last error on a timeout, otherwise null
   */
  async each(partitions, api, body, take) {
    const deadline = Date.now() + timeoutMs
    const left = new Set(partitions)
    let lastError = 'no leader'
    while (left.size > 0) {
      if (Date.now() > deadline) return `${[...left].slice(0, 5).join(', ')} (${left.size} in total): ${lastError}`
      const finished = await Promise.all(
        [...(await this.byPort(left))].map(async ([port, own]) => {
          try {
            const wire = await this.wire(port)
            const response = await wire.call(api, api === 'produce' ? 9 : 12, body(own), requestTimeoutMs)
            const found = response.responses[0]?.[api === 'produce' ? 'partitionResponses' : 'partitions'] ?? []
            return found.flatMap((/** @type {any} */ it) => {
              if (it.errorCode === 0) return take(it) ? [it.index ?? it.partitionIndex] : []
              lastError = Object.entries(ErrorCode).find(([, code]) => code === it.errorCode)?.[0] ?? String(it.errorCode)
              this.ports = null
              return []
            })
          } catch (error) {
            lastError = String(error)
            this.wires.delete(port)
            this.ports = null
            return []
          }
        }),
      )
      for (const partition of finished.flat()) left.delete(partition)
      if (left.size > 0 && this.ports === null) await sleep(retryMs)
    }
    return null
  }

  /** @param {Iterable<number>} partitions @returns {Promise<Map<number, number[]>>} */
  async byPort(partitions) {
    this.ports ??= await this.cluster.partitions(this.topic).then(
      (/** @type {any[]} */ found) =>
        new Map(found.filter(({ leader }) => leader >= 0).map(({ partition, leader }) => [partition, this.cluster.node(leader).port])),
      () => null,
    )
    /** @type {Map<number, number[]>} */
    const grouped = new Map()
    for (const partition of partitions) {
      const port = this.ports?.get(partition)
      if (port !== undefined) grouped.set(port, [...(grouped.get(port) ?? []), partition])
    }
    if (grouped.size === 0) this.ports = null
    return grouped
  }

  /** @param {number} port */
  wire(port) {
    const known = this.wires.get(port) ?? connect(port)
    this.wires.set(port, known)
    return known
  }

  async close() {
    for (const wire of this.wires.values()) await wire.then((it) => it.close()).catch(() => {})
  }
}

/** Produces and verifies records, and collects the problems that it finds. */
export class Load {
  /** @param {any} cluster @param {string} topic @param {number} partitions */
  constructor(cluster, topic, partitions) {
    this.cluster = cluster
    this.topic = topic
    /** The number of acknowledged records, by partition. */
    this.acknowledged = Array.from({ length: partitions }, () => 0)
    /** @type {string[]} */
    this.problems = []
    this.recordsRead = 0
    this.stopping = false
    /** @type {Promise<unknown>} */
    this.running = Promise.resolve()
    this.leaders = new Leaders(cluster, topic)
    this.producerId = -1
  }

  get all() {
    return this.acknowledged.map((_unused, partition) => partition)
  }

  /** Creates the topic and gets a producer id. On a busy machine a request may time out, and its retry then finds that the topic exists. */
  async createTopic() {
    const { port } = this.cluster.nodes[0]
    const topics = [{ name: this.topic, numPartitions: this.acknowledged.length, replicationFactor: 3, assignments: [], configs: [] }]
    await until(
      'the topic exists and a producer id is allocated',
      async () => {
        const { errorCode } = (await ask(port, 'createTopics', 7, { topics, timeoutMs: requestTimeoutMs }, requestTimeoutMs)).topics[0]
        if (errorCode !== 0 && errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS) return false
        const producer = await ask(port, 'initProducerId', 4, { transactionalId: null, transactionTimeoutMs: 0 }, requestTimeoutMs)
        this.producerId = producer.producerId
        return producer.errorCode === 0
      },
      { timeoutMs },
    )
  }

  /** Produces this many records to each partition, one per batch. @param {number} records */
  async fill(records) {
    for (let i = 0; i < records && this.problems.length === 0; i += 1) await this.write(this.all)
  }

  /** Keeps producing to random partitions until `stop`. @param {{ below(limit: number): number }} random */
  start(random) {
    const round = async () => {
      while (!this.stopping && this.problems.length === 0) {
        const from = random.below(this.acknowledged.length)
        await this.write(this.all.filter((it) => (it - from + this.acknowledged.length) % this.acknowledged.length < partitionsPerRound))
        await sleep(pauseMs)
      }
    }
    this.running = round()
  }

  /** Produces the next record of each partition. @param {readonly number[]} partitions */
  async write(partitions) {
    const batches = new Map(
      partitions.map((partition) => {
        const number = this.acknowledged[partition] ?? 0
        const place = {
          producerId: this.producerId,
          producerEpoch: 0,
          baseSequence: number,
          timestamp: firstTimestamp + number * msPerRecord,
        }
        return [partition, buildBatch(place, [{ value: Buffer.from(valueOf(partition, number)) }])]
      }),
    )
    const body = (/** @type {readonly number[]} */ own) => ({
      acks: -1,
      timeoutMs: requestTimeoutMs,
      topicData: [{ name: this.topic, partitionData: own.map((index) => ({ index, records: batches.get(index) })) }],
    })
    const lastError = await this.leaders.each(partitions, 'produce', body, ({ index, baseOffset }) => {
      const number = this.acknowledged[index] ?? 0
      if (Number(baseOffset) !== number) this.problems.push(`partition ${index}: record ${number} was acknowledged at offset ${baseOffset}`)
      this.acknowledged[index] = number + 1
      return true
    })
    if (lastError !== null) this.problems.push(`produce failed for partitions ${lastError}`)
  }

  async stop() {
    this.stopping = true
    await this.running
    await this.leaders.close()
  }

  /** Reads partitions from the start. Every record acknowledged so far must be present and intact. @param {readonly number[]} partitions */
  async readAll(partitions) {
    const leaders = new Leaders(this.cluster, this.topic)
    const ends = [...this.acknowledged]
    const next = this.acknowledged.map(() => 0)
    const body = (/** @type {readonly number[]} */ own) => ({
      maxWaitMs: 100,
      minBytes: 1,
      maxBytes: fetchBytesMax,
      topics: [
        {
          topic: this.topic,
          partitions: own.map((partition) => ({ partition, fetchOffset: next[partition], partitionMaxBytes: partitionBytesMax })),
        },
      ],
    })
    const lastError = await leaders.each(partitions, 'fetch', body, ({ partitionIndex: partition, records }) => {
      next[partition] = this.check(partition, next[partition] ?? 0, records === null ? [] : recordsOf(records))
      return (next[partition] ?? 0) >= (ends[partition] ?? 0) || this.problems.length > problemsMax
    })
    if (lastError !== null) this.problems.push(`fetch failed for partitions ${lastError}`)
    await leaders.close()
  }

  /** @param {number} partition @param {number} from @param {readonly any[]} records @returns {number} the next fetch offset */
  check(partition, from, records) {
    let next = from
    for (const { offset, value } of records) {
      if (offset < next) continue
      const text = value?.toString() ?? ''
      if (offset !== next) this.problems.push(`partition ${partition}: records lost between offsets ${next - 1} and ${offset}`)
      if (text !== valueOf(partition, offset))
        this.problems.push(`partition ${partition}: offset ${offset} has a wrong value: ${text.slice(0, 40)}`)
      next = offset + 1
      this.recordsRead += 1
    }
    return next
  }
}

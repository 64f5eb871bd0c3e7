// The operations that are counted, and the raw loads of those that a broker serves. A load fails on any error code.
import { buildBatch } from '../../test/rig/build.mjs'
import { connect } from '../../test/rig/wire.mjs'
import { letterBytes } from '../generator/frames.mjs'

/** Those of Kafka 4's Java client. */
const versions = { produce: 13, fetch: 17 }
/** A broker under valgrind compiles for a long time. */
const responseTimeoutMs = 600_000

/** @typedef {{ topicId: string, leaders: { port: number, partitions: number[] }[] }} Topic */

class RawLoad {
  count = 0
  /** @type {Error | null} */
  failure = null

  completed = () => {
    if (this.failure !== null) throw this.failure
    return this.count
  }

  /** Repeats an operation until one fails, at the latest when the brokers are killed. @param {() => Promise<{ errorCode: number }>} operation */
  async repeat(operation) {
    try {
      for (;;) {
        const { errorCode } = await operation()
        if (errorCode !== 0) throw new Error(`a request failed with error ${errorCode}`)
        this.count += 1
      }
    } catch (error) {
      this.failure ??= error
    }
  }
}

/** Returns a function that sends the next batch of one idempotent producer, to each of the leader's partitions in turn. */
async function openProducer(topicId, { port, partitions }, { records, recordBytes }) {
  const wire = await connect(port)
  const init = { transactionalId: null, transactionTimeoutMs: 60_000 }
  let producer
  // A broker first fetches a block of producer ids.
  do producer = await wire.call('initProducerId', 4, init, responseTimeoutMs)
  while (producer.errorCode !== 0)
  const { producerId, producerEpoch } = producer
  const values = Array.from({ length: records }, (_, index) => ({ value: letterBytes(recordBytes, index) }))
  let sent = 0
  return async () => {
    const baseSequence = Math.floor(sent / partitions.length) * records
    const batch = buildBatch({ timestamp: Date.now(), producerId, producerEpoch, baseSequence }, values)
    const partitionData = [{ index: partitions[sent++ % partitions.length], records: batch }]
    const body = { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData: [{ topicId, partitionData }] }
    return (await wire.call('produce', versions.produce, body, responseTimeoutMs)).responses[0].partitionResponses[0]
  }
}

/** One producer for each broker. */
function producing(content, inFlight) {
  return async (/** @type {Topic} */ { topicId, leaders }) => {
    const producers = await Promise.all(leaders.map((leader) => openProducer(topicId, leader, content)))
    return () => {
      const load = new RawLoad()
      for (const produce of producers) for (let count = 0; count < inFlight; count += 1) void load.repeat(produce)
      return load
    }
  }
}

/** Writes `batches` to each partition. @param {Topic} topic */
async function fill({ topicId, leaders }, content, batches) {
  for (const leader of leaders) {
    const produce = await openProducer(topicId, leader, content)
    for (let left = batches * leader.partitions.length; left > 0; left -= 1) {
      const { errorCode } = await produce()
      if (errorCode !== 0) throw new Error(`filling the topic failed with error ${errorCode}`)
    }
  }
}

const fullBatch = { records: 15, recordBytes: 1024 }
const singleRecord = { records: 1, recordBytes: 100 }
const fetchedBytes = 256 * 1024

/** The fetches start in the first half of a backlog, which is too long for the broker's memory of recent batches. @param {Topic} topic */
async function fetching(topic) {
  const batches = 1024
  await fill(topic, fullBatch, batches)
  const [{ port, partitions }] = topic.leaders
  const wire = await connect(port)
  let sent = 0
  const fetch = async () => {
    const fetchOffset = ((16 * sent++) % (batches / 2)) * fullBatch.records
    const wanted = partitions.map((partition) => ({ partition, fetchOffset, partitionMaxBytes: fetchedBytes }))
    const body = { maxWaitMs: 500, minBytes: 1, maxBytes: 50 << 20, topics: [{ topicId: topic.topicId, partitions: wanted }] }
    const [fetched] = (await wire.call('fetch', versions.fetch, body, responseTimeoutMs)).responses[0].partitions
    if (fetched.errorCode === 0 && fetched.records.length < fetchedBytes / 2) throw new Error('a fetch returned too few records')
    return fetched
  }
  return () => {
    const load = new RawLoad()
    void load.repeat(fetch)
    return load
  }
}

/**
 * `prepare` runs in real time. It returns the function that starts a raw load, unless the operation has a `client`, which is then the counted
 * process. `warmUp` and `window` are numbers of operations.
 */
export const operations = {
  batch: { title: 'Replicated batch of 16 KB', brokers: 3, partitions: 6, warmUp: 30_000, window: 2400, prepare: producing(fullBatch, 5) },
  single: { title: 'Single record', brokers: 3, partitions: 6, warmUp: 12_000, window: 1500, prepare: producing(singleRecord, 1) },
  durable: {
    title: 'Durable single record',
    brokers: 3,
    partitions: 6,
    topicSettings: { 'flush.messages': '1' },
    warmUp: 12_000,
    window: 1500,
    prepare: producing(singleRecord, 1),
  },
  fetch: { title: 'Cached fetch of 2 × 256 KiB', brokers: 1, partitions: 2, warmUp: 2500, window: 500, prepare: fetching },
  consume: {
    title: 'Consumed record',
    brokers: 1,
    partitions: 6,
    client: 'consumer',
    warmUp: 900_000,
    window: 240_000,
    prepare: (topic) => fill(topic, { records: 150, recordBytes: 100 }, 2500),
  },
  job: { title: 'Plain job', brokers: 1, client: 'worker', warmUp: 116_000, window: 4000 },
}

// A verified load that needs no JVM: an idempotent producer and an offset committer for each partition, over the raw test client. It uses
// only request versions that commit cbc5820 and Kafka 3.9 support.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import { buildBatch, ErrorCode, recordsOf } from './build.mjs'
import './kafkajs-guard.mjs'
import { until } from './processes.mjs'
import { errorName } from './raw-groups.mjs'
import { createTopics } from './transaction-scenario.mjs'
import { connect } from './wire.mjs'

/** @typedef {Awaited<ReturnType<typeof import('./cluster.mjs').startCluster>>} Cluster */

/** Node properties that make the internal topics quicker to create. */
export const loadProperties = {
  'offsets.topic.num.partitions': 3,
  'transaction.state.log.num.partitions': 3,
  'group.initial.rebalance.delay.ms': 0,
}

const topic = 'load'
const partitions = [0, 1, 2]
const roundPauseMs = 10
const lightRoundPauseMs = 100
const retryPauseMs = 30
const retryTimeoutMs = 60_000
const requestTimeoutMs = 5_000
const retriable = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
])

/** Retries lost connections and retriable errors; any other error fails. @param {string} what @param {() => Promise<any>} attempt */
async function retried(what, attempt) {
  const deadline = performance.now() + retryTimeoutMs
  for (;;) {
    const result = await attempt().catch((error) => ({ lost: error }))
    if (result.errorCode === 0) return result
    const problem = `${what}: ${result.lost?.message ?? errorName(result.errorCode)}`
    assert.ok((result.lost !== undefined || retriable.has(result.errorCode)) && performance.now() < deadline, problem)
    await sleep(retryPauseMs)
  }
}

/** Sends requests to a leader or a coordinator, and looks it up before each new connection. */
class Route {
  /** @type {import('./wire.mjs').Wire | undefined} */
  wire

  /** @param {() => Promise<{ errorCode: number, port: number }>} locate @param {boolean} keepsConnection until a request fails */
  constructor(locate, keepsConnection) {
    this.locate = locate
    this.keepsConnection = keepsConnection
  }

  request(api, version, body, resultOf) {
    return retried(api, async () => {
      if (this.wire === undefined) {
        const found = await this.locate()
        if (found.errorCode !== 0) return found
        this.wire = await connect(found.port, requestTimeoutMs)
      }
      let result
      try {
        result = resultOf(await this.wire.call(api, version, body, requestTimeoutMs + (body.timeoutMs ?? 0)))
        return result
      } finally {
        if (result?.errorCode !== 0 || !this.keepsConnection) {
          this.wire.close()
          this.wire = undefined
        }
      }
    })
  }
}

/** Writes the values 0, 1, 2, … to one partition, and commits the offset after each. */
class PartitionLoad {
  acknowledged = 0
  /** The group's last acknowledged commit. */
  committed = -1

  /** @param {Cluster} cluster @param {number} index @param {{ producerId: number, producerEpoch: number }} producer @param {boolean} isLight */
  constructor(cluster, index, producer, isLight) {
    this.index = index
    this.producer = producer
    this.groupId = `load-${index}`
    const findLeader = async () => ({ errorCode: 0, port: (await cluster.leaderOf(topic, index)).port })
    const findCoordinator = async () => (await cluster.ask('findCoordinator', 4, { coordinatorKeys: [this.groupId] })).coordinators[0]
    this.leader = new Route(findLeader, isLight)
    this.coordinator = new Route(findCoordinator, isLight)
  }

  async round() {
    const { index, groupId, acknowledged: value } = this
    const records = buildBatch({ ...this.producer, baseSequence: value, timestamp: Date.now() }, [{ value: Buffer.from(String(value)) }])
    const body = { acks: -1, timeoutMs: requestTimeoutMs, topicData: [{ name: topic, partitionData: [{ index, records }] }] }
    const { baseOffset } = await this.leader.request('produce', 9, body, (it) => it.responses[0].partitionResponses[0])
    assert.equal(baseOffset, value, `the offset of value ${value} in partition ${index}`)
    this.acknowledged += 1
    await this.assertCommitted()
    const topics = [{ name: topic, partitions: [{ partitionIndex: index, committedOffset: this.acknowledged, committedMetadata: '' }] }]
    await this.coordinator.request('offsetCommit', 8, { groupId, topics }, (it) => it.topics[0].partitions[0])
    this.committed = this.acknowledged
  }

  async assertCommitted() {
    const groups = [{ groupId: this.groupId, topics: [{ name: topic, partitionIndexes: [this.index] }] }]
    const { topics } = await this.coordinator.request('offsetFetch', 8, { groups }, (it) => it.groups[0])
    assert.equal(topics[0].partitions[0].committedOffset, this.committed, `the committed offset of partition ${this.index}`)
  }

  async assertLog() {
    const values = []
    while (values.length < this.acknowledged) {
      const wanted = [{ partition: this.index, fetchOffset: values.length, partitionMaxBytes: 1 << 20 }]
      const body = { replicaId: -1, maxWaitMs: requestTimeoutMs / 2, minBytes: 1, topics: [{ topic, partitions: wanted }] }
      const read = recordsOf((await this.leader.request('fetch', 12, body, (it) => it.responses[0].partitions[0])).records)
      assert.ok(read.length > 0, `partition ${this.index} has ${values.length} of ${this.acknowledged} acknowledged records`)
      values.push(...read.map(({ value }) => Number(value.toString())))
    }
    assert.deepEqual(values, [...Array(this.acknowledged).keys()])
  }
}

/**
 * Creates the topic and starts the load. By default, each request has its own lookup and connection.
 * @param {Cluster} cluster @param {{ isLight?: boolean }} [options] a light load keeps its connections, and is slower except in `advance`
 */
export async function startLoad(cluster, { isLight = false } = {}) {
  await createTopics(cluster, topic)
  const init = { transactionalId: null, transactionTimeoutMs: 0 }
  const { producerId, producerEpoch } = await retried('initProducerId', () => cluster.ask('initProducerId', 4, init))
  const loads = partitions.map((index) => new PartitionLoad(cluster, index, { producerId, producerEpoch }, isLight))
  let isStopped = false
  /** The record counts that `advance` waits for. */
  let targets = loads.map(() => 0)
  const running = Promise.all(
    loads.map(async (load, at) => {
      const pauseMs = () => (isLight && load.acknowledged >= targets[at] ? lightRoundPauseMs : roundPauseMs)
      while (!isStopped) await load.round().then(() => sleep(pauseMs()))
    }),
  )
  // `progress` and `verify` report the failure.
  running.catch(() => {})
  /** Resolves when every partition has taken ten more records. */
  async function advance() {
    targets = loads.map((it) => it.acknowledged + 10)
    const isDone = () => isStopped || loads.every((it, at) => it.acknowledged >= targets[at])
    await Promise.race([running, until('every partition takes records', isDone, { timeoutMs: retryTimeoutMs })])
  }
  return {
    topic,
    advance,
    /** Resolves when all replicas are in sync, and every partition has then taken ten more records. */
    async progress() {
      await Promise.race([running, cluster.waitInSync(topic, '__consumer_offsets')])
      await advance()
    },
    /** Ends the load. Each acknowledged record must be in the log once and in order. Resolves with their number. */
    async verify() {
      isStopped = true
      await running
      for (const load of loads) await Promise.all([load.assertLog(), load.assertCommitted()])
      return loads.reduce((sum, it) => sum + it.acknowledged, 0)
    },
    cancel: () => void (isStopped = true),
  }
}

/**
 * Aborts one transaction and commits one with each of three transactional ids, which have different coordinators. Each writes to every
 * partition of a new topic, so verification and markers cross all nodes. `read_committed` must return only the committed values.
 * @param {Cluster} cluster @param {string} name of the topic
 */
export async function assertTransactions(cluster, name) {
  await createTopics(cluster, name)
  const retry = { initialRetryTime: 50, maxRetryTime: 1000, retries: 40 }
  const kafka = new kafkajs.Kafka({ brokers: cluster.bootstrapList, logLevel: kafkajs.logLevel.NOTHING, retry })
  const ids = partitions.map((it) => `${name}-${it}`)
  const createPartitioner = kafkajs.Partitioners.DefaultPartitioner
  const producers = ids.map((transactionalId) =>
    kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1, createPartitioner, retry }),
  )
  const consumer = kafka.consumer({ groupId: name, maxWaitTimeInMs: 50 })
  try {
    for (const [at, producer] of producers.entries()) {
      await producer.connect()
      for (const outcome of ['abort', 'commit']) {
        const transaction = await producer.transaction()
        // One partition per call, because kafkajs can drop or duplicate records when it retries a call for several partitions.
        for (const partition of partitions)
          await transaction.send({ topic: name, messages: [{ partition, value: `${outcome} ${ids[at]}` }] })
        await transaction[outcome]()
      }
    }
    const read = partitions.map(() => [])
    await consumer.subscribe({ topic: name, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ partition, message }) => void read[partition].push(String(message.value)) })
    const expected = ids.map((id) => `commit ${id}`)
    await until('the consumer reads the last transaction', () => read.every((values) => values.includes(expected.at(-1))))
    for (const values of read) assert.deepEqual(values, expected)
  } finally {
    await Promise.all([consumer, ...producers].map((client) => client.disconnect()))
  }
}

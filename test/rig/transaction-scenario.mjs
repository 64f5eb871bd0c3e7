// The transaction tests that every client library runs. A driver executes these steps with its library:
//   init {producer, transactionalId}           creates a producer with that name, and initializes its transactions
//     With a null id the producer is only idempotent.
//   begin, commit, abort, close {producer}
//   send {producer, topic, records}            waits for the acknowledgements
//     kafkajs makes one call for each partition, unless `inOneCall` is set.
//   read {topic, partitions, isolation, count} returns at least `count` records from the start of the topic, and any that follow at once
//   transform {transactionalId, group, from, to, count, commit}
//     A new group member reads like `read`, with read_committed. One transaction writes the values in upper case and the consumed offsets.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from './cluster.mjs'
import { quickGroups } from './groups.mjs'
import { ask } from './wire.mjs'

/** @typedef {[partition: number, value: string]} PartitionValue */
/** @typedef {(step: string, options: object) => Promise<any>} Driver */
/** @typedef {Pick<import('./client-cluster.mjs').ClientCluster, 'bootstrapList' | 'waitInSync'>} Cluster */

/** Broker properties for the tests. Fewer partitions make the internal topics quicker to create. */
export const quickTransactions = { ...quickGroups, 'transaction.state.log.num.partitions': 6, 'offsets.topic.num.partitions': 6 }

const partitions = 3

/** One record with each value for every partition. @param {...string} values @returns {PartitionValue[]} */
const everywhere = (...values) => Array.from({ length: partitions }, (_, partition) => values.map((it) => [partition, it])).flat()

/** @param {Cluster} cluster */
const firstPort = ({ bootstrapList }) => Number(bootstrapList[0]?.split(':').at(-1))

/** Creates topics with three partitions and three replicas. @param {Cluster} cluster @param {...string} names */
export async function createTopics(cluster, ...names) {
  const topics = names.map((name) => ({ name, numPartitions: partitions, replicationFactor: 3, assignments: [], configs: [] }))
  const response = await ask(firstPort(cluster), 'createTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })
  for (const { errorCode } of response.topics) assert.equal(errorCode, 0)
  for (const name of names) await cluster.waitInSync(name)
}

/**
 * The node that coordinates a transactional id.
 * @param {Awaited<ReturnType<typeof import('./cluster.mjs').startCluster>>} cluster @param {string} transactionalId
 */
export function transactionCoordinatorOf(cluster, transactionalId) {
  return until(`${transactionalId} has a coordinator`, async () => {
    const { coordinators } = await cluster.ask('findCoordinator', 4, { keyType: 1, coordinatorKeys: [transactionalId] })
    return coordinators[0].errorCode === 0 && cluster.node(coordinators[0].nodeId)
  })
}

/** Steps of one driver on one topic. */
export class TransactionSteps {
  /** @param {Driver} driver @param {string} topic */
  constructor(driver, topic) {
    this.driver = driver
    this.topic = topic
  }

  /** Creates a producer whose transactional id is the topic's name. @param {string} name @param {object} [options] */
  async producer(name, options = {}) {
    const run = (step, more = {}) => this.driver(step, { producer: `${this.topic} ${name}`, ...more })
    await run('init', { transactionalId: this.topic, ...options })
    const send = (...values) => run('send', { topic: this.topic, records: everywhere(...values) })
    return {
      send,
      /** Begins a transaction, and writes the values to every partition. */
      begin: (...values) => run('begin').then(() => send(...values)),
      commit: () => run('commit'),
      abort: () => run('abort'),
      close: () => run('close'),
    }
  }

  /** Asserts the values of every partition. @param {'read_committed' | 'read_uncommitted'} isolation @param {string[]} values */
  async assertReads(isolation, values) {
    const expected = everywhere(...values)
    /** @type {PartitionValue[]} */
    const read = await this.driver('read', { topic: this.topic, partitions, isolation, count: expected.length })
    assert.deepEqual(
      read.toSorted(([a], [b]) => a - b),
      expected,
    )
  }
}

/**
 * Declares the tests for one client.
 * @param {string} name the prefix of its topics, groups and transactional ids
 * @param {() => { cluster: Cluster, driver: Driver }} context called when a test starts
 * @param {RegExp} fenced the error of a fenced producer
 */
export function transactionTests(name, context, fenced) {
  const stepsOn = async (suffix) => {
    const { cluster, driver } = context()
    await createTopics(cluster, `${name}-${suffix}`)
    return new TransactionSteps(driver, `${name}-${suffix}`)
  }

  test('read_committed returns committed transactions, and neither aborted nor open ones', async () => {
    const steps = await stepsOn('isolation')
    const producer = await steps.producer('only')
    await producer.begin('first', 'second')
    await producer.commit()
    await producer.begin('aborted')
    await producer.abort()
    await producer.begin('third')
    await producer.commit()
    await producer.begin('open')
    await steps.assertReads('read_committed', ['first', 'second', 'third'])
    await steps.assertReads('read_uncommitted', ['first', 'second', 'aborted', 'third', 'open'])
    await producer.commit()
    await steps.assertReads('read_committed', ['first', 'second', 'third', 'open'])
    await producer.close()
  })

  test('a new producer with the same transactional id fences the old one and aborts its transaction', async () => {
    const steps = await stepsOn('fencing')
    const zombie = await steps.producer('zombie')
    await zombie.begin('zombie')
    const successor = await steps.producer('successor')
    await successor.begin('successor')
    await assert.rejects(zombie.commit(), fenced)
    await successor.commit()
    await steps.assertReads('read_committed', ['successor'])
    await zombie.close()
    await successor.close()
  })

  test('consume-transform-produce writes each record once, and an abort discards the consumed offsets', async () => {
    const [input, output] = [await stepsOn('input'), await stepsOn('output')]
    const ids = { transactionalId: output.topic, group: output.topic, from: input.topic, to: output.topic }
    const transform = (valueCount, commit) => input.driver('transform', { ...ids, count: valueCount * partitions, commit })
    const source = await input.producer('source')
    await source.begin('aborted')
    await source.abort()
    await source.begin('a', 'b')
    await source.commit()
    await transform(2, false)
    await transform(2, true)
    await source.begin('c')
    await source.commit()
    await transform(1, true)
    await output.assertReads('read_committed', ['A', 'B', 'C'])
    await source.close()
  })
}

/**
 * Fences the producer of a transactional id, and waits until its last transaction has ended.
 * @param {Parameters<typeof transactionCoordinatorOf>[0]} cluster @param {string} transactionalId
 */
export function fenceProducer(cluster, transactionalId) {
  return until(`${transactionalId} is fenced`, async () => {
    const { port } = await transactionCoordinatorOf(cluster, transactionalId)
    return (await ask(port, 'initProducerId', 1, { transactionalId, transactionTimeoutMs: 60_000 })).errorCode === 0
  })
}

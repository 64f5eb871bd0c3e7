// @tier integration
// @always lost records
// @needs little-cpu
// @seconds 15
// Every stock client reads a compacted topic to its end: from several start offsets, with its default fetch size and with the smallest.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { Consumer } from '@platformatic/kafka'
import kafkajs from 'kafkajs'
import { startCluster } from '../../rig/cluster.mjs'
import { compactedEndOffset, compactedRecords, consumeWithKafkajs, writeCompactedTopic } from '../../rig/compacted-topic.mjs'
import { Java } from '../../rig/java.mjs'
import { franzBinary, oldPythonRequirements, python, root, without } from '../../rig/peers.mjs'

const topic = 'compacted'
const timeout = 180_000
/** The start of the log, a superseded segment, the removed end of a batch, an empty batch, and the removed start of a batch. */
const starts = [0, 3, 18, 23, 27]
const fetchSizes = [1_048_576, 1]
/** @param {number} start */
const offsetsFrom = (start) => compactedRecords.map(({ offset }) => offset).filter((offset) => offset >= start)
/** @param {string} program @param {...(string | number)} args */
const output = async (program, ...args) => (await promisify(execFile)(program, args.map(String), { timeout })).stdout

/** @param {(start: number, fetchBytes: number) => Promise<number[]>} read returns the offsets that a client received */
async function check(read, sizes = fetchSizes) {
  for (const fetchBytes of sizes) {
    const received = await Promise.all(starts.map((start) => read(start, fetchBytes)))
    assert.deepEqual(received, starts.map(offsetsFrom), `with fetches of ${fetchBytes} bytes`)
  }
}

describe('a compacted topic is read to its end', () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  before(async () => {
    const properties = { 'log.cleaner.backoff.ms': 100, 'group.initial.rebalance.delay.ms': 0, 'offsets.topic.num.partitions': 1 }
    cluster = await startCluster({ nodes: 1, properties })
    await writeCompactedTopic(cluster.node(1).port, topic, [join(cluster.dataDir, 'data-1')])
  })
  after(() => cluster?.stop())

  test('by kafkajs', { timeout }, async () => {
    const kafka = new kafkajs.Kafka({ brokers: cluster.bootstrapList, logLevel: kafkajs.logLevel.NOTHING, connectionTimeout: 10_000 })
    await check(async (from, maxBytesPerPartition) => {
      const options = { topic, groupId: `kafkajs-${from}-${maxBytesPerPartition}`, count: offsetsFrom(from).length }
      return (await consumeWithKafkajs(kafka, { ...options, from, maxBytesPerPartition })).map(({ offset }) => offset)
    })
  })

  test('by @platformatic/kafka', { timeout }, () =>
    check(async (start, maxBytes) => {
      const groupId = `platformatic-${start}-${maxBytes}`
      const consumer = new Consumer({ clientId: 'test', bootstrapBrokers: cluster.bootstrapList, groupId, retries: 10 })
      const offsets = [{ topic, partition: 0, offset: BigInt(start) }]
      const received = []
      try {
        const stream = await consumer.consume({ topics: [topic], mode: 'manual', offsets, maxBytes, maxWaitTime: 100, autocommit: false })
        for await (const { offset } of stream) {
          received.push(Number(offset))
          if (Number(offset) === compactedEndOffset - 1) break
        }
      } finally {
        await new Promise((resolve) => consumer.close(true, resolve))
      }
      return received
    }),
  )

  for (const { name, requirements, skip } of [
    { name: 'kafka-python 2.0.2', requirements: oldPythonRequirements, skip: without('oldPython') },
    { name: 'the current kafka-python', requirements: undefined, skip: without('python') },
  ]) {
    test(`by ${name}`, { timeout, skip }, async () => {
      const program = join(root, 'test', 'rig', 'python', 'read_partition.py')
      for (const fetchBytes of fetchSizes) {
        const args = [program, cluster.bootstrap, topic, fetchBytes, compactedEndOffset - 1, ...starts]
        assert.deepEqual(JSON.parse(await output(python(requirements) ?? 'python3', ...args)), starts.map(offsetsFrom))
      }
    })
  }

  test('by librdkafka', { timeout, skip: without('kcat') }, () =>
    check(async (start, fetchBytes) => {
      const settings = ['-X', `max.partition.fetch.bytes=${fetchBytes}`, '-X', 'fetch.wait.max.ms=50']
      const lines = await output('kcat', '-b', cluster.bootstrap, '-C', '-t', topic, '-p', 0, '-o', start, '-e', '-f', '%o\n', ...settings)
      return lines.trim().split('\n').map(Number)
    }),
  )

  test('by franz-go', { timeout, skip: without('franz') }, () =>
    check(
      async (start) => {
        const records = await output(franzBinary(), 'consume', cluster.bootstrap, topic, 0, start, offsetsFrom(start).length)
        return JSON.parse(records).map(({ offset }) => offset)
      },
      [1_048_576],
    ),
  )

  test('by the Java consumer', { timeout, skip: without('java') }, async (t) => {
    const java = new Java()
    t.after(() => java.kill())
    await check(async (from, fetchBytes) => {
      const props = { 'max.partition.fetch.bytes': String(fetchBytes), 'fetch.max.wait.ms': '50' }
      return (await java.run('read', { bootstrap: cluster.bootstrap, topic, partition: 0, from, props })).map(({ offset }) => offset)
    })
  })
})

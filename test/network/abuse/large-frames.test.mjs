// @tier integration
// @alone keeps both cores busy
// @seconds 10
// The buffer of a very large request is reused for the next one. It must not be reused while a file write or a response still refers to it.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { Subject } from '../../../bench/subject.mjs'
import { buildBatch, recordsOf } from '../../rig/build.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { ask, connect } from '../../rig/wire.mjs'

/** A frame above 16 MiB gets a dedicated buffer. */
const valueBytes = 17_000_000
const timeoutMs = 60_000
const valueOf = (/** @type {string} */ text) => Buffer.alloc(valueBytes, text)

/** @type {Subject} */
let subject
before(async () => (subject = new Subject('odradek', await startCluster())))
after(() => subject?.stop())

const newTopic = (/** @type {number} */ partitions) => subject.topic(partitions, undefined, { 'max.message.bytes': 2 * valueBytes })

/**
 * @param {string} name @param {{ port: number, partition: number }} at @param {string} text @returns {Promise<number>} the record's offset
 */
async function produce(name, { port, partition }, text) {
  const partitionData = [{ index: partition, records: buildBatch({ timestamp: Date.now() }, [{ key: null, value: valueOf(text) }]) }]
  const request = { transactionalId: null, acks: -1, timeoutMs, topicData: [{ name, partitionData }] }
  const [{ errorCode, baseOffset }] = (await ask(port, 'produce', 9, request, timeoutMs)).responses[0].partitionResponses
  assert.equal(errorCode, 0)
  return baseOffset
}

test('a follower that stalls during a large fetch response gets intact records, despite later large requests', async () => {
  const topic = await newTopic(1)
  const [leader] = await subject.leaders(topic)
  const follower = subject.cluster.nodes.find(({ port }) => port !== leader.port)
  const wire = await connect(leader.port)
  const [{ epoch }] = await subject.cluster.partitions(topic)
  const topics = [{ topic, partitions: [{ partition: 0, currentLeaderEpoch: epoch, fetchOffset: 0, partitionMaxBytes: 1 }] }]
  const response = wire.call('fetch', 11, { replicaId: follower.id, maxWaitMs: timeoutMs, minBytes: 1, maxBytes: 1, topics }, timeoutMs)
  wire.socket.pause()
  for (const text of ['first', 'second', 'third']) await produce(topic, leader, text)
  wire.socket.resume()
  const [record] = recordsOf((await response).responses[0].partitions[0].records)
  wire.close()
  assert.ok(record.value.equals(valueOf('first')))
})

test('concurrent large requests to all brokers leave the same records on every replica', async () => {
  const topic = await newTopic(3)
  const write = async (/** @type {{ port: number, partition: number }} */ at, /** @type {string} */ producer) => {
    const written = []
    for (const text of [`${producer} one;`, `${producer} two;`])
      written.push({ partition: at.partition, text, offset: await produce(topic, at, text) })
    return written
  }
  const producers = (await subject.leaders(topic)).flatMap((at) => ['a', 'b'].map((name) => write(at, `${name}${at.partition}`)))
  const written = (await Promise.all(producers)).flat()
  await subject.cluster.waitInSync(topic)
  for (const { id } of subject.cluster.nodes) {
    for (const partition of [0, 1, 2]) {
      const directory = join(subject.cluster.dataDir, `data-${id}`, `${topic}-${partition}`)
      const records = recordsOf(readFileSync(join(directory, '00000000000000000000.log')))
      for (const { text, offset } of written.filter((it) => it.partition === partition))
        assert.ok(records[offset]?.value.equals(valueOf(text)), `node ${id}, partition ${partition}, offset ${offset}`)
    }
  }
})

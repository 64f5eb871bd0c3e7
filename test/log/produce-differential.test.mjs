// @tier integration, full
// @seconds 10
// Sends the same generated Produce requests to Apache Kafka and to Odradek, and compares responses and stored batches. Needs Kafka's jars and Java.
//   node test/log/produce-differential.test.mjs --seeds 200 [--from 1]     more topics
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { inspect, isDeepStrictEqual, parseArgs } from 'node:util'
import { startCluster } from '../rig/cluster.mjs'
import { without } from '../rig/peers.mjs'
import { runsAllVariants } from '../rig/variants.mjs'
import { generate, plainRequest } from './produce-requests.mjs'
import { ProduceTarget } from './produce-target.mjs'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: runsAllVariants ? '24' : '8' },
    from: { type: 'string', default: process.env.ODRADEK_PROPERTY_SEED ?? '1' },
  },
  strict: false,
})
const seeds = Array.from({ length: Number(values.seeds) }, (_, i) => Number(values.from) + i)
const requestsPerTopic = 80

/** With acks=0, a closed connection stands for every error. */
const failedWith = (result, error) => result.stored.length === 0 && [error, 'connection closed'].includes(result.verdict)
const succeeded = (result) => result.stored.length === 1 && ['NONE', 'no response'].includes(result.verdict)

/** True if the results are equal except for a field of the stored batch or of its records. */
function equalExcept(field, kafka, odradek) {
  const text = (result) => JSON.stringify(result, (key, value) => (key === field ? null : typeof value === 'bigint' ? `${value}` : value))
  return text(kafka) === text(odradek)
}

/** Odradek stored exactly the timestamps that were sent. */
const keptTimestamps = ({ batch }, odradek) =>
  succeeded(odradek) && odradek.stored[0].records.every(({ timestamp }, i) => BigInt(timestamp) === batch.records[i].timestamp)

/** Each entry recognizes one deliberate difference from the request and the two results. Any other difference fails the test. */
const deliberateDifferences = {
  'a timestamp before 1970 survives recompression; Kafka throws': (request, kafka, odradek) =>
    request.batch.records.some(({ timestamp }) => timestamp < -1n) &&
    failedWith(kafka, 'UNKNOWN_SERVER_ERROR') &&
    (keptTimestamps(request, odradek) || failedWith(odradek, 'MESSAGE_TOO_LARGE')),
  'a negative producer id or epoch survives recompression; Kafka throws': ({ fault }, kafka, odradek) =>
    ['producer id below -1', 'negative producer epoch'].includes(fault) && failedWith(kafka, 'UNKNOWN_SERVER_ERROR') && succeeded(odradek),
  'a duplicate on a CreateTime topic has no log append time; Kafka returns the max timestamp of the batch': (_request, kafka, odradek) =>
    kafka.baseOffset === 'duplicate' && isDeepStrictEqual({ ...kafka, logAppendTime: -1 }, odradek),
  'an unknown codec gets UNSUPPORTED_COMPRESSION_TYPE; Kafka throws': ({ fault }, kafka, odradek) =>
    fault === 'unknown codec' && failedWith(kafka, 'UNKNOWN_SERVER_ERROR') && failedWith(odradek, 'UNSUPPORTED_COMPRESSION_TYPE'),
  'a producer id above 2^53, which no cluster allocates, is rejected': ({ fault }, _kafka, odradek) =>
    fault === 'producer id above 2^53' && failedWith(odradek, 'INVALID_RECORD'),
  'a partial second batch is rejected; Kafka drops it and acknowledges the request': ({ fault }, kafka, odradek) =>
    fault === 'partial second batch' && succeeded(kafka) && failedWith(odradek, 'INVALID_RECORD'),
  'a compressed record with a wrong length is rejected; Kafka stores it and consumers fail': ({ fault }, kafka, odradek) =>
    fault === 'wrong record length' && kafka.stored[0] === 'unreadable' && failedWith(odradek, 'INVALID_RECORD'),
  'wrong offset deltas are always corrected; without a change of codec, Kafka stores them or throws': ({ fault }, kafka, odradek) =>
    fault === 'wrong offset deltas' &&
    (equalExcept('offsetDelta', kafka, odradek) || failedWith(kafka, 'UNKNOWN_SERVER_ERROR')) &&
    succeeded(odradek) &&
    odradek.stored[0].records.every(({ offsetDelta }, i) => offsetDelta === i),
  'a header key that is not UTF-8 survives recompression; Kafka replaces its bytes': ({ fault }, kafka, odradek) =>
    fault === 'header key not UTF-8' && equalExcept('headers', kafka, odradek) && odradek.stored[0].records[0].headers.includes('fffe'),
  'the delete horizon attribute is always cleared, so that a producer cannot expire tombstones early': ({ fault }, kafka, odradek) =>
    fault === 'delete horizon flag' && equalExcept('hasDeleteHorizon', kafka, odradek) && !odradek.stored[0].hasDeleteHorizon,
  'records with the LogAppendTime attribute keep their timestamps in recompression; Kafka gives them the max': (request, kafka, odradek) =>
    request.fault === 'LogAppendTime flag' && equalExcept('timestamp', kafka, odradek) && keptTimestamps(request, odradek),
}

describe('Produce requests to Kafka and to Odradek', { skip: without('java'), concurrency: 4 }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>[]} */
  let clusters = []
  before(async () => {
    const properties = { 'auto.create.topics.enable': 'false', 'log.cleaner.backoff.ms': 3_600_000 }
    clusters = await Promise.all(/** @type {const} */ (['kafka', 'odradek']).map((kind) => startCluster({ kind, nodes: 1, properties })))
  })
  after(() => Promise.all(clusters.map((cluster) => cluster.stop())))

  /** The topic on Kafka and on Odradek, in that order. */
  async function createTopic(t, name, configs) {
    const targets = await Promise.all(clusters.map(({ nodes: [node] }) => ProduceTarget.create(node.port, name, configs)))
    t.after(() => targets.forEach((target) => target.close()))
    return targets
  }

  const produce = (targets, request) => Promise.all(targets.map((target) => target.produce(request)))

  for (const seed of seeds) {
    test(`seed ${seed}: the same responses and stored batches`, async (t) => {
      const { configs, requests } = generate(seed, BigInt(Date.now()), requestsPerTopic)
      const targets = await createTopic(t, `seed-${seed}`, configs)
      for (const [index, request] of requests.entries()) {
        const [kafka, odradek] = await produce(targets, request)
        if (isDeepStrictEqual(kafka, odradek)) continue
        if (Object.values(deliberateDifferences).some((matches) => matches(request, kafka, odradek))) continue
        assert.fail(
          inspect({ index, configs, request, kafka, odradek }, { depth: 5, maxArrayLength: 2, maxStringLength: 80, breakLength: 200 }),
        )
      }
    })
  }

  test('ListOffsets finds the same records for timestamps over the whole int64 range', async (t) => {
    const int64Max = 2n ** 63n - 1n
    const configs = { 'message.timestamp.after.max.ms': int64Max, 'index.interval.bytes': 0, 'retention.ms': -1 }
    const targets = await createTopic(t, 'lookups', configs)
    const timestamps = [-14_182_940_000n, 0n, 2n ** 53n, 1_700_000_000_000_000_001n, int64Max - 2n].flatMap((it) => [it, it + 2n, it + 1n])
    const lookUp = async (timestamp) => {
      const [kafka, odradek] = await Promise.all(targets.map((target) => target.listOffset(timestamp)))
      assert.deepEqual(odradek, kafka, `timestamp ${timestamp}`)
    }
    const maxTimestamp = -3
    for (const timestamp of timestamps) {
      for (const result of await produce(targets, plainRequest(timestamp, {}))) assert.equal(result.verdict, 'NONE')
      await lookUp(maxTimestamp)
    }
    for (const timestamp of timestamps.filter((it) => it >= 0n)) await lookUp(timestamp)
  })

  test('deliberate difference: a new partition rejects a first sequence other than 0, as Kafka does from 4.5 on', async (t) => {
    const request = plainRequest(BigInt(Date.now()), { producerId: 1n, producerEpoch: 0, baseSequence: 2 })
    const [kafka, odradek] = await produce(await createTopic(t, 'first-batch', {}), request)
    assert.deepEqual([kafka.verdict, odradek.verdict], ['NONE', 'OUT_OF_ORDER_SEQUENCE_NUMBER'])
  })
})

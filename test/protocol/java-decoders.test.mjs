// @tier integration
// @seconds 12
// A stored batch that a Java consumer cannot read stops that consumer for good. So Java must read every batch that a leader accepts, and
// find the same records in it as Odradek does. For a longer search, set WIRE_SEED and WIRE_STREAMS.
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { crc32 } from 'node:zlib'
import { without } from '../rig/peers.mjs'
import { damage, writers } from './damaged-streams.mjs'
import { runJava } from './java.mjs'
import { load } from './schemas.mjs'

const { Prng } = await load('base', 'prng.js')
const { batchHeaderBytes } = await load('protocol', 'records', 'batch-header.js')
const { buildBatch } = await load('protocol', 'records', 'batch-builder.js')
const { checkProducedBatch } = await load('protocol', 'records', 'leader-checks.js')
const { decodeRecords } = await load('protocol', 'records', 'records.js')
const { withPayload } = await load('sim', 'wire', 'compressed-streams.js')
const { randomBytes } = await load('sim', 'wire', 'random-message.js')

const seed = Number(process.env.WIRE_SEED ?? 1)
const streamsPerCodec = Number(process.env.WIRE_STREAMS ?? 1_500)
const now = 1_700_000_000_000
const rules = {
  apiVersion: 12,
  maxMessageBytes: 4_000_000,
  maxDecompressedMessageBytes: Infinity,
  segmentBytes: 1_073_741_824,
  compacted: false,
  timestampType: 'CreateTime',
  now,
  timestampBeforeMaxMs: 3_600_000,
  timestampAfterMaxMs: 3_600_000,
  compressionType: 'producer',
}

const earlierBatches = Object.fromEntries(
  Object.keys(writers).map((codec) => [codec, buildBatch({ timestamp: now, codec }, [{ value: Buffer.alloc(250_000) }])]),
)

/** Values repeat at short and long distances. The larger sizes exceed the buffers and blocks of the decoders. */
function uncompressedBatch(prng) {
  const totalBytes = prng.chance(0.85) ? prng.pick([10, 300, 3_000, 12_000]) : prng.pick([20_000, 70_000, 200_000])
  const count = prng.pick([1, 2, 20])
  const pattern = randomBytes(prng, prng.pick([1, 7, 900, 2_500, 9_000]))
  const records = Array.from({ length: count }, (_, i) => ({
    key: prng.pick([null, Buffer.from(`key ${i}`)]),
    value: Buffer.alloc(Math.ceil(totalBytes / count), prng.chance(0.2) ? 0 : pattern),
    headers: prng.chance(0.2) ? [{ key: 'name', value: prng.pick([null, Buffer.from('value')]) }] : [],
  }))
  return buildBatch({ timestamp: now }, records)
}

/** Reads a stored batch, as the cleaner and the client do. */
function readStored(batch) {
  try {
    return checksumOf(decodeRecords(batch))
  } catch (error) {
    return String(error)
  }
}

/** As ConsumerRead.java computes it. */
function checksumOf(records) {
  const fields = records.flatMap(({ offset, timestamp, key, value, headers }) => [
    Buffer.from(`${offset} ${timestamp}`),
    key,
    value,
    ...headers.flatMap((it) => [Buffer.from(it.key), it.value]),
  ])
  return String(crc32(Buffer.concat(fields.flatMap((it) => [Buffer.from(`${it?.length ?? -1}:`), it ?? Buffer.alloc(0)]))))
}

/** Gives one stream to the leader's check. If the leader accepts it, `batch` is what it stores. */
function produce(prng, codec, index) {
  const uncompressed = uncompressedBatch(prng)
  const kind = prng.pick(['valid', 'odd', 'odd', 'odd', 'damaged valid', 'damaged valid', 'damaged odd'])
  const written = writers[codec][kind.endsWith('odd') ? 'odd' : 'valid'](prng, uncompressed.subarray(batchHeaderBytes))
  const stream = kind.startsWith('damaged') ? damage(prng, written, codec) : written
  const sent = withPayload(uncompressed, codec, stream)
  // A broker's decoders have read other batches before.
  assert.ok(checkProducedBatch(earlierBatches[codec], rules).records)
  const { records, message } = checkProducedBatch(sent, rules)
  const name = `${kind} stream ${index} of seed ${seed} (${stream.length} bytes, ${stream.toString('hex', 0, 24)}…)`
  return { codec, kind, name, batch: records ?? sent, isAccepted: records !== undefined, ours: records ? readStored(records) : message }
}

describe("Java's consumer reads every stream that a leader accepts", { skip: without('java') }, () => {
  let results

  before(() => {
    const prng = new Prng(seed)
    const cases = Object.keys(writers).flatMap((codec) => Array.from({ length: streamsPerCodec }, (_, i) => produce(prng, codec, i)))
    const lines = cases.map((it) => it.batch.toString('base64'))
    const read = runJava('ConsumerRead', [], lines)
    assert.equal(read.length, cases.length)
    results = cases.map((it, i) => ({ ...it, java: read[i] }))
  })

  for (const codec of Object.keys(writers)) {
    test(codec, (t) => {
      const streams = results.filter((it) => it.codec === codec)
      const wrong = streams.filter((it) => (it.isAccepted ? it.java !== it.ours : it.kind === 'valid'))
      assert.deepEqual(
        wrong.map((it) => `${it.name}: Odradek ${it.ours}, Java ${it.java}`),
        [],
      )
      const unusual = streams.filter((it) => it.kind !== 'valid')
      const accepted = unusual.filter((it) => it.isAccepted).length
      const refusedByJava = unusual.filter((it) => it.java.startsWith('!')).length
      t.diagnostic(`Of ${unusual.length} odd or damaged streams, Odradek accepts ${accepted}, and Java ${unusual.length - refusedByJava}.`)
      assert.ok(Math.min(accepted, refusedByJava) > unusual.length / 10, 'too few streams are on one side of the check')
    })
  }
})

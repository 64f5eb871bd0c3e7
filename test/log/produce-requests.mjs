// Generates topic settings and Produce requests from a seed. Batches are encoded here, so that they can be wrong in any field.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { crc32c, dist } from '../rig/build.mjs'

const load = (path) => import(pathToFileURL(join(dist, path)).href)
const { Prng } = await load('base/prng.js')
const { compress } = await load('protocol/compression/compression.js')

const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
const int64Max = 2n ** 63n - 1n
const int64Min = -(2n ** 63n)
const dayMs = 86_400_000n
/** Compressed sizes differ between the two brokers, so every batch is far below or far above this limit. */
const smallMessageMaxBytes = 20_000
const largeValueBytes = 50_000

/** Each fault changes the description of a valid batch before it is encoded. */
const batchFaults = {
  'base offset not 0': (batch, prng) => (batch.baseOffset = prng.pick([1n, -1n, 2n ** 40n, int64Max])),
  'wrong max timestamp': (batch, prng) => (batch.maxTimestamp = prng.pick([-1n, 0n, int64Max, int64Min])),
  'wrong record count': (batch, prng) => (batch.count = prng.pick([0, -1, batch.count + 1])),
  'wrong last offset delta': (batch, prng) => (batch.lastOffsetDelta = prng.pick([-1, batch.count, 2 ** 31 - 1])),
  'missing record': (batch) => batch.records.pop(),
  'extra record': (batch) => batch.records.push(batch.records[0]),
  'no records': (batch) => Object.assign(batch, { records: [], count: 0, lastOffsetDelta: -1 }),
  'wrong offset deltas': (batch, prng) => (batch.records.at(-1).offsetDelta += prng.pick([1, -1, 1_000])),
  'wrong record length': (batch, prng) => (batch.records.at(-1).lengthError = prng.pick([1, -1])),
  'record attributes': (batch) => (batch.records[0].attributes = 0x7f),
  'null header key': (batch) => batch.records[0].headers.push({ key: null, value: null }),
  'header key not UTF-8': (batch) => batch.records[0].headers.push({ key: Buffer.from([0xff, 0xfe]), value: null }),
  'old magic': (batch, prng) => (batch.magic = prng.pick([0, 1])),
  'unknown magic': (batch, prng) => (batch.magic = prng.pick([3, -1])),
  'unknown codec': (batch, prng) => (batch.attributes = prng.pick([5, 6, 7])),
  'LogAppendTime flag': (batch) => (batch.attributes |= 0x08),
  'transactional flag': (batch) => (batch.attributes |= 0x10),
  'control flag': (batch) => (batch.attributes |= 0x20),
  'delete horizon flag': (batch) => (batch.attributes |= 0x40),
  'unused attribute bits': (batch) => (batch.attributes |= 0x4100),
  'producer id below -1': (batch, prng) => (batch.producerId = prng.pick([-2n, int64Min])),
  'producer id above 2^53': (batch, prng) => Object.assign(batch, newProducer(int64Max - BigInt(prng.uint32()))),
  'negative sequence': (batch, prng) => Object.assign(batch, newProducer(BigInt(prng.uint32())), { baseSequence: -1 }),
  'negative producer epoch': (batch, prng) =>
    Object.assign(batch, newProducer(BigInt(prng.uint32())), { producerEpoch: prng.pick([-1, -2]) }),
  'sequence without producer id': (batch) => Object.assign(batch, { producerId: -1n, producerEpoch: 3, baseSequence: 7 }),
}

/** Each fault changes the encoded batch. Null records are left out, because Kafka never responds to them. */
const byteFaults = {
  'wrong checksum': (bytes) => Buffer.concat([bytes.subarray(0, 17), Buffer.alloc(4), bytes.subarray(21)]),
  'truncated batch': (bytes, prng) => bytes.subarray(0, prng.pick([5, 12, 16, 17, 60, bytes.length - 1])),
  'two batches': (bytes) => Buffer.concat([bytes, bytes]),
  'partial second batch': (bytes, prng) => Buffer.concat([bytes, bytes.subarray(0, prng.pick([1, 11, 12, 30]))]),
  'length below a header': (bytes, prng) => Buffer.concat([bytes.subarray(0, 8), int32(prng.pick([-1, 0, 13, 20])), bytes.subarray(12)]),
  'empty records': () => Buffer.alloc(0),
}

/** Each fault changes the request around the batch. */
const requestFaults = {
  'invalid acks': (request, prng) => (request.acks = prng.pick([2, -2])),
  'unknown partition': (request, prng) => (request.partition = prng.pick([1, -1, 2 ** 31 - 1])),
  'unknown topic': (request) => (request.isTopicUnknown = true),
  'transactional id': (request) => (request.transactionalId = 'transaction'),
}

const faultNames = Object.keys({ ...batchFaults, ...byteFaults, ...requestFaults })

const newProducer = (producerId) => ({ producerId, producerEpoch: 0, baseSequence: 0 })

/** The settings of one topic and requests to it. @param {number} seed @param {bigint} now @param {number} count */
export function generate(seed, now, count) {
  const prng = new Prng(seed)
  const configs = {
    'compression.type': prng.pick(['producer', 'producer', 'producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd']),
    'message.timestamp.type': prng.pick(['CreateTime', 'CreateTime', 'LogAppendTime']),
    'message.timestamp.before.max.ms': prng.pick([int64Max, int64Max, 2n ** 53n, dayMs]),
    'message.timestamp.after.max.ms': prng.pick([int64Max, int64Max, 2n ** 62n, 3_600_000n]),
    'cleanup.policy': prng.pick(['delete', 'delete', 'compact', 'compact,delete']),
    'max.message.bytes': prng.pick([smallMessageMaxBytes, 1_048_588]),
    'index.interval.bytes': prng.pick([0, 4_096]),
    'retention.ms': -1,
  }
  const producer = newProducer(1n)
  // An ordinary first batch: how a partition that never held a record treats sequence numbers has a test of its own.
  const requests = [plainRequest(now, {})]
  while (requests.length < count) requests.push(randomRequest(prng, now, producer))
  return { configs, requests }
}

/** A valid request with one record. @param {bigint} now @param {object} fields of the batch */
export function plainRequest(now, fields) {
  const batch = { ...batchOf([{ timestamp: now, key: Buffer.from('k'), value: null, headers: [] }], 'none'), ...fields }
  return { version: 12, acks: -1, timeoutMs: 10_000, transactionalId: null, partition: 0, fault: null, batch, records: encodeBatch(batch) }
}

function randomRequest(prng, now, producer) {
  const fault = prng.chance(0.45) ? prng.pick(faultNames) : null
  const hasOddTimestamps = fault === null && prng.chance(0.5)
  const records = Array.from({ length: prng.pick([1, 1, 2, 3, 10, 150]) }, () => randomRecord(prng, now, hasOddTimestamps))
  if (fault === null && prng.chance(0.1)) records[0].key = null
  if (fault === null && prng.chance(0.1))
    records[0].value = prng.chance(0.5) ? Buffer.alloc(largeValueBytes) : randomBytes(prng, largeValueBytes)
  const batch = { ...batchOf(records, prng.pick(codecs)), leaderEpoch: prng.pick([-1, 0, 7]) }
  if (fault === null && !hasOddTimestamps && prng.chance(0.6)) Object.assign(batch, nextSequence(prng, producer, records.length))
  else if (prng.chance(0.3)) Object.assign(batch, newProducer(BigInt(prng.uint32()) + 2n), { baseSequence: prng.pick([0, 5, 2 ** 31 - 1]) })
  const request = {
    // Each request has at most one fault, and zstd before version 7 is one.
    version: prng.between(batch.codec === 'zstd' && fault !== null ? 7 : 3, 13),
    acks: prng.pick([-1, -1, -1, 1, 1, 1, 0]),
    timeoutMs: prng.pick([10_000, 2 ** 31 - 1, 0, -1]),
    transactionalId: null,
    partition: 0,
    fault,
    batch,
  }
  requestFaults[fault]?.(request, prng)
  batchFaults[fault]?.(batch, prng)
  const bytes = encodeBatch(batch)
  return { ...request, records: fault in byteFaults ? byteFaults[fault](bytes, prng) : bytes }
}

/** Mostly the next batch of the producer; sometimes a repeated sequence, a gap or another epoch. */
function nextSequence(prng, producer, count) {
  const step = prng.pick(['next', 'next', 'next', 'next', 'repeat', 'gap', 'new epoch', 'old epoch'])
  if (step === 'gap') return { ...producer, baseSequence: producer.baseSequence + 1 }
  if (step === 'old epoch') return { ...producer, producerEpoch: 0 }
  if (step === 'new epoch') Object.assign(producer, { producerEpoch: producer.producerEpoch + 1, baseSequence: 0 })
  const fields = { ...producer }
  if (step !== 'repeat') producer.baseSequence += count
  return fields
}

function randomRecord(prng, now, hasOddTimestamps) {
  const odd = [-1n, 0n, -14_182_940_000n, now - 2n * dayMs, now + 2n * dayMs, now * 1_000n, now * 1_000_000n, 2n ** 53n, int64Max, int64Min]
  const timestamp = hasOddTimestamps ? prng.pick(odd) + BigInt(prng.between(-1, 1)) : now + BigInt(prng.between(-5_000, 5_000))
  const bytes = () => randomBytes(prng, prng.pick([0, 1, 8]))
  const headers = Array.from({ length: prng.pick([0, 0, 0, 1, 2]) }, () => ({
    key: Buffer.from(prng.pick(['', 'trace', 'é€'])),
    value: prng.chance(0.2) ? null : bytes(),
  }))
  return { timestamp: BigInt.asIntN(64, timestamp), key: bytes(), value: prng.chance(0.1) ? null : bytes(), headers }
}

const randomBytes = (prng, length) => Buffer.from(Array.from({ length }, () => prng.below(256)))

function batchOf(records, codec) {
  return {
    baseOffset: 0n,
    leaderEpoch: -1,
    magic: 2,
    codec,
    attributes: codecs.indexOf(codec),
    lastOffsetDelta: records.length - 1,
    baseTimestamp: records[0].timestamp,
    maxTimestamp: records.reduce((max, { timestamp }) => (timestamp > max ? timestamp : max), int64Min),
    producerId: -1n,
    producerEpoch: -1,
    baseSequence: -1,
    count: records.length,
    records: records.map((record, offsetDelta) => ({ ...record, offsetDelta, attributes: 0, lengthError: 0 })),
  }
}

function encodeBatch(batch) {
  const plain = Buffer.concat(batch.records.map((record) => encodeRecord(record, batch.baseTimestamp)))
  const bytes = Buffer.concat([Buffer.alloc(61), compress(batch.codec, plain)])
  bytes.writeBigInt64BE(batch.baseOffset, 0)
  bytes.writeInt32BE(bytes.length - 12, 8)
  bytes.writeInt32BE(batch.leaderEpoch, 12)
  bytes.writeInt8(batch.magic, 16)
  bytes.writeInt16BE(batch.attributes, 21)
  bytes.writeInt32BE(batch.lastOffsetDelta, 23)
  bytes.writeBigInt64BE(batch.baseTimestamp, 27)
  bytes.writeBigInt64BE(batch.maxTimestamp, 35)
  bytes.writeBigInt64BE(batch.producerId, 43)
  bytes.writeInt16BE(batch.producerEpoch, 51)
  bytes.writeInt32BE(batch.baseSequence, 53)
  bytes.writeInt32BE(batch.count, 57)
  bytes.writeUInt32BE(crc32c(bytes.subarray(21)), 17)
  return bytes
}

function encodeRecord({ attributes, timestamp, offsetDelta, key, value, headers, lengthError }, baseTimestamp) {
  const nullable = (bytes) => (bytes === null ? [varint(-1)] : [varint(bytes.length), bytes])
  const body = Buffer.concat([
    Buffer.from([attributes]),
    varint(timestamp - baseTimestamp),
    varint(offsetDelta),
    ...nullable(key),
    ...nullable(value),
    varint(headers.length),
    ...headers.flatMap((header) => [...nullable(header.key), ...nullable(header.value)]),
  ])
  return Buffer.concat([varint(body.length + lengthError), body])
}

/** Zig-zag; wraps around at 64 bits. @param {number | bigint} value */
function varint(value) {
  const signed = BigInt.asIntN(64, BigInt(value))
  const bytes = []
  let rest = BigInt.asUintN(64, (signed << 1n) ^ (signed >> 63n))
  for (; rest > 0x7fn; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80)
  return Buffer.from([...bytes, Number(rest)])
}

function int32(value) {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}

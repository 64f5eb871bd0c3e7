// Builds requests and parses responses with minimal CPU: requests are encoded once and resent, and only a few response fields are read.
// Produce v3 and Fetch v4 are the oldest versions that Kafka 4 serves, and their fields have predictable positions. Response frames exclude
// the size prefix.
import { apis, batchHeader, buildBatch, writeRequest } from '../../test/rig/build.mjs'
import { jsonBytes } from './json-values.mjs'

const clientId = 'odradek-bench'
const produceVersion = 3
/** Brokers refuse zstd in older versions (KIP-110). The error code has the same position. */
const zstdProduceVersion = 7
const fetchVersion = 4
const produceTimeoutMs = 60_000
const letters = 26
const int32Max = 2 ** 31 - 1

/** Pseudo-random letters like those of Kafka's ProducerPerformance, but reproducible. @param {number} bytes @param {number} seed */
export function letterBytes(bytes, seed) {
  const value = Buffer.allocUnsafe(bytes)
  let state = seed >>> 0
  for (let at = 0; at < bytes; at += 1) {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    value[at] = 65 + ((state >>> 8) % letters)
  }
  return value
}

/** The upper bound of a record's size apart from its value: lengths, deltas and attributes. */
const recordOverheadBytes = 12

/**
 * The number of records that fit in a batch of the given size, before compression.
 * @param {number} batchBytes
 * @param {number} recordSize
 */
export function recordsPerBatch(batchBytes, recordSize) {
  return Math.max(1, Math.floor((batchBytes - batchHeader.batchHeaderBytes) / (recordSize + recordOverheadBytes)))
}

/**
 * @typedef {{ batchBytes: number, recordSize: number, codec: string, keys?: number, json?: boolean }} Content `keys`: the number of distinct
 *   keys; records have no key if omitted. `json`: the values are JSON events instead of letters
 */

/**
 * @param {Content} content
 * @param {object} [producer] producerId, producerEpoch and baseSequence of an idempotent producer
 * @returns {Buffer}
 */
export function preparedBatch({ batchBytes, recordSize, codec, keys, json }, producer = {}) {
  const count = recordsPerBatch(batchBytes, recordSize)
  const keyOf = (/** @type {number} */ index) => (keys === undefined ? {} : { key: Buffer.from(String(index % keys)) })
  const valueOf = json ? jsonBytes : letterBytes
  const records = Array.from({ length: count }, (_, index) => ({ ...keyOf(index), value: valueOf(recordSize, index + 1) }))
  return buildBatch({ timestamp: Date.now(), codec, ...producer }, records)
}

/** A size-prefixed Produce request with one batch and acks=all. @param {string} topic @param {number} partition @param {Buffer} batch */
export function produceFrame(topic, partition, batch, version = produceVersion) {
  const body = {
    transactionalId: null,
    acks: -1,
    timeoutMs: produceTimeoutMs,
    topicData: [{ name: topic, partitionData: [{ index: partition, records: batch }] }],
  }
  return Buffer.concat(writeRequest(apis.produce, version, 1, clientId, body))
}

/** The cheapest request that a broker serves. */
export const pingFrame = () => Buffer.concat(writeRequest(apis.apiVersions, 0, 1, clientId, {}))

/** In the response, the error code follows the correlation id. */
export const pingErrorAtByte = 4

/** The error code follows the correlation id, topic count, topic name, partition count and partition index. @param {string} topic */
export const produceErrorAtByte = (topic) => 4 + 4 + 2 + Buffer.byteLength(topic) + 4 + 4

/**
 * The Produce requests for one partition. Without a producer id, one frame is sent repeatedly. With one, each in-flight request has its own
 * frame, whose sequence and checksum are rewritten before it is reused.
 */
export class PreparedPartition {
  /** @param {string} topic @param {number} partition @param {Content} content @param {{ producerId: number, producerEpoch: number }} [producer] */
  constructor(topic, partition, content, producer) {
    this.producer = producer
    this.batch = preparedBatch(content, producer === undefined ? {} : { ...producer, baseSequence: 0 })
    this.frame = produceFrame(topic, partition, this.batch, content.codec === 'zstd' ? zstdProduceVersion : produceVersion)
    this.recordCount = recordsPerBatch(content.batchBytes, content.recordSize)
    /** @type {Buffer[]} */
    this.idle = []
    this.sequence = 0
  }

  next() {
    if (this.producer === undefined) return this.frame
    const frame = this.idle.pop() ?? Buffer.from(this.frame)
    const at = frame.length - this.batch.length
    frame.writeInt32BE(this.sequence, at + batchHeader.baseSequenceAtByte)
    batchHeader.stampCrc(frame, at, this.batch.length)
    this.sequence = nextSequence(this.sequence, this.recordCount)
    return frame
  }

  /** Releases a frame for reuse once its response has arrived. @param {Buffer} frame */
  done(frame) {
    if (this.producer !== undefined) this.idle.push(frame)
  }
}

/** Sequences wrap around to 0 (DefaultRecordBatch.incrementSequence). @param {number} sequence @param {number} by */
export function nextSequence(sequence, by) {
  return sequence > int32Max - by ? by - (int32Max - sequence) - 1 : sequence + by
}

const fetchPartitionBytes = 16

/**
 * A consumer's Fetch request without a session. `offsetAtByte` returns the position of a partition's fetch offset, for updating it in
 * place.
 * @param {string} topic
 * @param {readonly number[]} partitions
 * @param {{ maxWaitMs: number, maxBytes: number, partitionMaxBytes: number }} limits
 */
export function fetchFrame(topic, partitions, { maxWaitMs, maxBytes, partitionMaxBytes }) {
  const body = {
    replicaId: -1,
    maxWaitMs,
    minBytes: 1,
    maxBytes,
    isolationLevel: 0,
    topics: [{ topic, partitions: partitions.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes })) }],
  }
  const frame = Buffer.concat(writeRequest(apis.fetch, fetchVersion, 1, clientId, body))
  const first = frame.length - partitions.length * fetchPartitionBytes
  return { frame, offsetAtByte: (/** @type {number} */ index) => first + index * fetchPartitionBytes + 4 }
}

/**
 * @typedef {{ partition: number, errorCode: number, records: number, bytes: number, nextOffset: number }} Fetched `nextOffset` is -1
 *   without records
 */

/**
 * Summarizes each partition of a single-topic Fetch response. Ignores a partial batch at the end.
 * @param {Buffer} frame
 * @returns {Fetched[]}
 */
export function parseFetchResponse(frame) {
  let at = 4 + 4
  if (frame.readInt32BE(at) === 0) return []
  at += 4
  at += 2 + frame.readInt16BE(at)
  const count = frame.readInt32BE(at)
  at += 4
  /** @type {Fetched[]} */
  const found = []
  for (let index = 0; index < count; index += 1) {
    const partition = frame.readInt32BE(at)
    const errorCode = frame.readInt16BE(at + 4)
    at += 4 + 2 + 8 + 8
    at += 4 + Math.max(0, frame.readInt32BE(at)) * fetchPartitionBytes
    const size = Math.max(0, frame.readInt32BE(at))
    at += 4
    found.push({ partition, errorCode, ...countBatches(frame, at, at + size) })
    at += size
  }
  return found
}

/** @param {Buffer} bytes @param {number} from @param {number} end */
function countBatches(bytes, from, end) {
  let records = 0
  let nextOffset = -1
  let at = from
  while (end - at >= batchHeader.batchHeaderBytes) {
    const size = batchHeader.recordsLogOverhead + bytes.readInt32BE(at + batchHeader.lengthAtByte)
    if (size > end - at) break
    records += bytes.readInt32BE(at + batchHeader.recordCountAtByte)
    nextOffset = batchHeader.lastOffsetAt(bytes, at) + 1
    at += size
  }
  return { records, bytes: at - from, nextOffset }
}

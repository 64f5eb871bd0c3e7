// One topic on one broker: sends generated Produce requests to it and reads back what each one stored.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { batchHeader, dist, ErrorCode } from '../rig/build.mjs'
import { until } from '../rig/cluster.mjs'
import { connect } from '../rig/wire.mjs'

const load = (path) => import(pathToFileURL(join(dist, path)).href)
const { RecordCursor } = await load('protocol/records/record-cursor.js')
const { recordBytes } = await load('protocol/records/records.js')

const { recordErrorsMax } = await load('protocol/records/record-checks.js')

const unknownTopicId = 'AbCdEfGhIjKlMnOpQrStUg'
const errorName = (code) => Object.keys(ErrorCode).find((name) => ErrorCode[name] === code)

export class ProduceTarget {
  /** @param {number} port @param {string} topic @param {Record<string, unknown>} configs */
  static async create(port, topic, configs) {
    const wire = await connect(port, 10_000)
    const named = Object.entries(configs).map(([name, value]) => ({ name, value: String(value) }))
    const topics = [{ name: topic, numPartitions: 1, replicationFactor: 1, assignments: [], configs: named }]
    const [created] = (await wire.call('createTopics', 7, { topics, timeoutMs: 30_000 }, 30_000)).topics
    assert.equal(created.errorCode, 0, created.errorMessage)
    const target = new ProduceTarget(port, wire, topic, created.topicId)
    await until(`${topic} has a leader`, async () => (await target.listOffset(-1)).errorCode === 0, { timeoutMs: 30_000, everyMs: 20 })
    return target
  }

  constructor(port, wire, topic, topicId) {
    this.port = port
    this.wire = wire
    this.topic = topic
    this.topicId = topicId
    this.endOffset = 0
  }

  /** The response and the stored batches. Offsets count from the log end before the request, so one difference does not affect later requests. */
  async produce(request) {
    const startedAt = Date.now()
    const response = await this.send(request)
    const from = this.endOffset
    const stored = await this.readNewBatches(startedAt)
    if (typeof response === 'string') return { verdict: response, stored }
    return {
      verdict: errorName(response.errorCode),
      baseOffset: response.baseOffset >= from ? response.baseOffset - from : response.baseOffset < 0 ? -1 : 'duplicate',
      logAppendTime: response.logAppendTimeMs === -1 ? -1 : 'set',
      logStartOffset: response.logStartOffset,
      // Kafka lists every invalid record, Odradek only the first ones.
      recordErrors: response.recordErrors.slice(0, recordErrorsMax).map(({ batchIndex }) => batchIndex),
      stored,
    }
  }

  async send({ version, acks, timeoutMs, transactionalId, partition, records, isTopicUnknown }) {
    const topic = isTopicUnknown ? { name: 'unknown', topicId: unknownTopicId } : { name: this.topic, topicId: this.topicId }
    const body = { transactionalId, acks, timeoutMs, topicData: [{ ...topic, partitionData: [{ index: partition, records }] }] }
    try {
      if (acks !== 0) return (await this.wire.call('produce', version, body)).responses[0].partitionResponses[0]
      // Without a response, a closed connection is the only sign of an error.
      this.wire.send('produce', version, body)
      await this.listOffset(-1)
      return 'no response'
    } catch (error) {
      if (!this.wire.socket.destroyed) throw error
      this.wire = await connect(this.port, 10_000)
      return 'connection closed'
    }
  }

  async readNewBatches(startedAt) {
    const from = this.endOffset
    // With acks=1, Kafka can respond before it has advanced the high watermark. The replica id -2 asks for the log end offset.
    this.endOffset = (await this.listOffset(-1, -2)).offset
    if (this.endOffset === from) return []
    const topics = [{ topic: this.topic, partitions: [{ partition: 0, fetchOffset: from, partitionMaxBytes: 1 << 20 }] }]
    const { responses } = await this.wire.call('fetch', 12, { maxWaitMs: 5_000, minBytes: 1, maxBytes: 1 << 20, topics })
    const { records } = responses[0].partitions[0]
    return [...batchHeader.batchHeaders(records)].map(({ at, header }) => describeBatch(records.subarray(at), header, from, startedAt))
  }

  /** @param {number | bigint} timestamp */
  async listOffset(timestamp, replicaId = -1) {
    const topics = [{ name: this.topic, partitions: [{ partitionIndex: 0, timestamp }] }]
    return (await this.wire.call('listOffsets', 7, { replicaId, isolationLevel: 0, topics })).topics[0].partitions[0]
  }

  close() {
    this.wire.close()
  }
}

function describeRecords(plain, header) {
  const cursor = new RecordCursor(plain)
  return Array.from({ length: header.recordCount }, () => {
    cursor.next()
    const field = (at, length) => (length < 0 ? null : plain.toString('hex', at, at + length))
    return {
      offsetDelta: cursor.offsetDelta,
      timestamp: cursor.timestamp(header.exactBaseTimestamp),
      key: field(cursor.keyAt, cursor.keyLength),
      value: field(cursor.valueAt, cursor.valueLength),
      headers: plain.toString('hex', cursor.headersAt, cursor.position),
    }
  })
}

/** Every field except the size and the checksum, which depend on the compressor. */
function describeBatch(bytes, header, from, startedAt) {
  let records
  try {
    records = describeRecords(recordBytes(bytes, 0, header), header)
  } catch (error) {
    if (error.name !== 'MalformedError') throw error
    return 'unreadable'
  }
  const { leaderEpoch, codec, timestampType, isTransactional, hasDeleteHorizon, lastOffsetDelta, producerId, producerEpoch, baseSequence } =
    header
  const isAppendTime = timestampType === 'LogAppendTime' && Math.abs(header.maxTimestamp - startedAt) < 60_000
  return {
    ...{ leaderEpoch, codec, timestampType, isTransactional, hasDeleteHorizon, lastOffsetDelta, producerId, producerEpoch, baseSequence },
    baseOffset: header.baseOffset - from,
    maxTimestamp: isAppendTime ? 'append time' : header.exactMaxTimestamp,
    isChecksumValid: batchHeader.batchCrcIsValid(bytes, 0, header.sizeBytes),
    records,
  }
}

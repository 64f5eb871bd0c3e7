// A proxy between clients and a broker. It acknowledges Produce requests after minimal three-way replication, serves consumer fetches from
// memory, and forwards all other requests to the broker. The result shows the client's own limit.
import { createConnection, createServer } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { apis, batchHeader, dist } from '../../test/rig/build.mjs'
import { FrameReader } from '../generator/connection.mjs'

const { codec } = await import(pathToFileURL(join(dist, 'protocol', 'codec.js')).href)
const { readRequestHeader, writeResponse } = await import(pathToFileURL(join(dist, 'protocol', 'frames.js')).href)

const offloadedApis = new Map([apis.produce, apis.fetch].map((api) => [api.key, api]))
/** So high that a consumer never reaches the end. */
const highWatermark = 1e12
const sizeBytes = 4

/** Copies a frame and prepends its size. @param {Buffer} frame borrowed */
function withSizePrefix(frame) {
  const copy = Buffer.allocUnsafe(sizeBytes + frame.length)
  copy.writeInt32BE(frame.length, 0)
  frame.copy(copy, sizeBytes)
  return copy
}

/** @typedef {{ response: readonly Buffer[] | null, isForBroker: boolean }} PendingRequest */

export class OffloadProxy {
  /**
   * @param {number} brokerPort
   * @param {import('./replicator.mjs').Replicator} replicator replicates the produced bytes
   * @param {boolean} replays true: every fetch returns the first produced batch, repeated; false: each batch is returned once, after it is
   *   replicated
   */
  constructor(brokerPort, replicator, replays) {
    this.brokerPort = brokerPort
    this.replicator = replicator
    this.replays = replays
    /** The topic of the latest Produce request. Only this topic is fetched. */
    this.topic = ''
    /** @type {Buffer | null} */
    this.batch = null
    /** Completes the fetch that is waiting for a batch. @type {(() => void) | null} */
    this.onBatch = null
    /** The cached records of each partition's response; their offsets are rewritten in place. @type {Map<string, Buffer>} */
    this.responses = new Map()
  }

  /** @param {number} port @returns {Promise<import('node:net').Server>} */
  listen(port) {
    return new Promise((resolve) => {
      const server = createServer({ noDelay: true }, (client) => this.serve(client))
      server.listen(port, '127.0.0.1', () => resolve(server))
    })
  }

  /** Sends responses in request order, whether they come from the proxy or the broker. @param {import('node:net').Socket} client */
  serve(client) {
    const broker = createConnection({ port: this.brokerPort, host: '127.0.0.1', noDelay: true })
    /** @type {PendingRequest[]} */
    const queue = []
    const respond = () => {
      client.cork()
      for (let next = queue[0]?.response; next !== undefined && next !== null; next = queue[0]?.response) {
        for (const piece of next) client.write(piece)
        queue.shift()
      }
      client.uncork()
    }
    const requests = new FrameReader((frame) => {
      /** @type {PendingRequest} */
      const pending = { response: null, isForBroker: false }
      queue.push(pending)
      pending.isForBroker = !this.take(frame, (own) => {
        pending.response = own
        queueMicrotask(respond)
      })
      if (pending.isForBroker) broker.write(withSizePrefix(frame))
    })
    const responses = new FrameReader((frame) => {
      const pending = queue.find((it) => it.isForBroker && it.response === null)
      if (pending !== undefined) pending.response = [withSizePrefix(frame)]
    })
    const directions = /** @type {const} */ ([
      [client, broker, requests],
      [broker, client, responses],
    ])
    for (const [from, to, reader] of directions) {
      from.on('data', (bytes) => {
        reader.take(bytes)
        respond()
      })
      from.on('error', () => to.destroy())
      from.on('close', () => to.destroy())
    }
  }

  /**
   * @param {Buffer} frame borrowed
   * @param {(response: readonly Buffer[]) => void} onResponse
   * @returns {boolean} false if the broker must handle the request
   */
  take(frame, onResponse) {
    const api = offloadedApis.get(frame.readInt16BE(0))
    if (api === undefined) return false
    const { header, body } = readRequestHeader(frame, () => api)
    const request = codec(api.request, header.requestApiVersion).read(body)
    const reply = (/** @type {object} */ response) =>
      onResponse(writeResponse(api, header.requestApiVersion, header.correlationId, response))
    if (api === apis.produce) this.produce(frame, request, reply)
    else if (Math.max(request.replicaId, request.replicaState.replicaId) < 0) this.fetch(request, reply)
    else return false
    return true
  }

  /** @param {Buffer} frame @param {any} request @param {(response: object) => void} reply */
  produce(frame, request, reply) {
    const [{ name, topicId, partitionData }] = request.topicData
    const topic = `${name} ${topicId}`
    if (topic !== this.topic) this.batch = null
    this.topic = topic
    const batch = this.batch ?? Buffer.from(partitionData[0].records)
    this.replicator.append(frame)
    this.replicator.whenReplicated(() => {
      if (topic === this.topic) this.batch = batch
      reply(this.produced(request))
      this.onBatch?.()
    })
  }

  /** @param {any} request @param {(response: object) => void} reply */
  fetch(request, reply) {
    if (this.batch !== null) return reply(this.fetched(request))
    const respond = () => {
      clearTimeout(timer)
      this.onBatch = null
      reply(this.fetched(request))
    }
    const timer = setTimeout(respond, request.maxWaitMs)
    this.onBatch = respond
  }

  /** @param {any} request */
  produced({ topicData }) {
    const responses = topicData.map((/** @type {any} */ { name, topicId, partitionData }) => ({
      name,
      topicId,
      partitionResponses: partitionData.map((/** @type {any} */ { index }) => ({ index, errorCode: 0, baseOffset: 0 })),
    }))
    return { responses }
  }

  /** Uses no fetch session, so every request lists all of its partitions. @param {any} request */
  fetched({ topics }) {
    const responses = topics.map((/** @type {any} */ { topic, topicId, partitions }) => ({
      topic,
      topicId,
      partitions: partitions.map((/** @type {any} */ pending) => ({
        partitionIndex: pending.partition,
        errorCode: 0,
        highWatermark,
        lastStableOffset: highWatermark,
        logStartOffset: 0,
        abortedTransactions: null,
        records: this.records(`${topic} ${topicId} ${pending.partition}`, pending),
      })),
    }))
    return { errorCode: 0, sessionId: 0, responses }
  }

  /** @param {string} name @param {{ fetchOffset: number, partitionMaxBytes: number }} asked */
  records(name, { fetchOffset, partitionMaxBytes }) {
    const { batch } = this
    if (batch === null) return Buffer.alloc(0)
    if (!this.replays) this.batch = null
    const times = this.replays ? Math.max(1, Math.floor(partitionMaxBytes / batch.length)) : 1
    const cached = this.replays ? this.responses.get(name) : undefined
    const respond = cached?.length === times * batch.length ? cached : Buffer.concat(Array.from({ length: times }, () => batch))
    this.responses.set(name, respond)
    const count = batch.readInt32BE(batchHeader.recordCountAtByte)
    for (let at = 0, offset = fetchOffset; at < respond.length; at += batch.length, offset += count)
      batchHeader.writeInt64At(respond, at, offset)
    return respond
  }
}

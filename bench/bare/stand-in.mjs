// Stands between clients and a broker, and takes from the broker all that weighs: what is produced is acknowledged after the least that makes three copies of it,
// and whoever fetches is answered from memory. All else is the broker's. So a client shows what it can take at most.
import { createConnection, createServer } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { apis, batchHeader, dist } from '../../test/rig/build.mjs'
import { FrameReader } from '../generator/connection.mjs'

const { codec } = await import(pathToFileURL(join(dist, 'protocol', 'codec.js')).href)
const { readRequestHeader, writeResponse } = await import(pathToFileURL(join(dist, 'protocol', 'frames.js')).href)

const relieved = new Map([apis.produce, apis.fetch].map((api) => [api.key, api]))
/** There is always more to read. */
const highWatermark = 1e12
const sizeBytes = 4

/** @param {Buffer} frame valid only now; without its size */
function whole(frame) {
  const copy = Buffer.allocUnsafe(sizeBytes + frame.length)
  copy.writeInt32BE(frame.length, 0)
  frame.copy(copy, sizeBytes)
  return copy
}

/** @typedef {{ answer: readonly Buffer[] | null, isForBroker: boolean }} Asked */

export class StandIn {
  /**
   * @param {number} brokerPort @param {import('./copies.mjs').Copies} copies of what is produced
   * @param {boolean} replays whoever fetches gets the first batch that was produced, again and again; otherwise each batch once, when it has its copies
   */
  constructor(brokerPort, copies, replays) {
    this.brokerPort = brokerPort
    this.copies = copies
    this.replays = replays
    /** The one that was last produced to: no other is fetched. */
    this.topic = ''
    /** @type {Buffer | null} */
    this.batch = null
    /** Answers the fetch that waits for a batch. @type {(() => void) | null} */
    this.onBatch = null
    /** What each partition is answered with: its batches are given their offsets in place. @type {Map<string, Buffer>} */
    this.answers = new Map()
  }

  /** @param {number} port @returns {Promise<import('node:net').Server>} */
  listen(port) {
    return new Promise((resolve) => {
      const server = createServer({ noDelay: true }, (client) => this.serve(client))
      server.listen(port, '127.0.0.1', () => resolve(server))
    })
  }

  /** Answers leave in the order of their requests, whoever gives them. @param {import('node:net').Socket} client */
  serve(client) {
    const broker = createConnection({ port: this.brokerPort, host: '127.0.0.1', noDelay: true })
    /** @type {Asked[]} */
    const open = []
    const answer = () => {
      client.cork()
      for (let next = open[0]?.answer; next !== undefined && next !== null; next = open[0]?.answer) {
        for (const piece of next) client.write(piece)
        open.shift()
      }
      client.uncork()
    }
    const requests = new FrameReader((frame) => {
      /** @type {Asked} */
      const asked = { answer: null, isForBroker: false }
      open.push(asked)
      asked.isForBroker = !this.take(frame, (own) => {
        asked.answer = own
        queueMicrotask(answer)
      })
      if (asked.isForBroker) broker.write(whole(frame))
    })
    const answers = new FrameReader((frame) => {
      const asked = open.find((it) => it.isForBroker && it.answer === null)
      if (asked !== undefined) asked.answer = [whole(frame)]
    })
    const passing = /** @type {const} */ ([
      [client, broker, requests],
      [broker, client, answers],
    ])
    for (const [from, to, reader] of passing) {
      from.on('data', (bytes) => {
        reader.take(bytes)
        answer()
      })
      from.on('error', () => to.destroy())
      from.on('close', () => to.destroy())
    }
  }

  /** @param {Buffer} frame valid only now @param {(answer: readonly Buffer[]) => void} onAnswer @returns {boolean} false: it is for the broker */
  take(frame, onAnswer) {
    const api = relieved.get(frame.readInt16BE(0))
    if (api === undefined) return false
    const { header, body } = readRequestHeader(frame, () => api)
    const request = codec(api.request, header.requestApiVersion).read(body)
    const say = (/** @type {object} */ answer) => onAnswer(writeResponse(api, header.requestApiVersion, header.correlationId, answer))
    if (api === apis.produce) this.produce(frame, request, say)
    else if (Math.max(request.replicaId, request.replicaState.replicaId) < 0) this.fetch(request, say)
    else return false
    return true
  }

  /** @param {Buffer} frame @param {any} request @param {(answer: object) => void} say */
  produce(frame, request, say) {
    const [{ name, topicId, partitionData }] = request.topicData
    const topic = `${name} ${topicId}`
    if (topic !== this.topic) this.batch = null
    this.topic = topic
    const batch = this.batch ?? Buffer.from(partitionData[0].records)
    this.copies.take(frame)
    this.copies.whenCopied(() => {
      if (topic === this.topic) this.batch = batch
      say(this.produced(request))
      this.onBatch?.()
    })
  }

  /** @param {any} request @param {(answer: object) => void} say */
  fetch(request, say) {
    if (this.batch !== null) return say(this.fetched(request))
    const answer = () => {
      clearTimeout(timer)
      this.onBatch = null
      say(this.fetched(request))
    }
    const timer = setTimeout(answer, request.maxWaitMs)
    this.onBatch = answer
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

  /** Outside any session: each request names all that it wants. @param {any} request */
  fetched({ topics }) {
    const responses = topics.map((/** @type {any} */ { topic, topicId, partitions }) => ({
      topic,
      topicId,
      partitions: partitions.map((/** @type {any} */ asked) => ({
        partitionIndex: asked.partition,
        errorCode: 0,
        highWatermark,
        lastStableOffset: highWatermark,
        logStartOffset: 0,
        abortedTransactions: null,
        records: this.records(`${topic} ${topicId} ${asked.partition}`, asked),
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
    const kept = this.replays ? this.answers.get(name) : undefined
    const answer = kept?.length === times * batch.length ? kept : Buffer.concat(Array.from({ length: times }, () => batch))
    this.answers.set(name, answer)
    const count = batch.readInt32BE(batchHeader.recordCountAtByte)
    for (let at = 0, offset = fetchOffset; at < answer.length; at += batch.length, offset += count)
      batchHeader.writeInt64At(answer, at, offset)
    return answer
  }
}

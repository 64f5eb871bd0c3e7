import { setTimeout as sleep } from 'node:timers/promises'
import { batchHeaders, decodeRecords, ErrorCode, errorName } from '../build.mjs'
import { retryBackoffMs, RequestAbandoned, requestTimeouts, LeaderConnection } from '../leader-discovery.mjs'
import { nowMs } from './observations.mjs'

/** @typedef {import('./verifier.mjs').Verifier} Verifier */

const fetchWaitMs = 100
const fetchBytesMax = 1_048_576
const pollsPerList = 8

/** The built-in producers send numbers; stock verifiers send other strings to the same topic. @param {string} text */
const valueOf = (text) => (/^\d+$/.test(text) ? Number(text) : text)

/** Reads one partition from the beginning, and periodically lists its end offset. */
export class Reader {
  /** @param {Verifier} verifier @param {number} partition @param {string} name */
  constructor(verifier, partition, name) {
    this.verifier = verifier
    this.partition = partition
    this.key = `${verifier.topic}-${partition}`
    this.name = name
    this.connection = new LeaderConnection(verifier.leaderCache, partition, name)
    this.position = 0
    this.polls = 0
    /** Offset → value. @type {Map<number, number | string>} */
    this.found = new Map()
  }

  async run() {
    this.assign()
    while (!this.verifier.isStopping) {
      await this.pollOnce()
      this.polls += 1
      if (this.polls % pollsPerList === 0) await this.list()
    }
  }

  assign() {
    const { recorder } = this.verifier
    recorder.ok(recorder.invoke(this.name, { f: 'assign', keys: [this.key] }, nowMs()), nowMs())
  }

  async pollOnce() {
    const { recorder } = this.verifier
    const id = recorder.invoke(this.name, { f: 'poll' }, nowMs())
    const polls = await this.fetch()
    if (typeof polls === 'string') {
      recorder.info(id, nowMs(), polls)
      this.verifier.observations.error(this.name, polls)
      await this.verifier.leaderCache.refresh()
      await sleep(retryBackoffMs)
    } else recorder.ok(id, nowMs(), { polls })
  }

  /**
   * Returns the next records, or an error message.
   * @returns {Promise<{ key: string, value: number | string, offset: number }[] | string>}
   */
  async fetch() {
    const { leaderCache, topic } = this.verifier
    const currentLeaderEpoch = leaderCache.leaders.get(this.partition)?.epoch ?? -1
    const partitions = [{ partition: this.partition, currentLeaderEpoch, fetchOffset: this.position, partitionMaxBytes: fetchBytesMax }]
    const body = { maxWaitMs: fetchWaitMs, minBytes: 1, maxBytes: fetchBytesMax, topics: [{ topic, partitions }] }
    try {
      const response = await this.connection.call('fetch', 12, body, requestTimeouts)
      const { errorCode, records } = response.errorCode === 0 ? response.responses[0].partitions[0] : response
      if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE)
        this.verifier.observations.problem(`${this.name}: offset ${this.position} is out of range, although all earlier offsets were read`)
      return errorCode === 0 ? this.take(records) : errorName(errorCode)
    } catch (error) {
      if (!(error instanceof RequestAbandoned)) throw error
      return error.message
    }
  }

  /** @param {Buffer | null} bytes */
  take(bytes) {
    /** @type {{ key: string, value: number | string, offset: number }[]} */
    const polls = []
    if (bytes === null) return polls
    for (const { at } of batchHeaders(bytes)) {
      for (const { offset, value } of decodeRecords(bytes, at)) {
        if (offset < this.position) continue
        const one = { key: this.key, value: valueOf(String(value)), offset }
        polls.push(one)
        this.found.set(offset, one.value)
        this.position = offset + 1
      }
    }
    return polls
  }

  /** Records the end offset that the leader reports. */
  async list() {
    const { recorder } = this.verifier
    const id = recorder.invoke(this.name, { f: 'list', keys: [this.key] }, nowMs())
    const end = await this.endOffset()
    if (typeof end === 'string') recorder.info(id, nowMs(), end)
    else recorder.ok(id, nowMs(), { positions: [{ key: this.key, offset: end }] })
  }

  /** @returns {Promise<number | string>} */
  async endOffset() {
    const { leaderCache, topic } = this.verifier
    const currentLeaderEpoch = leaderCache.leaders.get(this.partition)?.epoch ?? -1
    const partitions = [{ partitionIndex: this.partition, currentLeaderEpoch, timestamp: -1 }]
    try {
      const response = await this.connection.call(
        'listOffsets',
        7,
        { replicaId: -1, topics: [{ name: topic, partitions }] },
        requestTimeouts,
      )
      const { errorCode, offset } = response.topics[0].partitions[0]
      return errorCode === 0 ? Number(offset) : errorName(errorCode)
    } catch (error) {
      if (!(error instanceof RequestAbandoned)) throw error
      return error.message
    }
  }

  close() {
    this.connection.drop()
  }
}

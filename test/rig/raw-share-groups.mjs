// A member of a share group over the raw test client. It has no background activity: the test triggers every request.
import assert from 'node:assert/strict'
import { ErrorCode } from './build.mjs'
import { until } from './processes.mjs'
import { CoordinatorConnection, errorName } from './raw-groups.mjs'
import { connect } from './wire.mjs'

export const acknowledgeTypes = { accept: 1, release: 2, reject: 3 }

const requestTimeoutMs = 40_000
const recordLimitMode = 1

/** Consumes partition 0 of one topic. */
export class ShareMember {
  /** @param {import('./raw-groups.mjs').Cluster} cluster @param {string} groupId @param {{ memberId: string, topic: string }} options */
  constructor(cluster, groupId, { memberId, topic }) {
    this.link = new CoordinatorConnection(cluster, groupId, requestTimeoutMs)
    this.ids = { groupId, memberId }
    this.topic = topic
    this.epoch = 0
    /** The topic's id, once it is assigned. @type {string | undefined} */
    this.topicId = undefined
    /** The connection of the share session. @type {import('./wire.mjs').Wire | undefined} */
    this.session = undefined
    this.sessionEpoch = 0
  }

  /** Sends one heartbeat. @returns {Promise<number>} the error code */
  async beat() {
    const subscribedTopicNames = this.epoch === 0 ? [this.topic] : null
    const response = await this.link.call('shareGroupHeartbeat', 1, { ...this.ids, memberEpoch: this.epoch, subscribedTopicNames })
    if (response.errorCode !== ErrorCode.NONE) return response.errorCode
    this.epoch = response.memberEpoch
    if (response.assignment !== null) this.topicId = response.assignment.topicPartitions[0]?.topicId
    return ErrorCode.NONE
  }

  async join() {
    await until(`${this.ids.memberId} is assigned ${this.topic}`, async () => (await this.beat()) === 0 && this.topicId !== undefined)
  }

  /**
   * Opens a new share session at the partition's leader, and acquires `count` records.
   * @param {number} port @param {number} count @returns {Promise<[offset: number, deliveryCount: number][]>}
   */
  async acquire(port, count) {
    await this.openSession(port)
    /** @type {[number, number][]} */
    const acquired = []
    await until(`${this.ids.memberId} acquires ${count} records`, async () => {
      acquired.push(...(await this.fetch(count - acquired.length)))
      return acquired.length >= count
    })
    return acquired
  }

  /** @param {number} port of the partition's leader */
  async openSession(port) {
    this.session?.close()
    this.session = await connect(port, requestTimeoutMs)
    this.sessionEpoch = 0
  }

  /** Sends one ShareFetch. @param {number} maxRecords @returns {Promise<[offset: number, deliveryCount: number][]>} */
  async fetch(maxRecords) {
    const limits = { maxWaitMs: 200, minBytes: 1, maxRecords, batchSize: maxRecords, shareAcquireMode: recordLimitMode }
    const body = { ...this.sessionRequest([]), ...limits, forgottenTopicsData: [] }
    const { errorCode, responses } = await this.session.call('shareFetch', 2, body)
    assert.equal(errorName(errorCode), 'NONE')
    /** @type {[number, number][]} */
    const acquired = []
    for (const { firstOffset, lastOffset, deliveryCount } of responses[0]?.partitions[0]?.acquiredRecords ?? [])
      for (let offset = firstOffset; offset <= lastOffset; offset += 1) acquired.push([offset, deliveryCount])
    return acquired
  }

  /** Resolves when the broker has confirmed the acknowledgements. @param {Record<number, keyof typeof acknowledgeTypes>} types by offset */
  async acknowledge(types) {
    assert.equal(errorName(await this.tryAcknowledge(types)), 'NONE')
  }

  /** @param {Record<number, keyof typeof acknowledgeTypes>} types by offset @returns {Promise<number>} the error code */
  async tryAcknowledge(types) {
    const batches = Object.entries(types).map(([offset, type]) => ({
      firstOffset: Number(offset),
      lastOffset: Number(offset),
      acknowledgeTypes: [acknowledgeTypes[type]],
    }))
    const { errorCode, responses } = await this.session.call('shareAcknowledge', 2, this.sessionRequest(batches))
    return errorCode || responses[0].partitions[0].errorCode
  }

  /** @param {object[]} acknowledgementBatches */
  sessionRequest(acknowledgementBatches) {
    const topics = [{ topicId: this.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    return { ...this.ids, shareSessionEpoch: this.sessionEpoch++, topics }
  }

  close() {
    this.link.drop()
    this.session?.close()
  }
}

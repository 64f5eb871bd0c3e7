// Leader discovery and connections for the verifiers. Timeouts and backoffs are very short, so that a measured outage is caused by the
// cluster and not by the client.
import { connect } from '../../rig/wire.mjs'

const metadataTimeoutMs = 300
const dialTimeoutMs = 300
/** While a request is pending, a verifier checks for a new leader at the first interval, and gives up after the second. */
export const requestTimeouts = { refreshAfterMs: 200, timeoutMs: 5000 }
export const retryBackoffMs = 10

/** @typedef {{ leader: number, epoch: number }} LeaderAndEpoch */

/** Caches partition leaders from the metadata of all brokers. The highest leader epoch wins. */
export class LeaderCache {
  /** @param {readonly { id: number, port: number }[]} clients @param {string} topic */
  constructor(clients, topic) {
    this.clients = clients
    this.topic = topic
    /** @type {Map<number, LeaderAndEpoch>} */
    this.leaders = new Map()
    /** @type {Map<number, Promise<void>>} in-flight Metadata requests, by broker */
    this.pendingRefreshes = new Map()
    /** @type {Map<number, import('../../rig/wire.mjs').Wire>} */
    this.wires = new Map()
    this.isClosed = false
  }

  /** @param {number} id */
  portOf(id) {
    return this.clients.find((it) => it.id === id)?.port
  }

  /** Queries all brokers in parallel. Resolves on the first response, or when all requests have failed. */
  async refresh() {
    for (const { id } of this.clients)
      if (!this.pendingRefreshes.has(id))
        this.pendingRefreshes.set(
          id,
          this.fetchMetadata(id).finally(() => this.pendingRefreshes.delete(id)),
        )
    await Promise.any(this.pendingRefreshes.values()).catch(() => {})
  }

  /** @param {number} id */
  async fetchMetadata(id) {
    try {
      const wire = await this.wireTo(id)
      const response = await wire.call('metadata', 12, { topics: [{ name: this.topic }], allowAutoTopicCreation: false }, metadataTimeoutMs)
      for (const { partitionIndex, leaderId, leaderEpoch } of response.topics[0]?.partitions ?? []) {
        const known = this.leaders.get(partitionIndex)
        if (known === undefined || leaderEpoch > known.epoch) this.leaders.set(partitionIndex, { leader: leaderId, epoch: leaderEpoch })
      }
    } catch (error) {
      this.wires.get(id)?.close()
      this.wires.delete(id)
      throw error
    }
  }

  /** @param {number} id */
  async wireTo(id) {
    const known = this.wires.get(id)
    if (known !== undefined && !known.socket.destroyed) return known
    const wire = await connect(this.portOf(id) ?? 0, dialTimeoutMs)
    if (this.isClosed) wire.close()
    this.wires.set(id, wire)
    return wire
  }

  close() {
    this.isClosed = true
    for (const wire of this.wires.values()) wire.close()
  }
}

/** A request was abandoned, so its outcome is unknown. */
export class RequestAbandoned extends Error {}

/** One client's dedicated connection to the leader of one partition. */
export class LeaderConnection {
  /** @param {LeaderCache} leaderCache @param {number} partition @param {string} clientId */
  constructor(leaderCache, partition, clientId) {
    this.leaderCache = leaderCache
    this.partition = partition
    this.clientId = clientId
    /** @type {import('../../rig/wire.mjs').Wire | undefined} */
    this.wire = undefined
    /** @type {LeaderAndEpoch | undefined} */
    this.to = undefined
  }

  /**
   * Sends a request to the leader, and refreshes the metadata every `refreshAfterMs` while waiting. Abandons the request as soon as there
   * is a new leader, or after `timeoutMs`.
   * @param {string} name
   * @param {number} version
   * @param {object} body
   * @param {{ refreshAfterMs: number, timeoutMs: number }} patience
   * @returns {Promise<any>}
   */
  async call(name, version, body, { refreshAfterMs, timeoutMs }) {
    const wire = await this.open()
    const response = wire.call(name, version, body, timeoutMs)
    const refreshTimer = setInterval(() => void this.checkForNewLeader(), refreshAfterMs)
    try {
      return await response
    } catch (error) {
      this.drop()
      throw new RequestAbandoned(error instanceof Error ? error.message : String(error))
    } finally {
      clearInterval(refreshTimer)
    }
  }

  async checkForNewLeader() {
    const { wire, to } = this
    await this.leaderCache.refresh()
    const now = this.leaderCache.leaders.get(this.partition)
    if (now !== undefined && to !== undefined && now.epoch > to.epoch && now.leader >= 0 && this.wire === wire) wire?.close()
  }

  async open() {
    const leaders = this.leaderCache.leaders.get(this.partition)
    if (this.wire !== undefined && !this.wire.socket.destroyed && leaders?.epoch === this.to?.epoch) return this.wire
    this.drop()
    const port = leaders === undefined ? undefined : this.leaderCache.portOf(leaders.leader)
    if (leaders === undefined || port === undefined) throw new RequestAbandoned('the partition has no leader')
    try {
      this.wire = await connect(port, dialTimeoutMs)
    } catch (error) {
      throw new RequestAbandoned(error instanceof Error ? error.message : String(error))
    }
    this.wire.clientId = this.clientId
    this.to = leaders
    return this.wire
  }

  drop() {
    this.wire?.close()
    this.wire = undefined
  }
}

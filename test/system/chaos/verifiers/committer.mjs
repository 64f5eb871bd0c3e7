import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '../../../rig/wire.mjs'
import { errorName } from '../build.mjs'
import { retryBackoffMs } from '../leader-discovery.mjs'
import { nowMs } from './observations.mjs'

/** @typedef {import('./verifier.mjs').Verifier} Verifier */

const commitTimeoutMs = 400
const commitEveryMs = 20

/** Alternately commits and fetches the offset of a group without members. */
export class Committer {
  /** @param {Verifier} verifier @param {string} group */
  constructor(verifier, group) {
    this.verifier = verifier
    this.name = 'committer'
    this.group = group
    this.key = `${verifier.topic}-0`
    this.offset = 0
    /** @type {import('../../../rig/wire.mjs').Wire | undefined} */
    this.wire = undefined
    /** The coordinator that just failed, which the next lookup avoids. */
    this.failed = -1
    this.coordinator = -1
  }

  async run() {
    while (!this.verifier.isStopping) {
      const began = nowMs()
      await this.commit()
      await this.read()
      await sleep(Math.max(1, commitEveryMs - (nowMs() - began)))
    }
  }

  async commit() {
    const { recorder, topic, observations } = this.verifier
    this.offset += 1
    const request = { f: 'commit', group: this.group, positions: [{ key: this.key, offset: this.offset }] }
    const id = recorder.invoke(this.name, request, nowMs())
    const partitions = [{ partitionIndex: 0, committedOffset: this.offset, committedMetadata: null }]
    const body = { groupId: this.group, generationIdOrMemberEpoch: -1, memberId: '', topics: [{ name: topic, partitions }] }
    const response = await this.call('offsetCommit', 8, body)
    const why = typeof response === 'string' ? response : this.handleError(response.topics[0].partitions[0].errorCode)
    if (why !== '') return recorder.info(id, nowMs(), why)
    recorder.ok(id, nowMs())
    observations.acked('commits')
  }

  async read() {
    const { recorder, topic } = this.verifier
    const id = recorder.invoke(this.name, { f: 'committed', group: this.group, keys: [this.key] }, nowMs())
    const groups = [{ groupId: this.group, topics: [{ name: topic, partitionIndexes: [0] }] }]
    const response = await this.call('offsetFetch', 9, { groups, requireStable: true })
    const found = typeof response === 'string' ? undefined : response.groups[0]
    const why = found === undefined ? String(response) : this.handleError(found.errorCode || found.topics[0].partitions[0].errorCode)
    if (why !== '') return recorder.info(id, nowMs(), why)
    recorder.ok(id, nowMs(), { positions: [{ key: this.key, offset: Number(found.topics[0].partitions[0].committedOffset) }] })
  }

  /** Handles an error code. @param {number} code @returns {string} the error's name, or an empty string for success */
  handleError(code) {
    if (code === 0) return ''
    this.verifier.observations.error(this.name, errorName(code))
    this.disconnect()
    return errorName(code)
  }

  disconnect() {
    this.wire?.close()
    this.wire = undefined
    this.failed = this.coordinator
  }

  /** @param {string} name @param {number} version @param {object} body @returns {Promise<any>} the response, or an error message */
  async call(name, version, body) {
    try {
      if (this.wire === undefined || this.wire.socket.destroyed) await this.find()
      return await this.wire?.call(name, version, body, commitTimeoutMs)
    } catch (error) {
      this.disconnect()
      const why = error instanceof Error ? error.message : String(error)
      this.verifier.observations.error(this.name, why)
      await sleep(retryBackoffMs)
      return why
    }
  }

  /** Asks all brokers for the coordinator and connects to the one named most often. Avoids the one that just failed. */
  async find() {
    const { leaderCache } = this.verifier
    const responses = await Promise.allSettled(
      leaderCache.clients.map(async ({ id }) => {
        const wire = await leaderCache.wireTo(id)
        const { coordinators } = await wire.call('findCoordinator', 4, { keyType: 0, coordinatorKeys: [this.group] }, commitTimeoutMs)
        return coordinators[0].errorCode === 0 ? coordinators[0].nodeId : -1
      }),
    )
    const votes = responses.flatMap((it) => (it.status === 'fulfilled' && it.value >= 0 ? [it.value] : []))
    const score = (id) => votes.filter((it) => it === id).length - (id === this.failed ? leaderCache.clients.length : 0)
    const best = votes.toSorted((a, b) => score(b) - score(a))[0]
    if (best === undefined) throw new Error('no broker returned a coordinator')
    this.coordinator = best
    this.failed = -1
    this.wire = await connect(leaderCache.portOf(best) ?? 0, commitTimeoutMs)
    this.wire.clientId = this.name
  }

  close() {
    this.wire?.close()
  }
}

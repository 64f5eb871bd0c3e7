// Consumer groups over the raw test client: coordinator lookup, committed offsets, and members that send exactly the requests a test
// chooses.
import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode } from './build.mjs'
import { assignment, readAssignment, subscription } from './group-bytes.mjs'
import { ask, connect } from './wire.mjs'

/** @typedef {Awaited<ReturnType<typeof import('./cluster.mjs').startCluster>>} Cluster */

const retryTimeoutMs = 30_000
const names = new Map(Object.entries(ErrorCode).map(([name, code]) => [code, name]))

/** Kafka's name for an error code. @param {number} code */
export const errorName = (code) => names.get(code) ?? `error ${code}`

/** The __consumer_offsets partition of a group, by Kafka's hash of the group id. @param {string} group */
export function offsetsPartition(group, partitions = 50) {
  let hash = 0
  for (let at = 0; at < group.length; at += 1) hash = (Math.imul(hash, 31) + group.charCodeAt(at)) | 0
  return (hash === -0x80000000 ? 0 : Math.abs(hash)) % partitions
}

/** Finds a group id with this prefix that has the same coordinator as `group`. @param {string} prefix @param {string} group */
export function groupWithSameCoordinator(prefix, group) {
  for (let number = 0; ; number += 1) {
    const name = `${prefix}-${number}`
    if (offsetsPartition(name) === offsetsPartition(group)) return name
  }
}

/** Errors after which a client retries, possibly after looking up the coordinator again. */
const retriable = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
])

/** The coordinator of a group, according to the first broker that responds. @param {Cluster} cluster @param {string} group */
export async function coordinatorOf(cluster, group, timeoutMs = retryTimeoutMs) {
  const deadline = performance.now() + timeoutMs
  for (;;) {
    const response = await cluster.ask('findCoordinator', 6, { coordinatorKeys: [group] })
    const { errorCode, nodeId } = response.coordinators[0]
    if (errorCode === 0) return cluster.node(nodeId)
    if (performance.now() > deadline) throw new Error(`no coordinator for ${group}: ${errorName(errorCode)}`)
    await sleep(50)
  }
}

/**
 * Fetches committed offsets. `begin` and `at` bound the request in microseconds, so a linearizability checker can treat it as one read of
 * each partition's register.
 * @param {Cluster} cluster @param {string} group @param {string} topic @param {readonly number[]} partitions
 * @returns {Promise<{ begin: number, at: number, offsets: Record<number, number> }>}
 */
export async function readOffsets(cluster, group, topic, partitions) {
  const deadline = performance.now() + retryTimeoutMs
  for (;;) {
    const node = await coordinatorOf(cluster, group)
    const begin = Number(process.hrtime.bigint() / 1000n)
    const groups = [{ groupId: group, topics: [{ name: topic, partitionIndexes: [...partitions] }] }]
    const response = await ask(node.port, 'offsetFetch', 9, { groups, requireStable: true })
    const at = Number(process.hrtime.bigint() / 1000n)
    const found = response.groups[0]
    if (found.errorCode === 0) {
      const list = found.topics.flatMap((it) => it.partitions)
      return { begin, at, offsets: Object.fromEntries(list.map((it) => [it.partitionIndex, Number(it.committedOffset)])) }
    }
    if (!retriable.has(found.errorCode) || performance.now() > deadline)
      throw new Error(`OffsetFetch for ${group} failed: ${errorName(found.errorCode)}`)
    await sleep(50)
  }
}

/** A member's connection to its coordinator. After a disconnect, the next request looks up the coordinator again. */
export class CoordinatorConnection {
  /** @param {Cluster} cluster @param {string} group @param {number} requestTimeoutMs */
  constructor(cluster, group, requestTimeoutMs) {
    this.cluster = cluster
    this.group = group
    this.requestTimeoutMs = requestTimeoutMs
    /** @type {import('./wire.mjs').Wire | undefined} */
    this.wire = undefined
  }

  async open() {
    if (this.wire !== undefined && !this.wire.socket.destroyed) return this.wire
    const node = await coordinatorOf(this.cluster, this.group)
    this.wire = await connect(node.port, this.requestTimeoutMs)
    this.wire.clientId = 'raw'
    return this.wire
  }

  drop() {
    this.wire?.close()
    this.wire = undefined
  }

  /**
   * Sends one request without retrying. Disconnects if the broker is not the coordinator.
   * @param {string} name @param {number} version @param {object} body @returns {Promise<any>}
   */
  async call(name, version, body, timeoutMs = this.requestTimeoutMs) {
    const wire = await this.open()
    try {
      const response = await wire.call(name, version, body, timeoutMs)
      if (response.errorCode === ErrorCode.NOT_COORDINATOR || response.errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE) this.drop()
      return response
    } catch (error) {
      this.drop()
      throw error
    }
  }
}

const byId = (a, b) => (a < b ? -1 : a > b ? 1 : 0)

/** A member of a classic group. It has no background activity: the test triggers every request. */
export class ClassicMember {
  /**
   * @param {Cluster} cluster @param {string} group
   * @param {{ topics?: string[], sessionTimeoutMs?: number, rebalanceTimeoutMs?: number, requestTimeoutMs?: number, partitionsOf?:
   * Record<string, number> }} [options]
   *   `partitionsOf`: the partition count of each topic, which the group leader assigns
   */
  constructor(
    cluster,
    group,
    { topics = [], sessionTimeoutMs = 30_000, rebalanceTimeoutMs = 30_000, requestTimeoutMs = 40_000, partitionsOf = {} } = {},
  ) {
    this.link = new CoordinatorConnection(cluster, group, requestTimeoutMs)
    this.group = group
    this.sessionTimeoutMs = sessionTimeoutMs
    this.rebalanceTimeoutMs = rebalanceTimeoutMs
    this.partitionsOf = partitionsOf
    this.protocols = [{ name: 'range', metadata: subscription(topics) }]
    this.memberId = ''
    this.generation = -1
    /** Whether this member is the group leader. */
    this.leads = false
    /** @type {Record<string, number[]>} */
    this.assigned = {}
    /** When the last JoinGroup was sent and the last SyncGroup response arrived, by performance.now(). */
    this.joinedAt = 0
    this.syncedAt = 0
  }

  /** Sends JoinGroup until it succeeds. @returns {Promise<any>} */
  async join() {
    for (;;) {
      this.joinedAt = performance.now()
      const response = await this.link.call('joinGroup', 9, {
        groupId: this.group,
        sessionTimeoutMs: this.sessionTimeoutMs,
        rebalanceTimeoutMs: this.rebalanceTimeoutMs,
        memberId: this.memberId,
        protocolType: 'consumer',
        protocols: this.protocols,
      })
      if (response.errorCode === ErrorCode.MEMBER_ID_REQUIRED) this.memberId = response.memberId
      else if (response.errorCode === ErrorCode.UNKNOWN_MEMBER_ID) this.memberId = ''
      else if (response.errorCode === 0) return this.joined(response)
      else if (retriable.has(response.errorCode)) await sleep(20)
      else throw new Error(`JoinGroup failed: ${errorName(response.errorCode)}`)
    }
  }

  /** @param {any} response */
  joined(response) {
    this.memberId = response.memberId
    this.generation = response.generationId
    this.leads = response.leader === response.memberId
    return response
  }

  /** Sends SyncGroup. Returns false if another rebalance has begun. @param {any} joined the JoinGroup response */
  async sync(joined) {
    const response = await this.link.call('syncGroup', 5, {
      groupId: this.group,
      generationId: this.generation,
      memberId: this.memberId,
      protocolType: 'consumer',
      protocolName: joined.protocolName,
      assignments: joined.leader === this.memberId ? this.share(joined.members.map(({ memberId }) => memberId)) : [],
    })
    if (response.errorCode === ErrorCode.REBALANCE_IN_PROGRESS) return false
    if (response.errorCode !== 0) throw new Error(`SyncGroup failed: ${errorName(response.errorCode)}`)
    this.assigned = readAssignment(response.assignment)
    this.syncedAt = performance.now()
    return true
  }

  /** Assigns each topic's partitions round-robin. @param {string[]} ids */
  share(ids) {
    const members = ids.toSorted(byId)
    return members.map((memberId, index) => {
      const mine = Object.entries(this.partitionsOf).map(([topic, count]) => [
        topic,
        Array.from({ length: count }, (_, partition) => partition).filter((partition) => partition % members.length === index),
      ])
      return { memberId, assignment: assignment(Object.fromEntries(mine)) }
    })
  }

  /** Repeats JoinGroup and SyncGroup until a rebalance completes. */
  async enter() {
    while (!(await this.sync(await this.join())));
  }

  /** Sends one heartbeat. @returns {Promise<number>} the error code */
  async beat() {
    const body = { groupId: this.group, generationId: this.generation, memberId: this.memberId }
    return (await this.link.call('heartbeat', 4, body)).errorCode
  }

  /**
   * Sends one OffsetCommit without retrying.
   * @param {string} topic @param {Record<number, number>} offsets @returns {Promise<number>} the first error code, or 0
   */
  async commit(topic, offsets, timeoutMs = this.link.requestTimeoutMs) {
    return commitOnce(this.link, { memberId: this.memberId, generationIdOrMemberEpoch: this.generation }, topic, offsets, timeoutMs)
  }

  async leave() {
    await this.link.call('leaveGroup', 5, { groupId: this.group, members: [{ memberId: this.memberId }] })
    this.close()
  }

  close() {
    this.link.drop()
  }
}

/** @param {CoordinatorConnection} link @param {object} who @param {string} topic @param {Record<number, number>} offsets @param {number} timeoutMs */
export async function commitOnce(link, who, topic, offsets, timeoutMs) {
  const partitions = Object.entries(offsets).map(([partition, committedOffset]) => ({
    partitionIndex: Number(partition),
    committedOffset,
    committedMetadata: '',
  }))
  const response = await link.call('offsetCommit', 9, { groupId: link.group, ...who, topics: [{ name: topic, partitions }] }, timeoutMs)
  const errors = response.topics.flatMap((it) => it.partitions.map(({ errorCode }) => errorCode))
  if (errors.includes(ErrorCode.NOT_COORDINATOR)) link.drop()
  return errors.find((code) => code !== 0) ?? 0
}

/** A member of a consumer group (KIP-848). It has no background activity: the test triggers every request. */
export class ConsumerMember {
  /** @param {Cluster} cluster @param {string} group @param {{ memberId: string, topics: string[], rebalanceTimeoutMs?: number, requestTimeoutMs?: number }} options */
  constructor(cluster, group, { memberId, topics, rebalanceTimeoutMs = 60_000, requestTimeoutMs = 40_000 }) {
    this.link = new CoordinatorConnection(cluster, group, requestTimeoutMs)
    this.group = group
    this.memberId = memberId
    this.topics = topics
    this.rebalanceTimeoutMs = rebalanceTimeoutMs
    this.epoch = 0
    /** Owned partitions by topic id. @type {Map<string, number[]>} */
    this.owned = new Map()
    this.subscribing = false
    /** Whether the next heartbeat must acknowledge a new assignment. */
    this.hasUnacknowledgedAssignment = false
    this.joinedAt = 0
  }

  /** Subscribes to other topics with the next heartbeat. @param {string[]} topics */
  subscribe(topics) {
    this.topics = topics
    this.subscribing = true
  }

  /** Sends one heartbeat, and immediately adopts any new assignment. @returns {Promise<number>} the error code */
  async beat() {
    const joining = this.epoch === 0
    if (joining) this.joinedAt = performance.now()
    const isAcknowledging = this.hasUnacknowledgedAssignment
    this.hasUnacknowledgedAssignment = false
    const response = await this.link.call('consumerGroupHeartbeat', 1, {
      groupId: this.group,
      memberId: this.memberId,
      memberEpoch: this.epoch,
      ...(joining ? { rebalanceTimeoutMs: this.rebalanceTimeoutMs, subscribedTopicNames: this.topics, topicPartitions: [] } : {}),
      ...(!joining && this.subscribing ? { subscribedTopicNames: this.topics } : {}),
      ...(!joining && isAcknowledging ? { topicPartitions: this.ownedList() } : {}),
    })
    if (response.errorCode !== 0) {
      this.hasUnacknowledgedAssignment ||= isAcknowledging
      return response.errorCode
    }
    this.subscribing = false
    this.epoch = response.memberEpoch
    if (response.assignment !== null) this.take(response.assignment.topicPartitions)
    return 0
  }

  /** @param {{ topicId: string, partitions: number[] }[]} list */
  take(list) {
    this.owned = new Map(list.map(({ topicId, partitions }) => [topicId, [...partitions]]))
    this.hasUnacknowledgedAssignment = true
  }

  ownedList() {
    return [...this.owned].map(([topicId, partitions]) => ({ topicId, partitions }))
  }

  get ownedNames() {
    return this.ownedList().flatMap(({ topicId, partitions }) => partitions.map((partition) => `${topicId}-${partition}`))
  }

  /** Sends one OffsetCommit without retrying. @param {string} topic @param {Record<number, number>} offsets @returns {Promise<number>} */
  async commit(topic, offsets, timeoutMs = this.link.requestTimeoutMs) {
    return commitOnce(this.link, { memberId: this.memberId, generationIdOrMemberEpoch: this.epoch }, topic, offsets, timeoutMs)
  }

  async leave() {
    await this.link.call('consumerGroupHeartbeat', 1, { groupId: this.group, memberId: this.memberId, memberEpoch: -1 })
    this.close()
  }

  close() {
    this.link.drop()
  }
}

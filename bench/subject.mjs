// The system under test: a three-broker Odradek or Kafka cluster with the same settings, and the operations that workloads need.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { startCluster, withoutFsync } from '../test/rig/cluster.mjs'
import { addBuild } from '../test/rig/node.mjs'
import { until } from '../test/rig/processes.mjs'
import { ask } from '../test/rig/wire.mjs'
import { tlsListener } from './tls.mjs'

/** @typedef {string} System `odradek`, `kafka`, `bare` (the no-op baseline in `baseline/`), or the dist directory of another build */
/**
 * @typedef {Omit<Subject, 'cluster' | 'count' | 'epochTopic' | 'isServed' | 'controllerCall' | 'epochs'> & { epochs(): Promise<number | null> }} Measurable
 *   the interface that workloads use
 */
/** @typedef {import('./generator/plan.mjs').PartitionLeader} PartitionLeader */

/** The same for both systems. A deleted topic frees its disk space quickly, the cleaner finds work quickly, and a group starts at once. */
export const properties = {
  ...withoutFsync,
  'num.partitions': 6,
  'log.segment.delete.delay.ms': 500,
  'odradek.deleted.topic.retention.ms': 0,
  'log.cleaner.backoff.ms': 1000,
  'group.initial.rebalance.delay.ms': 0,
}
export const replicas = 3
export const minInsync = 2
/** The heap of each Kafka broker. */
export const kafkaHeap = process.env.KAFKA_SERVER_HEAP ?? '1g'
const topicTimeoutMs = 60_000
const alreadyExists = 36
/** org.apache.kafka.common.config.ConfigResource.Type */
const resourceTypes = { topic: 2, group: 32 }
const stopMs = 90_000

/** @param {System} system */
export const isBuild = (system) => !['odradek', 'kafka', 'bare'].includes(system)

/** An older build may lack TLS. @param {System} system */
export const hasTls = (system) => !isBuild(system) || existsSync(join(system, 'node', 'tls'))

export class Subject {
  /** @param {System} system @param {Awaited<ReturnType<typeof startCluster>>} cluster */
  constructor(system, cluster) {
    this.system = system
    this.cluster = cluster
    this.bootstrap = cluster.bootstrap
    /** @type {Awaited<ReturnType<typeof tlsListener>>['client'] | undefined} */
    this.tls = undefined
    this.count = 0
    /** The pause after deleting a topic, so that the next case does not pay for deleting its files. */
    this.deletePauseMs = 700
    /** An idle topic in which each broker leads one partition; see `epochs`. @type {string | undefined} */
    this.epochTopic = undefined
  }

  /**
   * @param {System} system
   * @param {{ tls?: boolean, start?: boolean, overrides?: object, prepare?: (node: import('../test/rig/node.mjs').Node) => void }} [options]
   *   `start: false` only formats the nodes
   */
  static async start(system, { tls = false, start = true, overrides = {}, prepare } = {}) {
    const listener = tls ? await tlsListener() : undefined
    const kind = isBuild(system) ? addBuild(system) : system
    const cluster = await startCluster({
      kind,
      start,
      prepare,
      properties: { ...properties, ...listener?.properties, ...overrides },
      perNode: listener?.perNode,
    })
    return Object.assign(new Subject(system, cluster), { tls: listener?.client })
  }

  get pids() {
    return this.cluster.nodes.filter(({ isUp }) => isUp).map(({ pid }) => pid)
  }

  /** The brokers' client ports. */
  get ports() {
    return this.cluster.nodes.map(({ port }) => port)
  }

  /** The brokers' log directories. */
  get directories() {
    return this.cluster.nodes.map(({ id }) => join(this.cluster.dataDir, `data-${id}`))
  }

  /**
   * Creates a topic and waits until all replicas are in sync.
   * @param {number} partitions
   * @param {string} [name]
   * @param {Record<string, string | number>} [settings]
   */
  async topic(partitions, name = `bench-${(this.count += 1)}`, settings = {}) {
    await this.create(partitions, name, settings)
    await this.waitServed(partitions, name)
    return name
  }

  /**
   * Creates a topic without waiting until the brokers serve it.
   * @param {number} partitions
   * @param {string} name
   * @param {Record<string, string | number>} [settings]
   */
  async create(partitions, name, settings = {}) {
    const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value: String(value) }))
    const topics = [{ name, numPartitions: partitions, replicationFactor: replicas, assignments: [], configs }]
    const response = await this.controllerCall('createTopics', 7, { topics, timeoutMs: topicTimeoutMs, validateOnly: false })
    const { errorCode, errorMessage } = response.topics[0]
    // Names are unique, so TOPIC_ALREADY_EXISTS only means that the broker retried its request to the controller
    if (errorCode !== 0 && errorCode !== alreadyExists)
      throw new Error(`creating topic ${name} failed with error ${errorCode}: ${errorMessage}`)
  }

  /** @param {number} partitions @param {string} name */
  async waitServed(partitions, name) {
    await until(`${name} is in the metadata`, async () => (await this.cluster.partitions(name)).length === partitions)
    await this.cluster.waitInSync(name)
    await until(`${name} is served`, () => this.isServed(name), { timeoutMs: topicTimeoutMs, everyMs: 100 })
  }

  /** Whether the leaders serve their partitions. Kafka's metadata lists a leader before it is ready. @param {string} topic */
  async isServed(topic) {
    const leaders = await this.leaders(topic)
    for (const port of new Set(leaders.map((it) => it.port))) {
      const partitions = leaders.filter((it) => it.port === port).map(({ partition }) => ({ partitionIndex: partition, timestamp: -1 }))
      const body = { replicaId: -1, isolationLevel: 0, topics: [{ name: topic, partitions }] }
      const { topics } = await ask(port, 'listOffsets', 2, body, topicTimeoutMs)
      if (topics[0].partitions.some((/** @type {{ errorCode: number }} */ it) => it.errorCode !== 0)) return false
    }
    return true
  }

  /** @param {string} name */
  async remove(name) {
    await this.controllerCall('deleteTopics', 5, { topicNames: [name], timeoutMs: topicTimeoutMs })
    await sleep(this.deletePauseMs)
  }

  /** @param {string} resourceName @param {Record<string, string | number>} settings @param {keyof typeof resourceTypes} [type] */
  async configure(resourceName, settings, type = 'topic') {
    const configs = Object.entries(settings).map(([key, value]) => ({ name: key, configOperation: 0, value: String(value) }))
    const resources = [{ resourceType: resourceTypes[type], resourceName, configs }]
    const { responses } = await this.controllerCall('incrementalAlterConfigs', 1, { resources, validateOnly: false })
    const { errorCode, errorMessage } = responses[0]
    if (errorCode !== 0) throw new Error(`configuring ${type} ${resourceName} failed with error ${errorCode}: ${errorMessage}`)
  }

  /**
   * Sends a request to any broker, which forwards it to the controller. Uses a long timeout and no retry.
   * @param {string} api
   * @param {number} version
   * @param {object} body
   */
  controllerCall(api, version, body) {
    const [node] = this.cluster.responsive
    if (node === undefined) throw new Error('no node is up')
    return ask(node.port, api, version, body, topicTimeoutMs)
  }

  /** @param {string} topic @returns {Promise<PartitionLeader[]>} */
  async leaders(topic) {
    const partitions = await this.cluster.partitions(topic)
    return partitions.map(({ partition, leader }) => ({ partition, port: this.cluster.node(leader).port }))
  }

  /**
   * The sum of the quorum epoch and the leader epochs of `epochTopic`. It rises when a controller is elected, and when a broker is fenced
   * and loses its partition.
   * @param {{ port: number }} [node] the broker whose metadata is read; any broker by default
   */
  async epochs(node) {
    const epochTopic = (this.epochTopic ??= await this.topic(replicas, 'bench-epochs'))
    return until('the cluster reports its epochs', async () => {
      const [quorum, partitions] = [await this.cluster.quorum(), await this.cluster.partitions(epochTopic, node)]
      return quorum?.errorCode === 0 && partitions.reduce((sum, { epoch }) => sum + epoch, quorum.leaderEpoch)
    })
  }

  /**
   * Shuts all nodes down cleanly and restarts them with their data.
   * @param {string} topic
   * @returns {Promise<{ stopSeconds: number, startSeconds: number }>} start-up ends when every node reports a leader for every partition of
   *   the topic
   */
  async restart(topic) {
    const stopping = performance.now()
    for (const node of this.cluster.nodes) node.kill('SIGTERM')
    await Promise.all(this.cluster.nodes.map((node) => node.waitDown(stopMs)))
    const starting = performance.now()
    for (const node of this.cluster.nodes) node.spawn()
    await until(`${topic} has leaders`, () => this.hasLeaders(topic), { timeoutMs: stopMs, everyMs: 20 })
    return { stopSeconds: (starting - stopping) / 1000, startSeconds: (performance.now() - starting) / 1000 }
  }

  /** @param {string} topic */
  async hasLeaders(topic) {
    for (const node of this.cluster.nodes) {
      const partitions = await this.cluster.partitions(topic, node)
      if (partitions.length === 0 || partitions.some(({ leader }) => leader < 0)) return false
    }
    return true
  }

  stop() {
    return this.cluster.stop()
  }
}

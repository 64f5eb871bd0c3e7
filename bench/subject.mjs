// A cluster that is measured, ours or Kafka's: the same three brokers, the same settings, and what the work needs of it.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { startCluster } from '../test/rig/cluster.mjs'
import { until } from '../test/rig/processes.mjs'
import { ask } from '../test/rig/wire.mjs'

/** @typedef {'odradek' | 'kafka' | 'bare'} System `bare`: processes that do the least of the same work (`bare/`) */
/** @typedef {Omit<Subject, 'cluster' | 'count' | 'witness' | 'isServed' | 'controllerCall' | 'epochs'> & { epochs(): Promise<number | null> }} Measurable what the works need */
/** @typedef {import('./generator/plan.mjs').Led} Led */

/** For both the same; a topic that is removed gives its room back at once, and what is to be compacted is found soon. */
export const properties = { 'num.partitions': 6, 'log.segment.delete.delay.ms': 500, 'log.cleaner.backoff.ms': 1000 }
export const replicas = 3
export const minInsync = 2
/** Of one of Kafka's brokers. */
export const kafkaHeap = process.env.KAFKA_SERVER_HEAP ?? '1g'
const topicTimeoutMs = 60_000
const alreadyExists = 36
/** org.apache.kafka.common.config.ConfigResource.Type */
const topicResource = 2
const stopMs = 90_000

export class Subject {
  /** @param {System} system @param {Awaited<ReturnType<typeof startCluster>>} cluster */
  constructor(system, cluster) {
    this.system = system
    this.cluster = cluster
    this.bootstrap = cluster.bootstrap
    this.count = 0
    /** After a topic is removed, so that what comes next does not pay for its files. */
    this.restMs = 1500
    /** A topic at rest, of which each broker leads a partition. @type {string | undefined} */
    this.witness = undefined
  }

  /** @param {Exclude<System, 'bare'>} system @param {string} [dir] where its data lie */
  static async start(system, dir) {
    return new Subject(system, await startCluster({ kind: system, properties, ...(dir === undefined ? {} : { dir }) }))
  }

  get pids() {
    return this.cluster.nodes.filter(({ isUp }) => isUp).map(({ pid }) => pid)
  }

  /** At which the brokers answer. */
  get ports() {
    return this.cluster.nodes.map(({ port }) => port)
  }

  /** In which they have their partitions. */
  get folders() {
    return this.cluster.nodes.map(({ id }) => join(this.cluster.folder, `data-${id}`))
  }

  /** A new topic, all of whose replicas are in sync. @param {number} partitions @param {string} [name] @param {Record<string, string | number>} [settings] */
  async topic(partitions, name = `bench-${(this.count += 1)}`, settings = {}) {
    await this.create(partitions, name, settings)
    await this.waitServed(partitions, name)
    return name
  }

  /** Asks for a new topic; it may be there a moment later only. @param {number} partitions @param {string} name @param {Record<string, string | number>} [settings] */
  async create(partitions, name, settings = {}) {
    const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value: String(value) }))
    const topics = [{ name, numPartitions: partitions, replicationFactor: replicas, assignments: [], configs }]
    const answer = await this.controllerCall('createTopics', 7, { topics, timeoutMs: topicTimeoutMs, validateOnly: false })
    const { errorCode, errorMessage } = answer.topics[0]
    // the names are ours alone: a broker that had to ask the controller twice hears that the topic is there
    if (errorCode !== 0 && errorCode !== alreadyExists) throw new Error(`topic ${name}: error ${errorCode} ${errorMessage}`)
  }

  /** @param {number} partitions @param {string} name */
  async waitServed(partitions, name) {
    await until(`${name} is known`, async () => (await this.cluster.partitions(name)).length === partitions)
    await this.cluster.waitInSync(name)
    await until(`${name} is served`, () => this.isServed(name), { timeoutMs: topicTimeoutMs, everyMs: 100 })
  }

  /** Whether the leaders have taken their partitions over: Kafka's metadata is ahead of that. @param {string} topic */
  async isServed(topic) {
    const led = await this.led(topic)
    for (const port of new Set(led.map((it) => it.port))) {
      const partitions = led.filter((it) => it.port === port).map(({ partition }) => ({ partitionIndex: partition, timestamp: -1 }))
      const body = { replicaId: -1, isolationLevel: 0, topics: [{ name: topic, partitions }] }
      const { topics } = await ask(port, 'listOffsets', 2, body, topicTimeoutMs)
      if (topics[0].partitions.some((/** @type {{ errorCode: number }} */ it) => it.errorCode !== 0)) return false
    }
    return true
  }

  /** @param {string} name */
  async remove(name) {
    await this.controllerCall('deleteTopics', 5, { topicNames: [name], timeoutMs: topicTimeoutMs })
    await sleep(this.restMs)
  }

  /** @param {string} topic @param {Record<string, string | number>} settings */
  async configure(topic, settings) {
    const configs = Object.entries(settings).map(([key, value]) => ({ name: key, configOperation: 0, value: String(value) }))
    const resources = [{ resourceType: topicResource, resourceName: topic, configs }]
    const { responses } = await this.controllerCall('incrementalAlterConfigs', 1, { resources, validateOnly: false })
    const { errorCode, errorMessage } = responses[0]
    if (errorCode !== 0) throw new Error(`settings of topic ${topic}: error ${errorCode} ${errorMessage}`)
  }

  /** Any broker hands on to the controller what is its business; asked once, and with patience. @param {string} api @param {number} version @param {object} body */
  controllerCall(api, version, body) {
    const [node] = this.cluster.answering
    if (node === undefined) throw new Error('no node is up')
    return ask(node.port, api, version, body, topicTimeoutMs)
  }

  /** @param {string} topic @returns {Promise<Led[]>} */
  async led(topic) {
    const partitions = await this.cluster.partitions(topic)
    return partitions.map(({ partition, leader }) => ({ partition, port: this.cluster.node(leader).port }))
  }

  /** A sum of epochs that rises when a controller is elected, and when a broker is fenced: another one then leads its partition of the witness. */
  async epochs() {
    const witness = (this.witness ??= await this.topic(replicas, 'bench-witness'))
    return until('the cluster tells its epochs', async () => {
      const [quorum, partitions] = [await this.cluster.quorum(), await this.cluster.partitions(witness)]
      return quorum?.errorCode === 0 && partitions.reduce((sum, { epoch }) => sum + epoch, quorum.leaderEpoch)
    })
  }

  /**
   * Stops all nodes in order and starts them on their data.
   * @param {string} topic
   * @returns {Promise<{ stopSeconds: number, startSeconds: number }>} until every node says that every partition of the topic has a leader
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

// The cluster under test: real processes on 127.0.0.1, each both broker and controller, configured by an ordinary server.properties.
// CLUSTER=odradek (the default) runs this project's build; CLUSTER=kafka runs Apache Kafka from its jars. Running a test against Kafka
// validates the test itself.
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { dist } from './build.mjs'
import { clusterId as defaultClusterId, formatAll, Node, startPollMs } from './node.mjs'
import { freePorts, removeDirectory, temporaryDirectory, until } from './processes.mjs'
import { secureSetup, securityMode } from './secured-cluster.mjs'
import { ask, securedDialers } from './wire.mjs'

export { freePorts, temporaryDirectory, until }

export const underTest = process.env.CLUSTER === 'kafka' ? 'kafka' : 'odradek'
/** The default metadata quorum of test clusters. ODRADEK_QUORUM=zookeeper gives each cluster its own ZooKeeper ensemble. */
export const quorumMode = underTest === 'odradek' && process.env.ODRADEK_QUORUM === 'zookeeper' ? 'zookeeper' : 'kraft'
const zookeeperSessionMs = 2000
const startTimeoutMs = 60_000
const kafkaStopGraceMs = 100
const stopGraceMs = underTest === 'kafka' ? kafkaStopGraceMs : 3000

/** Comparator for numbers. @param {number} a @param {number} b */
export const ascending = (a, b) => a - b

/** @typedef {{ partition: number, leader: number, epoch: number, replicas: number[], isr: number[] }} Partition */

class Cluster {
  /** @param {Node[]} nodes @param {string} directory @param {boolean} ownsDataDir @param {Ensemble | undefined} ensemble */
  constructor(nodes, directory, ownsDataDir, ensemble) {
    this.nodes = nodes
    this.ensemble = ensemble
    /**
     * @type {import('../system/chaos/ensemble-proxies.mjs').EnsembleProxies | undefined} proxies between the nodes and the ensemble, for network
     * partitions
     */
    this.ensembleProxies = undefined
    this.dataDir = directory
    this.ownsDataDir = ownsDataDir
    this.bootstrap = nodes.map(({ port }) => `127.0.0.1:${port}`).join(',')
    this.bootstrapList = this.bootstrap.split(',')
    this.clusterId = this.node(1).clusterId
    /** @type {Record<string, string>} the security settings of a Java client that logs in as the super user */
    this.clientProperties = {}
    /** @type {Set<Node>} nodes paused by SIGSTOP; requests skip them */
    this.paused = new Set()
  }

  /** @param {number} id */
  node(id) {
    const found = this.nodes.find((node) => node.id === id)
    if (found === undefined) throw new Error(`no node ${id}`)
    return found
  }

  /** Sends a signal and tracks which nodes are paused. @param {Node} node @param {NodeJS.Signals} signal */
  signal(node, signal) {
    if (signal === 'SIGSTOP') this.paused.add(node)
    if (signal === 'SIGCONT' || signal === 'SIGKILL') this.paused.delete(node)
    node.kill(signal)
  }

  get responsive() {
    return this.nodes.filter((node) => node.isUp && !this.paused.has(node))
  }

  /**
   * Sends a request to one running node after another, and returns the first response.
   * @param {import('./wire.mjs').ApiName} name @param {number} version @param {object} body
   */
  async ask(name, version, body) {
    /** @type {unknown} */
    let failure = new Error('no node is up')
    for (const node of this.responsive) {
      try {
        return await ask(node.port, name, version, body)
      } catch (error) {
        failure = error
      }
    }
    throw failure
  }

  /** @param {string} topic @param {{ port: number }} [node] the broker to query; any broker by default @returns {Promise<Partition[]>} */
  async partitions(topic, node) {
    const body = { topics: [{ name: topic }], allowAutoTopicCreation: false }
    const response = await (node === undefined ? this.ask('metadata', 12, body) : ask(node.port, 'metadata', 12, body))
    const found = response.topics[0]
    if (found.errorCode !== 0) throw new Error(`metadata of ${topic}: error ${found.errorCode}`)
    return found.partitions
      .map((it) => ({
        partition: it.partitionIndex,
        leader: it.leaderId,
        epoch: it.leaderEpoch,
        replicas: [...it.replicaNodes],
        isr: [...it.isrNodes],
      }))
      .sort((a, b) => a.partition - b.partition)
  }

  /** Waits for a partition to have a leader, and returns that node. @param {string} topic @param {number} [partition] */
  leaderOf(topic, partition = 0) {
    return until(`${topic}-${partition} has a leader`, async () => {
      const leader = (await this.partitions(topic))[partition]?.leader ?? -1
      return leader >= 0 && this.node(leader)
    })
  }

  /** Waits for the metadata quorum to have a leader, and returns that node. */
  activeController() {
    return until('the quorum has a leader', async () => {
      const leader = (await this.quorum())?.leaderId ?? -1
      return leader >= 0 && this.node(leader)
    })
  }

  /** @returns {Promise<{ errorCode: number, leaderId: number, leaderEpoch: number } | undefined>} */
  async quorum() {
    const body = { topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] }
    return (await this.ask('describeQuorum', 1, body)).topics[0]?.partitions[0]
  }

  /** Waits until every running node reports a leader and a full ISR for every partition of the topics. @param {...string} topics */
  async waitInSync(...topics) {
    const body = { topics: [...new Set(topics)].map((name) => ({ name })), allowAutoTopicCreation: false }
    await until(
      `all replicas of ${topics.join(', ')} are in sync`,
      async () => {
        for (const node of this.responsive) {
          const response = await ask(node.port, 'metadata', 12, body)
          for (const topic of topics) {
            const { errorCode, partitions } = response.topics.find(({ name }) => name === topic)
            if (errorCode !== 0) throw new Error(`metadata of ${topic}: error ${errorCode}`)
            if (partitions.length === 0 || partitions.some((it) => it.leaderId < 0 || it.isrNodes.length < it.replicaNodes.length))
              return false
          }
        }
        return true
      },
      { timeoutMs: 60_000, everyMs: 50 },
    )
  }

  /** Waits until every node lists all brokers as live and the quorum has a leader. */
  async waitReady() {
    const ids = this.nodes
      .map(({ id }) => id)
      .sort(ascending)
      .join()
    await until(
      'every node lists all brokers',
      async () => {
        for (const node of this.nodes) {
          if (!node.isUp) throw new Error(`node ${node.id} is not running`)
          const { brokers, controllerId } = await ask(node.port, 'metadata', 12, { topics: [] })
          if (
            controllerId < 0 ||
            brokers
              .map(({ nodeId }) => nodeId)
              .sort(ascending)
              .join() !== ids
          )
            return false
        }
        return true
      },
      { timeoutMs: startTimeoutMs, everyMs: 2 * startPollMs },
    )
    await this.activeController()
  }

  /** Restarts all nodes as `kind` on the same data. @param {'kafka' | 'odradek'} kind @param {NodeJS.Signals} signal stops the nodes */
  async restartAs(kind, signal) {
    for (const node of this.nodes) node.kill(signal)
    await Promise.all(this.nodes.map((node) => node.waitDown(60_000)))
    for (const node of this.nodes) {
      node.become(kind)
      node.spawn()
    }
    await Promise.all(this.nodes.map((node) => node.waitListening()))
    await this.waitReady()
  }

  /**
   * Stops one node and starts the program `kind` on its data. Resolves when the node listens.
   * @param {Node} node @param {keyof typeof import('./node.mjs').programs} kind @param {NodeJS.Signals} [signal]
   */
  async swap(node, kind, signal = 'SIGTERM') {
    this.signal(node, signal)
    await node.waitDown(60_000)
    node.become(kind)
    await node.restart()
  }

  /**
   * Formats and starts a node that is only a broker, with the other properties of the first node. For a plaintext KRaft cluster.
   * @param {keyof typeof import('./node.mjs').programs} kind
   */
  async addBroker(kind) {
    const id = this.nodes.length + 1
    const [port = 0] = await freePorts(1)
    const first = readFileSync(this.node(1).file, 'utf8').trim().split('\n')
    const properties = {
      ...Object.fromEntries(first.map((line) => line.split(/=(.*)/, 2))),
      'process.roles': 'broker',
      'node.id': id,
      listeners: `PLAINTEXT://127.0.0.1:${port}`,
      'log.dirs': join(this.dataDir, `data-${id}`),
    }
    const node = new Node({ kind, id, port, controllerPort: 0, dataDir: this.dataDir, properties })
    node.clusterId = this.clusterId
    await node.format()
    await node.restart().finally(() => this.nodes.push(node))
    await this.waitReady()
    return node
  }

  /** Total resident memory of all nodes, in MiB. */
  rssMiB() {
    return this.nodes.reduce((sum, node) => sum + node.rssMiB(), 0)
  }

  /** Stops all nodes (SIGTERM, then SIGKILL) and removes their data. Safe to call twice. Rejects if a node logged a contained error. */
  async stop() {
    for (const node of this.paused) node.kill('SIGCONT')
    for (const node of this.nodes) node.kill('SIGTERM')
    // The data is discarded anyway, so the grace period is short: Kafka's controlled shutdown is slow.
    const graceMsOf = (node) => (this.ownsDataDir && node.kind.startsWith('kafka') ? kafkaStopGraceMs : stopGraceMs)
    await Promise.all(this.nodes.map((node) => node.waitDown(graceMsOf(node)).catch(() => node.kill('SIGKILL'))))
    await Promise.all(this.nodes.map((node) => node.waitDown()))
    for (const node of this.nodes) for (const port of [node.port, node.controllerPort]) securedDialers.delete(port)
    this.ensembleProxies?.stop()
    await this.ensemble?.remove()
    const contained = (await Promise.all(this.nodes.map((node) => node.containedErrors()))).flat()
    if (this.ownsDataDir) removeDirectory(this.dataDir)
    if (contained.length > 0) throw new Error(`the cluster contained ${contained.length} unexpected errors; the first:\n${contained[0]}`)
  }

  logTails() {
    return this.nodes.map((node) => `── node ${node.id}\n${node.logTail()}`).join('\n')
  }
}

/** @typedef {{ id: number, port: number, controllerPort: number }} Address */
/**
 * A ZooKeeper ensemble whose servers can be killed (../metadata/zookeeper/ensemble.mjs).
 * @typedef {{
 *   connect: string, members: readonly { clientPort: number }[], leader: () => Promise<number>, serve: () => Promise<void>, remove: () => Promise<void>,
 *   kill: (at: number) => Promise<void>, launch: (at: number) => void, pause: (at: number) => void, resume: (at: number) => void,
 * }} Ensemble
 */

/** Starts a real ensemble. The import is dynamic so that KRaft tests do not load it. @returns {Promise<Ensemble>} */
async function startOwnEnsemble() {
  const { startEnsemble } = await import('../metadata/zookeeper/ensemble.mjs')
  return startEnsemble()
}

/**
 * The properties that select the metadata quorum.
 * @param {Ensemble | undefined} ensemble @param {boolean} isGiven whether the test sets zookeeper.connect itself @param {string} voters
 * @returns {Record<string, string | number>}
 */
function quorumProperties(ensemble, isGiven, voters) {
  if (ensemble !== undefined)
    return { 'zookeeper.connect': `${ensemble.connect}/kafka`, 'zookeeper.session.timeout.ms': zookeeperSessionMs }
  return isGiven ? {} : { 'process.roles': 'broker,controller', 'controller.quorum.voters': voters }
}

/** @param {readonly Address[]} addresses */
function dynamicQuorumProperties(addresses) {
  const servers = addresses.map(({ controllerPort }) => `127.0.0.1:${controllerPort}`).join(',')
  return { 'process.roles': 'broker,controller', 'controller.quorum.bootstrap.servers': servers }
}

/** The `storage format` flags that make every node a voter. @param {readonly Address[]} addresses */
function initialVoterFlags(addresses) {
  if (addresses.length === 1) return ['--standalone']
  const directoryId = (/** @type {number} */ id) => Buffer.alloc(16, id).toString('base64url')
  return [
    '--initial-controllers',
    addresses.map(({ id, controllerPort }) => `${id}@127.0.0.1:${controllerPort}:${directoryId(id)}`).join(','),
  ]
}

/** Kafka's durability, for a cluster whose records may be only in the page cache. */
export const withoutFsync = { 'log.flush.interval.messages': '9223372036854775807' }

/**
 * Formats and starts a cluster and waits until it is ready.
 * @param {object} [options]
 * @param {number} [options.nodes]
 * @param {string} [options.dir] data directory; by default a temporary one that `stop` removes
 * @param {Record<string, string | number>} [options.properties] extra properties for all nodes
 * @param {(addresses: readonly Address[], dataDir: string, ensemble: Ensemble | undefined) => Promise<readonly Record<string, string |
 * number>[]>} [options.perNode]
 *   returns extra properties for each node
 * @param {keyof typeof import('./node.mjs').programs} [options.kind] overrides CLUSTER
 * @param {readonly (keyof typeof import('./node.mjs').programs)[]} [options.kinds] the program of each node of a mixed KRaft cluster
 * @param {(node: Node) => void} [options.prepare] called for each node before it starts
 * @param {boolean} [options.dynamicQuorum] formats a KRaft quorum with kraft.version 1, whatever ODRADEK_QUORUM says
 * @param {'plaintext' | 'sasl_ssl'} [options.security] overrides ODRADEK_SECURITY
 * @param {'kraft' | 'zookeeper'} [options.quorum] overrides ODRADEK_QUORUM
 * @param {string} [options.clusterId]
 * @param {readonly string[]} [options.formatFlags] extra flags of `storage format`
 * @param {boolean} [options.http] gives each Odradek node an HTTP listener, at `node.httpUrl`
 * @param {boolean} [options.start] if false, the nodes are only formatted and the caller calls `node.spawn()`
 */
export async function startCluster({
  kinds,
  nodes: count = kinds?.length ?? 3,
  dir,
  properties = {},
  perNode,
  prepare,
  start = true,
  http = false,
  dynamicQuorum = false,
  formatFlags: extraFlags = [],
  kind = underTest,
  security = securityMode,
  quorum: quorumKind = quorumMode,
  clusterId = defaultClusterId,
} = {}) {
  const needsEnsemble =
    kind !== 'kafka' && kinds === undefined && !dynamicQuorum && quorumKind === 'zookeeper' && !('zookeeper.connect' in properties)
  const ensemble = needsEnsemble ? await startOwnEnsemble() : undefined
  if (kind !== 'kafka' && !existsSync(join(dist, 'cli', 'main.js'))) {
    throw new Error('the project is not compiled; run npm run build')
  }
  const dataDir = dir ?? temporaryDirectory('cluster')
  const ports = await freePorts(count * (http ? 3 : 2))
  const httpPorts = ports.splice(count * 2)
  const ids = Array.from({ length: count }, (_, index) => index + 1)
  const voters = ids.map((id) => `${id}@127.0.0.1:${ports[count + id - 1]}`).join(',')
  const addresses = ids.map((id) => ({ id, port: ports[id - 1] ?? 0, controllerPort: ports[count + id - 1] ?? 0 }))
  const nodeProperties = (await perNode?.(addresses, dataDir, ensemble)) ?? []
  const replicas = Math.min(3, count)
  const secured = security === 'sasl_ssl' ? await secureSetup(dataDir) : undefined
  const listener = secured === undefined ? 'PLAINTEXT' : 'SASL_SSL'
  const nodes = ids.map((id) => {
    mkdirSync(join(dataDir, `data-${id}`), { recursive: true })
    const quorum = dynamicQuorum
      ? dynamicQuorumProperties(addresses)
      : quorumProperties(ensemble, 'zookeeper.connect' in properties, voters)
    const common = {
      ...quorum,
      'node.id': id,
      listeners: `${listener}://127.0.0.1:${ports[id - 1]},CONTROLLER://127.0.0.1:${ports[count + id - 1]}`,
      'controller.listener.names': 'CONTROLLER',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'log.dirs': join(dataDir, `data-${id}`),
      ...(http && { 'odradek.http.listener': `127.0.0.1:${httpPorts[id - 1]}` }),
      'num.partitions': 1,
      'default.replication.factor': replicas,
      'offsets.topic.replication.factor': replicas,
      'share.coordinator.state.topic.replication.factor': replicas,
      'share.coordinator.state.topic.min.isr': Math.min(2, count),
      'min.insync.replicas': Math.min(2, count),
    }
    return new Node({
      kind: kinds?.[id - 1] ?? kind,
      id,
      port: ports[id - 1] ?? 0,
      controllerPort: ports[count + id - 1] ?? 0,
      dataDir,
      properties: { ...common, ...secured?.nodeProperties, ...properties, ...nodeProperties[id - 1] },
    })
  })
  for (const node of nodes) node.clusterId = clusterId
  const cluster = new Cluster(nodes, dataDir, dir === undefined, ensemble)
  if (secured !== undefined) {
    cluster.clientProperties = secured.clientProperties
    for (const port of ports) securedDialers.set(port, secured.dial)
  }
  const formatFlags = [...(dynamicQuorum ? initialVoterFlags(addresses) : []), ...(secured?.formatFlags ?? []), ...extraFlags]
  try {
    await formatAll(nodes, formatFlags)
    for (const node of nodes) prepare?.(node)
    if (!start) return cluster
    for (const node of nodes) node.spawn()
    await Promise.all(nodes.map((node) => node.waitListening()))
    await cluster.waitReady()
    return cluster
  } catch (error) {
    const logs = cluster.logTails()
    // The log tails show a contained error too.
    await cluster.stop().catch(() => {})
    throw new Error(`the cluster did not start: ${error instanceof Error ? error.message : String(error)}\n${logs}`, { cause: error })
  }
}

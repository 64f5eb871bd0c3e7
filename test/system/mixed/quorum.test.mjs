// @tier integration
// @seconds 70
// Odradek and Kafka controllers in one quorum, with Kafka's default timeouts. Controllers and brokers are separate processes. Needs Java.
import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { clusterId, Node } from '../../rig/node.mjs'
import { without } from '../../rig/peers.mjs'
import { freePorts, removeDirectory, temporaryDirectory, until } from '../../rig/processes.mjs'
import { ask } from '../../rig/wire.mjs'

const options = { skip: without('java'), timeout: 300_000 }
const patiently = { timeoutMs: 60_000, everyMs: 100 }
const TOPIC_ALREADY_EXISTS = 36
const DUPLICATE_VOTER = 126
const VOTER_NOT_FOUND = 127

/** @param {Node} node */
const logDirectory = (node) => join(node.dataDir, `data-${node.id}`)
/** @param {Node} node */
const directoryId = (node) => /directory\.id=(\S+)/.exec(readFileSync(join(logDirectory(node), 'meta.properties'), 'utf8'))?.[1] ?? ''

/** The contents of a node's snapshots. Only a fetched one equals another node's, because each has its time of writing. @param {Node} node */
function snapshotsOf(node) {
  const directory = join(logDirectory(node), '__cluster_metadata-0')
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => /^0*[1-9]\d*-\d+\.checkpoint$/.test(name)) : []
  return names.map((name) => readFileSync(join(directory, name), 'base64'))
}

/** @param {Node} node @param {NodeJS.Signals} signal */
async function stop(node, signal) {
  node.kill(signal)
  await node.waitDown(60_000)
}

/** Controllers 1 to 3 and brokers 4 and 5. Nodes 1 and 5 are Kafka. */
class MixedQuorum {
  /** @param {readonly number[]} ports @param {'static' | 'dynamic'} mode */
  constructor(ports, mode) {
    this.dataDir = temporaryDirectory('mixed-quorum')
    /** @type {string[]} */
    this.topics = []
    const addresses = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`)
    const quorum =
      mode === 'static'
        ? { 'controller.quorum.voters': addresses.map((address, at) => `${at + 1}@${address}`).join(',') }
        : { 'controller.quorum.bootstrap.servers': addresses.join(',') }
    this.nodes = ports.map((port, at) => {
      const id = at + 1
      const properties = {
        ...quorum,
        'node.id': id,
        'process.roles': id <= 3 ? 'controller' : 'broker',
        listeners: `${id <= 3 ? 'CONTROLLER' : 'PLAINTEXT'}://127.0.0.1:${port}`,
        'controller.listener.names': 'CONTROLLER',
        'log.dirs': join(this.dataDir, `data-${id}`),
        'metadata.log.max.record.bytes.between.snapshots': 2000,
      }
      return new Node({
        kind: id === 1 || id === 5 ? 'kafka' : 'odradek',
        id,
        port,
        controllerPort: port,
        dataDir: this.dataDir,
        properties,
      })
    })
  }

  /** @param {import('node:test').TestContext} t @param {'static' | 'dynamic'} mode @param {(quorum: MixedQuorum) => Promise<void>} run */
  static async use(t, mode, run) {
    const quorum = new MixedQuorum(await freePorts(5), mode)
    try {
      await run(quorum)
      for (const node of quorum.nodes) {
        assert.deepEqual(await node.containedErrors(), [])
        // Kafka's fault handlers log a record that cannot be replayed, and some of them let the process continue.
        assert.doesNotMatch(node.logTail(Infinity), /Encountered [\w ]+ fault/)
      }
    } catch (error) {
      for (const node of quorum.nodes) t.diagnostic(`node ${node.id}\n${node.logTail()}`)
      throw error
    } finally {
      await Promise.all(quorum.nodes.map((node) => stop(node, 'SIGKILL')))
      removeDirectory(quorum.dataDir)
    }
  }

  /** @param {number} id */
  node(id) {
    const found = this.nodes[id - 1]
    assert.ok(found !== undefined)
    return found
  }

  /** The leader's view of the quorum, once it has committed a record. */
  describe() {
    const body = { topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] }
    const ofLeader = async () => {
      for (const node of this.nodes.slice(0, 3).filter(({ isUp }) => isUp)) {
        const response = await ask(node.port, 'describeQuorum', 2, body).catch(() => null)
        const partition = response?.topics[0]?.partitions[0]
        if (partition?.errorCode === 0 && partition.highWatermark > 0) return { ...partition, nodes: response.nodes }
      }
      return false
    }
    return until('the quorum has a leader', ofLeader, patiently)
  }

  async leader() {
    return this.node((await this.describe()).leaderId)
  }

  /** Sends a request to the leader until it has one of the accepted results. @param {string} api @param {number} version @param {object} body */
  change(api, version, body, accepted = [0]) {
    const attempt = async () => {
      const response = await ask((await this.leader()).port, api, version, body)
      const { errorCode, errorMessage } = response.topics?.[0] ?? response.entries?.[0] ?? response.results?.[0] ?? response
      assert.ok(accepted.includes(errorCode), `${api}: error ${errorCode}: ${errorMessage}`)
      return true
    }
    return until(`${api} succeeds`, attempt, patiently)
  }

  /** @param {string} name */
  createTopic(name, accepted = [0, TOPIC_ALREADY_EXISTS]) {
    const topic = { name, numPartitions: 2, replicationFactor: 1, assignments: [], configs: [{ name: 'min.insync.replicas', value: '1' }] }
    return this.change('createTopics', 7, { topics: [topic], timeoutMs: 5000, validateOnly: false }, accepted)
  }

  async addTopic() {
    const name = `topic-${this.topics.length}`
    await this.createTopic(name)
    this.topics.push(name)
  }

  /** Writes records of several types until the leader has a new snapshot. */
  async writeUntilSnapshot() {
    const leader = await this.leader()
    const before = snapshotsOf(leader)
    const credential = { name: 'user', mechanism: 1, iterations: 4096, salt: Buffer.alloc(8), saltedPassword: Buffer.alloc(32) }
    await this.change('alterUserScramCredentials', 0, { deletions: [], upsertions: [credential] })
    const quota = { entity: [{ entityType: 'user', entityName: null }], ops: [{ key: 'producer_byte_rate', value: 1e9, remove: false }] }
    await this.change('alterClientQuotas', 1, { entries: [quota], validateOnly: false })
    const hasNewSnapshot = async () => {
      if (snapshotsOf(leader).some((it) => !before.includes(it))) return true
      await this.addTopic()
      return false
    }
    await until(`node ${leader.id} writes a snapshot`, hasNewSnapshot, patiently)
  }

  /** Starts a controller with an empty log, and waits until it has fetched a snapshot of the leader. @param {Node} node */
  async startFromSnapshot(node) {
    const leader = await this.leader()
    const served = new Set()
    node.spawn()
    const hasFetched = async () => {
      for (const snapshot of snapshotsOf(leader)) served.add(snapshot)
      return snapshotsOf(node).some((it) => served.has(it))
    }
    await until(`node ${node.id} fetches a snapshot from node ${leader.id}`, hasFetched, patiently)
  }

  /** Waits until every running node has the log, and the leader and every running broker have every topic. */
  async waitReplicated() {
    const { highWatermark } = await this.describe()
    for (const node of this.nodes.filter(({ isUp }) => isUp)) {
      const hasAll = async () => {
        if (node.id <= 3) {
          const { currentVoters, observers } = await this.describe()
          return [...currentVoters, ...observers].some((it) => it.replicaId === node.id && it.logEndOffset >= highWatermark)
        }
        const { topics } = await ask(node.port, 'metadata', 12, { topics: null })
        return this.topics.every((name) => topics.some((topic) => topic.name === name))
      }
      await until(`node ${node.id} has all records`, hasAll, patiently)
    }
    for (const name of this.topics) await this.createTopic(name, [TOPIC_ALREADY_EXISTS])
  }

  /** Adds a voter with a surplus endpoint, which the voter then removes with UpdateRaftVoter. @param {Node} node */
  async addVoter(node) {
    const listeners = ['CONTROLLER', 'SURPLUS'].map((name) => ({ name, host: '127.0.0.1', port: node.port }))
    const voter = { clusterId, voterId: node.id, voterDirectoryId: directoryId(node) }
    await this.change('addRaftVoter', 1, { ...voter, timeoutMs: 5000, listeners, ackWhenCommitted: true }, [0, DUPLICATE_VOTER])
    const isUpdated = async () => (await this.describe()).nodes.find((it) => it.nodeId === node.id)?.listeners.length === 1
    await until(`voter ${node.id} updates its endpoints`, isUpdated, patiently)
  }

  /** @param {Node} node */
  async removeVoter(node) {
    await this.change('removeRaftVoter', 0, { clusterId, voterId: node.id, voterDirectoryId: directoryId(node) }, [0, VOTER_NOT_FOUND])
    await until(`node ${node.id} is not the leader`, async () => (await this.leader()) !== node, patiently)
  }

  /** Kills the leader while only `successor` has its last record, so that no other voter can win. @param {Node} successor */
  async failOverTo(successor) {
    // On a busy machine, a further election can move the leadership again.
    for (let attempts = 0; (await this.leader()) !== successor; attempts += 1) {
      assert.ok(attempts < 3, `node ${successor.id} becomes the leader`)
      await this.startStoppedControllers()
      const leader = await this.leader()
      if (leader === successor) break
      const third = this.node(6 - leader.id - successor.id)
      await stop(third, 'SIGKILL')
      await this.addTopic()
      await stop(leader, 'SIGKILL')
      await third.restart()
    }
    await this.addTopic()
  }

  async startStoppedControllers() {
    await Promise.all(this.nodes.filter(({ id, isUp }) => id <= 3 && !isUp).map((node) => node.restart()))
    await this.waitReplicated()
  }
}

test('a static quorum fails over from Odradek to Kafka and back, and Kafka starts on the files of a killed leader', options, (t) =>
  MixedQuorum.use(t, 'static', async (quorum) => {
    await Promise.all([1, 2, 3, 4].map((id) => quorum.node(id).format()))
    for (const id of [2, 3, 4]) quorum.node(id).spawn()
    await quorum.addTopic()
    await quorum.failOverTo(quorum.node(1))
    // An Odradek voter would refuse a snapshot without the timeline.
    const earlier = snapshotsOf(quorum.node(1))
    const keepsTimeline = async () => {
      await quorum.addTopic()
      return snapshotsOf(quorum.node(1)).some((it) => !earlier.includes(it) && Buffer.from(it, 'base64').includes('odradek.timeline'))
    }
    await until('Kafka writes a snapshot with the timeline', keepsTimeline, patiently)
    await quorum.failOverTo(quorum.node(2))
    await quorum.waitReplicated()

    // The remaining voter cannot elect a leader alone, so it still names the killed node as the leader when Kafka starts.
    const killed = await quorum.leader()
    await stop(killed, 'SIGKILL')
    killed.become('kafka')
    await killed.restart()
    await quorum.addTopic()
    await quorum.waitReplicated()
  }),
)

test('either program leads a dynamic quorum, changes voters of the other kind and serves snapshots to it', options, (t) =>
  MixedQuorum.use(t, 'dynamic', async (quorum) => {
    const [kafka, second, third] = [quorum.node(1), quorum.node(2), quorum.node(3)]
    const joining = [2, 3, 4, 5].map((id) => quorum.node(id).format('--no-initial-controllers'))
    await Promise.all([kafka.format('--standalone'), ...joining])
    kafka.spawn()
    await quorum.leader()
    quorum.node(4).spawn()
    await quorum.writeUntilSnapshot()
    for (const node of [second, third]) {
      await quorum.startFromSnapshot(node)
      await quorum.addVoter(node)
    }
    // An Odradek broker keeps no metadata log, so it loads Kafka's snapshot after a restart.
    await stop(quorum.node(4), 'SIGTERM')
    await quorum.node(4).restart()
    await quorum.waitReplicated()

    await quorum.removeVoter(kafka)
    await stop(kafka, 'SIGKILL')
    rmSync(logDirectory(kafka), { recursive: true })
    await Promise.all([kafka.format('--no-initial-controllers'), quorum.writeUntilSnapshot()])
    await Promise.all([quorum.startFromSnapshot(kafka), quorum.startFromSnapshot(quorum.node(5))])
    await quorum.addVoter(kafka)
    await quorum.waitReplicated()

    for (const node of [second, third]) await quorum.removeVoter(node)
    assert.equal((await quorum.leader()).id, kafka.id)
    await quorum.addTopic()
    await quorum.waitReplicated()
  }),
)

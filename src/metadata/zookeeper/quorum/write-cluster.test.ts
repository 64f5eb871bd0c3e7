// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { ClusterImage } from '../../image.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { MemoryNetwork } from '../../../sim/memory-network.ts'
import { MemoryZooKeeper } from '../../../sim/zookeeper/memory/client.ts'
import { MemoryEnsemble } from '../../../sim/zookeeper/memory/ensemble.ts'
import { canonical, record } from '../znodes/fixture.test.ts'
import { paths, persistentPaths } from '../znodes/paths.ts'
import { RandomLog } from '../znodes/random-log.test.ts'
import { storedLogIn } from '../znodes/stored-log.ts'
import { prepareEnsemble, tryElection } from './election.ts'
import { readStoppedCluster } from './stopped-cluster.ts'
import { type ClusterToWrite, readMigrationMarker, writeCluster } from './write-cluster.ts'
import { ZooKeeperQuorum } from './zookeeper-quorum.ts'

const self = { id: 1, endpoint: { host: 'h', port: 1 } }
const sessionTimeoutMs = 2_000

/** A cluster whose metadata does not fit into one multi. */
function largeCluster(): ClusterToWrite {
  const image = new ClusterImage()
  const log = new RandomLog(new Prng(7), image)
  image.apply(record('featureLevel', { name: 'metadata.version', featureLevel: 30 }))
  for (let at = 0; at < 300; at += 1) {
    const created = log.next()
    if (created !== null && created.type !== 'beginTransaction') image.apply(created)
  }
  const topicId = 'K_VSYPKOQAympi1XaN4tKQ'
  const assigned = { replicas: [1, 2, 3], isr: [1, 2, 3], addingReplicas: [], removingReplicas: [] }
  image.apply(record('topic', { name: 'many'.repeat(60), topicId }))
  for (let partitionId = 0; partitionId < 600; partitionId += 1)
    image.apply(record('partition', { ...assigned, partitionId, topicId, leader: 1, leaderEpoch: 4, partitionEpoch: 2 }))
  return { clusterId: 'c', records: [...image.toRecords()], endOffset: 5_000, epoch: 9, timestamp: 1_700_000_000_000 }
}

class World {
  readonly clock = new ManualClock()
  /** The latency spreads the multis of a journal over time. */
  readonly ensemble = new MemoryEnsemble(this.clock, new Prng(1), { sessionTimeoutMs, latencyMs: 20 })
  changes = 0

  constructor() {
    this.ensemble.onCommit = () => (this.changes += 1)
  }

  client(): MemoryZooKeeper {
    const zk = new MemoryZooKeeper(this.ensemble)
    zk.start({ onSession: () => {}, onWatch: () => {} })
    return zk
  }

  /** Advances the clock until the promise settles. */
  async settle<T>(work: Promise<T>): Promise<T> {
    let settled = false
    work.then(
      () => (settled = true),
      () => (settled = true),
    )
    for (let elapsedMs = 0; !settled && elapsedMs < 10_000; elapsedMs += 1) await this.clock.advance(1)
    assert.ok(settled, 'the promise settles')
    return work
  }

  /** Runs a migration that crashes after `changes` more commits. Returns false if it finished first. */
  async writeUntil(changes: number, cluster: ClusterToWrite): Promise<boolean> {
    const zk = this.client()
    const end = this.changes + changes
    let done = false
    writeCluster(this.clock, zk, self, cluster).then(
      () => (done = true),
      () => {},
    )
    while (!done && this.changes < end) await this.clock.advance(1)
    await zk.close()
    await this.clock.advance(sessionTimeoutMs)
    return !done
  }

  /** Starts a node, and checks that it becomes the leader and finishes the journal. */
  async lead(): Promise<void> {
    const prng = new Prng(2)
    let elections = 0
    const ports = {
      clock: this.clock,
      entropy: { uint32: () => prng.uint32(), uuid: () => prng.uuid() },
      network: new MemoryNetwork(this.clock, { latencyMs: 1 }),
      log: { write: () => {} },
    }
    const quorum = new ZooKeeperQuorum(ports, {
      nodeId: 1,
      clusterId: 'c',
      listenerName: 'CONTROLLER',
      endpoint: self.endpoint,
      fetchTimeoutMs: 700,
      checksReachability: true,
      holdsPartitions: () => false,
      open: () => new MemoryZooKeeper(this.ensemble),
      onForeign: (error) => assert.fail(error.message),
    })
    const ignored = () => {}
    const onLeader = (): void => void (elections += 1)
    await quorum.start({ onLeader, onCommitted: ignored, onSnapshot: ignored, onResigned: ignored, onLeaderChange: ignored })
    await this.clock.advance(2 * sessionTimeoutMs)
    assert.equal(elections, 1, 'the node is elected exactly once')
    assert.equal(storedLogIn(this.ensemble.get(paths.log).data.toString()).journal, 0)
    quorum.abandon()
  }
}

test('a migrated cluster reads back unchanged, at a higher offset and epoch', async () => {
  const world = new World()
  const cluster = largeCluster()
  assert.equal(await world.settle(writeCluster(world.clock, world.client(), self, cluster)), true)
  const found = await world.settle(readStoppedCluster(world.client()))
  assert.deepEqual(canonical(found.records), canonical(cluster.records))
  assert.ok(found.position.offset > cluster.endOffset && found.position.epoch > cluster.epoch)
  assert.deepEqual(await world.settle(readMigrationMarker(world.client(), 'c')), { clusterId: 'c', epoch: 9, endOffset: 5_000 })
  await assert.rejects(world.settle(readMigrationMarker(world.client(), 'other')), { name: 'MigrationTargetError' })
})

test('a crash during the migration leaves all of the metadata or none, and a second attempt finishes', async () => {
  const cluster = largeCluster()
  const expected = canonical(cluster.records)
  const outcomes = { nothing: 0, all: 0 }
  // The first changes initialize the empty ensemble, so they are sampled sparsely.
  for (let changes = 1; ; changes += changes < persistentPaths.length ? 10 : 1) {
    const world = new World()
    if (!(await world.writeUntil(changes, cluster))) break
    const left = await world.settle(readMigrationMarker(world.client(), 'c'))
    outcomes[left === null ? 'nothing' : 'all'] += 1
    if (left === null) assert.equal(await world.settle(writeCluster(world.clock, world.client(), self, cluster)), true)
    await world.clock.advance(sessionTimeoutMs)
    const again = world.client()
    for (const path of ['/controller', '/odradek/controller']) {
      const owner = (await world.settle(again.exists(path)))?.ephemeralOwner
      assert.equal(owner, undefined, path)
    }
    const found = await world.settle(readStoppedCluster(again))
    assert.deepEqual(canonical(found.records), expected, `after ${changes} changes`)
    await world.lead()
  }
  assert.ok(outcomes.nothing > 3 && outcomes.all > 0, JSON.stringify(outcomes))
})

test('a migration succeeds on retry when its session already won the election before a connection loss', async () => {
  const world = new World()
  const zk = world.client()
  await world.settle(prepareEnsemble(zk, 'c', () => true))
  assert.notEqual(await world.settle(tryElection(zk, self.id, self.endpoint, 0)), null)
  assert.equal(await world.settle(writeCluster(world.clock, zk, self, largeCluster())), true)
})

// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import type { NodeId } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { batchOf, createTopic, produceOver, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type LogLine } from '../../../sim/cluster-world.ts'

const ids = [1, 2, 3]
const at = { topic: 't', partition: 0 }
const retriable: ReadonlySet<number> = new Set([
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
])

/** Opens more silent connections to both listeners of a node than it has client slots. */
async function leak(world: ClusterWorld, id: NodeId): Promise<void> {
  for (const { host, port } of [world.endpoint(id), world.controllerEndpoint(id)]) {
    const dial = async (): Promise<void> => {
      const connection = await world.network.dial(host, port, { timeoutMs: 1_000 })
      connection.start({ onData: () => {}, onDrain: () => {}, onClose: () => {} })
    }
    await world.run(Promise.all(Array.from({ length: 100 }, dial)))
  }
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`a cluster fails over and heals while idle connections hold every client slot (${quorum})`, async () => {
    const world = new ClusterWorld(3, 1, {}, { descriptorLimit: 256, quorum })
    await world.startAll()
    await createTopic(world, 't', 3, { 'min.insync.replicas': '2' })
    const killed = world.activeController() ?? 1
    const survivors = ids.filter((id) => id !== killed)
    const established = new Map(survivors.map((id) => [id, world.peer(id)]))
    for (const peer of established.values()) await world.run(peer.request(apis.apiVersions, 0, {}, { timeoutMs: requestMs }))
    world.kill(killed)
    for (const id of survivors) await leak(world, id)
    await world.until(() => world.activeController() !== null && world.partition('t', 0)?.isr.length === 2, 20_000)
    // Clients take whatever slots the failover has freed.
    for (const id of survivors) await leak(world, id)
    world.start(killed)
    await world.until(() => world.node(killed).incarnation?.started === true && world.partition('t', 0)?.isr.length === 3, 20_000)

    const leader = world.leaderOf('t', 0)
    await assert.rejects(world.run(world.peer(leader).request(apis.apiVersions, 0, {}, { timeoutMs: requestMs })), { code: 'ECLOSED' })
    const peer = established.get(leader)
    assert.ok(peer !== undefined)
    assert.equal((await world.run(produceOver(peer, at, batchOf('a')))).errorCode, ErrorCode.NONE)
    const topics = [{ name: 'u', numPartitions: 3, replicationFactor: 3, assignments: [], configs: [] }]
    const created = await world.run(peer.request(apis.createTopics, 7, { topics, timeoutMs: 5_000 }, { timeoutMs: requestMs }))
    assert.equal(created.topics[0]?.errorCode, ErrorCode.NONE)
  })
}

test('brokers that are short of descriptors return retriable errors, keep their directories online and lose nothing', async () => {
  for (const seed of [1, 2, 3]) {
    const errors: LogLine[] = []
    const properties = { 'metadata.log.dir': '/metadata/%id', 'log.dirs': '/data/%id/a,/data/%id/b' }
    const isFailure = ({ event }: LogLine): boolean => /offline|not-opened|not-removed|unreadable|rotten|set-aside/.test(event)
    const world = new ClusterWorld(3, seed, properties, {
      onLine: (line) => {
        if (isFailure(line)) errors.push(line)
      },
    })
    await world.startAll()
    const random = new Prng(seed)
    let isShort = true
    // The controller's thread always waits for a descriptor, so its directory sees no error.
    for (const { disk } of world.nodes.values())
      disk.descriptorFault = (path) => (isShort && path.startsWith('/data') && random.uint32() % 3 === 0 ? 'EMFILE' : null)
    await createTopic(world, 't', 3, { 'segment.ms': '1', 'min.insync.replicas': '2' })
    let move = { id: 0, directory: '' }
    const acknowledged = new Map<number, string>()
    for (let i = 0; acknowledged.size < 30; i++) {
      assert.ok(i < 1_000, world.describe())
      const leader = world.leaderOf('t', 0)
      const peer = world.peer(leader)
      if (i === 10) {
        const directory = `/data/${leader}/${world.node(leader).disk.exists(`/data/${leader}/a/t-0`) ? 'b' : 'a'}`
        move = { id: leader, directory }
        const dirs = [{ path: directory, topics: [{ name: 't', partitions: [0] }] }]
        await world.run(peer.request(apis.alterReplicaLogDirs, 2, { dirs }, { timeoutMs: requestMs }))
      }
      const records = buildBatch({ timestamp: world.clock.wall() }, [{ value: Buffer.from(`v${i}`) }])
      const { errorCode, baseOffset } = await world.run(produceOver(peer, at, records))
      peer.close()
      if (errorCode === ErrorCode.NONE) acknowledged.set(baseOffset, `v${i}`)
      else assert.ok(retriable.has(errorCode), `error ${errorCode}`)
      await world.clock.advance(50)
    }
    isShort = false
    await world.until(() => world.node(move.id).disk.exists(`${move.directory}/t-0`), 20_000)
    const end = Math.max(...acknowledged.keys())
    await world.until(() => ids.every((id) => world.recordsOf(id, 't', 0).length > end), 20_000)
    for (const id of ids) {
      const stored = world.recordsOf(id, 't', 0)
      for (const [offset, value] of acknowledged) assert.equal(stored[offset]?.value?.toString(), value)
      assert.equal(world.node(id).incarnation?.failure, null)
    }
    assert.deepEqual(errors, [])
  }
})

// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { failback, planFailback } from '../../../admin/mirrors/failback.ts'
import { RetryTransactions } from '../../../admin/queues/retry-transactions.ts'
import { mirrorOf, type MirrorOperation } from '../../../metadata/mirrors.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ask, batchOf, createTopic, produceRaw } from '../../../sim/cluster-requests.ts'
import type { ClusterWorld } from '../../../sim/cluster-world.ts'
import { bootstrapServersOf, startSites } from '../../../sim/scenario/sites.ts'

const at = { topic: 't', partition: 0 }
const leaderOf = (world: ClusterWorld): number => world.leaderOf('t', 0)
const produce = (world: ClusterWorld, ...values: string[]) => produceRaw(world, leaderOf(world), at, batchOf(...values))

async function alter(world: ClusterWorld, operation: MirrorOperation, fields: object = {}): Promise<void> {
  const response = await ask(world, 1, apis.alterMirror, { operation, link: 'link', topics: [], ...fields })
  for (const { errorCode, errorMessage } of [response, ...response.topics]) assert.equal(errorCode, ErrorCode.NONE, errorMessage ?? '')
  await world.clock.advance(500)
}

function link(destination: ClusterWorld, source: ClusterWorld): Promise<void> {
  const address = { bootstrapServers: bootstrapServersOf(source), credentials: '', sourceClusterId: source.clusterId }
  const filters = { topics: ['t'], excludedTopics: [], groups: [], syncsAcls: false }
  return alter(destination, 'create', { settings: { name: 'link', state: 'active', bytesPerSecond: 0, ...address, ...filters } })
}

async function deleteRecords(world: ClusterWorld, offset: number): Promise<number | undefined> {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset }] }]
  return (await ask(world, leaderOf(world), apis.deleteRecords, { topics, timeoutMs: 5_000 })).topics[0]?.partitions[0]?.errorCode
}

/** Waits until every replica has the range, and has committed it. */
async function untilReplicated(world: ClusterWorld, start: number, end: number): Promise<void> {
  const deadline = world.clock.mono() + 30_000
  for (const id of world.nodes.keys()) {
    for (;;) {
      const replica = (await ask(world, id, apis.describeMirrors, { includeReplicas: true })).topics[0]?.replicas[0]
      if (replica?.logStartOffset === start && replica.logEndOffset === end && replica.highWatermark === end) break
      assert.ok(world.clock.mono() < deadline, JSON.stringify(replica))
      await world.clock.advance(250)
    }
  }
}

async function restart(world: ClusterWorld): Promise<void> {
  for (const id of world.nodes.keys()) world.kill(id)
  for (const id of world.nodes.keys()) world.start(id)
  await world.untilAllServe(20_000)
  await world.until(() => world.partition('t', 0)?.isr.length === world.nodes.size && (world.partition('t', 0)?.leader ?? -1) >= 0, 20_000)
  await world.clock.advance(500)
}

test("a mirror starts inside a batch, keeps a gap through a crash, and reports the source's epochs", async () => {
  const { east, west } = await startSites({ west: { nodes: 3 } })
  await createTopic(east, 't', 1, { 'retention.ms': '-1' })
  await restart(east)
  await produce(east, 'a', 'b', 'c')
  await deleteRecords(east, 1)
  await link(west, east)
  await untilReplicated(west, 1, 3)
  await alter(west, 'pause')
  await produce(east, 'missed')
  await produce(east, 'd')
  await deleteRecords(east, 4)
  await alter(west, 'resume')
  await untilReplicated(west, 1, 5)
  await alter(west, 'pause')
  await restart(west)
  for (const id of west.nodes.keys()) assert.equal(west.recordsOf(id, 't', 0).at(-1)?.offset, 4)

  const sourceEpoch = east.partition('t', 0)?.leaderEpoch ?? -1
  const latest = await ask(west, leaderOf(west), apis.listOffsets, {
    replicaId: -1,
    topics: [{ name: 't', partitions: [{ partitionIndex: 0, timestamp: -1 }] }],
  })
  assert.equal(latest.topics[0]?.partitions[0]?.leaderEpoch, sourceEpoch)
  const end = await ask(west, leaderOf(west), apis.offsetForLeaderEpoch, {
    topics: [{ topic: 't', partitions: [{ partition: 0, leaderEpoch: sourceEpoch + 1 }] }],
  })
  assert.equal(end.topics[0]?.partitions[0]?.endOffset, 5)
})

test('a mirror is read-only until a failover, is sealed once, and the old source truncates to follow it', async () => {
  const { east, west } = await startSites({ east: { nodes: 3 } })
  await createTopic(east, 't', 3, { 'retention.ms': '-1' })
  await produce(east, 'a')
  await link(west, east)
  await untilReplicated(west, 0, 1)
  assert.match((await produce(west, 'early')).errorMessage ?? '', /read-only, because it is a mirror/)
  assert.equal(await deleteRecords(west, 1), ErrorCode.POLICY_VIOLATION)
  const topics = [{ name: 't', partitionIndexes: [0] }]
  const markers = [{ producerId: 1, producerEpoch: 0, coordinatorEpoch: 0, transactionResult: false, topics }]
  const written = await ask(west, 1, apis.writeTxnMarkers, { markers })
  assert.equal(written.markers[0]?.topics[0]?.partitions[0]?.errorCode, ErrorCode.NONE)

  await alter(west, 'failover')
  assert.equal((await produce(west, 'b')).baseOffset, 2)
  await restart(west)
  assert.equal((await produce(west, 'c')).baseOffset, 3)

  await produce(east, 'diverged')
  await link(east, west)
  await alter(east, 'fence', { link: '', fencedBy: 'failback', topics: [{ name: 't' }] })
  assert.equal((await produce(east, 'late')).errorCode, ErrorCode.POLICY_VIOLATION)
  const source = { topicId: west.partition('t', 0)?.topicId, truncateTo: [1] }
  await alter(east, 'truncate', { topics: [{ name: 't', version: mirrorOf(east.image(), 't')?.version, source }] })
  await untilReplicated(east, 0, 4)
  for (const id of east.nodes.keys()) assert.deepEqual(east.bytesOf(id, 't', 0), west.bytesOf(1, 't', 0))
})

test('a failback that empties a log does not reopen a transaction from below its start', async () => {
  const { east, west } = await startSites()
  await createTopic(east, 't', 1, { 'retention.ms': '-1' })
  const transactions = new RetryTransactions(east.admin(), 'id')
  await east.run(
    transactions.commit(1, undefined, async (producer) => {
      await producer.sendAll('t', [{ key: null, value: Buffer.from('a'), headers: [] }])
    }),
  )
  transactions.close()
  await link(west, east)
  await untilReplicated(west, 0, 2)
  await alter(west, 'failover')
  await produce(west, 'b')
  // East starts at the commit marker, and west has no shared record.
  await deleteRecords(east, 1)
  await deleteRecords(west, 4)
  await produce(west, 'c')
  const plan = await east.run(planFailback(east.admin(), 'link', { bootstrapServers: bootstrapServersOf(west) }))
  await east.run(failback(east.admin(), plan))
  await east.clock.advance(2_000)
  assert.equal(mirrorOf(east.image(), 't')?.problem, '')
  assert.equal(String(east.recordsOf(1, 't', 0).at(-1)?.value), 'c')
})

for (const keepsDeletedRecords of [false, true])
  test(`a failback leaves no open transaction on a follower that missed a deletion, with keepsDeletedRecords=${keepsDeletedRecords}`, async () => {
    const { east, west } = await startSites({ east: { nodes: 3 } })
    await createTopic(east, 't', 3, { 'retention.ms': '-1' })
    const transactions = new RetryTransactions(east.admin(), 'id')
    const records = [{ key: null, value: Buffer.from('a'), headers: [] }]
    await east.run(
      transactions.commit(1, undefined, async (producer) => {
        await producer.sendAll('t', records)
      }),
    )
    transactions.close()
    await link(west, east)
    await untilReplicated(west, 0, 2)
    await alter(west, 'failover')
    await produce(west, 'b')
    const follower = east.partition('t', 0)?.replicas[1] ?? assert.fail('no follower')
    await east.stop(follower)
    await deleteRecords(east, 1)
    await deleteRecords(west, 4)
    await produce(west, 'c')
    const plan = await east.run(planFailback(east.admin(), 'link', { bootstrapServers: bootstrapServersOf(west), keepsDeletedRecords }))
    const done = failback(east.admin(), plan)
    await east.until(() => mirrorOf(east.image(), 't')?.state === 'truncating', 20_000)
    east.start(follower)
    await east.run(done)
    await east.clock.advance(10_000)
    await east.stop(leaderOf(east))
    await east.clock.advance(3_000)
    assert.equal(leaderOf(east), follower)
    await produce(west, 'd')
    await east.clock.advance(3_000)
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
    const stable = async () =>
      (await ask(east, follower, apis.listOffsets, { replicaId: -1, isolationLevel: 1, topics })).topics[0]?.partitions[0]?.offset
    assert.equal(await stable(), 6)
  })

// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../base/units.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { SHARE_STATE_TOPIC } from '../../../protocol/internal-topics.ts'
import { batch } from '../../../coordinators/share/state/fixture.test.ts'
import { coordinatorKeyOf, type StateWrite } from '../../../coordinators/share/state/share-state.ts'
import { ask, createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'
import { recordsPerPrune } from '../../coordinators/share-coordinator.ts'
import { persisterTimeoutMs } from '../../share/coordinator-persister.ts'

/** Three brokers with an initialized share-partition. `remote` is the persister of a broker that is not its coordinator. */
async function cluster(seed: number, properties: Readonly<Record<string, string>> = {}, options: ClusterWorldOptions = {}) {
  const world = new ClusterWorld(3, seed, { 'share.coordinator.state.topic.num.partitions': '1', ...properties }, options)
  await world.startAll()
  const key = { groupId: 'g', topicId: await createTopic(world, 't', 3, {}, 4), partition: 0 }
  const { errorCode } = await world.run(brokerOf(world, 1).sharePersister.initialize(key, { stateEpoch: 1, startOffset: 0 }))
  assert.equal(errorCode, ErrorCode.NONE)
  const coordinator = world.leaderOf(SHARE_STATE_TOPIC, 0)
  const other = (coordinator % 3) + 1
  return { world, key, coordinator, other, remote: brokerOf(world, other).sharePersister }
}

const brokerOf = (world: ClusterWorld, id: NodeId) => world.node(id).incarnation?.broker ?? assert.fail(`node ${id} is down`)
const stateLogOf = (world: ClusterWorld, id: NodeId) =>
  [...brokerOf(world, id).partitions].find((it) => it.topic === SHARE_STATE_TOPIC)?.log ?? assert.fail('no replica')

function accept(offset: number, startOffset = 0): StateWrite {
  return { stateEpoch: 1, leaderEpoch: 0, startOffset, deliveryCompleteCount: 1, stateBatches: [batch(offset, offset, 2, 1)] }
}

test('the first call creates the state topic, and only the coordinator that FindCoordinator names serves the key', async () => {
  const { world, key, coordinator, other } = await cluster(1)
  assert.deepEqual(Object.fromEntries(world.image().configs.of(ResourceType.TOPIC, SHARE_STATE_TOPIC) ?? []), {
    'cleanup.policy': 'delete',
    'compression.type': 'producer',
    'min.insync.replicas': '2',
    'retention.bytes': '-1',
    'retention.ms': '-1',
    'segment.bytes': '104857600',
  })
  const { coordinators } = await ask(world, other, apis.findCoordinator, { keyType: 2, coordinatorKeys: [coordinatorKeyOf(key), 'g'] })
  assert.deepEqual(
    coordinators.map((it) => [it.errorCode, it.nodeId]),
    [
      [ErrorCode.NONE, coordinator],
      [ErrorCode.INVALID_REQUEST, -1],
    ],
  )
  const body = { groupId: 'g', topics: [{ topicId: key.topicId, partitions: [{ partition: 0, leaderEpoch: 0 }] }] }
  const errorAt = async (id: NodeId) => (await ask(world, id, apis.readShareGroupState, body)).results[0]?.partitions[0]?.errorCode
  assert.deepEqual([await errorAt(coordinator), await errorAt(other)], [ErrorCode.NONE, ErrorCode.NOT_COORDINATOR])
})

test('partitions share one request, and the calls of one partition keep their order', async () => {
  const requestSizes: number[] = []
  const wrapHandlers: ClusterWorldOptions['wrapHandlers'] = (handlers) => ({
    ...handlers,
    writeShareGroupState: (request, context) => {
      requestSizes.push(request.topics.flatMap((it) => it.partitions).length)
      return handlers.writeShareGroupState?.(request, context) ?? assert.fail('no handler')
    },
  })
  const { world, key, remote } = await cluster(2, {}, { wrapHandlers })
  const keys = [0, 1, 2, 3].map((partition) => ({ ...key, partition }))
  const results = keys.map((it) => {
    const changes = [remote.initialize(it, { stateEpoch: 1, startOffset: 0 }), remote.write(it, accept(3, 1)), remote.write(it, accept(4))]
    return Promise.all([remote.read(it, 0), remote.delete(it), remote.readSummary(it), ...changes])
  })
  for (const [read, deleted, summary, ...changes] of await world.run(Promise.all(results))) {
    for (const { errorCode } of [deleted, ...changes]) assert.equal(errorCode, ErrorCode.NONE)
    assert.deepEqual([read.startOffset, read.stateBatches, summary.startOffset], [1, [batch(3, 4, 2, 1)], -1])
  }
  assert.deepEqual(requestSizes, [4, 4])
})

for (const quorum of ['kraft', 'zookeeper'] as const) {
  for (const fault of ['kill', 'freeze'] as const) {
    test(`a write continues at the new coordinator after a ${fault}, and the old leader stays fenced (${quorum})`, async () => {
      const { world, key, coordinator, other, remote } = await cluster(3, {}, { quorum })
      await world.run(remote.write(key, accept(5)))
      await world.run(remote.read(key, 2))
      world[fault](coordinator)
      const written = remote.write(key, { ...accept(7), leaderEpoch: 2 })
      const leaderSeen = () => brokerOf(world, other).metadata.image.topics.byName(SHARE_STATE_TOPIC)?.partitions[0]?.leader
      await world.until(() => leaderSeen() !== coordinator, 20_000)
      assert.equal((await world.run(written, 100)).errorCode, ErrorCode.NONE)
      assert.deepEqual((await world.run(remote.read(key, 2))).stateBatches, [batch(5, 5, 2, 1), batch(7, 7, 2, 1)])
      assert.equal((await world.run(remote.write(key, accept(9)))).errorCode, ErrorCode.FENCED_LEADER_EPOCH)
    })
  }
}

test('every replica prunes the log, and the state survives on the next coordinator', async () => {
  const { world, key, coordinator, remote } = await cluster(4, {
    'share.coordinator.snapshot.update.records.per.snapshot': '3',
    'share.coordinator.state.topic.prune.interval.ms': '200',
    'share.coordinator.cold.partition.snapshot.interval.ms': '200',
    'share.coordinator.state.topic.compression.codec': '1',
  })
  const idle = { ...key, partition: 1 }
  await world.run(remote.initialize(idle, { stateEpoch: 1, startOffset: 42 }))
  for (let offset = 1; offset <= 10; offset += 1) await world.run(remote.write(key, accept(offset)))
  await world.until(() => [1, 2, 3].every((id) => stateLogOf(world, id).logStartOffset >= 12), 5_000)
  world.kill(coordinator)
  assert.deepEqual((await world.run(remote.read(key, 0))).stateBatches, [batch(1, 10, 2, 1)])
  assert.equal((await world.run(remote.readSummary(idle))).startOffset, 42)
})

test('a busy partition is pruned as it grows, past an idle share-partition, and a power loss keeps the state of both', async () => {
  const world = new ClusterWorld(1, 8, {
    'share.coordinator.state.topic.num.partitions': '1',
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1',
  })
  await world.startAll()
  const busy = { groupId: 'g', topicId: await createTopic(world, 't', 1), partition: 0 }
  const idle = { ...busy, groupId: 'idle' }
  const persister = () => brokerOf(world, 1).sharePersister
  for (const key of [idle, busy]) await world.run(persister().initialize(key, { stateEpoch: 1, startOffset: 42 }))
  const partitions = Array.from({ length: recordsPerPrune }, (_, offset) => ({ partition: 0, ...accept(offset + 100, offset + 99) }))
  await ask(world, 1, apis.writeShareGroupState, { groupId: 'g', topics: [{ topicId: busy.topicId, partitions }] })
  await world.until(() => stateLogOf(world, 1).logStartOffset > recordsPerPrune - 600, 1_000)
  assert.equal(stateLogOf(world, 1).flushedOffset, stateLogOf(world, 1).logEndOffset)
  world.kill(1, true)
  await world.startAll()
  assert.equal((await world.run(persister().read(idle, 0))).startOffset, 42)
  assert.equal((await world.run(persister().read(busy, 0))).startOffset, recordsPerPrune + 98)
})

test('the deletion of a topic deletes its state', async () => {
  const { world, key, coordinator, remote } = await cluster(5)
  await ask(world, 1, apis.deleteTopics, { topics: [{ name: 't' }], timeoutMs: 1_000 })
  await world.clock.advance(100)
  assert.equal(world.recordsOf(coordinator, SHARE_STATE_TOPIC, 0).at(-1)?.value, null)
  assert.equal((await world.run(remote.readSummary(key))).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
})

test('a call fails at its time limit while the state topic cannot be created, and the log names the setting', async () => {
  const world = new ClusterWorld(1, 6, { 'share.coordinator.state.topic.replication.factor': '3' })
  await world.startAll()
  const key = { groupId: 'g', topicId: await createTopic(world, 't', 1), partition: 0 }
  const { sharePersister } = brokerOf(world, 1)
  const { errorCode } = await world.run(sharePersister.readSummary(key), persisterTimeoutMs + 1_000)
  assert.equal(errorCode, ErrorCode.COORDINATOR_NOT_AVAILABLE)
  assert.ok(world.lines.some((it) => it.includes('set share.coordinator.state.topic.replication.factor=')))
  const pending = sharePersister.readSummary(key)
  await world.stop(1)
  assert.equal((await pending).errorMessage, 'The share coordinator is not available: this broker is shutting down.')
})

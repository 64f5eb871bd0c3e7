import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, placeOf } from '../../../sim/cluster-world.ts'

test('an active controller that is partitioned only from ZooKeeper learns the new leaders of its partitions', async () => {
  const world = new ClusterWorld(3, 5, {}, { quorum: 'zookeeper' })
  await world.startAll()
  const controller = world.activeController() ?? 0
  await createTopic(world, 'orders', 3, {}, 3)
  const leaders = (): readonly number[] => [0, 1, 2].map((partition) => world.leaderOf('orders', partition))
  await world.until(() => leaders().includes(controller) && leaders().every((id) => id > 0), 10_000)
  for (const server of world.ensemble?.places ?? []) {
    world.network.change(placeOf(controller), server, { blocked: true })
    world.network.change(server, placeOf(controller), { blocked: true })
  }
  await world.until(() => (world.activeController() ?? controller) !== controller, 10_000)
  await world.until(() => !leaders().includes(controller), 10_000)
  const leadersSeenByNode = (): readonly (number | undefined)[] =>
    [0, 1, 2].map(
      (partition) => world.node(controller).incarnation?.broker.metadata.image.topics.byName('orders')?.partitions[partition]?.leader,
    )
  await world.until(() => !leadersSeenByNode().includes(controller), 10_000)
  assert.deepEqual(leadersSeenByNode(), leaders())
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { createQueue } from '../queues/create-queue.ts'
import { reassign } from './reassignments.ts'

test('a queue keeps its replication factor during a reassignment', async () => {
  const world = new ClusterWorld(3, 1, { 'share.coordinator.state.topic.replication.factor': '2' })
  await world.startAll()
  await world.stop(3)
  const admin = world.admin()
  const queue = { name: 'jobs', partitions: 1, replicationFactor: 2 }
  await world.run(createQueue(admin, queue))
  await world.run(reassign(admin, [{ topic: 'jobs', partition: 0, to: [1, 3] }]))
  await world.clock.advance(500)
  assert.equal(world.partition('jobs', 0)?.replicas.length, 3)
  await assert.doesNotReject(world.run(createQueue(admin, queue)))
})

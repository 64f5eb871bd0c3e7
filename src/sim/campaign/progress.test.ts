import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTopic } from '../../admin/topic-changes.ts'
import { Prng } from '../../base/prng.ts'
import { batchOf, produceRaw } from '../cluster-requests.ts'
import { ClusterWorld, placeOf } from '../cluster-world.ts'
import { CorruptionTracker } from './corruption-tracker.ts'
import { followersCaughtUpAt, obstacles } from './progress.ts'
import { ReplicaChecker } from './replica-checker.ts'

test('replicas are compared only after a follower has reconnected over a restored link', async (t) => {
  const world = new ClusterWorld(3, 1, {}, { quorum: 'kraft', controllers: 1 })
  const { clock, network } = world
  const checker = new ReplicaChecker(world, new CorruptionTracker(world))
  const [leader, follower] = [2, 3]
  await world.startAll()
  await world.run(createTopic(world.admin(), { name: 't', assignment: [[leader, follower]] }))
  await clock.advance(200)

  network.change(placeOf(follower), placeOf(leader), { blocked: true })
  await clock.advance(3_000)
  await produceRaw(world, leader, { topic: 't', partition: 0 }, batchOf('a'), { acks: 1 })
  // TCP retransmits as late as it can, almost 3 s after the link is restored.
  const fraction = t.mock.method(Prng.prototype, 'fraction', () => 0.99)
  network.restoreAll()
  fraction.mock.restore()
  assert.deepEqual(obstacles(world, world.brokerIds), [], 'the cluster looks healthy')
  assert.throws(() => checker.checkAtEnd(), /the replicas of t-0 .* differ/)

  await clock.advance(followersCaughtUpAt(world) - clock.mono())
  checker.checkAtEnd()
})

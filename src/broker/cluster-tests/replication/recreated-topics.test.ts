// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deleteTopic } from '../../../admin/topic-changes.ts'
import { NO_UUID } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ask, batchOf, createTopic, fetchRaw, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const at = { topic: 't', partition: 0 }

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`${quorum}: a consumer's position in a deleted topic leads to the start of the new one, after failovers and restarts`, async () => {
    const world = new ClusterWorld(3, 1, { 'metadata.log.max.record.bytes.between.snapshots': '1024' }, { quorum })
    const epoch = () => world.partition('t', 0)?.leaderEpoch ?? assert.fail('no topic')
    const remove = async () => {
      const admin = world.admin()
      await world.run(deleteTopic(admin, { name: 't', id: NO_UUID }, { purge: true }))
      admin.close()
    }
    const restart = async (ids: readonly number[]) => {
      for (const id of ids) world.kill(id)
      await world.clock.advance(10_000)
      for (const id of ids) world.start(id)
      await world.untilAllServe(60_000)
    }
    await world.startAll()
    await createTopic(world, 't', 3)
    await restart([world.leaderOf('t', 0)])
    assert.ok(epoch() > 0)

    for (const scope of ['controller', 'cluster']) {
      const leaderEpoch = epoch()
      await remove()
      // These records cause a snapshot after the deletion.
      await createTopic(world, scope, 3, {}, 30)
      await restart(scope === 'cluster' ? world.brokerIds : [world.activeController() ?? assert.fail('no controller')])
      const topicId = await createTopic(world, 't', 3)
      assert.equal(epoch(), leaderEpoch + 1)

      const leader = world.leaderOf('t', 0)
      assert.equal((await produceRaw(world, leader, at, batchOf('a', 'b', 'c'))).errorCode, 0)
      const stale = await fetchRaw(world, leader, topicId, 0, 2, { currentLeaderEpoch: leaderEpoch })
      assert.equal(stale.errorCode, ErrorCode.FENCED_LEADER_EPOCH)
      const topics = [{ topic: 't', partitions: [{ partition: 0, currentLeaderEpoch: epoch(), leaderEpoch }] }]
      const [end] = (await ask(world, leader, apis.offsetForLeaderEpoch, { replicaId: -1, topics })).topics[0]?.partitions ?? []
      assert.deepEqual([end?.errorCode, end?.leaderEpoch, end?.endOffset], [0, leaderEpoch, 0])
    }
  })
}

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { commitCopiedOffsets } from './copied-offsets.ts'
import { scriptedCluster, topicId } from './fixture.test.ts'
import { originMetadata } from './offset-origin.ts'

const offset = { group: 'g', topic: 't', partition: 0, offset: 5, metadata: originMetadata({ clusterId: 'source', topicId }, 3) }

/** The group `denied` is refused, and every group has members that read the topic `busy`. */
async function started() {
  const { cluster, b1 } = await scriptedCluster()
  const stored: unknown[] = []
  b1.on(apis.findCoordinator, ({ coordinatorKeys }) => ({
    coordinators: coordinatorKeys.map((key) => ({
      key,
      nodeId: 1,
      errorCode: key === 'denied' ? ErrorCode.GROUP_AUTHORIZATION_FAILED : ErrorCode.NONE,
    })),
  }))
  b1.on(apis.offsetCommit, ({ topics }) => {
    if (topics.some((it) => it.name === 'busy')) return { topics: [{ partitions: [{ errorCode: ErrorCode.UNKNOWN_MEMBER_ID }] }] }
    stored.push(...topics.flatMap((it) => it.partitions).map((it) => [it.committedOffset, it.committedLeaderEpoch, it.committedMetadata]))
    return {}
  })
  return { cluster, stored, client: cluster.client() }
}

test('a topic that no member reads gets its offset, without the epoch and origin of the source', async () => {
  const { cluster, client, stored } = await started()
  const refused = await cluster.run(commitCopiedOffsets(client, null, [{ ...offset, topic: 'busy' }, offset], {}))
  assert.deepEqual([...refused], [['g', ErrorCode.UNKNOWN_MEMBER_ID]])
  assert.deepEqual(stored, [[5, -1, '']])
})

test("one group's error is reported after the other groups have committed", async () => {
  const { cluster, client, stored } = await started()
  const copy = commitCopiedOffsets(client, null, [{ ...offset, group: 'denied' }, offset], {})
  const storedAtRejection = assert.rejects(copy, { code: 'GROUP_AUTHORIZATION_FAILED' }).then(() => stored.length)
  assert.equal(await cluster.run(storedAtRejection), 1)
})

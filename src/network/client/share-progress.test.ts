import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { finishedRangesField, validStartOffsetField } from '../../protocol/finished-ranges.ts'
import { scriptedCluster } from './fixture.test.ts'
import { fetchShareProgress, withinLog, withoutDeadJobs } from './share-progress.ts'

const accepted = { firstOffset: 6, lastOffset: 9, isAccepted: true }
const progress = { group: 'g', metadata: '', offset: 5, finished: [accepted, { firstOffset: 12, lastOffset: 12, isAccepted: false }] }

test("a copy ends within the destination's log", () => {
  assert.deepEqual(withinLog(progress, 8), { group: 'g', metadata: '', offset: 5, finished: [{ ...accepted, lastOffset: 7 }] })
  assert.deepEqual(withinLog(progress, 3), { group: 'g', metadata: '', offset: 3, finished: [] })
})

test('a destination without the dead letters gets only the accepted ranges', () => {
  assert.deepEqual(withoutDeadJobs(progress).finished, [accepted])
})

test('an outdated start offset is lowered by the leader, and is not copied without its response', async () => {
  const { cluster, b1 } = await scriptedCluster()
  cluster.setLeader(1, 0)
  const partitions = [{ startOffset: 9, ...finishedRangesField.write({ ranges: [], isOutdated: true }) }]
  b1.on(apis.describeShareGroupOffsets, () => ({ groups: [{ groupId: 'g', topics: [{ topicName: 't', partitions }] }] }))
  const offsets = []
  for (const result of [validStartOffsetField.write({ offset: 4 }), { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }]) {
    b1.on(apis.describeSharePartitions, () => ({ topics: [{ partitions: [result] }] }))
    const [group] = await cluster.run(fetchShareProgress(cluster.client(), 1, ['g'], new Set(['t'])))
    offsets.push(group?.topics[0]?.partitions[0]?.committedOffset)
  }
  assert.deepEqual(offsets, [4, -1])
})

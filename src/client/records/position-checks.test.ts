import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { ReadEpochs } from '../../network/client/read-epochs.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { buildTestBatch } from '../../sim/log-world.ts'
import { startCluster } from '../fixture.test.ts'
import { type CheckedPosition, checkPositions, type PartitionData } from './position-checks.ts'

const delivered: PartitionData = {
  partitionIndex: 0,
  errorCode: ErrorCode.NONE,
  highWatermark: 1,
  lastStableOffset: 1,
  logStartOffset: 0,
  divergingEpoch: { epoch: -1, endOffset: -1 },
  currentLeader: { leaderId: -1, leaderEpoch: -1 },
  snapshotId: { endOffset: -1, epoch: -1 },
  abortedTransactions: null,
  preferredReadReplica: -1,
  records: buildTestBatch(),
}

test('the records after a failed fetch are checked, however soon they follow', async () => {
  const { run, admin, createTopic, deleteTopic } = await startCluster()
  await createTopic('in')
  const view = new ClusterView(admin, ['in'])
  await run(view.refresh())
  await deleteTopic('in')
  await createTopic('in')
  const { clock } = view.client.ports
  const at: CheckedPosition = {
    topic: 'in',
    partition: 0,
    topicId: view.topic('in')?.id ?? null,
    fetchOffset: 0,
    fetchEpoch: 0,
    epochs: new ReadEpochs(),
    batchEpoch: -1,
    watchedUntil: clock.mono(),
  }
  const check = async (data: PartitionData): Promise<PartitionData | undefined> => {
    const parts = new Map([[at, data]])
    await run(checkPositions(view, parts, { version: 12, sentAt: clock.mono(), waitMs: 0, connection: 'fetch' }))
    return parts.get(at)
  }
  assert.equal(await check(delivered), delivered, 'without a gap, the outdated metadata is trusted')
  await check({ ...delivered, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, records: null })
  assert.equal((await check(delivered))?.records, null)
})

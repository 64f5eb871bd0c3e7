// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changeLink, createLink } from '../../../admin/mirrors/links.ts'
import { failover } from '../../../admin/mirrors/switch-over.ts'
import { restoreTopic } from '../../../admin/restore/restore-topic.ts'
import { deleteTopic } from '../../../admin/topic-changes.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { isMirrorKey, linksOf, mirrorOf } from '../../../metadata/mirrors.ts'
import { apis } from '../../../protocol/apis.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, batchOf, createTopic, produceRaw } from '../../../sim/cluster-requests.ts'
import { bootstrapServersOf, startSites } from '../../../sim/scenario/sites.ts'
import { mayHaveLostRecords } from '../../replicas/lost-records.ts'

test('over ZooKeeper, mirror states are hidden and survive a restore and a restart', async () => {
  const properties = { 'transaction.partition.verification.enable': 'false' }
  const { east, west } = await startSites({ east: { properties }, west: { quorum: 'zookeeper' } })
  const admin = west.admin()
  const partition = { topic: 't', partition: 0 }
  const mirrorOneBatch = async () => {
    await produceRaw(east, 1, partition, batchOf('a'))
    await west.until(() => west.bytesOf(1, 't', 0).equals(east.bytesOf(1, 't', 0)), 10_000)
  }
  await createTopic(east, 't', 1)
  // The restore must leave this transaction open.
  const header = { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true, timestamp: east.clock.wall() }
  const topicData = [{ name: 't', partitionData: [{ index: 0, records: buildBatch(header, [{ value: Buffer.from('open') }]) }] }]
  await ask(east, 1, apis.produce, { transactionalId: 'open', acks: -1, timeoutMs: 1000, topicData }, 9)
  assert.equal(east.recordsOf(1, 't', 0).length, 1)
  await west.run(createLink(admin, 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['t'] }))
  await mirrorOneBatch()

  const resources = [
    { resourceType: ResourceType.TOPIC, resourceName: 't', configurationKeys: null },
    ...['', '1'].map((resourceName) => ({ resourceType: ResourceType.BROKER, resourceName, configurationKeys: null })),
  ]
  for (const { errorCode, configs } of (await ask(west, 1, apis.describeConfigs, { resources })).results)
    assert.deepEqual([errorCode, configs.filter((it) => isMirrorKey(it.name))], [0, []])

  await west.run(changeLink(admin, 'pause', 'east'))
  await west.run(deleteTopic(admin, { name: 't', id: west.partition('t', 0)?.topicId ?? '' }))
  await west.clock.advance(1000)
  await west.run(restoreTopic(admin, 't'))
  assert.equal(mirrorOf(west.image(), 't')?.state, 'paused')
  await west.run(changeLink(admin, 'resume', 'east'))
  await mirrorOneBatch()

  await west.run(failover(admin, 'east', {}))
  const stored = () => [linksOf(west.image()), mirrorOf(west.image(), 't'), west.image().nextProducerId]
  const before = stored()
  await west.stop(1)
  await west.startAll()
  assert.deepEqual(stored(), before)
  assert.ok((west.partition('t', 0)?.leaderEpoch ?? 0) >= 1_000_000)
  // A replica that was down during the failover must not take that gap for a recovery of the metadata, and set its records aside.
  assert.equal(mayHaveLostRecords(west.image(), west.partition('t', 0)?.topicId ?? '', 0, 0), false)
  assert.equal((await produceRaw(west, 1, partition, batchOf('b'))).errorCode, 0)
})

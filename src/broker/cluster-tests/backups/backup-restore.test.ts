// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { deleteQueue, planQueueDeletion } from '../../../admin/queues/delete-queue.ts'
import { createBackup } from '../../../admin/backup/create.ts'
import { Repository } from '../../../admin/backup/repository.ts'
import { planBackupRestore } from '../../../admin/backup/restore-plan.ts'
import { runBackupRestore } from '../../../admin/backup/restore.ts'
import { BackupRun } from '../../../admin/backup/run.ts'
import { noSettings } from '../../../admin/backup/settings-format.ts'
import { alterShareOffsets, shareOffsets } from '../../../admin/groups/share-offsets.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { findQueue, Settings } from '../../../admin/queues/queue.ts'
import { deleteTopic } from '../../../admin/topic-changes.ts'
import { commitCopiedOffsets } from '../../../network/client/copied-offsets.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { stampBatch } from '../../../protocol/records/batch-header.ts'
import { endTransactionBatch } from '../../../protocol/records/control-batches.ts'
import { ask, createTopic } from '../../../sim/cluster-requests.ts'
import { clientOf, loadRegistries, registryProperties } from '../../schema-registry/fixture.test.ts'
import { leaderEpoch, offsetOf, start } from './backup-restore-fixture.test.ts'
import { createQueueWithoutTimers } from '../../../client/fixture.test.ts'

function commitMarker(offset: number, producerId: number): Buffer {
  const batch = endTransactionBatch({ producerId, producerEpoch: 0, coordinatorEpoch: 3, committed: true }, 1)
  stampBatch(batch, 0, offset, leaderEpoch)
  return batch
}

for (const quorum of ['kraft', 'zookeeper'] as const)
  test(`over ${quorum}, a restore keeps all offsets, and aborts the listed and the open transactions`, async () => {
    const { world, backUp, restore, read, data, produce, committed } = await start(1, {}, { quorum })
    const transaction = (offset: number, producerId: number) =>
      data(offset, [`p${producerId}`], { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true })
    const batches = [
      data(10, ['deleted', 'a']),
      transaction(12, 1),
      transaction(13, 2),
      transaction(14, 3),
      commitMarker(15, 1),
      commitMarker(16, 2),
    ]
    const logs = [
      { batches, logStartOffset: 11, abortedMarkers: [16] },
      { batches: [], logStartOffset: 50, endOffset: 50 },
      { batches: [data(0, ['a']), data(2 ** 32, ['b'])], endOffset: 2 ** 32 + 9 },
      { batches: [], endOffset: 5 },
    ]
    await backUp([{ logs }], [offsetOf('g', 12), offsetOf('beyond', 99)])
    const { restored, failed, plan } = await restore()
    assert.deepEqual(plan.warnings, [])
    assert.deepEqual([restored, failed], [[{ name: 't', abortedTransactions: 1, skippedGroups: [] }], []])
    assert.deepEqual(await read(), ['11:a', '12:p1'])
    assert.deepEqual([await committed('g'), await committed('beyond')], [12, 19])
    // The seal takes one offset.
    for (const [partition, offset] of [
      [1, 51],
      [2, 2 ** 32 + 10],
      [3, 6],
    ] as const)
      assert.equal((await produce('t', partition)).baseOffset, offset)
    assert.ok(world.image().nextProducerId >= 2 ** 40)
  })

test('a topic gets settings that suit the cluster, and an existing topic is refused', async () => {
  const { world, backUp, restore, read, data } = await start(1, { 'share.coordinator.state.topic.replication.factor': '3' })
  await backUp([{ logs: [{ batches: [] }] }], [offsetOf('workers', 0, true)])
  await assert.rejects(restore(), /share.coordinator.state.topic.replication.factor is 3, but it has 1 live broker\./)
  const configs = { 'min.insync.replicas': '2', 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'vendor.key': 'x' }
  const inherited = { 'retention.ms': '60000', 'cleanup.policy': 'delete' }
  await backUp([{ logs: [{ batches: [data(0, ['a'], { timestamp: world.clock.wall() - 61_000 })] }], configs, inherited }])
  await createTopic(world, 't', 1)
  await assert.rejects(restore(), /These topics exist.*: t\. .*--rename t=NAME/)
  await assert.rejects(restore({ topics: ['other'] }), /has no topic other/)
  await assert.rejects(restore({ renames: new Map([['t', '__share_group_state']]) }), /invalid or reserved/)
  await assert.rejects(
    restore({ renames: new Map([['t', 'u']]), configs: [{ name: 'typo', value: '1' }] }),
    /Unknown topic config name: typo/,
  )
  const { plan } = await restore({ topics: ['t'], renames: new Map([['t', 'u']]) })
  assert.match(plan.topics[0]?.warnings.join('\n') ?? '', /gets 1.*no tiered.*vendor\.key.*keeps retention.ms=60000 as.*from 2 to 1/s)
  assert.match(plan.warnings.join(), /new range of producer ids.*odradek mirror update LINK/)
  assert.deepEqual((await world.run(Settings.of(world.admin(), 'topic', 'u'))).ownKeys, ['min.insync.replicas', 'retention.ms'])
  assert.deepEqual([await read('t'), await read('u')], [[], ['0:a']])
})

test('a cluster with tiering uploads a restored topic to a folder of its own', async () => {
  const tiering = { 'remote.log.storage.system.enable': 'true', 'odradek.remote.storage.url': 'file:///bucket' }
  const { world, backUp, restore, read, data } = await start(1, { ...tiering, 'remote.log.manager.task.interval.ms': '200' })
  const configs = { 'remote.storage.enable': 'true', 'odradek.remote.upload.max.delay.ms': '100', 'odradek.remote.folder': 'old' }
  await backUp([{ logs: [{ batches: [data(0, ['a'])] }], configs }])
  assert.deepEqual((await restore()).failed, [])
  const folder = `t-${world.image().topics.byName('t')?.id}/0/`
  await world.until(() => world.bucket.keys().some((it) => it.includes(folder)), 10_000)
  assert.deepEqual(await read(), ['0:a'])
})

test('a group that reads the topic keeps it read-only, and a finished restore never rewinds a group', async () => {
  const { world, store, backUp, restore, data, produce, committed } = await start()
  const offsets = [offsetOf('busy', 1), offsetOf('reader', 1), offsetOf('workers', 1, true)]
  await backUp([{ logs: [{ batches: [data(0, ['a', 'b'])] }, { batches: [] }] }], offsets)
  await ask(world, 1, apis.findCoordinator, { keyType: 0, coordinatorKeys: ['busy'] })
  await world.clock.advance(1_000)
  const heartbeat = async (groupId: string, topic: string, memberEpoch = 0) => {
    const member = { groupId, memberId: 'm', memberEpoch, rebalanceTimeoutMs: 60_000, subscribedTopicNames: [topic], topicPartitions: [] }
    assert.equal((await ask(world, 1, apis.consumerGroupHeartbeat, member)).errorCode, ErrorCode.NONE)
  }
  await heartbeat('busy', 'other')
  const early = await world.run(planBackupRestore(world.admin(), store))
  await heartbeat('reader', 't')
  assert.match((await world.run(runBackupRestore(world.admin(), store, early))).failed[0]?.message ?? '', /refuse their offsets: reader\./)
  assert.equal((await produce('t')).errorCode, ErrorCode.POLICY_VIOLATION)
  const renamed = { renames: new Map([['t', 'u']]), skipActiveGroups: true }
  await heartbeat('busy', 'u')
  assert.deepEqual((await restore(renamed)).restored[0]?.skippedGroups, ['busy'])
  await heartbeat('reader', 't', -1)
  assert.deepEqual((await restore()).failed, [])
  assert.deepEqual([await committed('busy'), await committed('reader')], [1, 1])
  assert.deepEqual((await world.run(shareOffsets(world.admin(), 'workers'))).map((it) => `${it.topic}:${it.offset}`).sort(), ['t:1', 'u:1'])

  await world.run(commitCopiedOffsets(world.admin(), null, [offsetOf('reader', 2)], {}))
  const { plan, restored, failed } = await restore()
  assert.deepEqual([plan.topics[0]?.state, restored, failed, await committed('reader')], ['restored', [], [], 2])
})

test('a restored queue has its rate limit', async () => {
  const { world, store, restore } = await start(1, { 'transaction.state.log.min.isr': '1', 'share.coordinator.state.topic.min.isr': '1' })
  const [admin, rateLimit] = [world.admin(), { max: 1_000, perMs: 86_400_000 }]
  await world.run(createQueueWithoutTimers(admin, { name: 'jobs', partitions: 1, rateLimit }))
  await world.run(createBackup(admin, store, {}))
  await world.run(deleteQueue(admin, await world.run(planQueueDeletion(admin, 'jobs'))))
  assert.deepEqual((await restore({ topics: ['jobs'] })).failed, [])
  assert.deepEqual((await world.run(describeQueue(admin, 'jobs'))).rateLimit, rateLimit)
})

test('a cluster restores its own deleted queue, and a live topic whose open transaction then commits', async () => {
  const { world, store, restore, read, produce } = await start(1, {
    'transaction.state.log.min.isr': '1',
    'share.coordinator.state.topic.min.isr': '1',
  })
  const admin = world.admin()
  await world.run(createQueue(admin, { name: 'jobs', partitions: 1, keepFinishedMs: 0 }))
  for (let jobs = 0; jobs < 2; jobs += 1) await produce('jobs')
  await world.run(alterShareOffsets(admin, 'jobs', [{ topic: 'jobs', partition: 0, newOffset: 1 }]))
  await createTopic(world, 't', 1)
  const transactionalId = 'app'
  await ask(world, 1, apis.findCoordinator, { keyType: 1, coordinatorKeys: [transactionalId] })
  await world.clock.advance(1_000)
  const { producerId, producerEpoch } = await ask(world, 1, apis.initProducerId, { transactionalId, transactionTimeoutMs: 60_000 })
  const send = async (baseSequence: number) => {
    const batch = buildBatch({ timestamp: world.clock.wall(), producerId, producerEpoch, baseSequence, isTransactional: true }, [
      { value: Buffer.from('v') },
    ])
    const topicData = [{ name: 't', partitionData: [{ index: 0, records: batch }] }]
    const { responses } = await ask(world, 1, apis.produce, { transactionalId, acks: -1, timeoutMs: 1_000, topicData }, 12)
    assert.equal(responses[0]?.partitionResponses[0]?.errorCode, ErrorCode.NONE)
  }
  await send(0)
  await world.run(createBackup(admin, store, {}))
  await world.run(deleteTopic(admin, { name: 'jobs', id: world.image().topics.byName('jobs')?.id ?? '' }))

  const { plan, failed } = await restore({ topics: ['jobs', 't'], exclude: ['dlq.jobs'], renames: new Map([['t', 'u']]) })
  assert.deepEqual(failed, [])
  assert.match(plan.topics.find((it) => it.name === 'jobs')?.warnings.join() ?? '', /deletes finished jobs by their timestamps/)
  assert.doesNotMatch(plan.warnings.join(), /producer ids/)
  assert.ok(world.image().nextProducerId < 2 ** 40, 'the cluster stays in its range of producer ids')
  await send(1)
  assert.equal(
    (await ask(world, 1, apis.endTxn, { transactionalId, producerId, producerEpoch, committed: true })).errorCode,
    ErrorCode.NONE,
  )
  await world.clock.advance(1_000)
  assert.deepEqual([await read('t'), await read('u'), (await read('jobs')).at(-1)], [['0:v', '1:v'], [], '1:new'])
  assert.equal((await world.run(shareOffsets(admin, 'jobs')))[0]?.offset, 1)

  const renames = new Map([
    ['jobs', 'old'],
    ['dlq.jobs', 'dlq.old'],
  ])
  assert.deepEqual((await restore({ topics: ['.*jobs'], renames })).failed, [])
  assert.equal((await world.run(findQueue(admin, 'old'))).deadLetterTopic, 'dlq.old')
  assert.equal((await world.run(shareOffsets(admin, 'old')))[0]?.offset, 1)
})

test('the plan takes the latest cut, and warns of a doubtful choice', async () => {
  const { world, store, backUp, data } = await start()
  const admin = world.admin()
  const plan = (at?: number) => world.run(planBackupRestore(admin, store, { at }))
  const begin = (clusterId: string) =>
    world.run(BackupRun.start(new Repository(store, admin), { clusterId, selection: null, isFull: true }))
  const contents = { copiedBytes: 0, topics: [], groupOffsets: [], settings: noSettings, omissions: [] }
  const slow = await begin('old')
  await backUp([{ logs: [{ batches: [data(0, ['a'])] }] }])
  const { id } = await world.run(slow.finish({ ...contents, cutAt: world.clock.wall() }))
  const { backupId, warnings } = await plan()
  assert.deepEqual([backupId, warnings], [id, []])

  const inAnHour = world.clock.wall() + 3_600_000
  assert.match((await plan(inAnHour)).warnings.join(), /--at is in the future/)
  await world.run((await begin('staging')).finish({ ...contents, cutAt: inAnHour }))
  assert.match((await plan()).warnings.join(), /dated in the future.*other clusters: old\./)
})

test('a damaged object stops a restore, which later continues with its own backup', async () => {
  const { world, bucket, backUp, restore, read, data } = await start()
  const first = await backUp([{ logs: [{ batches: [data(0, ['a']), data(1, ['b']), data(2, ['c'])] }] }])
  const key = first.topics[0]?.partitions[0]?.objects[1]?.key ?? ''
  const intact = bucket.objects.get(key) ?? assert.fail()
  bucket.damage(key, 'removed')
  await assert.rejects(restore(), new RegExp(`${key} of topic t is missing`))
  assert.equal(world.image().topics.byName('t'), undefined)
  bucket.objects.set(key, { ...intact, bytes: Buffer.from(intact.bytes) })
  bucket.damage(key, 'corrupted')
  assert.match((await restore()).failed[0]?.message ?? '', new RegExp(`${key} is damaged`))
  bucket.objects.set(key, intact)

  const second = await backUp([{ logs: [{ batches: [data(0, ['x', 'y', 'z'])] }] }])
  await assert.rejects(restore({ backupId: second.id }), new RegExp(`pass --id ${first.id}`))
  assert.equal((await restore()).plan.backupId, first.id)
  assert.deepEqual(await read(), ['0:a', '1:b', '2:c'])

  bucket.damage(bucket.keys().find((it) => it.endsWith(`${second.id}.manifest`)) ?? '', 'corrupted')
  await assert.rejects(restore({ renames: new Map([['t', 'u']]) }), new RegExp(`${second.id}.manifest is damaged`))
  assert.equal((await restore({ at: first.cutAt })).plan.backupId, first.id)
  await assert.rejects(restore({ at: first.cutAt - 1 }), /has no backup of/)
})

test('a cluster gets the registry, or the schemas that it lacks, unless an id has another meaning', async () => {
  const { world, backUp, restore } = await start(1, registryProperties)
  await loadRegistries(world)
  const { call } = clientOf(world)
  const backUpSchemas = (...versions: (readonly [subject: string, id: number, type: string, fields?: object])[]) => {
    const records = versions.map(([subject, id, type, fields]) => ({
      key: Buffer.from(JSON.stringify({ keytype: 'SCHEMA', subject, version: 1, magic: 1 })),
      value: Buffer.from(JSON.stringify({ subject, version: 1, id, schema: `"${type}"`, ...fields })),
    }))
    const logs = [{ batches: [buildBatch({ leaderEpoch, timestamp: 1 }, records)] }]
    return backUp([{ name: '_schemas', logs, configs: { 'cleanup.policy': 'compact' } }, { logs: [{ batches: [] }] }])
  }
  const restoreAs = (name: string, skipSchemas = false) => restore({ topics: ['t'], renames: new Map([['t', name]]), skipSchemas })
  await backUpSchemas(['a', 5, 'long'])
  assert.deepEqual(
    (await restoreAs('t1')).restored.map((it) => it.name),
    ['_schemas', 't1'],
  )
  const { id: newId } = await call('POST /subjects/b/versions', { schema: '"int"' })
  assert.ok(newId > 5)

  const references = [{ name: 'n', subject: 'z', version: 1 }]
  await backUpSchemas(
    ['a', 5, 'long'],
    ['b', 2, 'float'],
    ['c', 9, 'double', { references }],
    ['d', 3, 'bytes', { deleted: true }],
    ['z', 8, 'string'],
  )
  const { plan } = await restoreAs('t2')
  assert.deepEqual(
    plan.schemas.missing.map((it) => it.subject),
    ['b-restored-2', 'z', 'c', 'd'],
  )
  assert.match(plan.warnings.join(), /lacks these schemas.*z version 1/)
  for (const [id, type] of [
    [2, 'float'],
    [3, 'bytes'],
    [newId, 'int'],
    [9, 'double'],
  ])
    assert.equal((await call(`GET /schemas/ids/${id}`)).schema, `"${type}"`)
  assert.deepEqual(await call('GET /subjects'), ['a', 'b', 'b-restored-2', 'c', 'z'])
  assert.deepEqual((await restoreAs('t2')).plan.schemas.missing, [])

  await backUpSchemas(['e', 5, 'boolean'])
  await assert.rejects(restoreAs('t3'), /other schemas in this cluster: 5 \(e\)/)
  assert.deepEqual((await restoreAs('t3', true)).failed, [])
})

test('a recreated topic is refused, and a backup is good again once the lost one is restored under another name', async () => {
  const { world, store, restore, produce } = await start(1)
  const admin = world.admin()
  const remove = (name: string) => world.run(deleteTopic(admin, { name, id: world.image().topics.byName(name)?.id ?? '' }))
  const backUp = () => world.run(createBackup(admin, store))
  for (const name of ['t', 'other']) await createTopic(world, name, 1)
  await produce('t', 0)
  const lost = await backUp()
  await remove('t')
  await createTopic(world, 't', 1)
  await backUp()
  const renames = new Map([['t', 'old']])
  await assert.rejects(restore({ topics: ['t'], renames }), new RegExp(`created again.*--id ${lost.id} --rename t=old`, 's'))
  for (const name of ['t', 'other']) await remove(name)
  assert.notDeepEqual((await backUp()).worseThan, [])
  await restore({ backupId: lost.id, renames })
  assert.deepEqual((await backUp()).worseThan, [])
})

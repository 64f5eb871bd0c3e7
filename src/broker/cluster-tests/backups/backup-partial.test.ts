// @tier integration
// @needs only-cpu
// @seconds 19
// Backups that leave something out: unreadable partitions, deleted and excluded topics, and erased values.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createBackup, type CreateOptions } from '../../../admin/backup/create.ts'
import { Repository } from '../../../admin/backup/repository.ts'
import { alterShareOffsets } from '../../../admin/groups/share-offsets.ts'
import { alterQuotas } from '../../../admin/quotas.ts'
import { createTopic, deleteTopic } from '../../../admin/topic-changes.ts'
import { NO_UUID } from '../../../base/units.ts'
import { commitCopiedOffsets } from '../../../network/client/copied-offsets.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { internalTopics, OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import type { FetchResponse } from '../../../protocol/messages/fetch.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { produceRaw } from '../../../sim/cluster-requests.ts'
import { start } from './backup-restore-fixture.test.ts'

/** Each topic has one partition. Topic t and the internal topics are on node 1, unless `placed` says otherwise. */
async function setUp(nodes: number, placed: Record<string, number[]> = {}, properties: Record<string, string> = {}) {
  const fixture = await start(nodes, { 'transaction.state.log.min.isr': '1', ...properties })
  const { world, store } = fixture
  const admin = world.admin()
  const topics = { t: [1], ...Object.fromEntries([...internalTopics].map((it) => [it, [1]])), ...placed }
  for (const [name, replicas] of Object.entries(topics))
    await world.run(
      createTopic(admin, { name, assignment: [replicas], configs: [{ name: 'min.insync.replicas', value: String(replicas.length) }] }),
    )
  const backUp = async (options: CreateOptions = {}, client = admin) => {
    const { id } = await world.run(createBackup(client, store, { waitMsMax: 1_000, ...options }), 120_000)
    const manifest = await world.run(new Repository(store, admin).readManifest(id))
    const ends = Object.fromEntries(manifest.topics.map((it) => [it.name, it.partitions[0]?.endOffset]))
    return { ...manifest, ends, offsets: Object.fromEntries(manifest.groupOffsets.map((it) => [it.group, it.offset])) }
  }
  /** Writes the record before `offset`, and moves a consumer group and a share group past it. */
  const consume = async (topic: string, offset: number): Promise<void> => {
    await fixture.produce(topic)
    await world.run(commitCopiedOffsets(admin, null, [{ topic, partition: 0, metadata: '', group: 'plain', offset }], {}))
    await world.run(alterShareOffsets(admin, 'share', [{ topic, partition: 0, newOffset: offset }]))
  }
  /** Writes a record to each topic, and returns the function that commits them. */
  const transact = async (names: readonly string[]) => {
    const key = { transactionalId: 'x' }
    const options = { versionMax: 3, errorCodes: (it: { readonly errorCode: number }) => [it.errorCode] }
    const { producerId, producerEpoch } = await admin.toCoordinator(
      key,
      apis.initProducerId,
      { ...key, transactionTimeoutMs: 600_000 },
      options,
    )
    const added = { v3AndBelowTransactionalId: 'x', v3AndBelowProducerId: producerId, v3AndBelowProducerEpoch: producerEpoch }
    await admin.toCoordinator(
      key,
      apis.addPartitionsToTxn,
      { ...added, v3AndBelowTopics: names.map((name) => ({ name, partitions: [0] })) },
      { versionMax: 3 },
    )
    for (const name of names) {
      const records = fixture.data(0, ['x'], { producerId, producerEpoch, baseSequence: 0, isTransactional: true })
      const body = { ...key, acks: -1, timeoutMs: 5_000, topicData: [{ name, partitionData: [{ index: 0, records }] }] }
      await admin.toBroker(world.leaderOf(name, 0), apis.produce, body, { versionMax: 11 })
    }
    return () => admin.toCoordinator(key, apis.endTxn, { ...key, producerId, producerEpoch, committed: true }, options)
  }
  return { ...fixture, admin, backUp, consume, transact }
}

test('an offline partition keeps its copy, limits its groups, and does not hold up a transaction that spans it', async () => {
  const { world, backUp, consume, transact, restore, read } = await setUp(3, { lost: [3] })
  await consume('lost', 1)
  await backUp()
  await consume('lost', 2)
  const commit = await world.run(transact(['t', 'lost']))
  await world.stop(3)
  await world.run(commit())
  const { ends, offsets, omissions } = await backUp()
  assert.deepEqual([ends, offsets, omissions.length], [{ lost: 1, t: 2 }, { plain: 1, share: 1 }, 1])
  assert.match(omissions.join(), /lost-0 \(copied below offset 1\).*part of any transaction.*has no leader/)
  await restore({ topics: ['lost'], renames: new Map([['lost', 'back']]) })
  assert.deepEqual(await read('back'), ['0:new'])
  world.start(3)
  await world.untilAllServe()
  const later = await backUp()
  assert.deepEqual([later.ends['lost'], later.omissions], [4, []])
})

test('a partition that cannot take its commit marker is an omission', async () => {
  const { world, backUp, transact } = await setUp(3, { thin: [1, 3] })
  const commit = await world.run(transact(['t', 'thin']))
  await world.stop(3)
  await world.run(commit())
  const { ends, omissions } = await backUp()
  assert.deepEqual([ends, omissions.length], [{ t: 2, thin: 1 }, 1])
  assert.match(omissions.join(), /thin-0 .*still waits for its commit markers/)
})

for (const offline of [[OFFSETS_TOPIC], [...internalTopics].filter((it) => it !== OFFSETS_TOPIC)])
  test(`without ${offline.join(' and ')}, only the affected groups keep their previous offsets`, async () => {
    const { world, backUp, consume } = await setUp(3, Object.fromEntries(offline.map((it) => [it, [3]])))
    await consume('t', 1)
    await backUp()
    await consume('t', 2)
    await world.stop(3)
    const { ends, offsets, omissions } = await backUp()
    assert.deepEqual([ends, offsets], [{ t: 2 }, { plain: offline.includes(OFFSETS_TOPIC) ? 1 : 2, share: 1 }])
    assert.deepEqual(
      omissions.map((it) => /unreadable: (\w+)-0/.exec(it)?.[1]),
      offline,
    )
  })

test('a corrupt partition keeps its copy, whether the broker or the run notices', async () => {
  const { world, backUp, produce } = await setUp(1, { bad: [1] })
  await produce('bad')
  const badId = (await backUp()).topics[0]?.topicId
  for (const topic of ['t', 'bad']) await produce(topic)
  for (const isReported of [true, false]) {
    const client = world.admin()
    const send = client.connections.send.bind(client.connections)
    client.connections.send = async (endpoint, api, body, options) => {
      const response = await send(endpoint, api, body, options)
      const bad = api.name === 'Fetch' ? (response as unknown as FetchResponse).responses.find((it) => it.topicId === badId) : undefined
      for (const it of bad?.partitions ?? [])
        Object.assign(
          it,
          isReported ? { errorCode: ErrorCode.KAFKA_STORAGE_ERROR } : { records: Buffer.from(it.records ?? []).fill(1, 66) },
        )
      return response
    }
    const { ends, omissions } = await backUp({}, client)
    assert.deepEqual(ends, { bad: 1, t: 1 })
    assert.match(omissions.join(), isReported ? /Cannot read bad-0/ : /bad-0.*wrong CRC/)
  }
})

test('a copy starts again if the leader reports a diverging epoch', async () => {
  const { world, backUp, produce } = await setUp(1)
  await produce('t')
  const first = await backUp()
  const client = world.admin()
  const send = client.connections.send.bind(client.connections)
  let fetches = 0
  client.connections.send = async (endpoint, api, body, options) => {
    const response = await send(endpoint, api, body, options)
    if (api.name !== 'Fetch' || fetches++ > 0) return response
    for (const it of (response as unknown as FetchResponse).responses.flatMap(({ partitions }) => partitions))
      Object.assign(it, { records: null, divergingEpoch: { epoch: 0, endOffset: 0 } })
    return response
  }
  const { ends, copiedBytes } = await backUp({}, client)
  assert.deepEqual([ends, copiedBytes], [first.ends, first.copiedBytes])
})

test('coordinators that cannot load their state cost only the latest offsets', async () => {
  const { world, backUp, consume } = await setUp(1)
  await consume('t', 1)
  await backUp()
  await consume('t', 2)
  const client = world.admin()
  const send = client.connections.send.bind(client.connections)
  client.connections.send = async (endpoint, api, body, options) => {
    const response = await send(endpoint, api, body, options)
    return ['ListGroups', 'ListTransactions'].includes(api.name)
      ? { ...response, errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }
      : response
  }
  const { ends, offsets, omissions } = await backUp({}, client)
  assert.deepEqual([ends, offsets], [{ t: 2 }, { plain: 1, share: 1 }])
  assert.match(omissions.join(), /__consumer_offsets-0.*__transaction_state-0/)
})

test('steady topic deletion does not prevent a backup', async () => {
  const names = Array.from({ length: 14 }, (_, at) => `old-${at}`)
  const { world, admin, backUp } = await setUp(1, Object.fromEntries(names.map((it) => [it, [1]])))
  const client = world.admin()
  const toBroker = client.toBroker.bind(client)
  client.toBroker = async (id, api, body, options) => {
    if (api.key === apis.listGroups.key) await deleteTopic(admin, { name: names.shift() ?? '', id: NO_UUID })
    return toBroker(id, api, body, options)
  }
  const { topics, omissions } = await backUp({}, client)
  assert.deepEqual([topics.length, omissions], [9, ['These topics are missing, because they were deleted during the cut: old-5.']])
})

test('a broker with stale metadata does not make a live topic count as deleted', async () => {
  const { world, admin, backUp, produce } = await setUp(1)
  const client = world.admin()
  const send = client.connections.send.bind(client.connections)
  let staleResponses = 0
  let hasCut = false
  client.connections.send = async (endpoint, api, body, options) => {
    // Each cut has a record to copy.
    if (api.name === 'ListGroups') {
      const topicData = [{ name: 't', partitionData: [{ index: 0, records: buildBatch({ timestamp: 0 }, [{ key: null, value: null }]) }] }]
      await admin.toBroker(1, apis.produce, { acks: -1, timeoutMs: 5_000, topicData }, { versionMax: 11 })
      hasCut = true
    }
    const response = await send(endpoint, api, body, options)
    const isOfCopier = api.name === 'Metadata' && options?.isMonitored === true
    if (!isOfCopier || !hasCut || staleResponses === 6) return response
    staleResponses += 1
    hasCut = false
    const topics = [{ name: 't', topicId: NO_UUID, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, partitions: [] }]
    return { ...response, topics }
  }
  await produce('t')
  const { ends, omissions } = await backUp({}, client)
  assert.deepEqual([staleResponses, ends, omissions], [6, { t: 8 }, []])
})

test('exclusions keep the settings and the series, and exact names win over patterns', async () => {
  const { world, admin, backUp } = await setUp(1, { 'a.b': [1], 'a-b': [1] })
  await world.run(alterQuotas(admin, { user: 'alice' }, new Map([['consumer_byte_rate', 3_000]])))
  const { ends, excluded, selection, settings, omissions } = await backUp({ exclude: ['a.b', 'gone'] })
  assert.deepEqual([ends, excluded, selection, settings.quotas.length, omissions], [{ 'a-b': 0, t: 0 }, ['a.b'], null, 1, []])
  assert.deepEqual((await backUp({ topics: ['a.b'] })).ends, { 'a.b': 0 })
  assert.deepEqual((await backUp({ topics: ['.*', 'a.b'], exclude: ['a.*'] })).ends, { 'a.b': 0, t: 0 })
})

test('an erased value leaves the next backup of a small partition, which is then continued', async () => {
  const { world, admin, store, backUp, read } = await setUp(1, {}, { 'log.cleaner.backoff.ms': '200' })
  const configs = { 'cleanup.policy': 'compact', 'delete.retention.ms': '500', 'segment.ms': '300', 'min.cleanable.dirty.ratio': '0' }
  await world.run(createTopic(admin, { name: 'c', configs: Object.entries(configs).map(([name, value]) => ({ name, value })) }))
  const put = (key: string, value: Buffer | null) =>
    produceRaw(
      world,
      1,
      { topic: 'c', partition: 0 },
      buildBatch({ timestamp: Math.floor(world.clock.wall()) }, [{ key: Buffer.from(key), value }]),
    )
  const keepsSecret = async (): Promise<boolean> => {
    const objects = (await backUp()).topics[0]?.partitions[0]?.objects ?? []
    return Buffer.concat(await world.run(Promise.all(objects.map((it) => new Repository(store, admin).readObject(it))))).includes('secret')
  }
  await put('a', Buffer.from('secret'))
  await put('a', null)
  assert.equal(await keepsSecret(), true)
  for (let count = 0; (await read('c')).includes('1:null'); count += 1) {
    await world.clock.advance(400)
    await put(`k${count}`, Buffer.from('v'))
  }
  assert.equal(await keepsSecret(), false)
  assert.equal((await backUp()).copiedBytes, 0)
})

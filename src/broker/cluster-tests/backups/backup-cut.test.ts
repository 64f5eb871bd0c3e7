// @tier integration
// @needs only-cpu
// The cut of a backup, against running brokers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAcls } from '../../../admin/acls.ts'
import { type Cut, takeCut } from '../../../admin/backup/cut.ts'
import { describeTopics } from '../../../admin/topics.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { commitCopiedOffsets } from '../../../network/client/copied-offsets.ts'
import { alterShareOffsets } from '../../../admin/groups/share-offsets.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { batchHeaders } from '../../../protocol/records/batch-header.ts'
import { transactionNumberOf } from '../../../protocol/records/control-batches.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import { ask, createTopic, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const partitions = [0, 1, 2]

async function start(nodes = 3, properties: Readonly<Record<string, string>> = {}): Promise<ClusterWorld> {
  const internal = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic']
  const settings = internal.flatMap((it) => [[`${it}.num.partitions`, '1'] as const, [`${it}.replication.factor`, String(nodes)] as const])
  const world = new ClusterWorld(nodes, 1, { ...Object.fromEntries(settings), 'transaction.state.log.min.isr': '1', ...properties })
  await world.startAll()
  await createTopic(world, 't', nodes, {}, partitions.length)
  for (const keyType of [0, 1]) await ask(world, 1, apis.findCoordinator, { keyType, coordinatorKeys: ['any'] })
  await world.clock.advance(1_000)
  return world
}

async function cutOf(client: AdminClient): Promise<Cut> {
  const topics = (await describeTopics(client, ['t'])).map((it) => ({
    name: it.name,
    topicId: it.id,
    partitionCount: it.partitions.length,
  }))
  const cut = await takeCut(client, topics)
  return 'retryReason' in cut ? assert.fail(cut.retryReason) : cut
}

/** Uses transaction version 1. Transaction n writes one record to each partition, and commits the offset n for the group with its id. */
async function startProducer(world: ClusterWorld, transactionalId: string) {
  const client = world.admin()
  const key = { transactionalId }
  const options = { versionMax: 3, errorCodes: (it: { readonly errorCode: number }) => [it.errorCode] }
  const { producerId, producerEpoch } = await client.toCoordinator(
    key,
    apis.initProducerId,
    { ...key, transactionTimeoutMs: 600_000 },
    options,
  )
  const producer = { transactionalId, producerId, producerEpoch }
  let count = 0
  const write = async (): Promise<void> => {
    await client.toCoordinator(key, apis.addOffsetsToTxn, { ...producer, groupId: transactionalId }, options)
    const added = { v3AndBelowTransactionalId: transactionalId, v3AndBelowProducerId: producerId, v3AndBelowProducerEpoch: producerEpoch }
    await client.toCoordinator(key, apis.addPartitionsToTxn, { ...added, v3AndBelowTopics: [{ name: 't', partitions }] }, { versionMax: 3 })
    const records = buildBatch({ ...producer, baseSequence: count, isTransactional: true, timestamp: 1 }, [{ value: null }])
    const send = async (index: number) => {
      const body = { transactionalId, acks: -1, timeoutMs: 5_000, topicData: [{ name: 't', partitionData: [{ index, records }] }] }
      const { responses } = await client.toBroker(world.leaderOf('t', index), apis.produce, body, { versionMax: 11 })
      assert.equal(responses[0]?.partitionResponses[0]?.errorCode, ErrorCode.NONE)
    }
    await Promise.all(partitions.map(send))
    count += 1
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: count, committedMetadata: null }] }]
    await client.toCoordinator(transactionalId, apis.txnOffsetCommit, { ...producer, groupId: transactionalId, topics }, { versionMax: 3 })
  }
  const commit = () => client.toCoordinator(key, apis.endTxn, { ...producer, committed: true }, options)
  return { ...producer, write, commit }
}

async function markersOf(world: ClusterWorld, partition: number) {
  const topics = [{ topic: 't', partitions: [{ partition, fetchOffset: 0, partitionMaxBytes: 1 << 24 }] }]
  const { responses } = await ask(world, world.leaderOf('t', partition), apis.fetch, { maxWaitMs: 0, minBytes: 0, topics }, 12)
  const bytes = responses[0]?.partitions[0]?.records ?? assert.fail('no records')
  return [...batchHeaders(bytes)]
    .filter((it) => it.header.isControl)
    .map((it) => ({ ...it.header, number: transactionNumberOf(bytes, it), timestamp: decodeRecords(bytes, it.at)[0]?.timestamp }))
}

/** A client that runs `step` when a cut reaches a barrier, before it lists the transactions. */
function clientWithBarrierSteps(world: ClusterWorld, step: () => Promise<unknown>): AdminClient {
  const client = world.admin()
  const toBroker = client.toBroker.bind(client)
  let running: Promise<unknown> | null = null
  client.toBroker = async (id, api, body, options) => {
    if (api.key === apis.listTransactions.key) await (running ??= step().finally(() => (running = null)))
    return toBroker(id, api, body, options)
  }
  return client
}

test('a cut keeps one transaction of a producer epoch with its offsets, and drops the next, beside an open one', async () => {
  const world = await start()
  const startedAt = world.clock.wall()
  const [open, busy] = await world.run(Promise.all([startProducer(world, 'open'), startProducer(world, 'busy')]))
  await world.run(open.write())
  const cut = await world.run(cutOf(clientWithBarrierSteps(world, () => busy.write().then(busy.commit))))
  assert.deepEqual(cut.omissions, [])
  assert.deepEqual(cut.groupOffsets, [{ group: 'busy', topic: 't', partition: 0, offset: 1, metadata: '', isShare: false }])
  for (const { partition, endOffset, abortedMarkers } of cut.partitions) {
    assert.deepEqual({ endOffset, abortedMarkers }, { endOffset: 5, abortedMarkers: [4] })
    const markers = await markersOf(world, partition)
    assert.equal(new Set(markers.map((it) => it.number)).size, 2)
    for (const { timestamp, maxTimestamp } of markers) assert.ok(timestamp === maxTimestamp && maxTimestamp >= startedAt)
  }
})

test('a cut has all groups right after their coordinator has died, and no offset beyond the end', async () => {
  const world = await start()
  const client = world.admin()
  await produceRaw(
    world,
    world.leaderOf('t', 0),
    { topic: 't', partition: 0 },
    buildBatch({ timestamp: 1 }, [{ value: null }, { value: null }]),
  )
  const at = { topic: 't', partition: 0, metadata: '' }
  await world.run(
    commitCopiedOffsets(
      client,
      null,
      [
        { ...at, group: 'ahead', offset: 99 },
        { ...at, group: 'plain', offset: 1, metadata: 'm' },
      ],
      {},
    ),
  )
  await world.run(alterShareOffsets(client, 'share', [{ ...at, newOffset: 1 }]))
  world.kill(world.leaderOf(OFFSETS_TOPIC, 0))
  const { groupOffsets, omissions } = await world.run(cutOf(client), 60_000)
  assert.deepEqual(omissions, [])
  assert.deepEqual(groupOffsets, [
    { ...at, group: 'ahead', offset: 2, isShare: false },
    { ...at, group: 'plain', offset: 1, metadata: 'm', isShare: false },
    { ...at, group: 'share', offset: 1, isShare: true },
  ])
})

test('a cut names what its user may not see, and is refused if the selected topics have changed', async () => {
  const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
  const world = await start(1, { 'authorizer.class.name': authorizer, 'allow.everyone.if.no.acl.found': 'true' })
  const client = world.admin()
  const hidden = await world.run(startProducer(world, 'hidden'))
  await world.run(hidden.write())
  assert.deepEqual((await world.run(cutOf(client))).omissions, [])
  const forOthers = { patternType: 'LITERAL', principal: 'User:other', host: '*', operation: 'ALL', permission: 'ALLOW' } as const
  const resources = [
    { resourceType: 'TRANSACTIONAL_ID', resourceName: 'hidden' },
    { resourceType: 'GROUP', resourceName: 'hidden' },
    { resourceType: 'TOPIC', resourceName: OFFSETS_TOPIC },
    { resourceType: 'TOPIC', resourceName: TRANSACTIONS_TOPIC },
  ] as const
  await world.run(
    createAcls(
      client,
      resources.map((it) => ({ ...forOthers, ...it })),
    ),
  )
  await world.clock.advance(500)
  assert.deepEqual(
    (await world.run(cutOf(client))).omissions.map((it) => /because (.*?)\.( |$)/.exec(it.text)?.[1]),
    [
      'the user lacks DESCRIBE on them: hidden',
      'the user lacks DESCRIBE on __consumer_offsets',
      'the user lacks READ on __consumer_offsets',
      'the user lacks DESCRIBE on __transaction_state',
      `no coordinator lists them: ${hidden.producerId}`,
    ],
  )
  assert.deepEqual(await world.run(takeCut(client, [], () => true)), {
    retryReason: 'Topic t was created, deleted or extended during the backup.',
  })
})

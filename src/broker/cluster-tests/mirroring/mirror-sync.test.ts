// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deleteTopic } from '../../../admin/topic-changes.ts'
import { NO_UUID } from '../../../base/units.ts'
import { mirrorOf, type MirrorOperation, type MirrorState } from '../../../metadata/mirrors.ts'
import { alterConfigs } from '../../../network/client/configs.ts'
import type { Acl } from '../../../network/security/acls/acl.ts'
import { ANY } from '../../../network/security/acls/acl-filter.ts'
import { allow, deny } from '../../../network/security/acls/fixture.test.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { alterMirrorRequest } from '../../../protocol/messages/mirrors.ts'
import { mirroredOffsetsField } from '../../../protocol/mirrored-offsets.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import type { Draft, Tagged } from '../../../protocol/schema.ts'
import { ask, batchOf, createTopic, produceRaw } from '../../../sim/cluster-requests.ts'
import type { ClusterWorld } from '../../../sim/cluster-world.ts'
import { bootstrapServersOf, type SiteOptions, startSites } from '../../../sim/scenario/sites.ts'

/** Several rounds of every job. */
const syncMs = 7_000

async function alter(world: ClusterWorld, operation: MirrorOperation, fields: Partial<Draft<typeof alterMirrorRequest>> = {}) {
  const response = await ask(world, 1, apis.alterMirror, { operation, link: 'link', topics: [], ...fields })
  for (const it of [response, ...response.topics]) assert.equal(it.errorCode, ErrorCode.NONE, it.errorMessage ?? '')
}

function addressOf(source: ClusterWorld) {
  return { bootstrapServers: bootstrapServersOf(source), credentials: '' }
}

function link(world: ClusterWorld, source: ClusterWorld, syncsAcls = false) {
  const selection = { topics: ['t.*'], excludedTopics: ['tmp'], groups: ['g.*'], syncsAcls }
  const settings = {
    name: 'link',
    ...addressOf(source),
    sourceClusterId: source.clusterId,
    ...selection,
    bytesPerSecond: 0,
    state: 'active',
  }
  return alter(world, 'create', { settings })
}

/** West mirrors topic t, which has three records. */
async function mirrored(options: SiteOptions = {}, syncsAcls = false) {
  const started = await startSites({ east: options, west: options })
  const { east, west } = started
  await createTopic(east, 't', 1)
  await write(east, 'a', 'b', 'c')
  await link(west, east, syncsAcls)
  await untilEqual(east, west)
  return started
}

async function write(world: ClusterWorld, ...values: string[]) {
  assert.equal((await produceRaw(world, 1, { topic: 't', partition: 0 }, batchOf(...values))).errorCode, ErrorCode.NONE)
}

function untilEqual(east: ClusterWorld, west: ClusterWorld) {
  return west.until(() => west.bytesOf(1, 't', 0).equals(east.bytesOf(1, 't', 0)), syncMs)
}

async function untilState(world: ClusterWorld, state: MirrorState | undefined) {
  await world.until(() => mirrorOf(world.image(), 't')?.state === state, syncMs)
  await world.clock.advance(100)
}

async function commit(world: ClusterWorld, groupId: string, committedOffset: number, tags: Tagged = {}) {
  await ask(world, 1, apis.findCoordinator, { coordinatorKeys: [groupId] })
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset, committedLeaderEpoch: 0, committedMetadata: 'm' }] }]
  return (await ask(world, 1, apis.offsetCommit, { groupId, memberId: '', topics, ...tags }, 9)).topics[0]?.partitions[0]?.errorCode
}

async function committed(world: ClusterWorld, groupId: string) {
  return (await ask(world, 1, apis.offsetFetch, { groups: [{ groupId, topics: null }] }, 9)).groups[0]?.topics[0]?.partitions[0]
}

async function problemsAfterSync(world: ClusterWorld, waitMs = syncMs) {
  await world.clock.advance(waitMs)
  const { links } = await ask(world, 1, apis.describeMirrors, { topics: null })
  return links[0]?.coordinator?.problems.map((it) => `${it.topic} ${it.problem}`)
}

async function beginTransaction(world: ClusterWorld) {
  const transactionalId = 'x'
  await ask(world, 1, apis.findCoordinator, { keyType: 1, coordinatorKeys: [transactionalId] })
  const { producerId, producerEpoch } = await ask(world, 1, apis.initProducerId, { transactionalId, transactionTimeoutMs: 60_000 })
  const header = { producerId, producerEpoch, baseSequence: 0, isTransactional: true, timestamp: world.clock.wall() }
  const topicData = [{ name: 't', partitionData: [{ index: 0, records: buildBatch(header, [{ value: Buffer.from('v') }]) }] }]
  await ask(world, 1, apis.produce, { transactionalId, acks: -1, timeoutMs: 1_000, topicData }, 12)
  return { producerId, commit: () => ask(world, 1, apis.endTxn, { transactionalId, producerId, producerEpoch, committed: true }) }
}

test('topics, partitions and settings follow, and a local topic is left alone', async () => {
  const { east, west } = await mirrored()
  await createTopic(west, 'taken', 1)
  for (const name of ['taken', 'tmp', 'other', 't2']) await createTopic(east, name, 1, { 'cleanup.policy': 'compact' })
  await ask(east, 1, apis.createPartitions, { topics: [{ name: 't', count: 3, assignments: null }], timeoutMs: 1_000, validateOnly: false })
  await east.run(
    alterConfigs(east.admin(), [{ type: 'broker', name: '', changes: [{ name: 'log.retention.ms', operation: 'set', value: '-1' }] }]),
  )
  assert.deepEqual(await problemsAfterSync(west), ['taken topic-exists'])
  const { topics, configs } = west.image()
  assert.deepEqual([...topics.names()], ['t', 'taken', 't2'])
  assert.equal(topics.byName('t')?.partitions.length, 3)
  assert.equal(configs.ofTopic('t').get('retention.ms'), '-1')
  assert.equal(configs.ofTopic('t2').get('cleanup.policy'), 'compact')
  assert.equal(configs.ofTopic('taken').get('cleanup.policy'), undefined)
})

for (const problem of ['source-topic-deleted', 'source-topic-recreated']) {
  test(`${problem} fails the mirror and keeps its records`, async () => {
    const { east, west } = await mirrored()
    await east.run(deleteTopic(east.admin(), { name: 't', id: NO_UUID }))
    if (problem === 'source-topic-recreated') await createTopic(east, 't', 1)
    await untilState(west, 'failed')
    assert.equal(mirrorOf(west.image(), 't')?.problem, problem)
    assert.equal(west.recordsOf(1, 't', 0).length, 3)
  })
}

test('a loop of three clusters, the cluster itself and a dead source are named', async () => {
  const { sites, east, west } = await mirrored()
  const north = sites.add('north')
  await north.startAll()
  await link(north, west)
  await link(east, north)
  assert.deepEqual(await problemsAfterSync(east), ['t loop'])
  assert.equal((await ask(west, 1, apis.inspectMirrorSource, { ...addressOf(west), compare: [] })).problem, 'same-cluster')
  east.kill(1)
  assert.deepEqual(await problemsAfterSync(west), [' source-unreachable'])
  east.start(1)
  assert.deepEqual(await problemsAfterSync(west), [])
})

test('group offsets follow without their epochs, until the switch', async () => {
  const { east, west } = await mirrored()
  for (const group of ['g', 'other']) await commit(east, group, 50)
  assert.deepEqual(await problemsAfterSync(west), [' group-not-selected'])
  const copy = await committed(west, 'g')
  assert.deepEqual([copy?.committedOffset, copy?.committedLeaderEpoch, copy?.metadata], [3, -1, 'm'])
  assert.equal(await committed(west, 'other'), undefined)
  await commit(east, 'g', 1)
  await west.clock.advance(syncMs)
  const late = mirroredOffsetsField.write({ versions: [mirrorOf(west.image(), 't')?.version ?? -1] })
  await alter(west, 'failover')
  await untilState(west, 'stopped')
  await commit(east, 'g', 2)
  assert.equal(await commit(west, 'g', 2, late), ErrorCode.INVALID_UPDATE_VERSION)
  await west.clock.advance(syncMs)
  assert.equal((await committed(west, 'g'))?.committedOffset, 1)
})

test('a promotion waits for an open transaction, can be cancelled, and copies the last offsets', async () => {
  const { east, west } = await mirrored()
  const transaction = await beginTransaction(east)
  await alter(west, 'promote')
  await untilState(east, 'fenced')
  // After a second, the promotion would abort the transaction.
  assert.deepEqual(await problemsAfterSync(west, 300), ['t waiting'])
  await alter(west, 'resume')
  await untilState(east, undefined)
  await write(east, 'd')
  await alter(west, 'promote')
  await untilState(east, 'fenced')
  // The next promotion takes over the fence.
  await alter(west, 'resume')
  await alter(west, 'promote')
  await commit(east, 'g', 5)
  await transaction.commit()
  await untilState(west, 'stopped')
  assert.deepEqual(west.bytesOf(1, 't', 0, 6), east.bytesOf(1, 't', 0))
  assert.equal((await committed(west, 'g'))?.committedOffset, 5)
  await west.clock.advance(syncMs)
  assert.equal(mirrorOf(east.image(), 't')?.state, 'fenced')
})

test('a promotion without a fence waits until writes stop', async () => {
  const { east, west } = await mirrored()
  await alter(west, 'promote', { isSourceStopped: true })
  for (const value of 'defg') {
    await west.clock.advance(2_000)
    await write(east, value)
  }
  await untilState(west, 'stopped')
  assert.deepEqual(west.bytesOf(1, 't', 0, 7), east.bytesOf(1, 't', 0))
})

test('a promotion without a fence waits for records with acks=1 that the source has not committed', async () => {
  const { east, west } = await startSites({ east: { nodes: 3 } })
  await createTopic(east, 't', 3, { 'min.insync.replicas': '3' })
  await link(west, east)
  await untilState(west, 'mirroring')
  const [leader = -1, follower = -1] = east.partition('t', 0)?.replicas ?? []
  await east.stop(follower)
  const written = await produceRaw(east, leader, { topic: 't', partition: 0 }, batchOf('a', 'b'), { acks: 1 })
  assert.equal(written.errorCode, ErrorCode.NONE)
  await alter(west, 'promote', { isSourceStopped: true })
  await west.clock.advance(5 * syncMs)
  assert.equal(mirrorOf(west.image(), 't')?.state, 'promoting')
  east.start(follower)
  await west.until(() => mirrorOf(west.image(), 't')?.state === 'stopped', 5 * syncMs)
  assert.deepEqual(west.bytesOf(1, 't', 0, 2), east.bytesOf(leader, 't', 0))
})

test("a failback finds the divergence and the seal's aborts after a restart, and lowers local offsets", async () => {
  const { east, west } = await mirrored()
  const transaction = await beginTransaction(east)
  await untilEqual(east, west)
  await alter(west, 'failover')
  await untilState(west, 'stopped')
  await write(west, 'new')
  await transaction.commit()
  await write(east, 'diverged')
  await commit(east, 'local', 6)
  await west.stop(1)
  await west.startAll()
  const { topics, errorMessage } = await ask(east, 1, apis.inspectMirrorSource, { ...addressOf(west), compare: ['t'] })
  const { comparison, topicId } = topics[0] ?? assert.fail(errorMessage ?? '')
  const found = comparison.map((it) => [it.divergesAt, it.aborted.map(({ producerId, firstOffset }) => [producerId, firstOffset])])
  assert.deepEqual(found, [[4, [[transaction.producerId, 3]]]])
  await link(east, west)
  await alter(east, 'fence', { link: '', fencedBy: 'failback', topics: [{ name: 't' }] })
  const version = mirrorOf(east.image(), 't')?.version ?? -1
  await alter(east, 'truncate', { topics: [{ name: 't', version, source: { topicId, truncateTo: [4] } }] })
  await untilEqual(east, west)
  assert.equal((await committed(east, 'local'))?.committedOffset, 4)
})

test("a comparison survives the source's retention", async (t) => {
  const { east, west } = await mirrored()
  await alter(west, 'failover')
  await untilState(west, 'stopped')
  await write(west, 'new')
  const hosted = [...(west.node(1).incarnation?.broker?.partitions ?? [])].find((it) => it.topic === 't') ?? assert.fail()
  const { log } = hosted
  const endOffsetForEpoch = log.endOffsetForEpoch.bind(log)
  t.mock.method(log, 'endOffsetForEpoch', (epoch: number) => {
    const end = endOffsetForEpoch(epoch)
    hosted.moveLogStart(log.logEndOffset)
    return end
  })
  const { topics, errorMessage } = await ask(east, 1, apis.inspectMirrorSource, { ...addressOf(west), compare: ['t'] })
  assert.equal(errorMessage, null)
  assert.equal(topics[0]?.comparison[0]?.divergesAt, 0)
})

test('ACLs follow, and a topic that the link may no longer see does not count as deleted', async () => {
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  }
  const { east, west } = await mirrored({ properties }, true)
  const create = (world: ClusterWorld, acl: Acl) =>
    ask(world, 1, apis.createAcls, { creations: [{ ...acl, resourcePatternType: acl.patternType, principal: 'User:*' }] })
  const names = () => [...west.image().security.accessControlEntries()].map((it) => it.resourceName)
  await create(west, allow('READ', 'Topic', 'local'))
  await create(east, allow('ALL', 'Topic', '*'))
  await create(east, allow('WRITE', 'TransactionalId', 'x'))
  assert.deepEqual(await problemsAfterSync(west), [' acl-skipped'])
  assert.deepEqual(names(), ['local', 't'])
  const codes = { resourceTypeFilter: ANY, patternTypeFilter: ANY, operation: ANY, permissionType: ANY }
  await ask(east, 1, apis.deleteAcls, { filters: [{ ...codes, resourceNameFilter: null, principalFilter: null, hostFilter: null }] })
  await west.clock.advance(syncMs)
  assert.deepEqual(names(), ['local'])
  await create(east, deny('ALL', 'Topic', 't'))
  assert.deepEqual(await problemsAfterSync(west), ['t not-authorized'])
  assert.equal(mirrorOf(west.image(), 't')?.state, 'mirroring')
})

test('unchanged offsets do not expire', async () => {
  const { east, west } = await startSites({
    west: { properties: { 'offsets.retention.minutes': '1', 'offsets.retention.check.interval.ms': '1000' } },
  })
  await createTopic(east, 't', 1)
  await commit(east, 'g', 0)
  await link(west, east)
  await west.clock.advance(50_000)
  await alter(west, 'failover')
  await west.clock.advance(30_000)
  assert.equal((await committed(west, 'g'))?.committedOffset, 0)
})

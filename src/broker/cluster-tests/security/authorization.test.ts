// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { NO_UUID, type Uuid } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { errorName } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { type Acl, CLUSTER_NAME } from '../../../network/security/acls/acl.ts'
import { allow, deny } from '../../../network/security/acls/fixture.test.ts'
import { ask, batchOf, createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type LogLine } from '../../../sim/cluster-world.ts'

const authorizer = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }
const topicDenied = 'TOPIC_AUTHORIZATION_FAILED'

async function createAcls(world: ClusterWorld, ...acls: Acl[]): Promise<void> {
  const creations = acls.map((it) => ({ ...it, resourcePatternType: it.patternType, principal: 'User:ANONYMOUS' }))
  const { results } = await ask(world, 1, apis.createAcls, { creations })
  assert.deepEqual(new Set(results.map((it) => errorName(it.errorCode))), new Set(['NONE']))
}

function errorsOf(results: readonly { readonly errorCode: number }[] | undefined): string[] {
  return (results ?? []).map((it) => errorName(it.errorCode))
}

/** The node and its clients are all User:ANONYMOUS, which may do everything that no ACL mentions. */
describe('a client without some rights', () => {
  const properties = {
    ...authorizer,
    'allow.everyone.if.no.acl.found': 'true',
    'offsets.topic.num.partitions': '1',
    'offsets.topic.replication.factor': '1',
  }
  const world = new ClusterWorld(1, 39, properties)
  const ids = new Map<string, Uuid>()
  const idOf = (name: string): Uuid => ids.get(name) ?? NO_UUID

  before(async () => {
    await world.startAll()
    for (const name of ['open', 'secret', 'revoked']) ids.set(name, await createTopic(world, name, 1))
    await ask(world, 1, apis.findCoordinator, { keyType: 0, coordinatorKeys: ['g'] })
    await world.clock.advance(1_000)
    const partitions = [{ partitionIndex: 0, committedOffset: 5, committedMetadata: null }]
    const topics = ['open', 'secret'].map((name) => ({ name, partitions }))
    await ask(world, 1, apis.offsetCommit, { groupId: 'g', topics }, 9)
    await createAcls(
      world,
      deny('ALL', 'Topic', 'secret*'),
      allow('DESCRIBE', 'Topic', 'visible*'),
      deny('ALL', 'Group', 'secret'),
      deny('ALL', 'TransactionalId', 'secret'),
    )
  })

  const produce = async (topic: string, records: Buffer, transactionalId: string | null = null): Promise<string[]> => {
    const topicData = ['open', topic].map((name) => ({ topicId: idOf(name), partitionData: [{ index: 0, records }] }))
    const { responses } = await ask(world, 1, apis.produce, { transactionalId, acks: -1, timeoutMs: 1_000, topicData })
    return responses.flatMap((it) => errorsOf(it.partitionResponses))
  }

  test('Produce appends only to the topics that it may write', async () => {
    assert.deepEqual(await produce('secret', batchOf('a')), ['NONE', topicDenied])
    assert.equal(world.recordsOf(1, 'secret', 0).length, 0)
  })

  test('a DENY for a range applies to Produce and to a forwarded request', async () => {
    ids.set('ranged', await createTopic(world, 'ranged', 1))
    const inRange = { host: '127.0.0.0/8' }
    await createAcls(world, allow('ALL', 'Topic', 'ranged', inRange))
    assert.deepEqual(await produce('ranged', batchOf('a')), ['NONE', 'NONE'])
    await createAcls(world, deny('ALL', 'Topic', 'ranged', inRange))
    assert.deepEqual(await produce('ranged', batchOf('a')), ['NONE', topicDenied])
    const topics = [{ name: 'ranged', count: 2, assignments: null }]
    const { results } = await ask(world, 1, apis.createPartitions, { topics, timeoutMs: 1_000, validateOnly: false })
    assert.deepEqual(errorsOf(results), [topicDenied])
  })

  test('SEC-3: a transactional batch needs WRITE on the transactional id of its request', async () => {
    const header = { timestamp: 1, producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true }
    const batch = buildBatch(header, [{ value: Buffer.from('a') }])
    const denied = 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'
    for (const id of [null, 'secret']) assert.deepEqual(await produce('revoked', batch, id), [denied, denied])
  })

  test('a fetch session reports a revoked right at once, and returns no more records', async () => {
    const topics = [{ topicId: idOf('revoked'), partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }] }]
    const fetch = (sessionId: number, sessionEpoch: number) =>
      ask(world, 1, apis.fetch, { maxWaitMs: 0, minBytes: 1, sessionId, sessionEpoch, topics: sessionEpoch === 0 ? topics : [] })
    const { sessionId } = await fetch(0, 0)
    assert.deepEqual((await fetch(sessionId, 1)).responses, [])
    await createAcls(world, allow('WRITE', 'Topic', 'revoked'))
    assert.deepEqual(errorsOf((await fetch(sessionId, 2)).responses[0]?.partitions), [topicDenied])
    assert.deepEqual(await produce('revoked', batchOf('a')), ['NONE', 'NONE'])
    const partition = (await fetch(sessionId, 3)).responses[0]?.partitions[0]
    assert.deepEqual([errorName(partition?.errorCode ?? 0), partition?.records?.length, partition?.highWatermark], [topicDenied, 0, -1])
  })

  test('Metadata and DescribeTopicPartitions hide whether a topic exists', async () => {
    const names = ['secret', 'secret-missing']
    const named = await ask(world, 1, apis.metadata, { topics: names.map((name) => ({ name })) })
    const described = await ask(world, 1, apis.describeTopicPartitions, { topics: names.map((name) => ({ name })) })
    for (const { topics } of [named, described])
      assert.deepEqual(
        topics.map((it) => [errorName(it.errorCode), it.topicId, it.partitions]),
        names.map(() => [topicDenied, NO_UUID, []]),
      )
    const byId = await ask(world, 1, apis.metadata, { topics: [{ name: null, topicId: idOf('secret') }] })
    assert.deepEqual([errorsOf(byId.topics), byId.topics[0]?.name], [[topicDenied], null])
    const lists = [await ask(world, 1, apis.metadata, { topics: null }), await ask(world, 1, apis.describeTopicPartitions, { topics: [] })]
    for (const { topics } of lists) assert.deepEqual(new Set(topics.map((it) => it.name)), new Set([OFFSETS_TOPIC, 'open', 'revoked']))
  })

  test('FindCoordinator and OffsetFetch check each group and topic', async () => {
    const groups = await ask(world, 1, apis.findCoordinator, { keyType: 0, coordinatorKeys: ['g', 'secret'] })
    assert.deepEqual(errorsOf(groups.coordinators), ['NONE', 'GROUP_AUTHORIZATION_FAILED'])
    const transactions = await ask(world, 1, apis.findCoordinator, { keyType: 1, coordinatorKeys: ['secret'] })
    assert.deepEqual(errorsOf(transactions.coordinators), ['TRANSACTIONAL_ID_AUTHORIZATION_FAILED'])
    const all = await ask(world, 1, apis.offsetFetch, { groups: ['g', 'secret'].map((groupId) => ({ groupId, topics: null })) }, 9)
    assert.deepEqual(errorsOf(all.groups), ['NONE', 'GROUP_AUTHORIZATION_FAILED'])
    assert.deepEqual(
      all.groups[0]?.topics.map((it) => it.name),
      ['open'],
    )
    const named = await ask(world, 1, apis.offsetFetch, { groupId: 'g', topics: [{ name: 'secret', partitionIndexes: [0] }] }, 7)
    assert.deepEqual([errorsOf(named.topics[0]?.partitions), named.topics[0]?.partitions[0]?.committedOffset], [[topicDenied], -1])
  })

  test('a regex matches only the topics that the member may describe, and follows changes of the ACLs', async () => {
    ids.set('other', await createTopic(world, 'other', 1))
    const member = { groupId: 'regex', memberId: 'm', topicPartitions: [] }
    const join = { ...member, memberEpoch: 0, rebalanceTimeoutMs: 10_000, subscribedTopicRegex: 'o.*|secret' }
    const joined = await ask(world, 1, apis.consumerGroupHeartbeat, join)
    const topicsOf = ({ assignment }: typeof joined) => new Set(assignment?.topicPartitions.map((it) => it.topicId))
    assert.deepEqual(topicsOf(joined), new Set([idOf('open'), idOf('other')]))
    await createAcls(world, deny('DESCRIBE', 'Topic', 'other'))
    await world.clock.advance(2_000)
    const later = await ask(world, 1, apis.consumerGroupHeartbeat, { ...member, memberEpoch: joined.memberEpoch, topicPartitions: null })
    assert.deepEqual(topicsOf(later), new Set([idOf('open')]))
  })

  test('CreateTopics hides the configs, and automatic creation needs CREATE', async () => {
    await createAcls(
      world,
      allow('CREATE', 'Topic', 'created'),
      allow('ALL', 'Cluster', CLUSTER_NAME),
      deny('CREATE', 'Cluster', CLUSTER_NAME),
    )
    const topics = ['created', 'visible'].map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }))
    const created = await ask(world, 1, apis.createTopics, { topics })
    assert.deepEqual(errorsOf(created.topics), ['NONE', topicDenied])
    assert.deepEqual([errorName(created.topics[0]?.topicConfigErrorCode ?? 0), created.topics[0]?.configs], [topicDenied, []])
    const metadata = await ask(world, 1, apis.metadata, { topics: [{ name: 'auto' }, { name: 'visible' }], allowAutoTopicCreation: true })
    assert.deepEqual(errorsOf(metadata.topics), ['NONE', topicDenied])
    assert.equal(world.image().topics.byName('visible'), undefined)
  })

  test('the ACLs apply to the first request after a restart', async () => {
    await world.stop(1)
    world.start(1)
    await world.clock.advance(1)
    assert.deepEqual(errorsOf((await ask(world, 1, apis.metadata, { topics: [{ name: 'secret' }] })).topics), [topicDenied])
  })
})

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`${quorum}: nodes that are super users start and fail over`, async () => {
    const world = new ClusterWorld(3, 39, { ...authorizer, 'super.users': 'User:admin; User:ANONYMOUS' }, { quorum })
    await world.startAll()
    await createAcls(world, deny('ALL', 'Cluster', CLUSTER_NAME))
    const first = world.activeController() ?? 1
    world.kill(first)
    await world.until(() => ![null, first].includes(world.activeController()), 10_000)
    world.start(first)
    await world.untilAllServe()
    await createTopic(world, 't', 3)
  })

  test(`${quorum}: nodes that are denied name the remedy, without flooding the log`, async () => {
    const lines: LogLine[] = []
    const onLine = (line: LogLine): void => {
      if (line.level !== 'debug') lines.push(line)
    }
    const world = new ClusterWorld(3, 39, { ...authorizer, 'super.users': 'User:admin' }, { quorum, onLine })
    const nodes = [1, 2, 3].map((id) => world.start(id))
    await world.clock.advance(12_000)
    for (const [at, { failure }] of nodes.entries()) {
      const own = lines.filter((it) => it.node === at + 1)
      assert.equal(failure, null)
      assert.ok(own.some((it) => it.level === 'warn' && it.message.includes("Add this node's principal to super.users")))
      assert.ok(own.length < 60, own.map((it) => it.message).join('\n'))
    }
  })
}

test('ZooKeeper mode accepts AclAuthorizer, with nodes that have their rights from ACLs or the default', async () => {
  const properties = { 'authorizer.class.name': 'kafka.security.authorizer.AclAuthorizer', 'allow.everyone.if.no.acl.found': 'true' }
  const world = new ClusterWorld(3, 39, properties, { quorum: 'zookeeper' })
  await world.startAll()
  await createAcls(world, deny('ALL', 'Topic', 'secret'))
  await world.clock.advance(500)
  for (const id of [1, 2, 3]) {
    assert.deepEqual(errorsOf((await ask(world, id, apis.metadata, { topics: [{ name: 'secret' }] })).topics), [topicDenied])
    const resources = ['secret', 'missing'].map((resourceName) => ({ resourceType: 2, resourceName, configurationKeys: null }))
    const peer = world.controllerPeer(id)
    const { results } = await world.run(peer.request(apis.describeConfigs, 4, { resources }, { timeoutMs: 1_000 }))
    assert.deepEqual(errorsOf(results), ['UNKNOWN_TOPIC_OR_PARTITION', topicDenied])
    peer.close()
  }
})

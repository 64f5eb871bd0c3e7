// @tier integration
// @needs only-cpu
// @seconds 1
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { running, topology } from '../../../coordinators/groups/streams/fixture.test.ts'
import { apis } from '../../../protocol/apis.ts'
import { errorName } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { type Acl, CLUSTER_NAME } from '../../../network/security/acls/acl.ts'
import { allow, deny } from '../../../network/security/acls/fixture.test.ts'
import { ask, createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const oneNode = { 'offsets.topic.num.partitions': '1', 'offsets.topic.replication.factor': '1' }

function join(world: ClusterWorld, groupId: string, source = 'orders') {
  const subtopologies = topology.subtopologies.map((it) => ({
    ...it,
    sourceTopics: [source],
    stateChangelogTopics: it.stateChangelogTopics.map((each) => ({ ...each, name: `${groupId}-changelog` })),
  }))
  const request = { groupId, memberId: 'm', memberEpoch: 0, endpointInformationEpoch: 0, rebalanceTimeoutMs: 10_000, ...running([]) }
  return ask(world, 1, apis.streamsGroupHeartbeat, { ...request, topology: { epoch: 0, subtopologies } })
}

async function describeGroups(world: ClusterWorld, ...groupIds: string[]): Promise<string[]> {
  const { groups } = await ask(world, 1, apis.streamsGroupDescribe, { groupIds, includeAuthorizedOperations: true })
  return groups.map((it) => `${it.groupId} ${errorName(it.errorCode)} ${it.groupState}`.trim())
}

/** The node and its clients are all User:ANONYMOUS, which may do everything that no ACL mentions. */
describe('streams groups on a broker', () => {
  const world = new ClusterWorld(1, 42, {
    ...oneNode,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  })
  const createAcls = (...acls: Acl[]) =>
    ask(world, 1, apis.createAcls, {
      creations: acls.map((it) => ({ ...it, resourcePatternType: it.patternType, principal: 'User:ANONYMOUS' })),
    })

  before(async () => {
    await world.startAll()
    for (const name of ['orders', 'secret']) await createTopic(world, name, 1)
    await ask(world, 1, apis.findCoordinator, { keyType: 0, coordinatorKeys: ['app'] })
    await world.clock.advance(1_000)
  })

  test("a member gets its tasks once the broker has created the internal topics, with the group's settings", async () => {
    const configs = [{ name: 'streams.heartbeat.interval.ms', configOperation: 0, value: '7000' }]
    await ask(world, 1, apis.incrementalAlterConfigs, {
      resources: [{ resourceType: 32, resourceName: 'app', configs }],
      validateOnly: false,
    })
    await world.clock.advance(1_000)
    const { memberEpoch, heartbeatIntervalMs } = await join(world, 'app')
    assert.equal(heartbeatIntervalMs, 7_000)
    assert.deepEqual(await describeGroups(world, 'app'), ['app NONE NotReady'])
    await world.clock.advance(5_000)
    const next = await ask(world, 1, apis.streamsGroupHeartbeat, {
      groupId: 'app',
      memberId: 'm',
      memberEpoch,
      endpointInformationEpoch: 0,
    })
    assert.deepEqual([next.activeTasks, next.status], [running([0]).activeTasks, []])
    assert.deepEqual(await describeGroups(world, 'app', 'none', ''), ['app NONE Stable', 'none GROUP_ID_NOT_FOUND', 'INVALID_GROUP_ID'])
  })

  test("a topology may not use Kafka's internal topics", async () => {
    assert.equal(errorName((await join(world, 'internal', OFFSETS_TOPIC)).errorCode), 'STREAMS_INVALID_TOPOLOGY')
  })

  test('both APIs need rights on the group and on the topics of its topology', async () => {
    assert.equal(errorName((await join(world, 'reader', 'secret')).errorCode), 'NONE')
    await createAcls(deny('ALL', 'Topic', 'secret'), deny('ALL', 'Group', 'secret'))
    assert.equal(errorName((await join(world, 'secret')).errorCode), 'GROUP_AUTHORIZATION_FAILED')
    assert.equal(errorName((await join(world, 'other', 'secret')).errorCode), 'TOPIC_AUTHORIZATION_FAILED')
    assert.deepEqual(await describeGroups(world, 'reader', 'other', 'secret'), [
      'secret GROUP_AUTHORIZATION_FAILED',
      'reader TOPIC_AUTHORIZATION_FAILED',
      'other GROUP_ID_NOT_FOUND',
    ])
  })

  test('an internal topic is not created for a member without CREATE', async () => {
    await createAcls(allow('ALL', 'Cluster', CLUSTER_NAME), deny('CREATE', 'Cluster', CLUSTER_NAME), allow('DESCRIBE', 'Topic', 'weak*'))
    const { status } = await join(world, 'weak')
    assert.match(status?.at(-1)?.statusDetail ?? '', /Unauthorized to CREATE on topics weak-changelog\.$/)
    await world.clock.advance(1_000)
    const { topics } = await ask(world, 1, apis.metadata, { topics: [{ name: 'weak-changelog' }], allowAutoTopicCreation: false })
    assert.equal(errorName(topics[0]?.errorCode ?? 0), 'UNKNOWN_TOPIC_OR_PARTITION')
  })
})

test('both APIs are refused if the streams protocol is disabled', async () => {
  const world = new ClusterWorld(1, 43, { ...oneNode, 'group.coordinator.rebalance.protocols': 'classic,consumer' })
  await world.startAll()
  assert.equal(errorName((await join(world, 'app')).errorCode), 'UNSUPPORTED_VERSION')
  assert.deepEqual(await describeGroups(world, 'app'), ['app UNSUPPORTED_VERSION'])
})

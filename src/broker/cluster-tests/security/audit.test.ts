// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { readAuditTrail } from '../../../admin/audit-trail.ts'
import { NO_UUID } from '../../../base/units.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { allow, deny } from '../../../network/security/acls/fixture.test.ts'
import { apiChanges } from '../../../network/server/audit/api-changes.ts'
import { commitsPerPartitionMax, resetWindowMs } from '../../../network/server/audit/joined-resets.ts'
import { refusalsPerIntervalMax } from '../../../network/server/audit/refusal-limiter.ts'
import { auditedCommitsPerSeries } from '../../../network/server/audit/routine-requests.ts'
import { unauditedApis } from '../../../network/server/audit/unaudited-apis.ts'
import { type Api, apiNames, apis } from '../../../protocol/apis.ts'
import { browserAddressTag } from '../../../protocol/browser-address.ts'
import { purgeReplicasField } from '../../../protocol/deleted-topics.ts'
import type { Draft, Schema } from '../../../protocol/schema.ts'
import { ask, createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type LogLine } from '../../../sim/cluster-world.ts'
import { avro, startRegistry } from '../../schema-registry/fixture.test.ts'

test('every API is either audited or has a reason not to be', () => {
  assert.deepEqual([...Object.keys(apiChanges), ...Object.values(unauditedApis).flat()].sort(), apiNames.toSorted())
})

describe('the audit trail of a cluster', () => {
  const lines: LogLine[] = []
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
    'auto.create.topics.enable': 'true',
    'offsets.topic.num.partitions': '1',
    'offsets.topic.replication.factor': '1',
  }
  const world = new ClusterWorld(1, 1, properties, {
    onLine: (line) => {
      if (line.event.startsWith('audit')) lines.push(line)
    },
  })
  const timeoutMs = 5_000

  /** The lines since the last call, without the actor. */
  const take = (): string[] =>
    lines.splice(0).map((it) => it.message.replace(/ by "User:ANONYMOUS" from [\d.]+ with client id "[^"]*"/, ''))
  async function linesOf<Req extends Schema>(api: Api<Req>, body: Draft<Req>, version?: number): Promise<string[]> {
    await ask(world, 1, api, body, version)
    return take()
  }
  const commitOf = (groupId: string, committedOffset = 5) => ({
    groupId,
    topics: [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: null }] }],
  })
  const aclsOf = (...acls: ReturnType<typeof allow>[]) => ({
    creations: acls.map((it) => ({ ...it, resourcePatternType: it.patternType, principal: 'User:ANONYMOUS' })),
  })

  before(async () => {
    await world.startAll()
    await ask(world, 1, apis.findCoordinator, { keyType: 0, coordinatorKeys: ['g'] })
    await world.clock.advance(1_000)
    assert.deepEqual(take(), [], "a start and a coordinator's topic are no changes")
    await createTopic(world, 't', 1)
    take()
  })

  test('a change of topics has one line, and a validation has none', async () => {
    const topics = ['a', 't'].map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }))
    assert.deepEqual(await linesOf(apis.createTopics, { topics, timeoutMs, validateOnly: true }), [])
    assert.deepEqual(await linesOf(apis.createTopics, { topics, timeoutMs }), [
      'CreateTopics: OK: topic a: partitions 1, replication factor 1',
      'CreateTopics: TOPIC_ALREADY_EXISTS: topic t: partitions 1, replication factor 1',
    ])
    assert.deepEqual(await linesOf(apis.metadata, { topics: [{ name: 'auto' }], allowAutoTopicCreation: true }), [
      'CreateTopics: OK: topic auto',
    ])
    const grown = { topics: [{ name: 'a', count: 3, assignments: null }], timeoutMs, validateOnly: false }
    assert.deepEqual(await linesOf(apis.createPartitions, grown), ['CreatePartitions: OK: topic a: partitions 3'])
    const partitions = [0, 9].map((partitionIndex) => ({ partitionIndex, offset: 0 }))
    assert.deepEqual(await linesOf(apis.deleteRecords, { topics: [{ name: 't', partitions }], timeoutMs }), [
      'DeleteRecords: OK: topic t: partition 0 before offset 0',
      'DeleteRecords: UNKNOWN_TOPIC_OR_PARTITION: topic t: partition 9 before offset 0',
    ])
    const moved = { topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [1] }] }] }
    assert.deepEqual(await linesOf(apis.alterPartitionReassignments, moved), ['AlterPartitionReassignments: OK: topic t: partition 0 to 1'])
    assert.deepEqual(await linesOf(apis.deleteTopics, { topicNames: ['auto'], timeoutMs }, 5), ['DeleteTopics: OK: topic auto'])
    const topicId = await createTopic(world, 'by-id', 1)
    take()
    assert.deepEqual(await linesOf(apis.deleteTopics, { topics: [{ topicId }], timeoutMs }), ['DeleteTopics: OK: topic by-id'])
  })

  test('the broker logs the settings that it refuses and the controller the others, without secrets', async () => {
    const set = (name: string, value: string) => [{ name, value, configOperation: 0 }]
    const resources = [
      { resourceType: 2, resourceName: 't', configs: set('retention.ms', '60000') },
      { resourceType: 2, resourceName: 'a', configs: set('plugin.token', 'secret') },
      { resourceType: 4, resourceName: '7', configs: set('ssl.key.password', 'secret') },
    ]
    assert.deepEqual(await linesOf(apis.incrementalAlterConfigs, { resources, validateOnly: false }), [
      'IncrementalAlterConfigs: OK: topic t: set retention.ms="60000"',
      'IncrementalAlterConfigs: INVALID_CONFIG: topic a: set plugin.token=[hidden]',
      'IncrementalAlterConfigs: INVALID_REQUEST: broker 7: set ssl.key.password=[hidden]',
    ])
  })

  test('users, quotas and ACLs', async () => {
    const upsertions = [{ name: 'carol', mechanism: 1, iterations: 4096, salt: Buffer.from('salt'), saltedPassword: Buffer.alloc(32, 'p') }]
    assert.deepEqual(await linesOf(apis.alterUserScramCredentials, { deletions: [], upsertions }), [
      'AlterUserScramCredentials: OK: user "carol": set SCRAM-SHA-256',
    ])
    const entries = [
      { entity: [{ entityType: 'user', entityName: 'carol' }], ops: [{ key: 'producer_byte_rate', value: 9, remove: false }] },
    ]
    assert.deepEqual(await linesOf(apis.alterClientQuotas, { entries, validateOnly: false }), [
      'AlterClientQuotas: OK: quota of user "carol": set producer_byte_rate=9',
    ])
    const acl = 'ACL ALLOW "User:ANONYMOUS" from "*" READ on Topic:LITERAL:"x"'
    assert.deepEqual(await linesOf(apis.createAcls, aclsOf(allow('READ', 'Topic', 'x'))), [`CreateAcls: OK: ${acl}`])
    const any = { principalFilter: null, hostFilter: null, operation: 1, permissionType: 1 }
    const filters = [{ ...any, resourceTypeFilter: 2, resourceNameFilter: 'x' }]
    assert.deepEqual(await linesOf(apis.deleteAcls, { filters }), [`DeleteAcls: OK: ${acl}`])
  })

  test("resets and deletions of offsets are logged, but not members' commits or a standalone consumer's later ones", async () => {
    assert.deepEqual(await linesOf(apis.offsetCommit, commitOf('g'), 9), ['OffsetCommit: OK: group "g" topic t: partition 0 to offset 5'])
    assert.deepEqual(await linesOf(apis.offsetCommit, { ...commitOf('g'), generationIdOrMemberEpoch: 1, memberId: 'm' }, 9), [])
    const peer = world.peer(1)
    for (let i = 0; i < 10; i += 1) await world.run(peer.request(apis.offsetCommit, 9, commitOf('alone', i), { timeoutMs }))
    peer.close()
    assert.equal(take().length, auditedCommitsPerSeries)
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0 }] }]
    assert.deepEqual(await linesOf(apis.offsetDelete, { groupId: 'g', topics }), ['OffsetDelete: OK: group "g" topic t: partition 0'])
    assert.deepEqual(await linesOf(apis.deleteGroups, { groupsNames: ['alone'] }), ['DeleteGroups: OK: group "alone"'])
  })

  test("a member's first commits are logged if its connection has just found the group empty", async () => {
    const peer = world.peer(1)
    const describeGroup = () => world.run(peer.request(apis.describeGroups, 5, { groups: ['g'] }, { timeoutMs }))
    const commit = (groupId: string) =>
      world.run(peer.request(apis.offsetCommit, 9, { ...commitOf(groupId), generationIdOrMemberEpoch: 1, memberId: 'm' }, { timeoutMs }))
    await describeGroup()
    await commit('other')
    assert.deepEqual(take(), [])
    for (let i = 0; i < 10; i += 1) await commit('g')
    assert.equal(take().length, commitsPerPartitionMax)
    await describeGroup()
    await world.clock.advance(resetWindowMs)
    await commit('g')
    peer.close()
    assert.deepEqual(take(), [])
  })

  test("the broker's and the controller's lines name a browser beside the connection's address", async () => {
    const { ports, options } = world.admin()
    const admin = new AdminClient(ports, { ...options, headerTags: browserAddressTag('2001:db8::7') })
    await world.run(admin.toBroker(1, apis.deleteGroups, { groupsNames: ['none'] }))
    await world.run(admin.toBroker(1, apis.deleteTopics, { topics: [{ name: 'none' }], timeoutMs }))
    admin.close()
    assert.deepEqual(
      lines.splice(0).map((it) => /^(\w+) by "User:ANONYMOUS" from [\d.]+ for browser 2001:db8:0:0:0:0:0:7 with /.exec(it.message)?.[1]),
      ['DeleteGroups', 'DeleteTopics'],
    )
  })

  test("a client's text cannot forge a line or make it long", async () => {
    const logged = await linesOf(apis.deleteGroups, { groupsNames: ['a"\n[2026] INFO \u202e\u2028\u001b', '\u202e'.repeat(10_000)] })
    assert.equal(logged[0], String.raw`DeleteGroups: GROUP_ID_NOT_FOUND: group "a\"\n[2026] INFO \u202E\u2028\u001b"`)
    assert.ok(logged.length === 2 && logged.every((it) => it.length < 2_000))
  })

  test('the console reads the entries of the broker and of the controller', async () => {
    await ask(world, 1, apis.deleteGroups, { groupsNames: ['listed'] })
    await createTopic(world, 'listed', 1)
    take()
    const { entries, missing } = await world.run(readAuditTrail(world.admin(), [1, 9]))
    assert.deepEqual(
      entries
        .slice(0, 2)
        .map((it) => it.object)
        .sort(),
      ['group "listed"', 'topic listed'],
    )
    assert.deepEqual(missing, ['broker 9'])
  })

  test('denials are logged up to a limit, which a successful change passes', async () => {
    await ask(
      world,
      1,
      apis.createAcls,
      aclsOf(deny('ALL', 'Group', 'secret*'), allow('ALL', 'Cluster', 'kafka-cluster'), deny('ALTER', 'Cluster', 'kafka-cluster')),
    )
    take()
    assert.deepEqual(await linesOf(apis.offsetCommit, commitOf('secret'), 9), [
      'OffsetCommit: GROUP_AUTHORIZATION_FAILED: group "secret" topic t: partition 0 to offset 5',
    ])
    assert.deepEqual(await linesOf(apis.alterReplicaLogDirs, { dirs: [], ...purgeReplicasField.write({ topicIds: [NO_UUID] }) }), [
      `AlterReplicaLogDirs: CLUSTER_AUTHORIZATION_FAILED: deleted topic with id ${NO_UUID}: purge`,
    ])
    assert.deepEqual(await linesOf(apis.unregisterBroker, { brokerId: 5 }), ['UnregisterBroker: CLUSTER_AUTHORIZATION_FAILED: broker 5'])
    assert.deepEqual(await world.run(readAuditTrail(world.admin(), [1])), { entries: [], missing: ['the controllers', 'broker 1'] })

    await world.clock.advance(60_000)
    const groupsNames = Array.from({ length: refusalsPerIntervalMax + 50 }, (_, i) => `secret-${i}`)
    const flood = await linesOf(apis.deleteGroups, { groupsNames })
    assert.equal(flood.length, refusalsPerIntervalMax + 1)
    assert.match(flood.at(-1) ?? '', /^More than 100 denied changes/)
    assert.equal((await linesOf(apis.offsetCommit, commitOf('g'), 9)).length, 1)
    await world.clock.advance(60_000)
    assert.equal((await linesOf(apis.offsetCommit, commitOf('g'), 9))[0], '50 denied changes were not logged.')
  })
})

test("the list has a former active controller's entries, and names a controller that is down", async () => {
  const world = new ClusterWorld(3, 1)
  await world.startAll()
  await createTopic(world, 'before', 1)
  const former = world.activeController() ?? assert.fail()
  const other = world.brokerIds.find((it) => it !== former) ?? assert.fail()
  world.freeze(former)
  await world.until(() => ![null, former].includes(world.activeController()), 30_000)
  world.thaw(former)
  await world.clock.advance(10_000)
  const { entries, missing } = await world.run(readAuditTrail(world.admin(), [other]))
  assert.deepEqual(
    [entries.filter((it) => it.result === 'OK').map((it) => [it.object, it.nodeId]), missing],
    [[['topic before', former]], []],
  )
  world.kill(former)
  await world.clock.advance(10_000)
  const expected = world.ensemble === null ? [`controller ${former}`] : []
  assert.deepEqual((await world.run(readAuditTrail(world.admin(), [other]))).missing, expected)
})

test('the schema registry logs changes and refusals, but no lookups or repeated registrations', async () => {
  const lines: string[] = []
  const { call } = await startRegistry(
    1,
    1,
    {},
    {
      onLine: (it) => {
        if (it.event === 'audit') lines.push(it.message)
      },
    },
  )
  for (const path of ['/subjects/s/versions', '/subjects/s/versions', '/subjects/s', '/subjects/none'])
    await call(`POST ${path}`, avro('A'))
  await call('DELETE /subjects/s', undefined, () => false)
  const actor = 'SchemaRegistry by "User:ANONYMOUS" from 127.0.0.1 with client id ""'
  assert.deepEqual(lines, [`${actor}: OK: POST "/subjects/s/versions"`, `${actor}: TOPIC_AUTHORIZATION_FAILED: DELETE "/subjects/s"`])
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID } from '../../../base/units.ts'
import { ClusterImage } from '../../../metadata/image.ts'
import { newRecord } from '../../../metadata/new-record.ts'
import { METADATA_VERSION_LATEST } from '../../../metadata/metadata-version.ts'
import { encodeRecord } from '../../../metadata/record-frame.ts'
import { type Api, type ApiName, apis, type ListenerKind } from '../../../protocol/apis.ts'
import { defaultOf } from '../../../protocol/defaults.ts'
import { emptyEntry } from '../../../protocol/error-response.ts'
import { errorName } from '../../../protocol/errors.ts'
import { entriesOf, layoutOf, type Struct } from '../../../protocol/response-layout.ts'
import { type Fields, versions, within } from '../../../protocol/schema.ts'
import { type Acl, CLUSTER_NAME } from '../../security/acls/acl.ts'
import type { Authorizer, Requester } from '../../security/acls/authorizer.ts'
import { admin, alice, allow, authorizerWith, deny } from '../../security/acls/fixture.test.ts'
import { addTopic, contextOf, roundTrip } from '../../../sim/broker/fake-broker.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import type { RequestContext } from '../handlers.ts'
import { AclLoader } from './acl-loader.ts'
import { authorizedHandlers } from './authorized-handlers.ts'
import { DenialLog } from './denial-log.ts'

const names = Object.keys(apis) as ApiName[]
const image = new ClusterImage()
addTopic(image, 't')
const topicId = image.topics.byName('t')?.id

/** A request in which every list has one entry and every name is `t`. */
function sample(fields: Fields, version: number): Struct {
  return Object.fromEntries(
    Object.entries(fields).map(([name, field]) => {
      const { shape } = field
      if (!within(versions(field.versions), version)) return [name, defaultOf(field)]
      if (shape.kind === 'structs') return [name, [sample(shape.fields, version)]]
      if (shape.kind === 'struct') return [name, sample(shape.fields, version)]
      if (shape.kind === 'array') return [name, [shape.element === 'string' ? 't' : 0]]
      return [name, shape.type === 'string' ? 't' : name === 'topicId' ? topicId : name === 'resourceType' ? 2 : defaultOf(field)]
    }),
  )
}

function errorsIn(value: unknown): string[] {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return []
  return Object.entries(value).flatMap(([name, it]) => (/errorCode$/i.test(name) && it !== 0 ? [errorName(Number(it))] : errorsIn(it)))
}

interface Call {
  readonly version?: number
  readonly kind?: ListenerKind
  readonly requester?: Requester
  readonly changes?: Struct
  /** Fields of the handler's response. */
  readonly returns?: Struct
}

/** Sends a sample request to a handler that only records it. The response is encoded and decoded. */
async function send(name: ApiName, authorizer: Authorizer, call: Call = {}) {
  const api: Api = apis[name]
  const { version = api.versionMax, requester = alice } = call
  const kind = call.kind ?? (api.route === 'forwarded' || !api.listeners.includes('broker') ? 'controller' : 'broker')
  const request = { ...sample(api.request.fields, version), ...call.changes }
  let handled: Struct | null = null
  const handler = (it: Struct): Struct => {
    handled = it
    return { ...emptyEntry(layoutOf(api, version)), ...call.returns }
  }
  const ports = { clock: new ManualClock(), log: { write: () => {} } }
  const handlers = authorizedHandlers({ [name]: handler }, { kind, ports, authorizer, image: () => image })
  const guarded = handlers[name] as unknown as (request: Struct, context: RequestContext) => Promise<Struct>
  const response: Struct = roundTrip(api, version, await guarded(request, { ...contextOf(version), ...requester }))
  return { request, handled: handled as Struct | null, response, errors: [...new Set(errorsIn(response))].join() }
}

function* everyVersion(): Iterable<readonly [ApiName, number]> {
  for (const name of names) for (let version = apis[name].versionMin; version <= apis[name].versionMax; version += 1) yield [name, version]
}

test('SEC-15: every API declares its rights, or the reason why it needs none', () => {
  for (const name of names) {
    const { rules, open }: Api = apis[name]
    assert.notEqual(Object.keys(rules).length > 0, open !== undefined, name)
  }
})

/** The handlers of these APIs check the rights themselves (broker/cluster-tests/security/authorization.test.ts, schema-registry/registry.test.ts). */
const checkedByHandler = new Set([
  'produce',
  'fetch',
  'metadata',
  'offsetFetch',
  'findCoordinator',
  'describeTopicPartitions',
  'callSchemaRegistry',
])
const filteredOnly = new Set(['listGroups', 'listTransactions', 'describeCluster'])

test('SEC-15: without an ACL, no version of any API reaches its handler with a resource', async () => {
  for (const [name, version] of everyVersion()) {
    if (apis[name].open !== undefined || checkedByHandler.has(name) || filteredOnly.has(name)) continue
    const changes = name === 'deleteTopics' && version >= 6 ? { topics: [{ name: 't', topicId: NO_UUID }] } : {}
    const { handled, errors } = await send(name, authorizerWith([]), { version, changes })
    // These versions have no field for the error.
    if (name !== 'describeLogDirs' || version >= 3) assert.match(errors, /^\w+_AUTHORIZATION_FAILED$/, `${name} ${version}`)
    const list = layoutOf(apis[name], version).list?.inRequest
    assert.ok(handled === null || (list !== undefined && entriesOf(handled, list).length === 0), `${name} ${version}`)
  }
})

test("SEC-15: the table's rights let a request pass unchanged, and each unconditional one is necessary", async () => {
  for (const [name, version] of everyVersion()) {
    const rules = Object.values((apis[name] as Api).rules)
    const aclsOf = (create: typeof allow, some = rules): Acl[] =>
      some.map(({ operation, resource }) => create(operation, resource, resource === 'Cluster' ? CLUSTER_NAME : 't'))
    const { request, handled, errors } = await send(name, authorizerWith(aclsOf(allow)), { version })
    assert.deepEqual([handled, errors], [request, ''], `${name} ${version}`)
    for (const rule of rules.filter((it) => it.scope !== 'conditional')) {
      const denied = await send(name, authorizerWith([...aclsOf(allow), ...aclsOf(deny, [rule])]), { version })
      assert.notDeepEqual(denied.handled, request, `${name} ${version} without ${rule.operation} on ${rule.resource}`)
    }
  }
})

test('MoveTransactions lists with CLUSTER_ACTION or ALTER, and changes transactions only with ALTER', async () => {
  const errorsWith = async (operation: 'CLUSTER_ACTION' | 'ALTER'): Promise<readonly string[]> => {
    const authorizer = authorizerWith([allow(operation, 'Cluster', CLUSTER_NAME)])
    const requests = [{ copies: [] }, { copies: [], abort: true }, {}]
    return Promise.all(requests.map(async (changes) => (await send('moveTransactions', authorizer, { changes })).errors))
  }
  assert.deepEqual(await errorsWith('ALTER'), ['', '', ''])
  assert.deepEqual(await errorsWith('CLUSTER_ACTION'), ['', 'CLUSTER_AUTHORIZATION_FAILED', 'CLUSTER_AUTHORIZATION_FAILED'])
})

test('TxnOffsetCommit 6 authorizes a topic id by its name, and never passes on an unknown id', async () => {
  const authorizer = authorizerWith([allow('WRITE', 'TransactionalId', 't'), allow('READ', 'Group', 't')])
  const unknownId = 'BBBBBBBBBBBBBBBBBBBBBA'
  const topics = [topicId, unknownId].map((id) => ({ name: '', topicId: id, partitions: [{ partitionIndex: 0 }] }))
  const { handled, response } = await send('txnOffsetCommit', authorizer, { version: 6, changes: { topics } })
  assert.deepEqual(handled?.['topics'], [])
  assert.deepEqual(
    entriesOf(response, 'topics').map((it) => [it['topicId'], ...errorsIn(it)]),
    [
      [topicId, 'TOPIC_AUTHORIZATION_FAILED'],
      [unknownId, 'UNKNOWN_TOPIC_ID'],
    ],
  )
})

test('SEC-2: a Fetch with a replica id, or to a controller, needs CLUSTER_ACTION', async () => {
  const reader = authorizerWith([allow('ALL', 'Topic', '*')])
  const replica = { replicaId: 2, replicaState: { replicaId: 2, replicaEpoch: 0 } }
  for (let version = apis.fetch.versionMin; version <= apis.fetch.versionMax; version += 1) {
    const { handled, errors } = await send('fetch', reader, { version, changes: replica })
    assert.deepEqual([handled, errors], [null, 'TOPIC_AUTHORIZATION_FAILED'])
    assert.equal((await send('fetch', reader, { version, kind: 'controller' })).handled, null)
  }
  assert.equal((await send('listOffsets', reader, { changes: replica })).handled?.['replicaId'], -1)
})

test('a controller that has not loaded the ACLs serves only super users, and sends the others to the active controller', async () => {
  const authorizer = authorizerWith([], true)
  authorizer.isLoaded = false
  for (const name of ['vote', 'fetch', 'brokerHeartbeat', 'envelope', 'createTopics'] as const) {
    const { handled, errors } = await send(name, authorizer, { kind: 'controller' })
    assert.deepEqual([handled, errors], [null, 'NOT_CONTROLLER'], name)
    assert.notEqual((await send(name, authorizer, { kind: 'controller', requester: admin })).handled, null)
  }
})

test("DeleteTopics reveals a topic's existence or name only with DESCRIBE", async () => {
  const topics = [{ name: 't', topicId: NO_UUID }, { name: 'missing', topicId: NO_UUID }, { name: null, topicId }] // prettier-ignore
  const results = async (...acls: Acl[]) => {
    const { response } = await send('deleteTopics', authorizerWith(acls), { changes: { topics } })
    return entriesOf(response, 'responses').map((it) => `${String(it['name'])} ${errorsIn(it).join()}`)
  }
  const denied = 'TOPIC_AUTHORIZATION_FAILED'
  assert.deepEqual(await results(), [`t ${denied}`, `missing ${denied}`, `null ${denied}`])
  assert.deepEqual(await results(allow('DESCRIBE', 'Topic', '*')), [`t ${denied}`, 'missing UNKNOWN_TOPIC_OR_PARTITION', `t ${denied}`])
})

test('a denied change of quotas or credentials names each entity or user, by which clients match the results', async () => {
  const quotas = await send('alterClientQuotas', authorizerWith([]))
  assert.deepEqual(entriesOf(quotas.response, 'entries')[0]?.['entity'], [{ entityType: 't', entityName: 't' }])
  const changes = { deletions: ['u', 't'].map((name) => ({ name, mechanism: 1 })) }
  const { response } = await send('alterUserScramCredentials', authorizerWith([]), { changes })
  assert.deepEqual(
    entriesOf(response, 'results').map((it) => it['user']),
    ['t', 'u'],
  )
})

test('lists omit the groups and transactional ids that the client may not describe', async () => {
  const authorizer = authorizerWith([allow('READ', 'Group', 'a'), allow('WRITE', 'TransactionalId', 'b')])
  const groups = ['a', 'b'].map((groupId) => ({ groupId, protocolType: '' }))
  const listed = await send('listGroups', authorizer, { returns: { groups } })
  const transactionStates = ['a', 'b'].map((transactionalId) => ({ transactionalId, producerId: 1, transactionState: '' }))
  const transactions = await send('listTransactions', authorizer, { returns: { transactionStates } })
  assert.deepEqual(
    [
      entriesOf(listed.response, 'groups').map((it) => it['groupId']),
      entriesOf(transactions.response, 'transactionStates').map((it) => it['transactionalId']),
    ],
    [['a'], ['b']],
  )
})

test('the loader applies a metadata transaction at its end, and a snapshot replaces all ACLs', () => {
  const at = METADATA_VERSION_LATEST
  const authorizer = authorizerWith([])
  const loader = new AclLoader(authorizer)
  const acl = allow('READ', 'Topic', 't')
  const add = encodeRecord(newRecord('accessControlEntry', at, acl))
  const begin = encodeRecord(newRecord('beginTransaction', at, { name: null }))
  const mayRead = (...values: Buffer[]): boolean => {
    loader.applyEncoded(values)
    return authorizer.allows(alice, 'READ', 'Topic', 't')
  }
  assert.ok(!mayRead(begin, add, encodeRecord(newRecord('abortTransaction', at, { reason: null }))))
  assert.ok(!mayRead(begin, add))
  assert.ok(mayRead(encodeRecord(newRecord('endTransaction', at, {}))))
  assert.ok(!mayRead(encodeRecord(newRecord('removeAccessControlEntry', at, { id: acl.id }))))
  loader.loadSnapshot([[add]])
  assert.ok(mayRead())
  loader.loadSnapshot([])
  assert.ok(!mayRead())
})

test("denials are logged in Kafka's words, once per interval, and at most 20 in an interval", async () => {
  const clock = new ManualClock()
  const lines: string[] = []
  const denials = new DenialLog({ clock, log: { write: (_level, _event, message) => void lines.push(message) } })
  const report = (name: string): void => denials.report(alice, 'Fetch', apis.fetch.rules.topic, name, 'DefaultDeny')
  for (let count = 0; count < 100; count += 1) report('t')
  assert.deepEqual(lines, [
    'Principal = User:alice is Denied operation = READ from host = 10.0.0.1 on resource = Topic:LITERAL:t for request = Fetch based on rule DefaultDeny.',
  ])
  for (let count = 0; count < 100; count += 1) report(`${count}`.padEnd(30_000, 'x'))
  assert.equal(lines.length, 20)
  assert.ok(lines.every((it) => it.length < 600))
  await clock.advance(10_000)
  report('t')
  assert.match(lines[20] ?? '', /81 more denials were not logged/)
})

test("changing loggers needs ALTER_CONFIGS on a broker's listener, and CLUSTER_ACTION on a controller's", async () => {
  const changes = { resources: [{ resourceType: 8, resourceName: '1', configs: [] }] }
  for (const kind of ['broker', 'controller'] as const) {
    for (const operation of ['ALTER_CONFIGS', 'CLUSTER_ACTION', 'DESCRIBE_CONFIGS'] as const) {
      const authorizer = authorizerWith([allow(operation, 'Cluster', CLUSTER_NAME)])
      const { errors } = await send('incrementalAlterConfigs', authorizer, { kind, changes })
      const isAllowed = operation === (kind === 'broker' ? 'ALTER_CONFIGS' : 'CLUSTER_ACTION')
      assert.equal(errors, isAllowed ? '' : 'CLUSTER_AUTHORIZATION_FAILED', `${kind} ${operation}`)
    }
  }
})

test('the APIs of share groups need a right on each topic', async () => {
  const groupOnly = authorizerWith([allow('ALL', 'Group', 't')])
  const denied = 'TOPIC_AUTHORIZATION_FAILED'
  const heartbeat = await send('shareGroupHeartbeat', groupOnly)
  assert.deepEqual([heartbeat.handled, heartbeat.errors], [null, denied])
  for (const name of ['alterShareGroupOffsets', 'deleteShareGroupOffsets'] as const) {
    const { handled, errors } = await send(name, authorizerWith([allow('ALL', 'Group', 't'), allow('DESCRIBE', 'Topic', 't')]))
    assert.deepEqual([handled?.['topics'], errors], [[], denied], name)
  }
  const described = await send('shareGroupDescribe', groupOnly, { returns: sample(apis.shareGroupDescribe.response.fields, 1) })
  assert.deepEqual([entriesOf(described.response, 'groups')[0]?.['members'], described.errors], [[], denied])
})

test('DescribeShareGroupOffsets fails a named topic without DESCRIBE, and omits it from a list of all topics', async () => {
  const groupOnly = authorizerWith([allow('ALL', 'Group', 't')])
  const named = await send('describeShareGroupOffsets', groupOnly, { returns: { groups: [{ groupId: 't', topics: [], errorCode: 0 }] } })
  assert.deepEqual([named.handled?.['groups'], named.errors], [[{ groupId: 't', topics: [] }], 'TOPIC_AUTHORIZATION_FAILED'])
  const { response, errors } = await send('describeShareGroupOffsets', groupOnly, {
    changes: { groups: [{ groupId: 't', topics: null }] },
    returns: sample(apis.describeShareGroupOffsets.response.fields, 1),
  })
  assert.deepEqual([entriesOf(response, 'groups')[0]?.['topics'], errors], [[], ''])
})

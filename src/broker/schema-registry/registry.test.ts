// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evaluateHealth } from '../../admin/health/evaluate.ts'
import { readHealthState } from '../../admin/health/read-state.ts'
import { restoreTopic } from '../../admin/restore/restore-topic.ts'
import { callClusterRegistry } from '../../client/registry/cluster-registry.ts'
import { schemaIdsOf } from '../../metadata/schema-ids.ts'
import { apis } from '../../protocol/apis.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { ask, createTopic, produceRaw } from '../../sim/cluster-requests.ts'
import { avro, send, startRegistry } from './fixture.test.ts'

const required = { schema: '{"type":"record","name":"A","fields":[{"name":"x","type":"int"}]}' }
const referrer = {
  schema: '{"type":"record","name":"B","fields":[{"name":"a","type":"A"}]}',
  references: [{ name: 'A', subject: 'common/a', version: 1 }],
}

test("schemas are registered once, found again, and stored in Confluent's format", async () => {
  const { world, call, codeOf } = await startRegistry()
  assert.deepEqual(await call('GET /subjects'), [])
  assert.equal(world.image().topics.byName('_schemas'), undefined)
  const first = await call('POST /subjects/a/versions', avro('A'))
  assert.deepEqual([first.id, first.version], [1, 1])
  assert.deepEqual(await call('POST /subjects/a/versions', { schema: ` ${avro('A').schema}\n`, references: null }), first)
  assert.deepEqual(await call('POST /subjects/a', avro('A')), first)
  assert.equal((await call('POST /subjects/b/versions', avro('A'))).id, 1)
  assert.equal((await call('POST /subjects/a/versions', avro('A', 'x'))).id, 2)
  assert.equal((await call('GET /subjects/a/versions/latest')).version, 2)
  assert.deepEqual(await call('GET /subjects/:.:a/versions'), [1, 2])
  assert.deepEqual(await call('GET /schemas/ids/1/subjects'), ['a', 'b'])
  assert.deepEqual(await call(`GET /schemas/guids/${first.guid}`), { guid: first.guid, schema: first.schema })
  assert.deepEqual(await call('GET /subjects?offset=1'), ['b'])
  assert.equal((await call('GET /schemas?latestOnly=true')).length, 2)
  const [record] = world.recordsOf(1, '_schemas', 0)
  assert.equal(String(record?.key), '{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}')
  assert.deepEqual(JSON.parse(String(record?.value)), { ...first, deleted: false })

  const errors: [number, string, object?][] = [
    [40401, 'GET /subjects/c/versions'],
    [40401, 'POST /subjects/c', avro('A')],
    [40402, 'GET /subjects/a/versions/3'],
    [40403, 'GET /schemas/ids/9'],
    [40403, 'POST /subjects/a', avro('C')],
    [40408, 'GET /config/a'],
    [40409, 'GET /mode/a'],
    [42201, 'POST /subjects/a/versions', { schema: '{' }],
    [42201, 'POST /subjects/c/versions', referrer],
    [42202, 'GET /subjects/a/versions/0'],
    [42203, 'PUT /config', { compatibility: 'SIDEWAYS' }],
    [42203, 'PUT /config/a', { alias: 'b' }],
    [42204, 'PUT /mode', { mode: 'x' }],
    [42208, 'POST /subjects/:.other:a/versions', avro('A')],
    [42209, 'POST /subjects/c/versions', { schemaType: 'JSON', schema: JSON.stringify({ title: 'x'.repeat(1_100_000) }) }],
    [400, 'GET /subjects/%ff/versions'],
    [400, 'PUT /config'],
    [404, 'GET /exporters'],
    [405, 'PUT /subjects'],
  ]
  for (const [code, line, body] of errors) assert.equal(await codeOf(line, body), code, line)
})

test('the compatibility level selects the versions and directions to check', async () => {
  const { call, codeOf } = await startRegistry(1)
  await call('POST /subjects/a/versions', avro('A'))
  assert.equal(await codeOf('POST /subjects/a/versions', required), 409)
  await call('POST /subjects/a/versions', avro('A', 'x'))
  const verdicts = { NONE: true, BACKWARD: true, BACKWARD_TRANSITIVE: false, FORWARD_TRANSITIVE: true, FULL: true, FULL_TRANSITIVE: false }
  for (const [compatibility, verdict] of Object.entries(verdicts)) {
    assert.deepEqual(await call('PUT /config/a', { compatibility }), { compatibility })
    assert.deepEqual(await call('POST /compatibility/subjects/a/versions', required), { is_compatible: verdict }, compatibility)
  }
  assert.match((await call('POST /compatibility/subjects/a/versions/1?verbose=true', required)).messages[0], /version 1 as writer/)
  await call('DELETE /config/a')
  assert.deepEqual(await call('GET /config/a?defaultToGlobal=true'), { compatibilityLevel: 'BACKWARD' })
})

test('deletions take two steps, respect references, and free no id', async () => {
  const { world, call, codeOf } = await startRegistry(3, 1, { 'odradek.internal.topic.protection.enable': 'false' })
  await call('POST /subjects/common%2Fa/versions', avro('A'))
  await call('POST /subjects/b/versions', referrer)
  assert.deepEqual(await call('GET /subjects/common%2Fa/versions/1/referencedby'), [2])
  const steps: [string, number][] = [
    ['DELETE /subjects/common%2Fa', 42206],
    ['DELETE /subjects/b?permanent=true', 40405],
    ['DELETE /subjects/b/versions/1?permanent=true', 40407],
    ['DELETE /subjects/b/versions/latest', 200],
    ['DELETE /subjects/b/versions/1', 40406],
    ['GET /subjects/b/versions/1', 40401],
    ['GET /subjects/b/versions/1?deleted=true', 200],
    ['GET /schemas/ids/2', 200],
    ['DELETE /subjects/common%2Fa', 200],
    ['DELETE /subjects/common%2Fa', 40404],
    ['DELETE /subjects/common%2Fa?permanent=true', 42206],
    ['DELETE /subjects/b?permanent=true', 200],
    ['GET /schemas/ids/2', 40403],
  ]
  for (const [line, code] of steps) assert.equal(await codeOf(line), code, line)
  const again = await call('POST /subjects/common%2Fa/versions', avro('A'))
  assert.deepEqual([again.id, again.version], [1, 2])

  await ask(world, 1, apis.deleteTopics, { topics: [{ name: '_schemas' }], timeoutMs: 5_000 })
  assert.deepEqual(await call('GET /subjects'), [])
  const { warnings } = evaluateHealth(await world.run(readHealthState(world.admin())))
  assert.match(warnings.find((it) => it.kind === 'schemas-lost')?.message ?? '', /ids up to 2/)
  assert.equal((await call('POST /subjects/c/versions', avro('C'))).id, 3)
  assert.equal(world.lines.filter((it) => it.includes('_schemas was deleted')).length, 1)
})

test('a restored topic brings the schemas back', async () => {
  const { world, call } = await startRegistry(1, 1, {
    'odradek.deleted.topic.retention.ms': '600000',
    'odradek.internal.topic.protection.enable': 'false',
  })
  const first = await call('POST /subjects/a/versions', avro('A'))
  await ask(world, 1, apis.deleteTopics, { topics: [{ name: '_schemas' }], timeoutMs: 5_000 })
  await world.clock.advance(1_000)
  assert.deepEqual(await call('GET /subjects'), [])
  await world.run(restoreTopic(world.admin(), '_schemas'))
  assert.deepEqual(await call('GET /subjects/a/versions/1'), first)
  assert.ok((await call('POST /subjects/b/versions', avro('B'))).id > first.id)
})

test('a topic that cannot be created uses up no id', async () => {
  const { world, codeOf } = await startRegistry(1, 1, { 'offsets.topic.replication.factor': '3' })
  assert.equal(await codeOf('POST /subjects/a/versions', avro('A')), 50001)
  assert.equal(schemaIdsOf(world.image()).highestId, 0)
})

test('metadata is inherited, and the order of its keys does not matter', async () => {
  const { call } = await startRegistry(1)
  const metadata = { properties: { owner: 'x', domain: 'y' } }
  const first = await call('POST /subjects/a/versions', { ...avro('A'), metadata })
  assert.deepEqual(await call('POST /subjects/a/versions', { ...avro('A'), metadata: { properties: { domain: 'y', owner: 'x' } } }), first)
  assert.deepEqual((await call('POST /subjects/a/versions', avro('A', 'x'))).metadata, metadata)
  assert.equal((await call('POST /subjects/a/versions', { ...avro('A'), metadata: { properties: {} } })).id, 3)
})

test('an import keeps ids and versions, and never overwrites them', async () => {
  const { call, codeOf } = await startRegistry(1)
  const imported = { ...avro('A'), id: 70, version: 4 }
  await call('POST /subjects/b/versions', avro('B'))
  assert.equal(await codeOf('POST /subjects/a/versions', imported), 42205)
  assert.equal(await codeOf('PUT /mode', { mode: 'IMPORT' }), 42205)
  await call('PUT /mode?force=true', { mode: 'IMPORT' })
  for (let count = 0; count < 2; count += 1) assert.equal((await call('POST /subjects/a/versions', imported)).id, 70)
  assert.equal(await codeOf('POST /subjects/c/versions', { ...avro('C'), id: 70 }), 42205)
  assert.equal(await codeOf('POST /subjects/a/versions', { ...imported, id: 71 }), 42207)
  await call('PUT /mode', { mode: 'READONLY' })
  assert.equal(await codeOf('POST /subjects/a/versions', avro('A')), 200)
  assert.equal(await codeOf('DELETE /subjects/a'), 42205)
  await call('PUT /mode/a', { mode: 'READWRITE' })
  const next = await call('POST /subjects/a/versions', avro('A', 'x'))
  assert.deepEqual([next.id, next.version], [71, 5])
})

test("a topic's ACLs cover its subjects and their references", async () => {
  const { call, codeOf } = await startRegistry(1)
  await call('POST /subjects/common%2Fa/versions', avro('A'))
  await call('POST /subjects/orders-value/versions', referrer)
  await call('POST /subjects/secret-value/versions', avro('S'))
  const granted = ['DESCRIBE orders', 'WRITE orders', 'DESCRIBE _schemas']
  const may = (operation: string, _: string, name: string) => granted.includes(`${operation} ${name}`)
  assert.deepEqual(await call('GET /subjects', undefined, may), ['orders-value'])
  const steps: [number, string, object?][] = [
    [200, 'GET /schemas/ids/2'],
    // Readers send a subject with an id. It needs no right, and grants none.
    [200, 'GET /schemas/ids/2?subject=secret-value'],
    [200, 'GET /schemas/ids/1/versions?subject=missing-value&deleted=true'],
    [40301, 'GET /schemas/ids/3?subject=orders-value'],
    [200, 'GET /subjects/common%2Fa/versions/1'],
    [200, 'POST /subjects/common%2Fa/versions', avro('A')],
    [200, 'POST /subjects/orders-key/versions', avro('K')],
    [40301, 'POST /subjects/common%2Fa/versions', avro('A', 'x')],
    [40301, 'GET /schemas/ids/3'],
    [40301, 'GET /subjects/secret-value/versions/latest'],
    [40301, 'GET /subjects/missing/versions/1'],
    [40301, 'POST /subjects/secret-value', avro('S')],
    [40301, 'POST /subjects/orders-key/versions', { ...avro('K'), references: [{ name: 'S', subject: 'secret-value', version: 1 }] }],
    [40301, 'DELETE /subjects/orders-value'],
    [40301, 'PUT /config/orders-value', { compatibility: 'NONE' }],
    [40301, 'PUT /mode', { mode: 'READONLY' }],
  ]
  for (const [code, line, body] of steps) assert.equal(await codeOf(line, body, may), code, line)
})

test("CallSchemaRegistry applies the ACLs of the connection's user", async () => {
  const { world, call } = await startRegistry(1, 1, {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  })
  for (const name of ['open', 'secret']) await call(`POST /subjects/${name}-value/versions`, avro(name))
  const allForAlice = { resourceType: 2, resourcePatternType: 3, principal: 'User:alice', host: '*', operation: 2, permissionType: 3 }
  await ask(world, 1, apis.createAcls, { creations: ['secret', '_schemas'].map((resourceName) => ({ ...allForAlice, resourceName })) })
  await world.clock.advance(1_000)
  const asAnonymous = (method: string, path: string) => world.run(callClusterRegistry(world.admin(), { method, path }))
  assert.equal((await asAnonymous('GET', '/subjects'))?.body, '["open-value"]')
  assert.equal((await asAnonymous('GET', '/schemas/ids/2'))?.status, 403)
  assert.equal((await asAnonymous('DELETE', '/subjects/secret-value'))?.status, 403)
})

test("the registry continues from another registry's records, and skips those that it cannot use", async () => {
  const { world, call, codeOf } = await startRegistry(1)
  await createTopic(world, '_schemas', 1)
  const configKey = '{"keytype":"CONFIG","magic":0}'
  const schema = (subject: string, text: string) => [
    JSON.stringify({ keytype: 'SCHEMA', subject, version: 1, magic: 1 }),
    JSON.stringify({ subject, version: 1, id: 41, schema: text, deleted: false }),
  ]
  const texts = [
    ['junk', 'junk'],
    schema(':.other:a', '"int"'),
    schema('a', ` ${avro('A').schema}`),
    [configKey, '{"compatibilityLevel":"FULL"}'],
  ]
  const records = texts.map(([key = '', value = '']) => ({ key: Buffer.from(key), value: Buffer.from(value) }))
  await produceRaw(world, 1, { topic: '_schemas', partition: 0 }, buildBatch({ timestamp: world.clock.wall() }, records))
  assert.deepEqual(await call('GET /subjects'), ['a'])
  assert.equal((await call('POST /subjects/a/versions', avro('A'))).id, 41)
  assert.match((await call('POST /subjects/b/versions', avro('B'))).message, /cleanup.policy=compact/)
  await world.until(() => schemaIdsOf(world.image()).highestId === 41, 5_000)

  const configs = [{ name: 'cleanup.policy', configOperation: 0, value: 'compact' }]
  await ask(world, 1, apis.incrementalAlterConfigs, {
    resources: [{ resourceType: 2, resourceName: '_schemas', configs }],
    validateOnly: false,
  })
  assert.equal((await call('POST /subjects/b/versions', avro('B'))).id, 42)
  assert.equal(await codeOf('DELETE /config'), 200)
  assert.equal(String(world.recordsOf(1, '_schemas', 0).at(-1)?.key), configKey)
})

test('a full registry refuses new schemas until some are deleted', async () => {
  const { call, codeOf } = await startRegistry(1, 1, { 'odradek.memory.limit.bytes': String(256 * 2 ** 20) })
  const large = { schemaType: 'JSON', schema: JSON.stringify({ title: 'x'.repeat(1_000_000) }) }
  for (let count = 0; count < 11; count += 1) assert.equal(await codeOf(`POST /subjects/s${count}/versions`, large), 200)
  assert.match((await call('POST /subjects/a/versions', avro('A'))).message, /registry is full/)
  for (const query of ['', '?permanent=true']) await call(`DELETE /subjects/s0${query}`)
  assert.equal(await codeOf('POST /subjects/a/versions', avro('A')), 200)
})

test('tools follow a killed broker, and the last broker serves the ids that it knows', async () => {
  const { world } = await startRegistry()
  const admin = world.admin()
  const register = async (name: string) =>
    (await world.run(callClusterRegistry(admin, { method: 'POST', path: `/subjects/${name}/versions`, body: JSON.stringify(avro(name)) })))
      ?.status
  assert.equal(await register('A'), 200)
  world.kill(1)
  assert.equal(await register('B'), 200)
  assert.deepEqual(await world.run(send(world, 3, 'GET /subjects')), ['A', 'B'])
  world.kill(2)
  await world.clock.advance(15_000)
  assert.match((await world.run(send(world, 3, 'GET /schemas/ids/1'))).schema, /"A"/)
  assert.equal((await world.run(send(world, 3, 'GET /schemas/ids/9'))).error_code, 50002)
})

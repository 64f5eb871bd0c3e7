// @tier integration
// @needs only-cpu
// Which stored version a submitted schema stands for.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { canonicalForm } from '../../schemas/analysis.ts'
import { inlineAnalyzer } from '../../sim/schema-analyzer.ts'
import { avro, startRegistry } from './fixture.test.ts'
import { RestError } from './rest-error.ts'

const holder = (type: unknown) => ({ schema: JSON.stringify({ type: 'record', name: 'B', fields: [{ name: 'a', type }] }) })
const referrer = { ...holder('A'), references: [{ name: 'A', subject: 'a', version: 1 }] }
const inlined = holder(JSON.parse(avro('A').schema))
const badDefault = { schema: '{"type":"record","name":"D","fields":[{"name":"x","type":"string","default":null}]}' }

test('an Avro schema with inlined references finds the version that has references', async (t) => {
  const { call, codeOf } = await startRegistry(1)
  await call('POST /subjects/a/versions', avro('A'))
  const stored = await call('POST /subjects/b/versions', referrer)
  for (const path of ['b', 'b?normalize=true', 'b/versions']) assert.deepEqual(await call(`POST /subjects/${path}`, inlined), stored)
  assert.equal(await codeOf('POST /subjects/b', holder(JSON.parse(avro('A', 'x').schema))), 40403)
  assert.equal((await call('GET /schemas/ids/2?format=resolved')).schema, inlined.schema)

  // Earlier releases added the inlined form as a version of its own.
  await call('POST /subjects/c/versions', inlined)
  await call('POST /subjects/c/versions', referrer)
  assert.equal((await call('POST /subjects/c', inlined)).version, 1)

  // An overloaded analyzer must not look like a different schema.
  await call('POST /subjects/d/versions', referrer)
  t.mock.method(inlineAnalyzer, 'canonicalForm', (...args: Parameters<typeof canonicalForm>) =>
    args[0].references.length > 0 ? Promise.reject(new RestError('unavailable', 'Busy.')) : Promise.resolve(canonicalForm(...args)),
  )
  for (const path of ['d', 'd/versions']) assert.equal(await codeOf(`POST /subjects/${path}`, inlined), 50002)
  assert.equal(await codeOf('POST /compatibility/subjects/d/versions?verbose=true', referrer), 50002)
})

test('a schema that needs references is not found without them', async () => {
  const { call, codeOf } = await startRegistry(1)
  for (const [schemaType, part, schema] of [
    ['JSON', '{"type":"string"}', '{"properties":{"a":{"$ref":"part"}}}'],
    ['PROTOBUF', 'syntax = "proto3"; message P {}', 'syntax = "proto3"; import "part"; message M { P p = 1; }'],
  ] as const) {
    await call(`POST /subjects/${schemaType}-part/versions`, { schemaType, schema: part })
    const references = [{ name: 'part', subject: `${schemaType}-part`, version: 1 }]
    const stored = await call(`POST /subjects/${schemaType}/versions`, { schemaType, schema, references })
    assert.equal(await codeOf(`POST /subjects/${schemaType}`, { schemaType, schema: stored.schema }), 40403)
    assert.equal(await codeOf(`POST /subjects/${schemaType}/versions`, { schemaType, schema: stored.schema }), 42201)
  }
})

test('a schema that is refused as new can be imported, looked up and registered again', async () => {
  const { call, codeOf } = await startRegistry(1)
  const schemas = [
    badDefault,
    { schema: '{"type":"enum","name":"my-enum","symbols":["a-b"]}' },
    { schemaType: 'JSON', schema: '{"properties":{"a":{"$ref":"missing.json"}}}' },
    { schemaType: 'PROTOBUF', schema: 'syntax = "proto3"; enum E { A = 1; }' },
    { schemaType: 'PROTOBUF', schema: 'syntax = "proto3"; import "missing.proto"; message M { Missing m = 1; }' },
  ]
  for (const [at, body] of schemas.entries()) {
    const id = 100 * (at + 1)
    const respelled = { ...body, schema: body.schema.replaceAll('{', '{\n') }
    assert.equal(await codeOf(`POST /subjects/s${at}/versions`, body), 42201, body.schema)
    await call(`PUT /mode/s${at}`, { mode: 'IMPORT' })
    assert.equal(await codeOf(`POST /subjects/s${at}/versions`, { ...body, schema: '{', id }), 42201)
    assert.equal((await call(`POST /subjects/s${at}/versions`, { ...body, id })).id, id, body.schema)
    await call(`DELETE /mode/s${at}`)
    for (const path of [`s${at}`, `s${at}/versions`, `other${at}/versions`])
      assert.equal((await call(`POST /subjects/${path}`, respelled)).id, id, `${path} ${body.schema}`)
    assert.deepEqual(await call(`POST /compatibility/subjects/s${at}/versions`, body), { is_compatible: true })
  }
})

test('an invalid schema fails a check, unless validateNewSchemas is off', async () => {
  const { call, codeOf } = await startRegistry(1)
  assert.equal(await codeOf('POST /compatibility/subjects/a/versions', badDefault), 42201)
  const { is_compatible, messages } = await call('POST /compatibility/subjects/a/versions?verbose=true', badDefault)
  assert.equal(is_compatible, false)
  assert.match(messages[0], /the default null is not of the type string/)
  assert.deepEqual(await call('PUT /config', { validateNewSchemas: false }), { validateNewSchemas: false })
  assert.equal(await codeOf('POST /subjects/a/versions', badDefault), 200)
})

test('the version -1 makes a schema the latest again', async () => {
  const { call } = await startRegistry(1)
  const first = await call('POST /subjects/a/versions', avro('A'))
  await call('POST /subjects/a/versions', avro('A', 'x'))
  const again = await call('POST /subjects/a/versions', { ...avro('A'), version: -1 })
  assert.deepEqual([again.version, again.id, again.metadata], [3, 3, { properties: { 'confluent:version': '3' } }])
  assert.deepEqual(await call('POST /subjects/a/versions', { ...avro('A'), version: -1 }), again)
  assert.deepEqual(await call('POST /subjects/a', avro('A')), first)
  const next = await call('POST /subjects/a/versions', avro('A', 'y'))
  assert.deepEqual(next.metadata, { properties: { 'confluent:version': '4' } })
  assert.deepEqual(await call('POST /subjects/a/versions', avro('A', 'y')), next)
})

test('metadata and rules can change alone, and their spelling does not matter', async () => {
  const { call, codeOf } = await startRegistry(1)
  const metadata = { properties: { owner: 'x' }, sensitive: ['a', 'b'] }
  const rule = { name: 'r', kind: 'CONDITION', mode: 'WRITE', type: 'CEL', expr: 'true' }
  assert.equal(await codeOf('POST /subjects/a/versions', { metadata }), 42201)
  const first = await call('POST /subjects/a/versions', avro('A'))
  assert.equal(await codeOf('POST /subjects/a/versions', {}), 42201)
  assert.equal((await call('POST /subjects/a/versions', { metadata })).version, 2)
  const third = await call('POST /subjects/a/versions', { ruleSet: { domainRules: [rule] } })
  assert.deepEqual([third.version, third.schema, third.metadata], [3, first.schema, metadata])
  const respelled = {
    metadata: { ...metadata, sensitive: ['b', 'a'], tags: {} },
    ruleSet: { migrationRules: [], domainRules: [{ ...rule, tags: [], params: null, disabled: false }] },
  }
  for (const body of [respelled, { ...avro('A'), ...respelled }]) assert.deepEqual(await call('POST /subjects/a/versions', body), third)
  for (const body of [avro('A'), { ...avro('A'), metadata: { tags: {} } }]) assert.deepEqual(await call('POST /subjects/a', body), first)
})

test('subjects share the id of an equal schema, and an id names a visible subject', async () => {
  const { world, call } = await startRegistry(1)
  const { guid } = await call('POST /subjects/a/versions', { schemaType: 'JSON', schema: '{"title":"T","type":"null"}' })
  assert.equal((await call('POST /subjects/b/versions', { schemaType: 'JSON', schema: '{"type":"null","title":"T"}' })).id, 1)
  assert.equal((await call('POST /subjects/c/versions', { schemaType: 'JSON', schema: '{"title":"null","T":"type"}' })).id, 2)
  const { subject, version } = await call('GET /schemas/ids/1')
  assert.deepEqual([subject, version], ['a', 1])
  assert.equal((await call('GET /schemas/ids/1?subject=b')).subject, 'b')
  assert.equal((await call('GET /schemas/ids/1?subject=a', undefined, (_operation, _resource, name) => name === 'b')).subject, 'b')
  assert.deepEqual(await call(`GET /schemas/guids/${guid}/ids`), [{ context: '.', id: 1 }])
  assert.equal((await call('GET /v1/metadata/id')).scope.clusters['kafka-cluster'], world.node(1).incarnation?.broker.clusterId)
})

test("only a permanent deletion removes a subject's compatibility level", async () => {
  const { call, codeOf } = await startRegistry(1)
  for (const path of ['a', 'a/versions/1']) {
    await call('POST /subjects/a/versions', avro('A'))
    await call('PUT /config/a', { compatibility: 'FULL' })
    await call(`DELETE /subjects/${path}`)
    assert.deepEqual(await call('GET /config/a'), { compatibilityLevel: 'FULL' })
    await call(`DELETE /subjects/${path}?permanent=true`)
    assert.equal(await codeOf('GET /config/a'), 40408)
  }
})

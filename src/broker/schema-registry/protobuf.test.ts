// @tier integration
// @needs only-cpu
// Which Protobuf version a serializer gets, given how it counts map entries.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fromBinary, toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { parseProtoText } from '../../schemas/protobuf/proto-text.ts'
import { inlineAnalyzer } from '../../sim/schema-analyzer.ts'
import { actor, startRegistry } from './fixture.test.ts'

const schema = 'syntax = "proto3";\n\nmessage M {\n  map<string, bool> a = 1;\n  message N {}\n}\n'
const text = { schemaType: 'PROTOBUF', schema }
const descriptor = { ...text, schema: Buffer.from(toBinary(FileDescriptorProtoSchema, parseProtoText(schema))).toString('base64') }
const declared = {
  ...text,
  schema: `syntax = "proto3"; message M { repeated .M.AEntry a = 1;
    message AEntry { option map_entry = true; string key = 1; bool value = 2; } message N {} }`,
}

function nestedNames({ schema }: { schema: string }): string | undefined {
  const [message] = fromBinary(FileDescriptorProtoSchema, Buffer.from(schema, 'base64')).messageType
  return message?.nestedType.map((it) => it.name).join()
}

test('Java with normalization gets a version that does not count its declared entries', async () => {
  const { call } = await startRegistry(1)
  const counting = await call('POST /subjects/s/versions', descriptor)
  const { id } = await call('POST /subjects/s/versions?normalize=true', declared)
  assert.notEqual(id, counting.id)
  assert.equal(nestedNames(await call(`GET /schemas/ids/${id}?format=serialized`)), 'N,AEntry')
  assert.equal((await call('POST /subjects/s?normalize=true', declared)).id, id)
})

test('an import keeps the message indexes of the source registry, and its serializers find their schemas', async () => {
  const { world, call } = await startRegistry(1)
  await call('PUT /mode', { mode: 'IMPORT' })
  await call('POST /subjects/released/versions', { ...text, id: 1 })
  await call('POST /subjects/confluent/versions', { ...text, schema: schema.replace('  message N', '\n  message N'), id: 2 })
  await call('POST /subjects/node/versions', { ...declared, id: 3 })
  assert.equal(nestedNames(await call('GET /schemas/ids/1?format=serialized')), 'AEntry,N')
  assert.equal(nestedNames(await call('GET /schemas/ids/2?format=serialized')), 'N,AEntry')
  assert.equal((await call('POST /subjects/released', descriptor)).id, 1)

  const registry = world.node(1).incarnation?.broker.schemaRegistry ?? assert.fail('the node is down')
  const request = { method: 'POST', path: '/subjects/node', body: JSON.stringify(descriptor), actor, may: () => true }
  assert.equal(JSON.parse((await world.run(registry.handle({ ...request, clientVersion: 'javascript/1.6.0' }))).body).id, 3)
})

test('serializers that count map entries differently get different versions', async () => {
  const { world, call, codeOf } = await startRegistry(1)
  const counting = await call('POST /subjects/s/versions', descriptor)
  assert.match(counting.schema, /message AEntry.*message N/s)
  assert.equal((await call('POST /subjects/s?normalize=true', descriptor)).id, counting.id)
  for (const path of ['s', 's?normalize=true']) assert.equal(await codeOf(`POST /subjects/${path}`, text), 40403)

  const registry = world.node(1).incarnation?.broker.schemaRegistry ?? assert.fail('the node is down')
  const request = { method: 'POST', path: '/subjects/s/versions', body: JSON.stringify(descriptor), actor, may: () => true }
  const ofNode = JSON.parse((await world.run(registry.handle({ ...request, clientVersion: 'javascript/1.6.0' }))).body)
  assert.match(ofNode.schema, /map<string, bool>/)
  assert.equal(ofNode.version, 2)
  assert.equal((await call('POST /subjects/s/versions', text)).id, ofNode.id)

  await call('POST /subjects/t/versions', text)
  assert.equal(await codeOf('POST /subjects/t', descriptor), 40403)
})

test('a descriptor that release 0.4.0 stored is found until it gets a version that Java reads correctly', async (t) => {
  const { call } = await startRegistry(1)
  const former = t.mock.method(inlineAnalyzer, 'canonicalForm', () => Promise.resolve({ text: schema, identity: schema }))
  const stored = await call('POST /subjects/s/versions', descriptor)
  former.mock.restore()

  assert.deepEqual(await call('POST /subjects/s/versions', text), stored)
  assert.deepEqual(await call('POST /subjects/s', descriptor), stored)
  assert.deepEqual(await call('POST /subjects/s/versions', descriptor, (operation) => operation !== 'WRITE'), stored)
  await call('PUT /mode/s', { mode: 'READONLY' })
  assert.deepEqual(await call('POST /subjects/s/versions', descriptor), stored)
  await call('DELETE /mode/s')

  await call('PUT /config/s', { compatibility: 'FULL' })
  const added = await call('POST /subjects/s/versions', descriptor)
  assert.equal(added.version, 2)
  assert.match(added.schema, /message AEntry.*message N/s)
  assert.deepEqual(await call('POST /subjects/s', descriptor), added)
  assert.deepEqual(await call('GET /subjects/s/versions/1'), stored)
})

test('a schema may have as many imports as a Google Ads file', async () => {
  const { call } = await startRegistry(1)
  const names = Array.from({ length: 183 }, (_, at) => `${at}.proto`)
  await call('POST /subjects/empty/versions', { ...text, schema: 'package empty;' })
  const references = names.map((name) => ({ name, subject: 'empty', version: 1 }))
  const imports = names.map((it) => `import "${it}";`).join('')
  const { id } = await call('POST /subjects/s/versions', { ...text, schema: `${imports} message M {}`, references })
  assert.equal((await call(`GET /schemas/ids/${id}?format=serialized`)).references.length, 183)
})

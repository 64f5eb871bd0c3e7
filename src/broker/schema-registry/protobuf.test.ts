// @tier integration
// @needs only-cpu
// Which Protobuf version a serializer gets, given how it counts map entries.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { parseProtoText } from '../../schemas/protobuf/proto-text.ts'
import { inlineAnalyzer } from '../../sim/schema-analyzer.ts'
import { startRegistry } from './fixture.test.ts'

const schema = 'syntax = "proto3";\n\nmessage M {\n  map<string, bool> a = 1;\n  message N {}\n}\n'
const text = { schemaType: 'PROTOBUF', schema }
const descriptor = { ...text, schema: Buffer.from(toBinary(FileDescriptorProtoSchema, parseProtoText(schema))).toString('base64') }

test('serializers that count map entries differently get different versions', async () => {
  const { world, call, codeOf } = await startRegistry(1)
  const counting = await call('POST /subjects/s/versions', descriptor)
  assert.match(counting.schema, /message AEntry.*message N/s)
  assert.equal((await call('POST /subjects/s?normalize=true', descriptor)).id, counting.id)
  for (const path of ['s', 's?normalize=true']) assert.equal(await codeOf(`POST /subjects/${path}`, text), 40403)

  const registry = world.node(1).incarnation?.broker.schemaRegistry ?? assert.fail('the node is down')
  const request = { method: 'POST', path: '/subjects/s/versions', body: JSON.stringify(descriptor), user: null, may: () => true }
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

// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evaluateHealth } from '../../admin/health/evaluate.ts'
import { readHealthState } from '../../admin/health/read-state.ts'
import { importSchemas } from '../../admin/schema-registry/import-schemas.ts'
import { RegistryClient } from '../../client/registry/registry-client.ts'
import { clusterTransport } from '../../client/registry/transports.ts'
import { PeerVersions } from '../../network/client/negotiation.ts'
import { apis } from '../../protocol/apis.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { ask, createTopic, produceRaw } from '../../sim/cluster-requests.ts'
import type { ClusterWorld } from '../../sim/cluster-world.ts'
import { ControllerChannel } from '../channels/controller-channel.ts'
import { avro, startRegistry } from './fixture.test.ts'

/** Confluent's registry 8.3.1 returned this GUID for the schema "long". */
const longGuid = 'e1dd9a1e-f98b-451b-5369-0370b393966b'

type Entry = readonly [key: object, value: object | null]

function version(subject: string, id: number, fields: object = {}): Entry {
  return [
    { keytype: 'SCHEMA', subject, version: 1, magic: 1 },
    { subject, version: 1, id, schema: '"long"', deleted: false, ...fields },
  ]
}

async function append(world: ClusterWorld, ...entries: Entry[]): Promise<void> {
  const records = entries.map(([key, value]) => ({
    key: Buffer.from(JSON.stringify(key)),
    value: value && Buffer.from(JSON.stringify(value)),
  }))
  await produceRaw(world, 1, { topic: '_schemas', partition: 0 }, buildBatch({ timestamp: world.clock.wall() }, records))
}

async function setCleanupPolicy(world: ClusterWorld, value: string): Promise<void> {
  const resources = [{ resourceType: 2, resourceName: '_schemas', configs: [{ name: 'cleanup.policy', configOperation: 0, value }] }]
  await ask(world, 1, apis.incrementalAlterConfigs, { resources, validateOnly: false })
  await world.clock.advance(1_000)
}

async function damageOf(world: ClusterWorld): Promise<string> {
  const { warnings } = evaluateHealth(await world.run(readHealthState(world.admin())))
  return warnings.flatMap((it) => (it.kind === 'schemas-damaged' ? it.message : [])).join('\n')
}

test('a takeover keeps GUIDs, and logs each subject with dropped data once', async () => {
  const { world, call } = await startRegistry(1)
  await createTopic(world, '_schemas', 1)
  await setCleanupPolicy(world, 'compact')
  const config = (subject: string, value: object | null): Entry => [{ keytype: 'CONFIG', subject, magic: 0 }, value]
  const inContext = version(':.other:a', 1)
  await append(world, version('a', 7), inContext, config('a', { compatibilityLevel: 'FULL', compatibilityPolicy: 'LENIENT', ts: 1 }))
  await append(world, config('b', { alias: 'a' }), config('gone', { alias: 'a' }), config('gone', null), config('c', { normalize: true }))
  assert.equal((await call(`GET /schemas/guids/${longGuid}`)).schema, '"long"')
  assert.equal((await call('POST /subjects/d/versions', { schema: '"long"' })).guid, longGuid)
  const lines = world.lines.filter((it) => it.includes('registry skips'))
  const expected = [/":.other:a".*version 1 is in a context/, /"a".*: compatibilityPolicy="LENIENT"\./, /"b".*: alias="a"\./]
  assert.equal(lines.length, expected.length, lines.join('\n'))
  for (const [index, pattern] of expected.entries()) assert.match(lines[index] ?? '', pattern)

  assert.match(await damageOf(world), /^The registry cannot read the records of subject ":.other:a" in/)
  await append(world, [inContext[0], null])
  await damageOf(world)
  await world.clock.advance(100)
  assert.equal(await damageOf(world), '')
})

test('health reports a wrong cleanup policy and lost records, but no deletion through the registry', async () => {
  const { world, call } = await startRegistry(1, 1, { 'odradek.internal.topic.protection.enable': 'false' })
  assert.equal((await call('POST /subjects/long/versions', { schema: '"long"' })).guid, longGuid)
  await call('POST /subjects/a/versions', avro('A'))
  await call('POST /subjects/b/versions', { schema: '["A"]', references: [{ name: 'A', subject: 'a', version: 1 }] })
  for (const query of ['', '?permanent=true']) await call(`DELETE /subjects/long${query}`)
  assert.equal(await damageOf(world), '')
  await setCleanupPolicy(world, 'delete')
  assert.match(await damageOf(world), /^Retention would delete/)
  await ask(world, 1, apis.deleteRecords, {
    topics: [{ name: '_schemas', partitions: [{ partitionIndex: 0, offset: 2 }] }],
    timeoutMs: 5_000,
  })
  await setCleanupPolicy(world, 'compact')
  assert.deepEqual(await call('GET /subjects'), ['b'])
  assert.match(await damageOf(world), /^.* lost its records before offset 2 .*\n.* referenced by subject "b"\./)
})

test('an import keeps GUIDs, and reports settings and GUIDs that it cannot keep', async () => {
  const { world, call } = await startRegistry(1)
  const guid = '0f6c2b9e-7d41-4c1a-9b55-3a8e1d2c4f60'
  const stored = { version: 1, guid, schema: '{ "type": "string" }' }
  const responses: Record<string, unknown> = {
    '/subjects': ['a', 'b'],
    '/subjects/a/versions': [1],
    '/subjects/b/versions': [1],
    '/subjects/a/versions/1': { ...stored, id: 5 },
    '/subjects/b/versions/1': { ...stored, id: 6, schemaType: 'JSON' },
    '/config': { compatibilityLevel: 'BACKWARD', validateFields: false },
    '/config/a': { alias: 'b', defaultRuleSet: {} },
    '/mode': { mode: 'READWRITE' },
    '/mode/b': { mode: 'READONLY' },
  }
  const source = new RegistryClient(world.clock, ({ path }) => {
    const body = responses[path.replace(/\?.*/, '')]
    return Promise.resolve({ status: body === undefined ? 404 : 200, body: JSON.stringify(body ?? { error_code: 40401 }) })
  })
  const target = new RegistryClient(world.clock, clusterTransport(world.admin()))
  const { failed, dropped } = await world.run(importSchemas(source, target, { dryRun: false, onProgress: () => {} }))
  assert.deepEqual(failed, [])
  assert.deepEqual(
    dropped.map((it) => `${it.subject}: ${it.item}`),
    [`b: the GUID ${guid} of version 1`, 'a: the setting alias="b"', 'a: the setting defaultRuleSet', 'b: the setting mode="READONLY"'],
  )
  assert.equal((await call('GET /schemas/ids/5')).guid, guid)
  assert.notEqual((await call('GET /schemas/ids/6')).guid, guid)
})

test('with an older active controller, reads work and new schemas get a retriable error', async (t) => {
  const { call, codeOf } = await startRegistry(1)
  const ranges = Object.values(apis).filter((it) => it !== apis.reserveSchemaId)
  const older = new PeerVersions(ranges.map((it) => ({ apiKey: it.key, minVersion: it.versionMin, maxVersion: it.versionMax })))
  const versions = t.mock.getter(ControllerChannel.prototype, 'versions', () => older)
  assert.deepEqual(await call('GET /subjects'), [])
  const refusal = await call('POST /subjects/a/versions', avro('A'))
  assert.equal(refusal.error_code, 50002)
  assert.match(refusal.message, /active controller runs Kafka/)
  assert.deepEqual(await call('GET /subjects'), [])
  versions.mock.restore()
  assert.equal(await codeOf('POST /subjects/a/versions', avro('A')), 200)
})

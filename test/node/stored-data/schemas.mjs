// The schemas and records of format version 4. generate.mjs writes them with the released build, and histories.test.mjs expects them.
import assert from 'node:assert/strict'
import { create, toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'

/** @typedef {import('./sites.mjs').Load} Load */

const address = { type: 'record', name: 'Address', namespace: 'shop', fields: [{ name: 'city', type: 'string' }] }
const customer = (type) => JSON.stringify({ type: 'record', name: 'Customer', namespace: 'shop', fields: [{ name: 'home', type }] })
const references = [{ name: 'shop.Address', subject: 'address', version: 1 }]

const stringField = (name, number) => ({ name, number, label: 1, type: 9 })
/** As protoc writes it: the map's entry is the first nested message. */
const cart = create(FileDescriptorProtoSchema, {
  name: 'cart.proto',
  package: 'shop',
  syntax: 'proto3',
  messageType: [
    {
      name: 'Cart',
      field: [{ name: 'labels', number: 1, label: 3, type: 11, typeName: '.shop.Cart.LabelsEntry' }],
      nestedType: [
        { name: 'LabelsEntry', field: [stringField('key', 1), stringField('value', 2)], options: { mapEntry: true } },
        { name: 'Item', field: [stringField('sku', 1)] },
      ],
    },
  ],
})
const order = 'syntax = "proto3"; message Order { map<string, string> labels = 1; message Line { string sku = 1; } }'

/**
 * The registrations, in order. `records` maps the bytes after the schema id, as Latin-1, to their value. Protobuf bytes start with
 * message indexes: 00 is the first message, 04 00 00 its first nested message, and 04 00 02 its second.
 */
export const schemas = [
  { name: 'an Avro schema', subject: 'address', request: { schema: JSON.stringify(address) }, records: { '\x08Oslo': { city: 'Oslo' } } },
  {
    name: 'an Avro schema with references',
    subject: 'customer',
    request: { schema: customer('shop.Address'), references },
    records: { '\x08Rome': { home: { city: 'Rome' } } },
  },
  {
    // Java's serializer sends this form, and the release gave it a version of its own.
    name: 'the same Avro schema with its references inlined',
    subject: 'customer',
    request: { schema: customer(address) },
    records: { '\x08Bern': { home: { city: 'Bern' } } },
  },
  {
    name: 'a JSON schema',
    subject: 'click',
    request: { schemaType: 'JSON', schema: '{ "type": "object", "properties": { "url": { "type": "string" } } }' },
    records: { '{"url":"/"}': { url: '/' } },
  },
  {
    name: 'a Protobuf text with a map before a nested message',
    subject: 'order',
    request: { schemaType: 'PROTOBUF', schema: order },
    records: { '\x00\x0a\x06\x0a\x01k\x12\x01v': { labels: { k: 'v' } }, '\x04\x00\x00\x0a\x03pen': { sku: 'pen' } },
  },
  {
    name: 'a Protobuf descriptor with a map before a nested message',
    subject: 'cart',
    request: { schemaType: 'PROTOBUF', schema: Buffer.from(toBinary(FileDescriptorProtoSchema, cart)).toString('base64') },
    records: {
      '\x00\x0a\x06\x0a\x01k\x12\x01v': { labels: { k: 'v' } },
      // Confluent's Node serializer skips the map's entry in its indexes, and its Python serializer counts it.
      '\x04\x00\x00\x0a\x03ink': { sku: 'ink' },
      '\x04\x00\x02\x0a\x03cup': { sku: 'cup' },
    },
  },
  {
    name: 'a schema with metadata',
    subject: 'owned',
    request: { schema: JSON.stringify(address), metadata: { tags: { 'shop.Address.city': ['PII'] }, properties: { owner: 'sales' } } },
    records: { '\x08Riga': { city: 'Riga' } },
  },
]

/** The registry client and record decoder of `odradek consume`. Call `close` to end the decoder's thread. @param {Load} load */
export async function openRegistry(load, world) {
  const { SchemaRegistry } = await load('admin/schema-registry/schema-registry.js')
  const { CodecWorker } = await load('admin/schema-registry/codec-worker.js')
  const { ManualClock } = await load('sim/manual-clock.js')
  const { fetchRaw } = await load('sim/cluster-requests.js')
  // The release that writes the fixture reads `user`, and this build reads `actor`.
  const caller = { user: null, actor: { principal: 'User:ANONYMOUS', address: '127.0.0.1', clientId: '' }, may: () => true }
  const handle = (id, request) => world.node(id).incarnation.broker.schemaRegistry.handle({ body: '', ...request, ...caller })
  // The first request imports modules, which takes real time.
  for (const id of world.nodes.keys()) await handle(id, { method: 'GET', path: '/' })
  let requests = 0
  const transport = (request) => world.run(handle(1 + (requests++ % world.nodes.size), request))
  // This clock never advances, so a busy machine cannot exceed the decoder's time limit.
  const [clock, closer] = [new ManualClock(), new AbortController()]
  const decoder = new SchemaRegistry(clock, transport, new CodecWorker(clock, closer.signal))
  return {
    codec: decoder,
    close: () => closer.abort(),
    async call(method, path, body) {
      const response = await transport({ method, path, body: JSON.stringify(body) ?? '' })
      assert.equal(response.status, 200, `${method} ${path}: ${response.body}`)
      return JSON.parse(response.body)
    },
    /** The values of the records whose key is `name`. */
    async decode(name) {
      const { leader, topicId } = world.partition('encoded', 0)
      const records = (await fetchRaw(world, leader, topicId, 0, 0)).records.filter((it) => it.key.toString() === name)
      const values = []
      for await (const page of decoder.decode(records.map((it) => ({ ...it, topic: 'encoded', key: null }))))
        values.push(...page.map(({ value, schemas }) => schemas?.value.problem ?? JSON.parse(value)))
      return values
    },
  }
}

/** Each record is written twice: with the id of its schema, and with the GUID. */
export const valuesOf = ({ records }) => Object.values(records).flatMap((it) => [it, it])

/** Resolves with each version as the release served it. @param {Load} load */
export async function writeSchemas(load, world) {
  const { createTopic, produceRaw } = await load('sim/cluster-requests.js')
  const { buildBatch } = await load('protocol/records/batch-builder.js')
  const registry = await openRegistry(load, world)
  await createTopic(world, 'encoded', 3)
  const versions = []
  for (const schema of schemas) {
    const { name, subject, request, records } = schema
    const { id } = await registry.call('POST', `/subjects/${subject}/versions`, request)
    const version = await registry.call('GET', `/subjects/${subject}/versions/latest`)
    assert.equal(version.id, id)
    const prefixes = [`00${id.toString(16).padStart(8, '0')}`, `01${version.guid.replaceAll('-', '')}`]
    const values = Object.keys(records).flatMap((body) =>
      prefixes.map((it) => Buffer.concat([Buffer.from(it, 'hex'), Buffer.from(body, 'latin1')])),
    )
    const batch = buildBatch(
      { timestamp: world.clock.wall() },
      values.map((value) => ({ key: Buffer.from(name), value })),
    )
    assert.equal((await produceRaw(world, world.leaderOf('encoded', 0), { topic: 'encoded', partition: 0 }, batch)).errorCode, 0)
    assert.deepEqual(await registry.decode(name), valuesOf(schema), name)
    versions.push(version)
  }
  registry.close()
  return versions
}

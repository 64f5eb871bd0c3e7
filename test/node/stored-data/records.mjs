// The compressed batches and the JSON Schemas of format version 8. They outlive the libraries with which the release wrote and checked them.
// generate.mjs writes them with the released build, and records.test.mjs expects them.
import assert from 'node:assert/strict'
import { openRegistry } from './schemas.mjs'

export const recordSettings = { 'odradek.schema.registry.listener': ':8081', 'log.retention.ms': '-1' }

const linesOf = (count) => Array.from({ length: count }, (_, at) => `order ${at % 97} of customer ${at % 13};`).join('')
/** The last value spans several zstd blocks. */
export const values = ['', linesOf(20), linesOf(50).repeat(130)]
/** Each topic has one batch of `values`, whose timestamps start at `firstTimestamp`. */
export const compressedTopics = {
  'zstd-fastest': { codec: 'zstd', compressionLevel: -5 },
  'zstd-default': { codec: 'zstd' },
  'zstd-smallest': { codec: 'zstd', compressionLevel: 19 },
  'zstd-by-broker': { codec: 'none', settings: { 'compression.type': 'zstd' } },
  gzip: { codec: 'gzip' },
  snappy: { codec: 'snappy' },
  lz4: { codec: 'lz4' },
}
export const firstTimestamp = 1_700_000_000_000

export async function writeCompressed(load, world) {
  const { createTopic, produceRaw } = await load('sim/cluster-requests.js')
  const { buildBatch } = await load('protocol/records/batch-builder.js')
  const records = values.map((value, at) => ({ value: Buffer.from(value), timestamp: firstTimestamp + at }))
  for (const [topic, { settings, ...options }] of Object.entries(compressedTopics)) {
    await createTopic(world, topic, 3, settings)
    assert.equal((await produceRaw(world, world.leaderOf(topic, 0), { topic, partition: 0 }, buildBatch(options, records))).errorCode, 0)
  }
}

/** The value of `$schema`, by subject. */
export const drafts = {
  'no-draft': undefined,
  'draft-4': 'http://json-schema.org/draft-04/schema#',
  'draft-7': 'http://json-schema.org/draft-07/schema#',
  'draft-2019': 'https://json-schema.org/draft/2019-09/schema',
  'draft-2020': 'https://json-schema.org/draft/2020-12/schema',
}

const [string, integer] = [{ type: 'string' }, { type: 'integer' }]
/** A property's schema, a value that fits it, and one that does not. Each draft's schema has all properties, also those of other drafts. */
const properties = {
  const: [{ const: 'a' }, 'a', 'b'],
  exclusiveMinimum: [{ exclusiveMinimum: 0 }, 1, 0],
  booleanExclusiveMinimum: [{ minimum: 0, exclusiveMinimum: true }, 1, 0],
  multipleOf: [{ multipleOf: 0.01 }, 19.99, 19.995],
  nullable: [{ ...string, nullable: true }, null, 1],
  format: [{ format: 'date-time' }, '2026-01-31T10:00:00Z', '2026-02-31T10:00:00Z'],
  laterFormat: [{ format: 'uuid' }, '3e4666bf-d5e5-4aa7-b8ce-cefe41c7568a', '3e4666bf'],
  javaPattern: [{ pattern: '^\\p{Alpha}+$' }, 'abc', 'a1'],
  refSibling: [{ $ref: '#/definitions/name', maxLength: 2 }, 'ab', 'abc'],
  defs: [{ $ref: '#/$defs/count' }, 1, 'one'],
  tuple: [{ items: [string], additionalItems: false }, ['a'], ['a', 'b']],
  prefixItems: [{ prefixItems: [string] }, ['a'], [1]],
  unevaluatedItems: [{ prefixItems: [string], unevaluatedItems: false }, ['a'], ['a', 'b']],
  minContains: [{ contains: integer, minContains: 2 }, [1, 2], [1, 'a']],
  propertyNames: [{ propertyNames: { maxLength: 1 } }, { a: 1 }, { ab: 1 }],
  dependencies: [{ dependencies: { a: ['b'] } }, { a: 1, b: 1 }, { a: 1 }],
  dependentRequired: [{ dependentRequired: { a: ['b'] } }, { a: 1, b: 1 }, { a: 1 }],
  dependentSchemas: [{ dependentSchemas: { a: { required: ['b'] } } }, { a: 1, b: 1 }, { a: 1 }],
  unevaluatedProperties: [{ allOf: [{ properties: { a: integer } }], unevaluatedProperties: false }, { a: 1 }, { b: 1 }],
  else: [{ if: string, else: integer }, 1, true],
}

const candidates = Object.entries(properties).flatMap(([name, [, ...examples]]) => examples.map((it) => JSON.stringify({ [name]: it })))

/** Resolves with the candidates that the subject's schema accepts, each as JSON text and as a record. */
export async function acceptedBy({ codec }, subject) {
  const encoding = { name: 'value', message: undefined, ...(await codec.client.subject(subject)) }
  const accepted = []
  for (const text of candidates) {
    const record = { key: Buffer.from(subject), value: Buffer.from(text), headers: [] }
    try {
      for await (const encoded of codec.encode([record], [encoding])) accepted.push({ text, encoded })
    } catch (error) {
      assert.match(error.message, /^cannot encode the value with version 1 /)
    }
  }
  return accepted
}

/** Registers a schema for each draft, and produces the records that it accepts. Resolves with their texts, by subject. */
export async function writeJsonSchemas(load, world) {
  const { createTopic, produceRaw } = await load('sim/cluster-requests.js')
  const { buildBatch } = await load('protocol/records/batch-builder.js')
  const registry = await openRegistry(load, world)
  await createTopic(world, 'encoded', 3)
  const common = {
    type: 'object',
    properties: Object.fromEntries(Object.entries(properties).map(([name, [schema]]) => [name, schema])),
    definitions: { name: string },
    $defs: { count: integer },
  }
  const texts = {}
  for (const [subject, $schema] of Object.entries(drafts)) {
    await registry.call('POST', `/subjects/${subject}/versions`, { schemaType: 'JSON', schema: JSON.stringify({ $schema, ...common }) })
    const accepted = await acceptedBy(registry, subject)
    const batch = buildBatch(
      { timestamp: world.clock.wall(), codec: 'zstd' },
      accepted.map((it) => it.encoded),
    )
    assert.equal((await produceRaw(world, world.leaderOf('encoded', 0), { topic: 'encoded', partition: 0 }, batch)).errorCode, 0)
    texts[subject] = accepted.map((it) => it.text)
  }
  registry.close()
  return texts
}

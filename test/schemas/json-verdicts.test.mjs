// @tier integration, full
// @needs only-cpu
// @seconds 5
// A stored JSON schema accepts and refuses the same records as in 0.8.0, which had version 4.1 of the validator.
// ODRADEK_PROPERTY_RUNS and ODRADEK_PROPERTY_SEED select other schemas.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { load } from '../rig/build.mjs'
import { loadReleased, releases, withoutHistory } from '../rig/released.mjs'
import { runsAllVariants } from '../rig/variants.mjs'
import { formatSamples, randomFormatted, randomSchemaSource, randomValue } from './random-json-schemas.mjs'

const runs = Number(process.env.ODRADEK_PROPERTY_RUNS ?? (runsAllVariants ? 5_000 : 250))
const seed = Number(process.env.ODRADEK_PROPERTY_SEED ?? 1)
// Stack traces would take most of the time.
Error.stackTraceLimit = 0
const valuesPerSchema = 20
const commit = releases['0.8.0']
const skip = withoutHistory(commit)
const { Prng } = await load('base/prng.js')

/** The one known difference: see decision 0097. */
const isEvaluationLimit = (error) => error.name === 'SchemaError' && error.message.includes('schema evaluations')

function resultOf(work) {
  try {
    return work()
  } catch (error) {
    if (error.name !== 'SchemaError' || isEvaluationLimit(error)) throw error
    return 'refused'
  }
}

/** Returns a function that compiles a schema with both builds. Its result compares what they do, and returns it. */
async function loadComparison() {
  const builds = await Promise.all([load('schemas/json-schema.js'), loadReleased(commit, 'schemas/json-schema.js')])
  return (source) => {
    const codecs = builds.map((it) => it.jsonSchemaCodec(source))
    return (method, json) => {
      const [current, released] = codecs.map((it) => resultOf(() => it[method](json)))
      assert.deepEqual(
        current,
        released,
        `${method}(${json}) differs for ${[source, ...source.references].map((it) => it.schema).join(' and ')}`,
      )
      return current
    }
  }
}

test('random schemas of every draft give the same verdicts', { skip }, async (t) => {
  const compile = await loadComparison()
  const random = new Prng(seed)
  let accepted = 0
  let tooSlow = 0
  for (let run = 0; run < runs; run += 1) {
    const compare = compile(randomSchemaSource(random))
    compare('takesArrays')
    try {
      for (const json of Array.from({ length: valuesPerSchema }, () => JSON.stringify(randomValue(random)))) {
        if (compare('encode', json) !== 'refused') accepted += 1
        compare('checkReadable', json)
      }
    } catch (error) {
      if (!isEvaluationLimit(error)) throw error
      tooSlow += 1
    }
  }
  const share = accepted / (runs * valuesPerSchema)
  t.diagnostic(`${accepted} of ${runs * valuesPerSchema} values were accepted; ${tooSlow} schemas reached the limit of evaluations`)
  assert.ok(tooSlow <= runs / 200)
  assert.ok(share > 0.2 && share < 0.8)
})

test('each format accepts the same strings', { skip }, async () => {
  const compile = await loadComparison()
  const random = new Prng(seed)
  for (const format of Object.keys(formatSamples)) {
    const compare = compile({ type: 'JSON', schema: JSON.stringify({ format }), references: [] })
    const results = Array.from({ length: runs }, () => compare('encode', JSON.stringify(randomFormatted(random, format))))
    assert.ok(
      results.some((it) => it !== 'refused'),
      format,
    )
    assert.equal(results.includes('refused'), !/^(?:idn-|iri|unknown)/.test(format), format)
  }
})

test('a record that would take exponential time is refused', async () => {
  const { jsonSchemaCodec } = await load('schemas/json-schema.js')
  const schema = '{"if":{"properties":{"next":{"$ref":"#"}}},"then":{"unevaluatedProperties":false}}'
  const codec = jsonSchemaCodec({ type: 'JSON', schema, references: [] })
  const nested = (depth) => `${'{"next":'.repeat(depth)}{}${'}'.repeat(depth)}`
  codec.encode(nested(10))
  assert.throws(() => codec.encode(nested(60)), isEvaluationLimit)
})

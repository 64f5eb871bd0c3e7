// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { SchemaError, type SchemaSource } from '../schemas/codec.ts'
import { ManualClock } from '../sim/manual-clock.ts'
import { analysisWaitMs, schemaAnalyzer } from './schema-analyzer.ts'

function record(fieldCount: number): SchemaSource {
  const fields = Array.from({ length: fieldCount }, (_, index) => ({ name: `f${index}`, type: 'int' }))
  return { type: 'AVRO', schema: JSON.stringify({ type: 'record', name: 'A', fields }), references: [] }
}

function setUp(t: TestContext, cpuLimitMs?: number) {
  const [clock, stopped] = [new ManualClock(), new AbortController()]
  t.after(() => stopped.abort())
  return { clock, analyzer: schemaAnalyzer(clock, stopped.signal, 256 * 2 ** 20, cpuLimitMs) }
}

/** The thread does not keep the process alive once it has been idle. */
async function keepingAlive<T>(work: Promise<T>): Promise<T> {
  const timer = setInterval(() => {}, 1_000)
  return work.finally(() => clearInterval(timer))
}

test('a slow start or a pause gives a retriable error, and the retry succeeds', async (t) => {
  const { clock, analyzer } = setUp(t)
  for (const source of [record(1), record(5_000)]) {
    const first = analyzer.canonicalForm(source, false).catch((error: unknown) => error)
    // The clock jumps, as it does for a process that was stopped.
    await clock.advance(analysisWaitMs)
    const outcome = await keepingAlive(first)
    if (outcome instanceof Error) assert.deepEqual([outcome.name, 'kind' in outcome && outcome.kind], ['RestError', 'unavailable'])
    assert.equal((await keepingAlive(analyzer.canonicalForm(source, false))).text, source.schema)
  }
})

test('a schema that uses up its CPU time is refused, also when repeated, and others still pass', async (t) => {
  const { clock, analyzer } = setUp(t, 20)
  await analyzer.canonicalForm(record(1), false)
  let large = record(0)
  let outcome: unknown
  // On a busy machine, the thread may get too little time for a verdict, or finish between two checks.
  for (let attempts = 0; !(outcome instanceof SchemaError); attempts += 1) {
    assert.ok(attempts < 20, String(outcome))
    large = record(60_000 + attempts)
    outcome = undefined
    const settle = (it: unknown): void => void (outcome = it)
    analyzer.canonicalForm(large, false).then(settle, settle)
    for (await setTimeout(5); outcome === undefined; await setTimeout(5)) await clock.advance(4)
  }
  assert.match(outcome.message, /exceeded the time or memory limit/)
  await assert.rejects(analyzer.canonicalForm(large, false), SchemaError)
  assert.equal((await analyzer.canonicalForm(record(2), false)).text, record(2).schema)
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runFuzz } from '../sim/wire/fuzz.ts'

test('arbitrary input is decoded, rejected or reported as malformed, and causes no other error', () => {
  const report = runFuzz({ seed: 1, iterations: 2_500 })
  assert.equal(report.iterations, 2_500)
  // The run is meaningful only if both outcomes were frequent.
  assert.ok(report.malformed > 250 && report.read > 250, JSON.stringify(report))
})

test('the same seed gives the same result', () => {
  const { slowestMs: _one, ...first } = runFuzz({ seed: 2, iterations: 300 })
  const { slowestMs: _other, ...second } = runFuzz({ seed: 2, iterations: 300 })
  assert.deepEqual(first, second)
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Check, coverageOf, openFailuresOf } from './coverage.ts'
import { file, historyWith, minuteMs, mutant, resultOf, workload } from './fixture.test.ts'
import type { Result } from './results.ts'

function shareWith(check: Check, ...results: Partial<Result>[]) {
  const stored = results.map((fields) => resultOf(check, fields))
  return coverageOf([check], stored, historyWith())[0]?.share
}

test('only a pass covers a mutant or a file', () => {
  for (const check of [mutant('a'), file('a')]) {
    assert.equal(shareWith(check, { outcome: 'failed' }, { outcome: 'skipped' }, { outcome: 'stopped' }), 0)
    assert.equal(shareWith(check, { check: 'b' }), 0)
    assert.equal(shareWith(check, {}), 1)
  }
})

test("a pass survives 300 changed lines of code, but no change to the check's own files", () => {
  assert.equal(shareWith(mutant('a'), { tree: '300' }), 1)
  assert.equal(shareWith(mutant('a'), { tree: '301' }), 0)
  assert.equal(shareWith(mutant('a'), { tree: 'Infinity' }), 0)
  assert.equal(shareWith(mutant('a'), { fingerprint: 'earlier' }), 0)
})

test('seeds add up, and a tenth of their minimum must run on the same code', () => {
  const carried = { tree: '1', ms: 50 * minuteMs }
  assert.equal(shareWith(workload('a'), { ms: 2 * minuteMs }, { ms: 3 * minuteMs }, { tree: '301', ms: minuteMs }), 0.5)
  assert.equal(shareWith(workload('a'), carried), 0)
  assert.equal(shareWith(workload('a'), carried, { ms: minuteMs / 2 }), 0.5)
  assert.equal(shareWith(workload('a'), carried, { ms: minuteMs }), 1)
})

test('only the commit that names a failure closes it: no pass, later change or new name does', () => {
  const failure = resultOf(file('old name'), { id: 'aaaaaaaa', outcome: 'failed', tree: 'Infinity', fingerprint: 'earlier' })
  const results = [failure, resultOf(file('old name'))]
  assert.deepEqual(openFailuresOf(results, historyWith('bbbbbbbb')), [failure])
  assert.deepEqual(openFailuresOf(results, historyWith('aaaaaaaa')), [])
})

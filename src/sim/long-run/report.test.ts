import assert from 'node:assert/strict'
import { test } from 'node:test'
import { coverageOf, openFailuresOf } from './coverage.ts'
import { file, historyWith, minuteMs, mutant, resultOf, workload } from './fixture.test.ts'
import { describeCoverage, describeMissing } from './report.ts'

test('the report separates covered, carried, missing and failed checks', () => {
  const checks = [workload('full'), workload('carried'), mutant('killed'), mutant('alive'), file('no tool'), file('slow')]
  const results = [
    resultOf(workload('full'), { ms: 10 * minuteMs, seeds: { from: 1, count: 200 } }),
    resultOf(workload('carried'), { tree: '5', ms: 10 * minuteMs, seeds: { from: 1, count: 30 } }),
    resultOf(mutant('killed'), { tree: '5' }),
    resultOf(mutant('alive'), { outcome: 'failed', reason: 'survived', command: 'npm run sabotage' }),
    resultOf(file('no tool'), { outcome: 'skipped', reason: 'needs Java' }),
    resultOf(file('slow'), { outcome: 'stopped', ms: 12 * minuteMs }),
  ]
  const lines = describeCoverage(coverageOf(checks, results, historyWith()), openFailuresOf(results, historyWith()))
  assert.equal(
    lines.join('\n'),
    `
Covered workloads:
  full: 200 seeds, 10.0 of 10.0 CPU minutes

Missing:
  carried: 30 seeds, 10.0 of 10.0 CPU minutes, 0.0 of 1.0 on this code
  alive (failed)
  no tool (skipped: needs Java)
  slow (needs more than 12 minutes)

Open failures:
  Failure 0123abcd in alive: survived
    To repeat it on commit c0ffee00: npm run sabotage
    To close it, add this line to the commit message of its fix: Fixes: long-run failure 0123abcd

Totals:
  Workloads: 1 of 2 covered; 230 seeds in 20.0 CPU minutes, 30 of them on earlier code
  Mutants: 1 of 2 covered, 1 of them on earlier code
  Test files: 0 of 2 covered
  Open failures: 1`,
  )
})

test('a long list of missing checks is shortened, but keeps those that time alone will not cover', () => {
  const checks = Array.from({ length: 30 }, (_, at) => file(`file ${at}`))
  const lines = describeMissing(
    coverageOf(checks, [resultOf(file('file 29'), { outcome: 'skipped', reason: 'needs root' })], historyWith()),
  )
  assert.deepEqual(lines.slice(9), ['file 9', 'file 29 (skipped: needs root)', '… and 19 more test files'])
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { addReport, emptyTotals, resultsHeader, resultsRow, nextSeed } from './results.ts'

test('a campaign is recorded as one row, and the next campaign starts at the following seed', () => {
  const totals = emptyTotals()
  const report = {
    digest: '',
    outcomes: new Map<string, number>(),
    events: 10,
    operations: 4,
    healedMs: 50,
    acknowledged: 7,
    moves: 0,
    commits: 2,
    simulatedMs: 1_800_000,
  }
  addReport(totals, { ...report, seed: 11, faults: new Map([['kill', 2]]) })
  addReport(totals, {
    ...report,
    seed: 13,
    faults: new Map([
      ['freeze', 1],
      ['kill', 1],
    ]),
  })
  totals.findings.push({ seed: 12, rule: 'REP-2' })
  const row = resultsRow(totals, { date: '2026-01-31', commit: 'abc1234', first: 11 })
  assert.equal(row, '| 2026-01-31 | abc1234 | 11 to 13 | 1.00 | 14 | freeze 1, kill 3 | 12 (REP-2) |\n')
  assert.equal(nextSeed(resultsHeader), 1)
  assert.equal(nextSeed(resultsHeader + row), 14)
})

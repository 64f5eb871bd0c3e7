// @tier integration
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { baselineSupports } from '../../../bench/baseline/baseline.mjs'
import { cases, selectCases } from '../../../bench/cases.mjs'
import { longestPause } from '../../../bench/failover.mjs'
import { commitFigures } from '../../../bench/transactions.mjs'

/** Transactions of one producer, each of which begins when the previous one is committed. @param {...number} commits */
const backToBack = (...commits) => commits.map((committed, at) => [commits[at - 1] ?? 0, committed])

test('the rate and the latency count only the commits of the measured period', () => {
  assert.deepEqual(commitFigures(backToBack(1000, 1010, 1030, 1060, 1160, 4000), 1000, 1500), {
    perSecond: 8,
    latency: { p50: 20, p99: 100, p999: 100, max: 100 },
  })
  assert.throws(() => commitFigures(backToBack(10), 1000, 1500), /no transaction was committed/)
})

test('the pause counts from the kill, and a commit that was in flight does not hide it', () => {
  assert.equal(longestPause([900, 1300, 1305], 1000), 300)
  assert.equal(longestPause([900, 1001, 1401, 1405], 1000), 400)
  assert.throws(() => longestPause([900], 1000), /after the kill/)
})

test('the transaction cases need Java and a real cluster, and the one that kills a broker is the last on its cluster', () => {
  const selected = selectCases(['txn'])
  assert.ok(selected.every((it) => it.needsJava && !baselineSupports(it)))
  assert.equal(cases.findLast((it) => it.kafkaVariant === undefined)?.tool, 'transaction-failover')
})

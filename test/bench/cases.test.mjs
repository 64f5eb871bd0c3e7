import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cases, meets } from '../../bench/cases.mjs'

test('no two cases have the same name', () => {
  assert.equal(new Set(cases.map(({ name }) => name)).size, cases.length)
})

test("a ratio goal divides Odradek's result by Kafka's, and equality meets it", () => {
  assert.equal(meets({ of: 'ratio', rule: 'at-least', value: 2 }, 20, 10), true)
  assert.equal(meets({ of: 'ratio', rule: 'at-least', value: 2 }, 19, 10), false)
  assert.equal(meets({ of: 'ratio', rule: 'at-most', value: 0.5 }, 5, 10), true)
  assert.equal(meets({ of: 'ratio', rule: 'at-most', value: 0.5 }, 6, 10), false)
})

test("an absolute goal ignores Kafka's result", () => {
  assert.equal(meets({ of: 'figure', rule: 'at-most', value: 3 }, 3, Number.NaN), true)
  assert.equal(meets({ of: 'figure', rule: 'at-least', value: 3 }, 2, 0), false)
})

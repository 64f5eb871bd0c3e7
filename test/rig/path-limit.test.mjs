import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkAllowances } from '../../scripts/lib/path-limit.mjs'

const allowances = { 'a.ts': { run: [30, 25] } }
const found = (name, ...paths) => paths.map((it) => ({ file: 'a.ts', line: 1, name, paths: it }))
const refusedOf = (functions) => checkAllowances(functions, allowances).refused.map((it) => `${it.name} ${it.paths} > ${it.allowed}`)

test('an allowance covers one function of its name, up to its count', () => {
  assert.deepEqual(refusedOf(found('run', 25, 30)), [])
  assert.deepEqual(refusedOf(found('run', 26, 30)), ['run 26 > 25'])
  assert.deepEqual(refusedOf(found('run', 25, 30, 21)), ['run 21 > 20'])
  assert.deepEqual(refusedOf(found('other', 21)), ['other 21 > 20'])
})

test('an update lowers and removes allowances, but never raises or adds one', () => {
  assert.deepEqual(checkAllowances(found('run', 22), allowances).needed, { 'a.ts': { run: [22] } })
  assert.deepEqual(checkAllowances([...found('run', 40, 25), ...found('other', 21)], allowances).needed, allowances)
  assert.deepEqual(checkAllowances([], allowances).needed, {})
})

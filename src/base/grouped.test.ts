import assert from 'node:assert/strict'
import { test } from 'node:test'

test('groups and their items keep the input order', () => {
  const groups = Map.groupBy([5, 2, 8, 1, 4], (it) => (it % 2 === 0 ? 'even' : 'odd'))
  assert.deepEqual(
    [...groups],
    [
      ['odd', [5, 1]],
      ['even', [2, 8, 4]],
    ],
  )
})

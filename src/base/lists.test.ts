import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bisect } from './lists.ts'

test('bisect finds every boundary, and reads no index outside the list', () => {
  for (let length = 0; length < 10; length++) {
    for (let boundary = 0; boundary <= length; boundary++) {
      const found = bisect(length, (index) => {
        assert.ok(index >= 0 && index < length)
        return index < boundary
      })
      assert.equal(found, boundary)
    }
  }
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { foreignBytesOf } from './own-bytes-fixture.test.ts'
import { withOwnBytes } from './own-bytes.ts'

test('every Buffer of a value gets its own memory, and the parts without bytes are shared', () => {
  const request = Buffer.alloc(1_000, 7)
  const plain = { offsets: [1, 2], name: null }
  const value = { plain, members: [{ id: 'a', bytes: request.subarray(3, 300) }, plain], empty: request.subarray(5, 5) }
  assert.equal(foreignBytesOf(value), 703 + 1_000)
  const own = withOwnBytes(value)
  assert.deepEqual(own, value)
  assert.equal(foreignBytesOf(own), 0)
  assert.ok(own.plain === plain && own.members[1] === plain && withOwnBytes(plain) === plain)
  assert.equal(value.empty.buffer, request.buffer)
})

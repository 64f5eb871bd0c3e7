import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fieldLines } from './json-file.ts'

function succeeds(read: () => unknown): boolean {
  try {
    read()
    return true
  } catch {
    return false
  }
}

test('the syntax check agrees with JSON.parse after any edit of one character', () => {
  const valid = '{"one": [-1.5e3, 0, true, null, [], {}],\r\n\t"second": {"é]": "\\"\\u00e9\\\\😀"}}'
  for (let at = 0; at <= valid.length; at += 1)
    for (const char of ['', ...'{}[],:"\\0x \n\t'.split('')])
      for (const rest of ['', valid.slice(at), valid.slice(at + 1)]) {
        const text = valid.slice(0, at) + char + rest
        assert.equal(
          succeeds(() => fieldLines('file', text)),
          succeeds(() => JSON.parse(text)),
          text,
        )
      }
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { messageOf } from './thrown-values.ts'

test('a thrown value without a plain message still gives its reason', () => {
  const cyclic = new Error()
  const cases: [unknown, string][] = [
    [new AggregateError([new Error('refused a'), new Error('refused b')]), 'refused a; refused b'],
    [{ status: 402, reason: 'declined', authorization: 'secret' }, '402 declined'],
    [{ error: { message: 'nested' } }, 'nested'],
    [{ toString: () => 'own text' }, 'own text'],
    [{ authorization: 'secret' }, 'an object without a message'],
    [Object.assign(new TypeError(), { message: undefined }), 'TypeError'],
    [Object.assign(cyclic, { message: cyclic }), '…'],
    [Object.create(null), 'a value without a text'],
  ]
  for (const [thrown, text] of cases) assert.equal(messageOf(thrown), text)
})

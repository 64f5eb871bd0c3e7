import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { compressSync } from 'snappy'
import { decodeBlockInScript } from './snappy-block.ts'

test('the blocks of the native package are decoded, and truncated ones are refused', async () => {
  const run = fc.tuple(fc.uint8Array({ minLength: 1, maxLength: 400, size: 'max' }), fc.integer({ min: 1, max: 3_000 }))
  await fc.assert(
    fc.property(fc.array(run, { minLength: 1 }), (runs) => {
      const plain = Buffer.concat([...runs, ...runs].map(([bytes, length]) => Buffer.alloc(length, bytes)))
      const block = compressSync(plain)
      const target = Buffer.alloc(plain.length)
      decodeBlockInScript(block, target)
      assert.ok(target.equals(plain))
      assert.throws(() => decodeBlockInScript(block.subarray(0, -1), target))
    }),
  )
})

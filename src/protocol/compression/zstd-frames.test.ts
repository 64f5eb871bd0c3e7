import assert from 'node:assert/strict'
import { test } from 'node:test'
import { constants, zstdCompressSync } from 'node:zlib'
import { Prng } from '../../base/prng.ts'
import { join, zstdHeader, zstdRawBlock } from '../../sim/wire/compressed-streams.ts'
import { randomBytes } from '../../sim/wire/random-message.ts'
import { runToEnd, unlimitedBudget, WorkBudget } from './work-budget.ts'
import { zstdFrameEnd } from './zstd-frames.ts'

const endOf = (bytes: Buffer, from: number): number => runToEnd(zstdFrameEnd(bytes, from, unlimitedBudget))

test("the end of libzstd's frames is found for every kind of header and block", () => {
  const prng = new Prng(1)
  for (const length of [0, 1, 255, 256, 65_791, 65_792, 400_000])
    for (const plain of [randomBytes(prng, length), Buffer.alloc(length), Buffer.alloc(length, 'compressible text')])
      for (const flags of [0, 1, 2, 3]) {
        const params = { [constants.ZSTD_c_contentSizeFlag]: flags & 1, [constants.ZSTD_c_checksumFlag]: flags >> 1 }
        const frame = zstdCompressSync(plain, { params })
        assert.equal(endOf(join('00', frame, frame), 1), 1 + frame.length)
        assert.equal(endOf(frame.subarray(0, prng.below(frame.length)), 0), Infinity)
      }
})

test('a frame of many empty blocks is read in slices', () => {
  const frame = join(zstdHeader(), Buffer.alloc(30_000), zstdRawBlock(Buffer.alloc(0)))
  assert.equal([...zstdFrameEnd(frame, 0, new WorkBudget(16_000))].length, 10)
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { randomBytes } from '../../sim/wire/random-message.ts'
import { crc32c, crc32cInScript } from './crc32c.ts'

test('the standard check input gives the published checksum', () => {
  assert.equal(crc32c(Buffer.from('123456789')), 0xe3069283)
  assert.equal(crc32cInScript(Buffer.from('123456789')), 0xe3069283)
  assert.equal(crc32c(Buffer.alloc(0)), 0)
})

test('the native and JavaScript implementations agree for every length, and support incremental use', () => {
  const prng = new Prng(1)
  for (let length = 0; length < 300; length += 1) {
    const bytes = randomBytes(prng, length)
    const splitAt = prng.between(0, length)
    assert.equal(crc32c(bytes), crc32cInScript(bytes))
    assert.equal(crc32c(bytes.subarray(splitAt), crc32c(bytes.subarray(0, splitAt))), crc32c(bytes))
    assert.equal(crc32cInScript(bytes.subarray(splitAt), crc32cInScript(bytes.subarray(0, splitAt))), crc32c(bytes))
  }
})

test('the implementations agree on long inputs at every alignment', () => {
  // Native code splits inputs of 768 bytes or more, and of 24 KiB or more, into three interleaved streams.
  const bytes = randomBytes(new Prng(2), 80_000)
  for (const length of [767, 768, 769, 16_384, 24_575, 24_576, 24_577, 79_000]) {
    for (let at = 0; at < 8; at += 1) {
      const input = bytes.subarray(at, at + length)
      assert.equal(crc32c(input, 0xfffffff0 + at), crc32cInScript(input, 0xfffffff0 + at))
    }
  }
})

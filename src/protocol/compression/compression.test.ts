import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { Prng } from '../../base/prng.ts'
import { join, lz4Block, lz4EndMark, lz4Header } from '../../sim/wire/compressed-streams.ts'
import { randomBytes } from '../../sim/wire/random-message.ts'
import { LargeFrames } from '../large-frames.ts'
import { MalformedError } from '../reader.ts'
import { compress, decompress, DecompressedTooLargeError } from './compression.ts'
import { xxh32 } from './xxhash.ts'

const codecs = ['gzip', 'snappy', 'lz4', 'zstd'] as const
const limit = 10_000_000

function inputs(): Buffer[] {
  const prng = new Prng(3)
  const lines = Array.from({ length: 4_000 }, (_, i) => `{"id":${i},"name":"user-${prng.below(50)}"}\n`).join('')
  return [
    Buffer.alloc(0),
    Buffer.from('a'),
    randomBytes(prng, 100),
    Buffer.alloc(70_000),
    Buffer.alloc(200_001, 'abc'),
    randomBytes(prng, 70_000),
    Buffer.from(lines),
  ]
}

for (const codec of codecs) {
  test(`${codec} round-trips`, () => {
    for (const input of inputs()) assert.deepEqual(decompress(codec, compress(codec, input), input.length), input)
  })

  test(`${codec} reads from the memory of a large frame`, () => {
    const block = new LargeFrames().take(limit)
    for (const input of inputs()) {
      const packed = block.subarray(3, 3 + compress(codec, input).copy(block, 3))
      assert.deepEqual(decompress(codec, packed, input.length), input)
      const plain = block.subarray(3, 3 + input.copy(block, 3))
      assert.deepEqual(decompress(codec, compress(codec, plain), input.length), input)
    }
  })

  test(`${codec} enforces the size limit`, () => {
    for (const input of inputs()) {
      if (input.length > 1) assert.throws(() => decompress(codec, compress(codec, input), input.length - 1), DecompressedTooLargeError)
    }
  })

  test(`truncated or mutated ${codec} input decodes, or throws only MalformedError or DecompressedTooLargeError`, () => {
    const prng = new Prng(4)
    const packed = compress(codec, Buffer.alloc(5_000, 'some text that repeats itself '))
    const attempts = Array.from({ length: packed.length }, (_, i) => packed.subarray(0, i))
    for (let i = 0; i < 2_000; i += 1) {
      const mutated = Buffer.from(packed)
      for (let k = prng.below(3); k >= 0; k -= 1) mutated[prng.below(mutated.length)] = prng.below(256)
      attempts.push(mutated)
    }
    for (const bytes of attempts) {
      try {
        assert.ok(decompress(codec, bytes, limit).length <= limit)
      } catch (error) {
        assert.ok(error instanceof MalformedError || error instanceof DecompressedTooLargeError, String(error))
      }
    }
  })
}

test('codec none returns its input', () => {
  const bytes = Buffer.from('x')
  assert.equal(decompress('none', bytes, 0), bytes)
  assert.equal(compress('none', bytes), bytes)
})

test('concatenated gzip members decode as one stream', () => {
  assert.equal(decompress('gzip', Buffer.concat([gzipSync('ab'), gzipSync('cd')]), 10).toString(), 'abcd')
})

test('snappy accepts a snappy-java stream, concatenated streams and a raw block', () => {
  const stream = compress('snappy', Buffer.from('hello hello hello'))
  const rawBlock = stream.subarray(20)
  assert.equal(decompress('snappy', rawBlock, 100).toString(), 'hello hello hello')
  assert.equal(decompress('snappy', Buffer.concat([stream, stream]), 100).toString(), 'hello hello hellohello hello hello')
  assert.throws(() => decompress('snappy', Buffer.concat([stream, stream]), 33), DecompressedTooLargeError)
})

test('a snappy block with an impossible length is rejected before allocating', () => {
  assert.throws(() => decompress('snappy', Buffer.from([0xff, 0xff, 0xff, 0xff, 0x0f, 0, 0]), 2 ** 32), MalformedError)
})

test('lz4 is written with the header that Kafka writes', () => {
  assert.equal(compress('lz4', Buffer.from('a')).subarray(0, 7).toString('hex'), '04224d18604082')
})

test('lz4 frames with dependent blocks or a wrong checksum are rejected', () => {
  const frame = compress('lz4', Buffer.from('some text'))
  const dependent = Buffer.from(frame)
  dependent[4] = 0x40
  assert.throws(() => decompress('lz4', dependent, 100), /dependent/)
  const wrong = Buffer.from(frame)
  wrong[6] = 0
  assert.throws(() => decompress('lz4', wrong, 100), /checksum/)
})

test('an lz4 block is rejected if a match starts before the block, or if it ends with a match', () => {
  const frameOf = (distance: number, end = [0x50, 0x62, 0x62, 0x62, 0x62, 0x62]) => {
    // One literal, a four-byte match at `distance`, and the five literals that end a block.
    const block = Buffer.from([0x10, 0x61, distance, 0, ...end])
    return Buffer.concat([compress('lz4', Buffer.alloc(0)).subarray(0, 7), Buffer.from([block.length, 0, 0, 0]), block, Buffer.alloc(4)])
  }
  assert.equal(decompress('lz4', frameOf(1), 100).toString(), 'aaaaabbbbb')
  for (const distance of [0, 2, 255]) assert.throws(() => decompress('lz4', frameOf(distance), 100), MalformedError)
  assert.throws(() => decompress('lz4', frameOf(1, []), 100), MalformedError)
})

test('an lz4 block may fill the block size of its frame, but not exceed it', () => {
  // The small size comes again last, when the decoder's memory is larger than the frame allows.
  for (const [descriptor, blockBytes] of [
    ['6040', 65_536],
    ['6070', 4_194_304],
    ['6040', 65_536],
  ] as const) {
    const decode = (matchEnd: number, lastLiterals: number): Buffer => {
      // One literal, and a match whose token covers 19 bytes.
      const rest = matchEnd - 1 - 19
      const match = join('1f610100', Buffer.alloc(Math.floor(rest / 255), 255), Buffer.of(rest % 255))
      const block = lz4Block(join(match, Buffer.of(lastLiterals << 4), Buffer.alloc(lastLiterals, 'b')))
      return decompress('lz4', join(lz4Header(descriptor), block, lz4EndMark), 2 * blockBytes)
    }
    assert.ok(decode(blockBytes - 5, 5).equals(Buffer.alloc(blockBytes, 'a').fill('b', blockBytes - 5)))
    assert.throws(() => decode(blockBytes - 4, 4), /too close to the end/)
    assert.throws(() => decode(blockBytes - 5, 6), /the frame allows/)
    assert.throws(() => decode(blockBytes + 1, 5), /the frame allows/)
  }
})

test('a truncated lz4 block is not completed with the bytes of an earlier block', () => {
  const block = join('1f6101000150', Buffer.from('bbbbb'))
  const decode = (length: number): Buffer => decompress('lz4', join(lz4Header(), lz4Block(block.subarray(0, length)), lz4EndMark), 100)
  for (let length = 3; length < block.length; length += 1) {
    assert.equal(decode(block.length).toString(), `${'a'.repeat(21)}bbbbb`)
    assert.throws(() => decode(length), MalformedError)
  }
})

test('lz4 round-trips matches of any distance and length', () => {
  for (let distance = 1; distance <= 70; distance += 1) {
    const pattern = Buffer.from(Array.from({ length: distance }, (_, i) => (i * 89 + distance) % 251))
    for (const length of [distance + 5, distance + 30, distance + 49, distance + 128, distance + 129, 700, 70_000]) {
      const plain = Buffer.concat([Buffer.alloc(length, pattern), Buffer.from('the end')])
      assert.deepEqual(decompress('lz4', compress('lz4', plain), plain.length), plain, `${length} bytes that repeat after ${distance}`)
    }
  }
})

test('xxh32 matches the published test vectors', () => {
  assert.equal(xxh32(Buffer.alloc(0)), 0x02cc5d05)
  assert.equal(xxh32(Buffer.from('abc')), 0x32d153ff)
})

/** 400 lines of JSON, compressed by zstd-jni at level 19 with a content checksum. */
const ZSTD_BY_JAVA = Buffer.from(
  'KLUv/WRqPdUqACp31A0ZkKswHKsA+f9DPeT/g0xkSlKmlEhobsYrTuUA0ADSAPXGLrlMV98qYhaJqSYoUa5puAnydBEze8RdFePYLYP2GQ12KqQ/qoges/dCLPkmH5LQ6I7Sok2zKZpa56LFQ9NxZXPxGRRfdORnnYpIxVmyYaqKoqnWJPi2OiuG0FSHMwdZlr4oWpEtoti2ReUdF4/6SkXJ4YZyYdE/TU41IYy453lwvlUrJl/UTqstc4xpTB85DcVsfmrMm87ylmOcd04YDJFZPiHlS9UqvcTJW/x0x3zmcjVMo3jikUm4wIDCACkpA3iw0EABg4ShQIIBYYgAChYWNBgShoUDCggGhEgYBBAYHASdvoZqZhmzp9E0IkSr442JOMYzpZKOXGel/BB7aKJMp5jN8RIp+j9SETLh9JWG6VTOhtuQ7Y6YSL20QvibwS+ItYgYu5EwRlzrL/6eOiOkaA9zwnA9Zhqe8cg8bevZnEPCkoovqU9ZO/gVpdbak74mVc68sUPUlkiwLlV1yZDnZ9HDn9BESGOW0buUKMj6x1MbfQs64xKkGjPmQa0qekuamZvcVPHUWIeJFpaS725LlBKybEzDElkyEo7TXyt75EtZhMpCJFtYJk/kS9isU7QLNolQ1EKCwY0QmbeQOO984soUVPt4ynSCWMG5QuGpIc8QCRmlyRV+kVg0/6USkdJUxFt7s/DS2y6amhIPDcU+VTUVU6ag+EfhjC1RSnmKOWMqJc0SpW8s8dNNMVfQM1Xn0LYSMdEM7ZHvQmJurQxFTEU7K9UsjgXJkzMmXH+LLA1RalwtCrekDw4542566xWp6cQy9OzCyipqp3tBDfnJQhM6iL7bM+WWSu6QRDXvJtPVMtQqKV2bEGlQtGpeMndfx4tlq1lVYyoVVRJ3s5Jb1goJElWXSMKdOPSHVPcIW1rtxJ+M38ksJ4aWlTIPFqk0J0YRlVNSNe1OvVbkqU+npXteU1u4xiRvI6a2CO6kxuemEM1vFJWEWc8n9stW1BOkNaRC0sVdtBme5a3OGA3JDUeVJVGnVRF9L6w4q2hRpVmEgzXVbxmUkBES1qtifIV4rJmDqCzCD3Ve4kxmOb5wHCKXRYnhtIo1v5JHxE9DQ1RvzEOefC4yLHJsXrYmVmTwEx1rEu1GIXSwhlLxztrhOrn9NYYxIaKEfHPZHf37pvGBtKgxEIJ4/P5nkaJQJpA6HRJQIAggCEzhEDgYRLBCcM/++2+rWhep6Y+halR6iPi7UtGzkvz+LW8vRXDy+xru91//J1S+iz/6SPs1VNNKRTz0LJ/PGaq1H9ffQSrKqsjnzCwtPKyR34Br1ffbvPZjZY2QDEWVfaFqysb+4A7YMLfy/elTk6hUQhC4X+5q3a+KaoZT0hnDswf9IBNe/i5SkUA2bu+rfH9xBY+VxBV7aor+IXoQLn3/O5Vd+gVn/q4q0vFHHYqtv1HZcw5mgvP+mUcv/jiplkule/Y3oQKXkuC7fyRPHW5sp8QfUdXOEeWt78hKffyU9P1IQ5zIfxSn/hOVOq+J8HlGd4IVRDf+f/zT4I0NyVaIBMboHxwd7e/Z5VZFCYgQz/lH0Ojv9yf8x1RV40+ZfX9jKkIqCfjHmpk+l5zhVqLyB6xEVhy/fCmiIm4w9Ur8G1V4tiG3UXmiatXS19d34lTYho+eikILN6dBlUl1VWp57Gsu2SoiVJ1Gp9NCPIs1uipUlqorVhc4THWQsBIscNTjMDbQZTahAlgVlabyyPFpFyXlk8lXrmFLTw3+xnuBXCYwYDbH2VoFojKZJJP0t2NpTYolCVlCVv7K1khWyVw1nTJNpXybAZRVLlGxUA==',
  'base64',
)

function linesOfJava(): string {
  return Array.from({ length: 400 }, (_, i) => `{"id":${(i * 7919 * i) % 100_003},"name":"user-${i % 17}","ok":${i % 3 === 0}}\n`).join('')
}

test('zstd frames written by Java are decoded', () => {
  assert.equal(decompress('zstd', ZSTD_BY_JAVA, limit).toString(), linesOfJava())
  assert.equal(decompress('zstd', Buffer.concat([ZSTD_BY_JAVA, ZSTD_BY_JAVA]), limit).length, 2 * linesOfJava().length)
})

test('zstd skips skippable frames and reads raw and repeated blocks', () => {
  const skippable = Buffer.from('502a4d1803000000aabbcc', 'hex')
  // A frame with content size 7: a raw block of four letters, and an RLE block of three.
  const frame = Buffer.from('28b52ffd2007200000616263641b000078', 'hex')
  assert.equal(decompress('zstd', Buffer.concat([skippable, frame, skippable]), 7).toString(), 'abcdxxx')
  assert.throws(() => decompress('zstd', frame, 6), DecompressedTooLargeError)
})

test('zstd content with a wrong checksum is rejected', () => {
  const wrong = Buffer.from(ZSTD_BY_JAVA)
  wrong[wrong.length - 1] = (wrong[wrong.length - 1] ?? 0) ^ 1
  assert.throws(() => decompress('zstd', wrong, limit), /checksum/)
})

test('zstd enforces the size limit before and during decoding', () => {
  assert.throws(() => decompress('zstd', ZSTD_BY_JAVA, linesOfJava().length - 1), DecompressedTooLargeError)
  assert.equal(decompress('zstd', ZSTD_BY_JAVA, linesOfJava().length).length, linesOfJava().length)
  // 200 RLE blocks of 128 KiB each: 800 bytes that expand to 26 MB.
  const header = Buffer.from('28b52ffd0058', 'hex')
  const block = Buffer.from([0x02, 0x00, 0x10, 0x61])
  const last = Buffer.from([0x03, 0x00, 0x10, 0x61])
  const bomb = Buffer.concat([header, ...Array.from({ length: 199 }, () => block), last])
  assert.throws(() => decompress('zstd', bomb, limit), DecompressedTooLargeError)
  assert.equal(decompress('zstd', bomb, 30_000_000).length, 200 * 131_072)
})

test('mutated zstd input decodes, or throws only MalformedError or DecompressedTooLargeError', () => {
  const prng = new Prng(5)
  for (let i = 0; i < 3_000; i += 1) {
    const mutated = Buffer.from(ZSTD_BY_JAVA)
    for (let k = prng.below(3); k >= 0; k -= 1) mutated[prng.below(k === 0 ? 60 : mutated.length)] = prng.below(256)
    try {
      assert.ok(decompress('zstd', prng.chance(0.2) ? mutated.subarray(0, prng.below(mutated.length)) : mutated, limit).length <= limit)
    } catch (error) {
      assert.ok(error instanceof MalformedError || error instanceof DecompressedTooLargeError, String(error))
    }
  }
})

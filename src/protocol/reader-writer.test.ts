import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../base/prng.ts'
import { MalformedError, Reader } from './reader.ts'
import { stringBytesMax, EncodingError, Writer } from './writer.ts'

const written = (write: (writer: Writer) => void): Buffer => {
  const writer = new Writer()
  write(writer)
  return writer.toBuffer()
}

test('unsigned varints use LEB128', () => {
  const cases: readonly (readonly [number, string])[] = [
    [0, '00'],
    [127, '7f'],
    [128, '8001'],
    [300, 'ac02'],
    [2 ** 28, '8080808001'],
    [2 ** 32 - 1, 'ffffffff0f'],
  ]
  for (const [value, hex] of cases) {
    assert.equal(written((it) => it.unsignedVarint(value)).toString('hex'), hex)
    assert.equal(new Reader(Buffer.from(hex, 'hex')).unsignedVarint(), value)
  }
})

test('non-minimal varints are accepted, as in Kafka, and oversized ones are rejected', () => {
  assert.equal(new Reader(Buffer.from('8000', 'hex')).unsignedVarint(), 0)
  assert.throws(() => new Reader(Buffer.from('ffffffff1f', 'hex')).unsignedVarint(), MalformedError)
  assert.throws(() => new Reader(Buffer.from('808080808000', 'hex')).unsignedVarint(), MalformedError)
  assert.throws(() => new Reader(Buffer.from('80', 'hex')).unsignedVarint(), MalformedError)
  assert.throws(() => new Reader(Buffer.from('8080808080808080808000', 'hex')).varlong(), MalformedError)
})

test('zig-zag varints and varlongs round-trip', () => {
  const prng = new Prng(1)
  const ints = [0, -1, 1, 63, 64, -64, -65, 2 ** 31 - 1, -(2 ** 31), ...Array.from({ length: 200 }, () => prng.uint32() - 2 ** 31)]
  for (const value of ints) {
    const bytes = written((it) => it.varint(value))
    assert.equal(new Reader(bytes).varint(), value)
    assert.deepEqual(
      written((it) => it.varlong(value)),
      bytes,
    )
  }
  const longs = [
    2 ** 31,
    -(2 ** 31) - 1,
    2 ** 53 - 1,
    -(2 ** 53) + 1,
    2 ** 52,
    ...Array.from({ length: 200 }, () => (prng.uint32() - 2 ** 31) * prng.below(2 ** 20)),
  ]
  for (const value of longs) assert.equal(new Reader(written((it) => it.varlong(value))).varlong(), value + 0)
})

test('the extreme int64 values round-trip', () => {
  for (const [value, hex] of [
    [2 ** 63, '7fffffffffffffff'],
    [-(2 ** 63), '8000000000000000'],
    [-1, 'ffffffffffffffff'],
    [2 ** 53 - 1, '001fffffffffffff'],
    [-(2 ** 53) + 1, 'ffe0000000000001'],
  ] as const) {
    const bytes = written((it) => it.int64(value))
    assert.equal(bytes.toString('hex'), hex)
    assert.equal(new Reader(bytes).int64(), value)
  }
})

test('a writer keeps its bytes in order as it grows', () => {
  const prng = new Prng(2)
  for (let round = 0; round < 50; round += 1) {
    const writer = new Writer(prng.between(1, 40))
    const expected: Buffer[] = []
    for (let i = 0; i < 300; i += 1) {
      const piece = Buffer.alloc(prng.pick([0, 1, 2, 4, 8, 100, 1_023, 1_024, 3_000]), i)
      const before = writer.size
      if (piece.length === 1) writer.uint8(i % 256)
      else if (piece.length === 4) writer.int32(piece.readInt32BE())
      else if (piece.length === 8) writer.float64(piece.readDoubleBE())
      else writer.raw(piece)
      expected.push(piece)
      assert.equal(writer.size - before, piece.length)
    }
    assert.deepEqual(Buffer.concat(writer.finish()), Buffer.concat(expected))
  }
})

test('a reader never reads past its end', () => {
  const bytes = Buffer.alloc(20, 1)
  for (const read of [
    (it: Reader) => it.int8(),
    (it: Reader) => it.bool(),
    (it: Reader) => it.int16(),
    (it: Reader) => it.int32(),
    (it: Reader) => it.int64(),
    (it: Reader) => it.float64(),
    (it: Reader) => it.uuid(),
    (it: Reader) => it.unsignedVarint(),
    (it: Reader) => it.slice(1),
    (it: Reader) => it.text(1),
  ]) {
    assert.throws(() => read(new Reader(bytes, 5, 5)), MalformedError)
  }
})

test('the UUID cache distinguishes ids that differ in any single bit', () => {
  for (const first of [Buffer.alloc(16), Buffer.from('00112233445566778899aabbccddeeff', 'hex')]) {
    for (let bit = 0; bit < 128; bit += 1) {
      const other = Buffer.from(first.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte)))
      const ids = [first, other, other, first]
      const reader = new Reader(Buffer.concat(ids))
      for (const id of ids) assert.equal(reader.uuid(), id.toString('base64url'))
    }
  }
})

test('a string longer than 32,767 bytes is rejected in flexible versions too', () => {
  const bytes = Buffer.concat([written((it) => it.unsignedVarint(40_001)), Buffer.alloc(40_000)])
  assert.throws(() => new Reader(bytes).string(true), MalformedError)
  assert.throws(() => new Reader(Buffer.from('fffe', 'hex')).string(false), MalformedError)
  assert.equal(new Reader(Buffer.from('ffff', 'hex')).string(false), null)
  assert.equal(new Reader(Buffer.from('00', 'hex')).string(true), null)
})

test('a decoded string can always be encoded again, even if its bytes were not UTF-8', () => {
  const text = new Reader(Buffer.concat([Buffer.from('2aaa', 'hex'), Buffer.alloc(0x2aaa, 0xff)])).string(false)
  assert.equal(written((it) => it.string(text, false)).length, 2 + 3 * 0x2aaa)
  assert.throws(() => new Reader(Buffer.concat([Buffer.from('2aab', 'hex'), Buffer.alloc(0x2aab, 0xff)])).string(false), MalformedError)
  assert.throws(() => written((it) => it.string('x'.repeat(stringBytesMax + 1), false)), EncodingError)
})

test('a measured value follows its length, whatever its size and wherever the chunk ends', () => {
  const writeRaw = (writer: Writer, value: Buffer): void => writer.raw(value)
  for (const chunkBytes of [1, 2, 3, 64, 4_096]) {
    for (const length of [0, 1, 126, 127, 128, 1_023, 1_024, 20_000]) {
      const value = Buffer.alloc(length, 'abc')
      const writer = new Writer(chunkBytes)
      writer.int8(1)
      writer.measured((inner) => inner.measured(writeRaw, value), value)
      writer.int8(2)
      const { size } = writer
      const bytes = writer.toBuffer()
      assert.equal(size, bytes.length)
      const reader = new Reader(bytes)
      assert.equal(reader.int8(), 1)
      const outer = new Reader(reader.slice(reader.unsignedVarint()))
      assert.deepEqual(outer.slice(outer.unsignedVarint()), value)
      outer.expectEnd('the outer value')
      assert.equal(reader.int8(), 2)
      reader.expectEnd('the message')
    }
  }
})

test('strings that share a cache slot, or differ in one byte, are each read and written as they are', () => {
  const prng = new Prng(1)
  const letters = ['a', 'b', '\u0000', '\u007f', '\u0080', 'é', '€', '\ufffd']
  for (let round = 0; round < 5_000; round += 1) {
    const choices = letters.slice(0, 2 + prng.below(letters.length - 1))
    const padding = 'x'.repeat(prng.pick([0, 0, 44]))
    const text = padding + Array.from({ length: prng.below(6) }, () => prng.pick(choices)).join('')
    const bytes = written((it) => it.string(text, true))
    assert.deepEqual(bytes, Buffer.concat([Buffer.from([Buffer.byteLength(text) + 1]), Buffer.from(text)]))
    assert.equal(new Reader(bytes).string(true), text)
  }
  assert.equal(new Reader(Buffer.from([0xe9])).text(1), '\ufffd')
})

test('ids that share a cache slot are each written as they are, and an invalid one is always refused', () => {
  const prng = new Prng(2)
  const ending = prng.uuid().slice(-6)
  const ids = ['AAAAAAAAAAAAAAAAAAAAAA', ...Array.from({ length: 4 }, () => prng.uuid().slice(0, -6) + ending)]
  for (let round = 0; round < 200; round += 1) {
    const id = prng.pick(ids)
    assert.equal(written((it) => it.uuid(id)).toString('base64url'), id)
    assert.throws(() => written((it) => it.uuid(id.slice(4))), /is not the text of a UUID/)
  }
})

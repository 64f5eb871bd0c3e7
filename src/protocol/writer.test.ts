import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Reader } from './reader.ts'
import { Writer } from './writer.ts'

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

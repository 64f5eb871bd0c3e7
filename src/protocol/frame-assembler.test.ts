import assert from 'node:assert/strict'
import { test } from 'node:test'
import { copyBytes, viewBytes } from '../base/borrowed.ts'
import { Prng } from '../base/prng.ts'
import { FrameAssembler } from './frame-assembler.ts'
import { retainFrameBlock, releaseFrameBlock } from './frame-memory.ts'

const counting = Buffer.alloc(1 << 20, Buffer.from(Array.from({ length: 256 }, (_, at) => at)))

/** A frame whose bytes depend on its number and their position. */
function frameOf(number: number, bytes: number): Buffer {
  const from = (number * 31) & 0xff
  return Buffer.from(counting.subarray(from, from + bytes))
}

function withSize(frame: Buffer): Buffer {
  const size = Buffer.alloc(4)
  size.writeInt32BE(frame.length)
  return Buffer.concat([size, frame])
}

test('frames are intact however the stream is split, even though the receive buffer is reused', () => {
  for (let seed = 1; seed <= 200; seed += 1) {
    const random = new Prng(seed)
    const frames = Array.from({ length: 12 }, (_, number) => frameOf(number, random.below(seed % 3 === 0 ? 40_000 : 30)))
    const stream = Buffer.concat(frames.map(withSize))
    const received = Buffer.alloc(16_384)
    const assembler = new FrameAssembler(1 << 20)
    const seen: Buffer[] = []
    const take = (atMost: number): void => {
      for (let taken = 0, frame = null; taken < atMost && (frame = assembler.next()) !== null; taken += 1) seen.push(copyBytes(frame))
    }
    for (let at = 0; at < stream.length;) {
      const length = Math.min(1 + random.below(random.below(2) === 0 ? 7 : received.length), stream.length - at)
      stream.copy(received, 0, at, at + length)
      assembler.push(received.subarray(0, length))
      // A paused connection consumes its frames later.
      take(random.below(4))
      assembler.copyUnread()
      received.fill(0xdb)
      at += length
    }
    take(Infinity)
    assert.deepEqual(seen, frames, `seed ${seed}`)
    assert.equal(assembler.incompleteBytes, 0)
  }
})

test('large frames are intact whether or not they are received in place, and a held frame stays valid until it is released', () => {
  const received = Buffer.alloc(262_144)
  const held: { readonly block: Buffer; readonly part: Buffer; readonly number: number }[] = []
  const isWhole = ({ part, number }: { readonly part: Buffer; readonly number: number }): boolean =>
    part.equals(counting.subarray((number * 31) & 0xff).subarray(0, part.length))
  const met = { inPlace: 0, held: 0 }
  for (let seed = 1; seed <= 30; seed += 1) {
    const random = new Prng(seed)
    const frames = Array.from({ length: 8 }, (_, number) => frameOf(seed + number, random.below(seed % 2 === 0 ? 900_000 : 150_000)))
    const stream = Buffer.concat(frames.map(withSize))
    const assembler = new FrameAssembler(1 << 20)
    const seen: Buffer[] = []
    const take = (atMost: number): void => {
      for (let taken = 0, frame = null; taken < atMost && (frame = assembler.next()) !== null; taken += 1) {
        const block = retainFrameBlock(viewBytes(frame))
        if (block !== null) held.push({ block, part: viewBytes(frame), number: seed + seen.length })
        seen.push(copyBytes(frame))
      }
    }
    for (let at = 0; at < stream.length;) {
      const offered = random.below(4) === 0 ? null : assembler.nextReadBuffer()
      const place = offered ?? received
      const length = Math.min(random.below(3) === 0 ? 1 + random.below(place.length) : place.length, stream.length - at)
      stream.copy(place, 0, at, at + length)
      assembler.push(place.subarray(0, length))
      take(random.below(6) === 0 ? 0 : Infinity)
      assembler.copyUnread()
      received.fill(0xdb)
      if (offered !== null) met.inPlace += 1
      at += length
      while (held.length > random.below(12)) {
        const oldest = held.shift()
        assert.ok(oldest !== undefined && isWhole(oldest), `seed ${seed}: a held frame has changed`)
        releaseFrameBlock(oldest.block)
        met.held += 1
      }
    }
    take(Infinity)
    assert.ok(seen.length === frames.length && seen.every((frame, number) => frame.equals(frames[number] ?? received)), `seed ${seed}`)
  }
  assert.ok(met.inPlace > 50 && met.held > 50, JSON.stringify(met))
})

test('a frame with a huge declared size allocates only for the bytes received', () => {
  const assembler = new FrameAssembler(1 << 30)
  const size = Buffer.alloc(4)
  size.writeInt32BE(1 << 30)
  const before = process.memoryUsage().arrayBuffers
  assembler.push(Buffer.concat([size, Buffer.alloc(100_000)]))
  assert.equal(assembler.next(), null)
  assert.ok(assembler.nextReadBuffer() !== null)
  assert.equal(assembler.incompleteBytes, 100_004)
  assert.equal(assembler.claimedBytes, 1 << 30)
  assert.ok(process.memoryUsage().arrayBuffers - before < 1 << 20)
})

test('a negative size or one above the maximum is malformed', () => {
  for (const wrong of [-1, 1001]) {
    const assembler = new FrameAssembler(1000)
    const size = Buffer.alloc(4)
    size.writeInt32BE(wrong)
    assembler.push(size)
    assert.throws(() => assembler.next(), { name: 'MalformedError' })
  }
})

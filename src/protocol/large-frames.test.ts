import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LargeFrames } from './large-frames.ts'

const bytes = 17_000_000

test('a block serves the next frame when all have done with it, and not before', () => {
  const frames = new LargeFrames()
  const block = frames.take(bytes)
  const part = block.subarray(100, 200)
  assert.equal(frames.retain(part), true)
  frames.release(block)
  assert.ok(frames.take(bytes).buffer !== block.buffer, 'a part of it is in use')
  frames.release(part)
  assert.ok(frames.take(bytes + 100).buffer === block.buffer, 'it is used again')
  assert.ok(frames.take(bytes).buffer !== block.buffer, 'by one frame')
})

test('a block serves neither a frame that it is too small for, nor one that would fill less than half of it', () => {
  const frames = new LargeFrames()
  const block = frames.take(3 * bytes)
  frames.release(block)
  for (const other of [block.length + 1, bytes]) assert.ok(frames.take(other).buffer !== block.buffer, `${other} bytes`)
  assert.ok(frames.take(2 * bytes).buffer === block.buffer)
})

test('memory of others is never given out', () => {
  const frames = new LargeFrames()
  const foreign = Buffer.allocUnsafeSlow(bytes)
  assert.equal(frames.retain(foreign), false)
  frames.release(foreign)
  assert.ok(frames.take(bytes).buffer !== foreign.buffer)
})

test('V8 counts all blocks beyond the first few, so that those which nobody releases make it collect', () => {
  const frames = new LargeFrames()
  const blocks = Array.from({ length: 6 }, () => frames.take(100 * 1024 * 1024))
  assert.deepEqual(
    blocks.map(({ buffer }) => buffer instanceof ArrayBuffer),
    [false, false, false, false, true, true],
  )
})

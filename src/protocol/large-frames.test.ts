import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LargeFrames } from './large-frames.ts'

const bytes = 17_000_000

test('a block is reused only after all references are released', () => {
  const frames = new LargeFrames()
  const block = frames.take(bytes)
  const part = block.subarray(100, 200)
  assert.equal(frames.retain(part), true)
  frames.release(block)
  assert.ok(frames.take(bytes).buffer !== block.buffer, 'a part is still retained')
  frames.release(part)
  assert.ok(frames.take(bytes + 100).buffer === block.buffer, 'the block is reused')
  assert.ok(frames.take(bytes).buffer !== block.buffer, 'by only one frame')
})

test('a block is not reused for a larger frame, or for one that fills less than half of it', () => {
  const frames = new LargeFrames()
  const block = frames.take(3 * bytes)
  frames.release(block)
  for (const other of [block.length + 1, bytes]) assert.ok(frames.take(other).buffer !== block.buffer, `${other} bytes`)
  assert.ok(frames.take(2 * bytes).buffer === block.buffer)
})

test('foreign memory is never handed out', () => {
  const frames = new LargeFrames()
  const foreign = Buffer.allocUnsafeSlow(bytes)
  assert.equal(frames.retain(foreign), false)
  frames.release(foreign)
  assert.ok(frames.take(bytes).buffer !== foreign.buffer)
})

test('blocks beyond the first few count toward V8 external memory, so that leaked blocks trigger a collection', () => {
  const frames = new LargeFrames()
  const blocks = Array.from({ length: 6 }, () => frames.take(100 * 1024 * 1024))
  assert.deepEqual(
    blocks.map(({ buffer }) => buffer instanceof ArrayBuffer),
    [false, false, false, false, true, true],
  )
})

// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SendBuffers } from './send-buffers.ts'

const mebibyte = 1024 * 1024

test('a buffer is reused only after it is released', () => {
  const buffers = new SendBuffers()
  const first = buffers.take(mebibyte - 5)
  const second = buffers.take(mebibyte - 5)
  assert.equal(first.length, mebibyte - 5)
  assert.notEqual(first.buffer, second.buffer)
  buffers.release(first.subarray(100, 200))
  assert.equal(buffers.take(mebibyte).buffer, first.buffer)
  assert.notEqual(buffers.take(mebibyte).buffer, first.buffer)
})

test('releasing a buffer twice returns it to the pool once', () => {
  const buffers = new SendBuffers()
  const sent = buffers.take(mebibyte)
  buffers.release(sent)
  buffers.release(sent)
  assert.notEqual(buffers.take(mebibyte).buffer, buffers.take(mebibyte).buffer)
})

test('a foreign buffer is not added to the pool', () => {
  const buffers = new SendBuffers()
  const foreign = Buffer.alloc(mebibyte)
  assert.equal(buffers.isTracked(foreign), false)
  buffers.release(foreign)
  assert.notEqual(buffers.take(mebibyte).buffer, foreign.buffer)
})

test('a watcher is notified of each sent part, and keeps its memory', () => {
  const buffers = new SendBuffers()
  const own = Buffer.alloc(mebibyte)
  let left = 0
  buffers.watch(own, () => (left += 1))
  assert.equal(buffers.isTracked(own.subarray(5, 10)), true)
  for (const part of [own.subarray(0, 10), own.subarray(5, 10)]) buffers.release(part)
  assert.equal(left, 2)
  assert.notEqual(buffers.take(mebibyte).buffer, own.buffer)
})

test('small and very large buffers are not pooled', () => {
  const buffers = new SendBuffers()
  for (const bytes of [0, 61, 4 * 1024 - 1, 4 * mebibyte + 1]) {
    const buffer = buffers.take(bytes)
    assert.equal(buffer.length, bytes)
    assert.equal(buffers.isTracked(buffer), false)
  }
})

test('the pool keeps at most 32 MiB', () => {
  const buffers = new SendBuffers()
  const taken = Array.from({ length: 40 }, () => buffers.take(mebibyte))
  for (const buffer of taken) buffers.release(buffer)
  const known = new Set(taken.map((it) => it.buffer))
  const again = Array.from({ length: 40 }, () => buffers.take(mebibyte))
  assert.equal(again.filter((it) => known.has(it.buffer)).length, 32)
})

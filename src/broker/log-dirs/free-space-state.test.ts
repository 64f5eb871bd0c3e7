import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { FreeSpaceState, lowWatermark } from './free-space-state.ts'

const mebibyte = 1024 ** 2
const small = (free: number) => ({ free: free * mebibyte, total: 100 * mebibyte })

describe('free space of a log directory', () => {
  test('the low watermark is 5% of the disk, at most 1 GiB, unless configured', () => {
    assert.equal(lowWatermark(-1, 100 * mebibyte), 5 * mebibyte)
    assert.equal(lowWatermark(-1, 10 ** 13), 1024 ** 3)
    assert.equal(lowWatermark(-1, Infinity), 1024 ** 3)
    assert.equal(lowWatermark(7, 10 ** 13), 7)
    assert.equal(lowWatermark(0, 10 ** 13), 0)
  })

  test('a directory is full below the low watermark, and is probed only well above it', () => {
    const state = new FreeSpaceState(-1)
    assert.equal(state.onMeasured(0, small(5)), 'unchanged')
    assert.equal(state.onMeasured(1, small(4.9)), 'full')
    assert.equal(state.onMeasured(2, small(7.4)), 'unchanged')
    assert.equal(state.onMeasured(3, small(7.5)), 'probe')
    assert.equal(state.isFull, true)
    state.onProbed(3, true)
    assert.equal(state.isFull, false)
  })

  test('a failed write marks the directory full whatever statfs reports, and delays the next probe', () => {
    const state = new FreeSpaceState(-1)
    assert.equal(state.onOutOfSpace(1_000), 'full')
    assert.equal(state.onMeasured(4_999, small(90)), 'unchanged')
    assert.equal(state.onMeasured(5_000, small(90)), 'probe')
    state.onProbed(5_001, false)
    assert.equal(state.onMeasured(6_000, small(90)), 'unchanged')
    assert.equal(state.onMeasured(9_001, small(90)), 'probe')
  })

  test('client retries do not postpone the probe', () => {
    const state = new FreeSpaceState(-1)
    for (let now = 1_000; now < 5_000; now += 50) state.onOutOfSpace(now)
    assert.equal(state.onMeasured(5_000, small(90)), 'probe')
  })

  test('with a watermark of zero, only a failed write marks the directory full', () => {
    const state = new FreeSpaceState(0)
    assert.equal(state.onMeasured(0, small(0)), 'unchanged')
    assert.equal(state.onOutOfSpace(0), 'full')
  })
})

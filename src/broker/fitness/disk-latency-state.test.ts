import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskLatencyState } from './disk-latency-state.ts'

test('three consecutive slow probes mark a disk slow, and three much faster ones mark it fast', () => {
  const latency = new DiskLatencyState(2000)
  const after = (...probes: readonly number[]) => probes.map((ms) => (latency.onProbed(ms), latency.isSlow))
  assert.deepEqual(after(5, 3000, 2000, 1999, 2000, 9000), [false, false, false, false, false, false])
  assert.deepEqual(after(2000, 600, 600, 600), [true, true, true, true])
  assert.deepEqual(after(10, 20, 600, 10, 20, 30), [true, true, true, true, true, false])
})

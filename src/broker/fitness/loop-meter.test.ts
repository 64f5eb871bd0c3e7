import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../../sim/manual-clock.ts'
import { LoopMeter } from './loop-meter.ts'

/** The CPU wait of ten ticks, each `lateMs` late. A probe gets 4 ms of CPU time in 100 ms. */
function cpuWaitMs(lateMs: number, used: { cpuMs: number; diskMs: number }, isProbing = false): number | undefined {
  let now = 0
  let times = { cpuMs: 0, diskMs: 0 }
  const spin = (): void => {
    now += 100
    times = { ...times, cpuMs: times.cpuMs + 4 }
  }
  const meter = new LoopMeter({ clock: Object.assign(new ManualClock(), { mono: () => now }), thread: { times: () => times, spin } })
  for (let tick = 0; tick < 10; tick += 1) meter.onTick(25, lateMs)
  times = used
  return meter.endPeriod(now, isProbing).cpuWaitMs[0]
}

test("a delay is a wait for the CPU only if neither the broker's work nor its disk explains it", () => {
  assert.equal(cpuWaitMs(75, { cpuMs: 50, diskMs: 0 }), 60)
  assert.equal(cpuWaitMs(75, { cpuMs: 400, diskMs: 0 }), 0)
  assert.equal(cpuWaitMs(75, { cpuMs: 50, diskMs: 700 }), 0)
})

test('a probe finds a CPU limit that a broker without load does not reach', () => {
  assert.equal(cpuWaitMs(0, { cpuMs: 5, diskMs: 0 }), 0)
  assert.equal(cpuWaitMs(0, { cpuMs: 5, diskMs: 0 }, true), 88)
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../../sim/manual-clock.ts'
import { LoopMeter, type ProbeReason } from './loop-meter.ts'

/** The CPU wait of ten ticks, each `lateMs` late. A probe gets 4 ms of CPU time in 100 ms. */
function cpuWaitMs(lateMs: number, used: { cpuMs: number; diskMs: number }, reason: ProbeReason | null = null): number | undefined {
  let now = 0
  let times = { cpuMs: 0, diskMs: 0 }
  const spin = (): void => {
    now += 100
    times = { ...times, cpuMs: times.cpuMs + 4 }
  }
  const meter = new LoopMeter({ clock: Object.assign(new ManualClock(), { mono: () => now }), thread: { times: () => times, spin } })
  for (let tick = 0; tick < 10; tick += 1) meter.onTick(25, lateMs)
  times = used
  return meter.endPeriod(now, reason).cpuWaitMs[0]
}

test("a delay is a wait for the CPU only if neither the broker's work nor its disk explains it", () => {
  assert.equal(cpuWaitMs(75, { cpuMs: 50, diskMs: 0 }), 60)
  assert.equal(cpuWaitMs(75, { cpuMs: 400, diskMs: 0 }), 0)
  assert.equal(cpuWaitMs(75, { cpuMs: 50, diskMs: 700 }), 0)
})

test('a probe finds a CPU limit that a broker without load does not reach', () => {
  assert.equal(cpuWaitMs(0, { cpuMs: 5, diskMs: 0 }), 0)
  assert.equal(cpuWaitMs(0, { cpuMs: 5, diskMs: 0 }, 'demoted'), 88)
})

test('a broker spins three times in 30 s at the request of the controller, and keeps reporting the limit that it found', () => {
  let [now, spins] = [0, 0]
  const spin = (): void => {
    now += 100
    spins += 1
  }
  const clock = Object.assign(new ManualClock(), { mono: () => now })
  const meter = new LoopMeter({ clock, thread: { times: () => ({ cpuMs: 4 * spins, diskMs: 0 }), spin } })
  while (now < 59_000) {
    now += 750
    meter.onTick(750, 0)
    assert.equal(meter.endPeriod(now, 'requested').cpuWaitMs.at(-1), 88)
  }
  assert.equal(spins, 6)
})

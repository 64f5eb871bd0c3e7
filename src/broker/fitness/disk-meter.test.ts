import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../base/time-slices.ts'
import { samplePeriodMs } from '../../protocol/latency-report.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { DiskMeter } from './disk-meter.ts'

/** The report after 30 periods with these durations of an append and an fsync. */
async function measure(appendMs: number, syncMs: number, cpuWaitMs: number) {
  const clock = new ManualClock()
  const disk = new MemoryDisk()
  disk.makeDirectory('/d')
  disk.completion = () => sleep(clock, syncMs)
  const directory = { path: '/d', appended: { count: 0, bytes: 0, ms: 0 }, failure: null, isFull: false }
  const meter = new DiskMeter({ clock, disk, log: { write: () => {} } }, directory, 2_000)
  for (let period = 1; ; period += 1) {
    directory.appended.count += 1
    directory.appended.ms += appendMs
    await clock.advance(samplePeriodMs)
    const report = meter.endPeriod(clock.mono(), samplePeriodMs, false, cpuWaitMs)
    if (period === 30) return [report?.appendMs.length, report?.isSlow]
  }
}

test('a duration that a wait for the CPU can explain says nothing about the disk', async () => {
  assert.deepEqual(await measure(900, 2_500, 900), [0, false])
})

test('a slow disk is measured on a busy machine, and so is a fast one', async () => {
  assert.deepEqual(await measure(30, 2_500, 10), [5, true])
  assert.deepEqual(await measure(300, 2_500, 60), [5, true])
  assert.deepEqual(await measure(1, 1, 60), [5, false])
})

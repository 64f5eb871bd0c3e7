import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ContainedErrors } from '../../base/containment.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import { Scrubber } from './scrubber.ts'

test('a broker that restarts before the interval ends, and before a round does, still scrubs every log', async () => {
  const hourMs = 60 * 60_000
  const clock = new ManualClock()
  const log = { write: () => {} }
  const scrubbed: string[] = []
  const partitions = ['a-0', 'a-1', 'a-2'].map((name) => ({
    directory: { failure: null },
    log: { scrub: () => new Promise(() => void scrubbed.push(name)) },
  }))
  const hosted = { all: () => partitions } as unknown as HostedPartitions
  for (let start = 0; start < 3; start++) {
    const scrubber = new Scrubber({ clock, log, containedErrors: new ContainedErrors(log) }, hosted, {
      bytesPerSecond: 1,
      intervalMs: 24 * hourMs,
    })
    scrubber.start()
    await clock.advance(2 * hourMs + 1)
    scrubber.stop()
  }
  assert.deepEqual(scrubbed.sort(), ['a-0', 'a-1', 'a-2'])
})

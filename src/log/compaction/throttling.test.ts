import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BytePacer } from '../../base/concurrency/byte-pacer.ts'
import type { Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { LogWorld, FixedClock } from '../../sim/log-world.ts'
import { append, recordsOf, start, tryToClean } from './fixture.test.ts'

/** A clock that advances by 0.1 ms on every read, and by the full delay for every timer. */
class BusyClock extends FixedClock {
  reads = 0
  waited: Millis = 0
  readonly pauses: Millis[] = []

  override mono(): Millis {
    this.reads += 1
    return this.reads / 10 + this.waited
  }

  override after(delay: Millis, run: () => void): Timer {
    this.waited += delay
    this.pauses.push(delay)
    return super.after(delay, run)
  }
}

class BusyWorld extends LogWorld {
  override readonly clock = new BusyClock()
}

async function dirtyLog() {
  const world = new BusyWorld({ cleanupCompact: true, segmentBytes: 1 << 20 })
  const log = await world.open()
  const records = Array.from({ length: 2000 }, (_, i) => `k${i % 7}=${i}`)
  for (let i = 0; i < 10; i++) append(log, records)
  log.roll(start)
  return { world, log }
}

test('the cleaner yields to the event loop regularly, even within a batch', async () => {
  const { world, log } = await dirtyLog()
  const outcome = await tryToClean(world, log, { ioBufferBytes: 1 << 20, throttle: new BytePacer(Infinity) })
  assert.equal(outcome.kind, 'cleaned')
  assert.ok(world.clock.pauses.length >= 3, `${world.clock.pauses.length} pauses`)
  assert.ok(Math.max(...world.clock.pauses) < 2, 'without clients, the pauses are short')
  assert.equal((await recordsOf(log)).length, 7)
})

test('log.cleaner.io.max.bytes.per.second is not exceeded', async () => {
  const { world, log } = await dirtyLog()
  const bytes = log.sizeBytes
  const outcome = await tryToClean(world, log, {
    ioBufferBytes: 10_000,
    throttle: new BytePacer(100_000),
  })
  assert.ok(outcome.kind === 'cleaned' && outcome.bytesRead >= 2 * bytes)
  assert.ok(world.clock.mono() >= (outcome.bytesRead / 100_000) * 1000 * 0.95, `${world.clock.waited} ms for ${outcome.bytesRead} bytes`)
})

test('a stopped cleaner aborts promptly, even while it is throttled', async () => {
  const { world, log } = await dirtyLog()
  const outcome = await tryToClean(world, log, {
    throttle: new BytePacer(1),
    isStopped: () => world.clock.pauses.length > 2,
  })
  assert.equal(outcome.kind, 'aborted')
  assert.ok(world.clock.waited < 1000)
})

test('a cleaner that is stopped while it waits for a time slice takes no further slice', async () => {
  const { world, log } = await dirtyLog()
  const isStopped = () => world.clock.pauses.length > 0
  const outcome = await tryToClean(world, log, { ioBufferBytes: 1 << 20, throttle: new BytePacer(Infinity), isStopped })
  assert.deepEqual([outcome.kind, world.clock.pauses.length], ['aborted', 1])
})

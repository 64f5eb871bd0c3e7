import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NEVER } from '../../base/units.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { type Sleeper, WakeQueue } from './wake-queue.ts'

/** A sleeper with a list of deadlines. */
class Planned implements Sleeper {
  readonly woken: number[] = []
  plan: number[]

  constructor(...plan: number[]) {
    this.plan = plan
  }

  wakeAt(): number {
    return this.plan[0] ?? NEVER
  }

  wake(now: number): void {
    this.woken.push(now)
    this.plan.shift()
  }
}

function setUp() {
  const clock = new ManualClock(0)
  return { clock, queue: new WakeQueue(clock) }
}

test('sleepers wake at their deadlines, in order, and again at their next deadline', async () => {
  const { clock, queue } = setUp()
  const [one, other] = [new Planned(30, 50), new Planned(10, 40)]
  queue.schedule(one)
  queue.schedule(other)
  await clock.advance(100)
  assert.deepEqual(
    [one.woken, other.woken],
    [
      [30, 50],
      [10, 40],
    ],
  )
  assert.equal(queue.size, 0)
})

test('a sleeper whose deadline moves earlier wakes then, and only once', async () => {
  const { clock, queue } = setUp()
  const sleeper = new Planned(80)
  queue.schedule(sleeper)
  sleeper.plan = [20]
  queue.schedule(sleeper)
  await clock.advance(200)
  assert.deepEqual(sleeper.woken, [20])
})

test('a sleeper whose deadline moves later does not wake early, even if it is not rescheduled', async () => {
  const { clock, queue } = setUp()
  const sleeper = new Planned(20)
  queue.schedule(sleeper)
  sleeper.plan = [90]
  await clock.advance(60)
  assert.deepEqual(sleeper.woken, [])
  await clock.advance(60)
  assert.deepEqual(sleeper.woken, [90])
})

test('a cancelled sleeper does not wake until it is scheduled again', async () => {
  const { clock, queue } = setUp()
  const sleeper = new Planned(20)
  queue.schedule(sleeper)
  queue.cancel(sleeper)
  await clock.advance(50)
  assert.deepEqual(sleeper.woken, [])
  queue.schedule(sleeper)
  await clock.advance(1)
  assert.deepEqual(sleeper.woken, [50])
})

test('a sleeper whose deadline never advances blocks neither the event loop nor other sleepers', async () => {
  const { clock, queue } = setUp()
  const restless: Sleeper & { count: number } = { count: 0, wakeAt: () => 10, wake: () => void (restless.count += 1) }
  const other = new Planned(12)
  queue.schedule(restless)
  queue.schedule(other)
  await clock.advance(20)
  assert.deepEqual(other.woken, [12])
  assert.ok(restless.count >= 5 && restless.count <= 11, `${restless.count} times`)
})

test('a sleeper that is cancelled by another with the same deadline does not wake', async () => {
  const { clock, queue } = setUp()
  const second = new Planned(10)
  const first = new Planned(10)
  first.wake = () => {
    first.plan = []
    queue.cancel(second)
  }
  queue.schedule(first)
  queue.schedule(second)
  await clock.advance(50)
  assert.deepEqual(second.woken, [])
})

test('no sleeper wakes after stop', async () => {
  const { clock, queue } = setUp()
  const sleeper = new Planned(10)
  queue.schedule(sleeper)
  queue.stop()
  queue.schedule(new Planned(5))
  await clock.advance(50)
  assert.deepEqual(sleeper.woken, [])
})

test('cancelled sleepers do not wake the thread one by one', async () => {
  const { clock, queue } = setUp()
  const after = test.mock.method(clock, 'after')
  for (let at = 500; at < 600; at += 1) {
    const sleeper = new Planned(at)
    queue.schedule(sleeper)
    queue.cancel(sleeper)
  }
  await clock.advance(1_000)
  assert.equal(after.mock.callCount(), 1)
})

test('a cancelled sleeper does not wake at a deadline that an earlier one has replaced', async () => {
  const { clock, queue } = setUp()
  const sleeper = new Planned(80)
  queue.schedule(sleeper)
  sleeper.plan = [20]
  queue.schedule(sleeper)
  queue.cancel(sleeper)
  await clock.advance(100)
  assert.deepEqual(sleeper.woken, [])
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Clock } from '../ports.ts'
import { sleep } from '../time-slices.ts'
import { BackgroundBudget, type BackgroundTask } from './background-budget.ts'

/** An event loop in which work takes time. Each iteration runs its due timers, and then serves clients for `clientMs`. */
function eventLoop({ clientMs = 0.25, hasClients = true, share = 0.25 } = {}) {
  let [now, iterations] = [0, 1]
  const timers = new Set<{ at: number; run: () => void }>()
  const afterMicrotasks: (() => void)[] = []
  const clock: Clock = {
    mono: () => now,
    wall: () => now,
    after: (delay, run) => {
      const timer = { at: now + delay, run }
      timers.add(timer)
      return { cancel: () => void timers.delete(timer) }
    },
    endOfIteration: () => assert.fail('this would charge the time of clients'),
    afterMicrotasks: (run) => void afterMicrotasks.push(run),
  }
  const budget = new BackgroundBudget(clock, { share: () => share, traffic: () => (hasClients ? iterations : 0) })
  const work = async (task: BackgroundTask, { stepMs = 0.125, steps = Infinity, ioMs = 0 } = {}) => {
    await sleep(clock, 0)
    for (let step = 0; step < steps; step++) {
      if (budget.mustWait(task)) await budget.nextSlice(task)
      now += stepMs
      if (ioMs > 0) await sleep(clock, ioMs)
    }
  }
  const fire = async (callback: (() => void) | undefined) => {
    for (let next = callback; next !== undefined; next = afterMicrotasks.shift()) {
      next()
      await new Promise(setImmediate)
    }
  }
  /** Returns the percentage of the time that background work took, and the longest time for which it kept clients waiting. */
  const run = async (ms: number) => {
    const from = now
    let [busyMs, longestMs] = [0, 0]
    for (; now < from + ms; now += clientMs, iterations++) {
      const before = now
      for (const timer of [...timers]) if (timer.at <= before && timers.delete(timer)) await fire(timer.run)
      busyMs += now - before
      longestMs = Math.max(longestMs, now - before)
    }
    return { percent: Math.round((100 * busyMs) / (now - from)), longestMs }
  }
  return { budget, work, run }
}

test('any number of tasks share a quarter of the time in slices of 1 ms, also after a long idle time', async () => {
  const { budget, work, run } = eventLoop()
  await run(5_000)
  for (let upload = 0; upload < 10; upload++) void work('tiering')
  void work('partitions')
  assert.deepEqual(await run(1_000), { percent: 25, longestMs: 1 })
  for (const task of ['tiering', 'partitions'] as const) assert.ok(Math.abs((budget.usedMs.get(task) ?? 0) - 125) <= 1, task)
})

test('the share holds while clients saturate the event loop, up to the longest slice', async () => {
  for (const [clientMs, percent, longestMs] of [
    [6, 25, 2],
    [60, 25, 20],
    [225, 10, 25],
  ] as const) {
    const { work, run } = eventLoop({ clientMs })
    void work('compaction')
    assert.deepEqual(await run(20_000), { percent, longestMs })
  }
})

test('a step that cannot be divided is followed by a longer pause, but a stall does not stop the work for long', async () => {
  const { work, run } = eventLoop()
  void work('checkpoints', { stepMs: 10_000, steps: 1 })
  void work('compaction', { stepMs: 10 })
  await run(10_080)
  assert.deepEqual(await run(4_000), { percent: 25, longestMs: 10 })
})

test('a wait for I/O costs nothing, and blocks no other task', async () => {
  const { budget, work, run } = eventLoop()
  void work('tiering', { ioMs: Infinity })
  void work('scrubbing', { ioMs: 2, steps: 100 })
  await run(213)
  assert.deepEqual(Object.fromEntries(budget.usedMs), { tiering: 0.125, scrubbing: 12.5 })
})

test('tasks that wait for I/O after each step get the same share', async () => {
  const { work, run } = eventLoop()
  for (let upload = 0; upload < 10; upload++) void work('tiering', { stepMs: 0.25, ioMs: 0.25 })
  assert.deepEqual(await run(1_000), { percent: 25, longestMs: 1 })
})

test('the share is higher without clients, by configuration, and while a task is urgent', async () => {
  const urgent = eventLoop()
  urgent.budget.setUrgent(urgent, true)
  for (const { work, run } of [eventLoop({ hasClients: false }), eventLoop({ share: 0.75 }), urgent]) {
    void work('partitions')
    assert.deepEqual(await run(1_000), { percent: 75, longestMs: 3 })
  }
  urgent.budget.setUrgent(urgent, false)
  assert.equal((await urgent.run(1_000)).percent, 25)
})

test('a backlog of 30 s gets half of the time, until it has ended', async () => {
  const { work, run } = eventLoop({ clientMs: 1 })
  void work('compaction', { stepMs: 1, steps: 8_500 })
  assert.equal((await run(30_000)).percent, 25)
  assert.deepEqual(await run(1_000), { percent: 50, longestMs: 1 })
  await run(3_000)
  void work('compaction')
  assert.equal((await run(1_000)).percent, 25)
})

test('many short steps that each wait for I/O get their share beside a task that never waits', async () => {
  const { budget, work, run } = eventLoop()
  void work('compaction')
  for (let sync = 0; sync < 8; sync++) void work('retention', { ioMs: 0.25 })
  await run(1_000)
  const usedMs = budget.usedMs.get('retention') ?? 0
  assert.ok(Math.abs(usedMs - 125) <= 2, `${usedMs} ms`)
})

test('a configured share above a half holds while clients saturate the event loop', async () => {
  const { work, run } = eventLoop({ clientMs: 8, share: 0.75 })
  void work('compaction')
  assert.deepEqual(await run(10_000), { percent: 75, longestMs: 24 })
})

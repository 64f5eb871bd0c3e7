import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from './manual-clock.ts'

test('pending microtasks run before the first timer, whether a microtask or an event listener advances the clock', async () => {
  for (const schedule of [queueMicrotask, setImmediate]) {
    const clock = new ManualClock()
    const order: string[] = []
    const run = async () => {
      clock.after(0, () => order.push('timer'))
      const advanced = clock.advance(1)
      for (let hops = 0; hops < 20; hops++) await Promise.resolve()
      order.push('microtasks')
      await advanced
    }
    await new Promise((resolve) => schedule(() => resolve(run())))
    assert.deepEqual(order, ['microtasks', 'timer'])
  }
})

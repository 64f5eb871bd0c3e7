// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type * as RealTimers from './real-timers.ts'

const load = (copy: string): Promise<typeof RealTimers> => import(`./real-timers.js?${copy}`)

for (const when of ['before', 'after']) {
  test(`timers fire and the clock is real, with fake timers turned on ${when} the import`, async (t) => {
    const startedAt = Date.now()
    if (when === 'after') await load(when)
    t.mock.timers.enable()
    const real = await load(when)
    assert.ok(real.wallNow() >= startedAt)
    const fired: string[] = []
    real.clearTimeout(real.setTimeout(() => fired.push('cleared'), 1))
    const distant = real.setTimeout(() => fired.push('distant'), 3_600_000).unref()
    t.mock.timers.tick(7_200_000)
    for (const defer of [real.setImmediate, real.nextTick]) await new Promise<void>((resolve) => defer(resolve))
    await new Promise<void>((resolve) => {
      const interval = real.setInterval(() => {
        if (fired.push('interval') < 2) return
        real.clearInterval(interval)
        real.setTimeout(resolve, 5).unref().ref().refresh()
      }, 1)
    })
    real.clearTimeout(distant)
    assert.deepEqual(fired, ['interval', 'interval'])
  })
}

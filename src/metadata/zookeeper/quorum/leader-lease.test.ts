import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../base/time-slices.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { LeaderLease } from './leader-lease.ts'

const timeoutMs = 1_000

/** No standby fetches, and each check takes longer than the lease lasts. */
function expiredLease() {
  const clock = new ManualClock()
  const ensemble = { isLatest: true, checks: 0 }
  const lease = new LeaderLease(clock, clock.mono() - timeoutMs, {
    timeoutMs,
    standbys: () => [2, 3],
    async isLatest() {
      const { isLatest } = ensemble
      ensemble.checks += 1
      await sleep(clock, 2 * timeoutMs)
      return isLatest
    },
  })
  return { clock, ensemble, lease }
}

test('heartbeats that wait for a slow ensemble share one check', async () => {
  const { clock, ensemble, lease } = expiredLease()
  await clock.advance(10)
  const confirmations = Promise.all(Array.from({ length: 100 }, () => lease.confirm()))
  await clock.advance(3 * timeoutMs)
  assert.equal(ensemble.checks, 2)
  await clock.advance(timeoutMs)
  assert.ok((await confirmations).every(Boolean))
})

test('a check that was sent before a heartbeat does not confirm it', async () => {
  const { clock, ensemble, lease } = expiredLease()
  await clock.advance(10)
  ensemble.isLatest = false
  const confirmation = lease.confirm()
  await clock.advance(4 * timeoutMs)
  assert.equal(await confirmation, false)
})

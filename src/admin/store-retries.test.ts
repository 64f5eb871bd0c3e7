import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StoreError, type StoreProblem } from '../base/object-store.ts'
import { Location } from './backup/location-fixture.test.ts'
import { RetryingStore, type RetryOptions } from './store-retries.ts'

function setUp(options?: RetryOptions) {
  const at = new Location()
  const retrying = new RetryingStore(at.store, at.deps, options)
  const attemptsAt = async (problem: StoreProblem): Promise<number> => {
    let attempts = 0
    const request = () => Promise.reject(new StoreError(problem, `attempt ${++attempts}`))
    await assert.rejects(at.run(retrying.send(request)), { problem })
    return attempts
  }
  return { at, attemptsAt, list: () => at.run(retrying.send((store) => store.list(''))) }
}

test('an unreachable store is retried only after it has responded', async () => {
  const { attemptsAt, list } = setUp()
  assert.equal(await attemptsAt('unavailable'), 1)
  await list()
  assert.equal(await attemptsAt('unavailable'), 11)
})

test('the number of attempts depends on the problem', async () => {
  const { attemptsAt } = setUp({ hasResponded: true })
  assert.deepEqual([await attemptsAt('corrupt'), await attemptsAt('throttled'), await attemptsAt('access-denied')], [4, 11, 1])
})

test('a request outlasts a long outage only with the option', async () => {
  const listDuringOutage = (options: RetryOptions) => {
    const { at, list } = setUp({ ...options, hasResponded: true })
    at.bucket.fault = () => (at.clock.mono() < 100_000 ? { problem: 'unavailable' } : null)
    return list()
  }
  await assert.rejects(listDuringOutage({}), { problem: 'unavailable' })
  assert.deepEqual((await listDuringOutage({ outage: { waitMsMax: 120_000, probePrefix: 'probe' } })).objects, [])
})

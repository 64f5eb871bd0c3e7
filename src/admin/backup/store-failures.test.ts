import assert from 'node:assert/strict'
import { test } from 'node:test'
import { StoreError } from '../../base/object-store.ts'
import { catalogKey } from './keys.ts'
import { Location } from './location-fixture.test.ts'

const minuteMs = 60_000

test('the first request waits for a store that is busy or asleep', async () => {
  for (const error of [new StoreError('throttled', 'busy'), new StoreError('unavailable', 'asleep', 'stalled')]) {
    const at = new Location()
    const end = at.clock.mono() + 2 * minuteMs
    const request = () => (at.clock.mono() < end ? Promise.reject(error) : Promise.resolve('done'))
    assert.equal(await at.run(at.repository.requests.send(request)), 'done')
  }
})

test('an outage gets ten minutes once, and the failure of one object does not', async () => {
  const at = new Location()
  const minutesToFail = async (work: () => Promise<unknown>): Promise<number> => {
    const start = at.clock.mono()
    await assert.rejects(at.run(work()), { problem: 'unavailable' })
    return Math.floor((at.clock.mono() - start) / minuteMs)
  }
  const run = await at.run(at.start())
  const end = at.clock.mono() + 5 * minuteMs
  at.bucket.fault = () => (at.clock.mono() < end ? { problem: 'unavailable' } : null)
  await at.run(at.finish(run, await at.run(at.copy(run))))
  assert.equal(await minutesToFail(() => at.repository.requests.send(() => Promise.reject(new StoreError('unavailable', 'EIO')))), 0)
  at.bucket.fault = () => ({ problem: 'unavailable' })
  assert.equal(await minutesToFail(() => at.repository.catalog()), 10)
  assert.equal(await minutesToFail(() => at.repository.catalog()), 0)
})

test('a run that may not delete its files succeeds with a warning', async () => {
  const at = new Location()
  at.store.delete = () => Promise.reject(new StoreError('access-denied', 'Denied.'))
  const warnings: string[] = []
  await at.backUp({ onWarning: (it) => warnings.push(it) })
  assert.match(warnings.join(), /cannot delete its files .* Denied\./)
})

test('where replacing is forbidden, a checkpoint is deleted first, but never a manifest', async () => {
  const at = new Location()
  const { id } = await at.backUp()
  const put = at.store.put.bind(at.store)
  at.store.put = async (key, body) => {
    if ((await at.store.list(key)).objects.length > 0) throw new StoreError('access-denied', 'It exists.', 'exists')
    return put(key, body)
  }
  for (const text of ['old', 'new']) await at.run(at.repository.put(catalogKey(id, 'checkpoint'), Buffer.from(text)))
  assert.equal(String(await at.run(at.store.get(catalogKey(id, 'checkpoint')))), 'new')
  await assert.rejects(at.run(at.repository.put(catalogKey(id, 'manifest'), Buffer.from('new'))), /It exists/)
})

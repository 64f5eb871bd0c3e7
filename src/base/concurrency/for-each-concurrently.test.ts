import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { forEachConcurrently } from './for-each-concurrently.ts'

test('after a failure, no call starts, and the running calls end before the rejection', async () => {
  const events: string[] = []
  const done = forEachConcurrently(['slow', 'failing', 'next'], 2, async (item) => {
    events.push(`start ${item}`)
    if (item === 'slow') await setImmediate()
    events.push(`end ${item}`)
    if (item === 'failing') throw new Error(item)
  })
  await assert.rejects(done, { message: 'failing' })
  assert.deepEqual(events, ['start slow', 'start failing', 'end failing', 'end slow'])
})

test('a running call sees the failure of another, and the first failure is reported', async () => {
  const seen: boolean[] = []
  const done = forEachConcurrently(['slow', 'quick'], 2, async (item, hasFailed) => {
    if (item === 'slow') await setImmediate()
    seen.push(hasFailed())
    throw new Error(item)
  })
  await assert.rejects(done, { message: 'quick' })
  assert.deepEqual(seen, [false, true])
})

test('a concurrency of 0 is refused unless there are no items', async () => {
  const work = () => setImmediate()
  await forEachConcurrently([], 0, work)
  await assert.rejects(forEachConcurrently([1], 0, work), /would skip its items/)
})

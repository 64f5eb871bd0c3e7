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

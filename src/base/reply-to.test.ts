import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FatalError } from './containment.ts'
import { replyTo } from './reply-to.ts'

test('a reply may come now or later', async () => {
  assert.equal(await replyTo((respond) => respond(1)), 1)
  assert.equal(await replyTo((respond) => queueMicrotask(() => respond(2))), 2)
})

test('an error that follows the reply is not discarded', async () => {
  const reply = replyTo((respond) => {
    respond(1)
    throw new FatalError('the metadata log', 'append failed')
  })
  await assert.rejects(reply, FatalError)
})

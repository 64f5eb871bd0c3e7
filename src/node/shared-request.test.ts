// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../sim/manual-clock.ts'
import { SharedRequest } from './shared-request.ts'

test('a stalled thread gets one request, its callers time out, and its late response is discarded', async () => {
  const clock = new ManualClock()
  let posted = 0
  const request = new SharedRequest<string>(clock, 1_000, () => (posted += 1))
  const waiting = [request.send(), request.send()]
  await clock.advance(1_000)
  assert.deepEqual(await Promise.all([...waiting, request.send()]), [null, null, null])
  assert.equal(posted, 1)

  request.onResponse('late')
  const next = request.send()
  request.onResponse('current')
  assert.equal(await next, 'current')
})

// @tier integration
// @needs own-process, little-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { passesOnLoopback } from './loopback-trial.ts'
import { adoptedSocketWorks } from './tcp-trials.ts'

test('a pause of the process does not fail a trial', async () => {
  const result = await passesOnLoopback((pair) => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5_200)
    return adoptedSocketWorks(pair)
  })
  assert.equal(result, true)
})

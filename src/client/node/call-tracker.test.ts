// test/api/client-process has the cases that need a process of their own.
import assert from 'node:assert/strict'
import { AsyncResource } from 'node:async_hooks'
import { test } from 'node:test'
import { setImmediate as nextIteration } from 'node:timers/promises'
import { noCall } from '../handler-scope.ts'
import { callTracker } from './call-tracker.ts'

const current = (): number => callTracker.current()
const inContext = callTracker.captureContext()

function inCall<T>(call: number, work: () => T): T {
  return inContext(() => {
    callTracker.enter(call)
    return work()
  })
}

test('concurrent calls keep their numbers after an await, and leave none behind', async () => {
  const calls = [1, 2].map((call) => inCall(call, () => nextIteration().then(current)))
  assert.deepEqual([current(), inContext(current), await Promise.all(calls)], [noCall, noCall, [1, 2]])
})

test('a function that a limiter has bound belongs to its call, also if a timer runs it', async () => {
  const bound = inCall(1, () => AsyncResource.bind(current))
  assert.equal(await new Promise((resolve) => void setImmediate(() => resolve(bound()))), 1)
})

test('the callbacks of timers, and a context that a call captures, belong to no call', async () => {
  const seen = inCall(1, () => [
    new Promise((resolve) => void setImmediate(() => resolve(current()))),
    new Promise((resolve) => void setTimeout(() => resolve(current()))),
    Promise.resolve(callTracker.captureContext()(current)),
  ])
  assert.deepEqual(await Promise.all(seen), [noCall, noCall, noCall])
})

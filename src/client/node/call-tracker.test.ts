import assert from 'node:assert/strict'
import { test } from 'node:test'
import v8 from 'node:v8'
import { callTracker } from './call-tracker.ts'

const inCallback = (): Promise<number | undefined> => new Promise((resolve) => void setImmediate(() => resolve(callTracker.current())))

for (const [hooks, createHook] of Object.entries({
  work: null,
  throw: () => assert.fail('not implemented'),
  'do nothing': () => () => {},
})) {
  test(`concurrent calls keep their numbers after an await if promise hooks ${hooks}`, async (t) => {
    if (createHook !== null) t.mock.method(v8.promiseHooks, 'createHook', createHook, { times: 1 })
    callTracker.retain()
    t.after(() => callTracker.release())
    const calls = [1, 2].map((call) => callTracker.run(call, () => inCallback().then(() => callTracker.current())))
    assert.deepEqual([await Promise.all(calls), callTracker.current()], [[1, 2], undefined])
    if (createHook === null) assert.equal(await callTracker.run(3, inCallback), undefined)
  })
}

import assert from 'node:assert/strict'
import { test } from 'node:test'
import v8 from 'node:v8'
import { startCluster } from '../fixture.test.ts'
import { callTracker } from './call-tracker.ts'

const inCallback = (): Promise<number | undefined> => new Promise((resolve) => void setImmediate(() => resolve(callTracker.current())))

for (const [hooks, createHook] of Object.entries({
  work: null,
  throw: () => assert.fail('not implemented'),
  'do nothing': () => () => {},
})) {
  test(`concurrent calls keep their numbers after an await if promise hooks ${hooks}`, async (t) => {
    if (createHook !== null) t.mock.method(v8.promiseHooks, 'createHook', createHook, { times: 1 })
    const scope = { hasRunningCall: true }
    callTracker.retain(scope)
    t.after(() => callTracker.release(scope))
    const calls = [1, 2].map((call) => callTracker.run(call, () => inCallback().then(() => callTracker.current())))
    assert.deepEqual([await Promise.all(calls), callTracker.current()], [[1, 2], undefined])
    if (createHook === null) assert.equal(await callTracker.run(3, inCallback), undefined)
  })
}

for (const kind of ['consume', 'work'] as const) {
  test(`${kind} has promise hooks only while a handler runs`, async (t) => {
    const { createHook } = v8.promiseHooks
    let active = 0
    t.mock.method(v8.promiseHooks, 'createHook', (hooks: v8.HookCallbacks) => {
      const stop = createHook(hooks) as () => void
      active += 1
      return () => ((active -= 1), stop())
    })
    const { world, run, until, createTopic, open } = await startCluster()
    await createTopic('in', 2)
    const { client } = await open({ tracker: callTracker })
    const ends: (() => void)[] = []
    const counts: number[] = []
    const count = async (): Promise<void> => {
      await world.clock.advance(10)
      await inCallback()
      counts.push(active)
    }
    const handler = () => new Promise<void>((resolve) => ends.push(resolve))
    const options = { group: 'g', topics: ['in'], concurrency: 2 }
    await run((kind === 'work' ? client.work(options, handler) : client.consume(options, handler)).ready)
    await count()
    await run(
      client.send(
        'in',
        [0, 1].map((partition) => ({ value: 'a', partition })),
      ),
    )
    await until(() => ends.length === 2)
    for (const end of ends) {
      end()
      await count()
    }
    await run(client.send('in', { value: 'hangs' }))
    await until(() => ends.length === 3)
    await count()
    await run(client.close({ timeoutMs: 0 }))
    assert.deepEqual([...counts, active], [0, 1, 0, 1, 0])
  })
}

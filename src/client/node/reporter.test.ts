import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { test, type TestContext } from 'node:test'
import { OdradekError } from '../../base/odradek-error.ts'
import { createReporter } from './reporter.ts'
import { SeenStacks, seenStacksMax } from './seen-stacks.ts'

function setUp(t: TestContext) {
  const printed: string[] = []
  t.mock.method(console, 'error', (text: string) => void printed.push(text))
  const { onError } = createReporter('app', undefined)
  const report = (code: 'HANDLER_FAILED' | 'JOB_DEAD' | 'UNREACHABLE', cause: unknown, text = 'Failed.'): void =>
    onError(new OdradekError(code, text, { cause }))
  return { printed, report }
}

function errorAt(place: string, message = 'bad'): Error {
  return Object.assign(new TypeError(message), { stack: `TypeError: ${message}\n    at ${place}` })
}

test('each distinct error of a handler prints its stack once, whatever its message', (t) => {
  const { printed, report } = setUp(t)
  report('HANDLER_FAILED', errorAt('a.js:1:1', 'order 1'))
  report('HANDLER_FAILED', errorAt('a.js:1:1', 'order 2'))
  report('HANDLER_FAILED', errorAt('b.js:2:2'))
  report('JOB_DEAD', errorAt('b.js:2:2'))
  report('UNREACHABLE', errorAt('c.js:3:3'))
  assert.deepEqual(printed, [
    'app: HANDLER_FAILED: Failed.\n    at a.js:1:1',
    'app: HANDLER_FAILED: Failed. (1 similar errors were not shown)\n    at b.js:2:2',
    'app: JOB_DEAD: Failed.',
    'app: UNREACHABLE: Failed.',
  ])
})

test("a record's text adds no line and no terminal command", (t) => {
  const { printed, report } = setUp(t)
  const text = 'x\n    at forged.js:1:1\u001b[2J\u202e'
  report('HANDLER_FAILED', errorAt('\u009b2Ja.js:1:1', text), text)
  assert.deepEqual(printed, ['app: HANDLER_FAILED: x     at forged.js:1:1 [2J \n    at  2Ja.js:1:1'])
})

test('a thrown value without a readable stack prints one line', (t) => {
  const { printed, report } = setUp(t)
  const unreadable = Object.defineProperty({}, 'stack', { get: () => assert.fail('getter') })
  for (const thrown of [undefined, 'text', unreadable]) report('JOB_DEAD', thrown)
  assert.deepEqual(printed, Array(3).fill('app: JOB_DEAD: Failed.'))
})

test('endless distinct errors fill neither the terminal nor the memory', (t) => {
  const { printed, report } = setUp(t)
  const stacks = new SeenStacks()
  for (let line = 0; line < 2 * seenStacksMax; line += 1) {
    report('HANDLER_FAILED', errorAt(`a.js:${line}`))
    stacks.framesIfNew(errorAt(`a.js:${line}`))
  }
  // A stall of 10 s lets one more through.
  assert.ok(printed.length >= seenStacksMax && printed.length < seenStacksMax + 100, String(printed.length))
  assert.deepEqual(stacks.framesIfNew(errorAt(`a.js:${seenStacksMax}`)), [])
  assert.deepEqual(stacks.framesIfNew(errorAt('a.js:0')), ['at a.js:0'])
})

test('a published event has the client id and all of its own fields', (t) => {
  const published: unknown[] = []
  const listener = (event: unknown): void => void published.push(event)
  subscribe('odradek:client', listener)
  t.after(() => unsubscribe('odradek:client', listener))
  const events = [
    { type: 'job-settled', group: 'g', topic: 'jobs', partition: 1, offset: 2, attempt: 3, outcome: 'retried', confirmed: false },
    { type: 'throttled', broker: 1, throttleMs: 5 },
  ] as const
  for (const event of events) createReporter('app', undefined).emit(event)
  assert.deepEqual(
    published,
    events.map((it) => ({ clientId: 'app', ...it })),
  )
})

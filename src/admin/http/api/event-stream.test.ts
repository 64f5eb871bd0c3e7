import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { EventStream } from './event-stream.ts'

function setUp() {
  const clock = new ManualClock()
  const left = new AbortController()
  const stream = new EventStream(clock, left.signal)
  const reader = stream.body.getReader()
  const read = async (): Promise<string | null> => {
    const { value } = await reader.read()
    return value === undefined ? null : Buffer.from(value).toString()
  }
  return { clock, left, stream, read }
}

test('a reader that has stopped leaves one event per name in memory', async () => {
  const { clock, stream, read } = setUp()
  for (let count = 1; count <= 10_000; count += 1) {
    stream.publish('a', count)
    stream.publish('b', -count)
    if (count % 1000 === 0) await clock.advance(60_000)
  }
  assert.equal(await read(), 'event: a\ndata: 10000\n\nevent: b\ndata: -10000\n\n')
})

test('send waits for the reader, and loses nothing at the end of the stream', async () => {
  const { clock, stream, read } = setUp()
  let isTaken = false
  void stream.send('record', 'one\ntwo').then(() => (isTaken = true))
  await clock.settle()
  assert.equal(isTaken, false)
  stream.end()
  assert.equal(await read(), 'event: record\ndata: "one\\ntwo"\n\n')
  assert.equal(await read(), null)
  assert.equal(isTaken, true)
})

test('the end of the request releases a waiting sender and drops its event', async () => {
  const { left, stream, read } = setUp()
  const sent = stream.send('record', 1)
  left.abort()
  await sent
  stream.publish('record', 2)
  assert.equal(await read(), null)
})

test('an idle stream sends a comment before the listener would close it', async () => {
  const { clock, read } = setUp()
  const comment = read()
  await clock.advance(15_000)
  assert.equal(await comment, ':\n\n')
})

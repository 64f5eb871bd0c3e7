// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterEvents } from '../types.ts'
import { RecentEvents, recentEventsMax } from './recent-events.ts'

function open(): { history: RecentEvents; events: ClusterEvents } {
  const history = new RecentEvents()
  return { history, events: history.publicView({ call: () => assert.fail('no call is expected'), hold: (promise) => promise }) }
}

test('the history keeps the latest events, and a slow reader of the stream loses none', async () => {
  const { history, events } = open()
  const reader = events[Symbol.asyncIterator]()
  const count = 2 * recentEventsMax + 5
  for (let timestamp = 0; timestamp < count; timestamp += 1) history.onEvent({ type: 'broker-killed', broker: 1, timestamp })
  history.onEnd(null)
  assert.equal(events.all().length, recentEventsMax)
  assert.equal(events.all('broker-killed')[0]?.timestamp, count - recentEventsMax)
  assert.equal(events.last('broker-killed')?.timestamp, count - 1)
  let read = 0
  for await (const { timestamp } of { [Symbol.asyncIterator]: () => reader }) assert.equal(timestamp, read++)
  assert.equal(read, count)
})

test('closing the stream ends a pending read', async () => {
  const reader = open().events[Symbol.asyncIterator]()
  const pending = reader.next()
  await reader.return?.()
  assert.equal((await pending).done, true)
})

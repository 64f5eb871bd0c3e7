import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { writeRequest } from '../../protocol/frames.ts'
import { listOffsets, World } from '../../sim/wire/listener-world.ts'
import { noResponse, wrapEach } from './handlers.ts'
import { postpone } from './postpone.ts'

const produce = (id: number, acks: number) => writeRequest(apis.produce, 9, id, 'c', { acks, timeoutMs: 0, topicData: [] })

/** Postpones the first of the requests, lets the client close if asked, and returns the correlation ids that reach a handler. */
async function handledIds(requests: readonly (readonly Buffer[])[], { closes }: { closes: boolean }): Promise<number[]> {
  const world = new World()
  const ids: number[] = []
  let release = (): void => {}
  const released = new Promise<void>((resolve) => (release = resolve))
  const handlers = wrapEach({ produce: () => noResponse, listOffsets: () => ({ topics: [] }) }, (_api, next) => (request, context) => {
    const handle = (owned: typeof request) => (ids.push(context.correlationId), next(owned, context))
    return context.correlationId === 1 ? postpone(request, context, () => released, handle) : handle(request)
  })
  await world.serve(handlers)
  const { connection } = await world.client()
  for (const request of requests) {
    connection.write(request)
    await world.clock.advance(10)
  }
  if (closes) connection.end()
  await world.clock.advance(10)
  assert.deepEqual(ids, [])
  release()
  await world.clock.advance(10)
  return [...ids]
}

test('later requests do not overtake a postponed one', async () => {
  assert.deepEqual(await handledIds([listOffsets(1), listOffsets(2), produce(3, 1)], { closes: false }), [1, 2, 3])
})

test('a close drops the postponed request and those behind it', async () => {
  assert.deepEqual(await handledIds([listOffsets(1)], { closes: true }), [])
  assert.deepEqual(await handledIds([produce(1, 1)], { closes: true }), [])
  assert.deepEqual(await handledIds([listOffsets(1), listOffsets(2), listOffsets(3)], { closes: true }), [])
})

test('a close drops no Produce request with acks=0', async () => {
  assert.deepEqual(await handledIds([produce(1, 0)], { closes: true }), [1])
  assert.deepEqual(await handledIds([produce(1, 0), produce(2, 0), produce(3, 0)], { closes: true }), [1, 2, 3])
  assert.deepEqual(await handledIds([produce(1, 0), listOffsets(2)], { closes: true }), [1, 2])
  assert.deepEqual(await handledIds([listOffsets(1), listOffsets(2), produce(3, 0)], { closes: true }), [1, 2, 3])
})

test('a connection reads only a little ahead of a postponed request', async () => {
  const requests = Array.from({ length: 1_000 }, (_, index) => listOffsets(index + 2)).flat()
  // The close lies behind the unread requests, so it is not seen in time.
  assert.equal((await handledIds([listOffsets(1), requests], { closes: true }))[0], 1)
})

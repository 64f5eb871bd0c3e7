import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { writeRequest } from '../../protocol/frames.ts'
import { deferred, produce, World } from '../../sim/wire/listener-world.ts'
import type { Handlers } from './handlers.ts'
import { defaultLimits } from './limits.ts'

for (const { who, listenerKind, isExempt, concurrent } of [
  { who: 'a consumer', listenerKind: 'broker', isExempt: false, concurrent: 2 },
  { who: 'a follower', listenerKind: 'broker', isExempt: true, concurrent: 4 },
  { who: 'a voter', listenerKind: 'controller', isExempt: false, concurrent: 4 },
] as const) {
  test(`${concurrent} of four pipelined fetches from ${who} run concurrently, and all get responses`, async () => {
    const world = new World()
    const responses = deferred<{ responses: [] }>()
    const fetch: Handlers['fetch'] = (_request, { connection }) => {
      if (isExempt) connection.exemptFromBudget()
      return responses.next()
    }
    await world.serve({ fetch }, { listenerKind })
    const client = await world.client()
    const ids = [1, 2, 3, 4]
    client.connection.write(ids.flatMap((id) => writeRequest(apis.fetch, 12, id, 'c', { maxWaitMs: 0, minBytes: 1, topics: [] })))
    await world.clock.settle()
    assert.equal(responses.resolvers.length, concurrent)
    for (const response of responses.resolvers) {
      response({ responses: [] })
      await world.clock.settle()
    }
    assert.deepEqual(client.ids(), ids)
  })
}

test('above pipelinedBytesMax each client has one Produce in flight, and no client is denied its first', async () => {
  const world = new World()
  const responses = deferred<{ responses: [] }>()
  await world.serve({ produce: responses.next }, { limits: { pipelinedBytesMax: 25_000 } })
  const [first, second] = [await world.client(), await world.client()]
  const ids = [1, 2, 3, 4, 5]
  const taken: number[] = []
  for (const client of [first, second]) {
    client.connection.write(ids.flatMap((id) => produce(id, 10_000)))
    await world.clock.settle()
    taken.push(responses.resolvers.length)
  }
  assert.deepEqual(taken, [3, 4])
  for (const response of responses.resolvers) {
    response({ responses: [] })
    await world.clock.settle()
  }
  assert.deepEqual([first.ids(), second.ids()], [ids, ids])
})

test('clients with slow requests share the time budget in order, and a follower does not wait for them', async (t) => {
  const world = new World()
  let now = world.clock.mono()
  t.mock.method(world.clock, 'mono', () => now)
  const served: number[] = []
  await world.serve({
    produce: (_request, { correlationId }) => {
      served.push(correlationId)
      now += defaultLimits.iterationMsMax / 2
      return { responses: [] }
    },
    listOffsets: (_request, { connection, correlationId }) => {
      served.push(correlationId)
      connection.exemptFromBudget()
      return { topics: [] }
    },
  })
  const [one, other, follower] = [await world.client(), await world.client(), await world.client()]
  follower.listOffsets(1)
  await world.clock.settle()
  one.connection.write([Buffer.concat([11, 12, 13, 14, 15, 16].flatMap((id) => produce(id, 10)))])
  other.connection.write([Buffer.concat([21, 22, 23].flatMap((id) => produce(id, 10)))])
  follower.listOffsets(2)
  await world.clock.settle()
  assert.deepEqual(served, [1, 11, 12, 2, 13, 14, 21, 22, 15, 16, 23])
  assert.deepEqual(other.ids(), [21, 22, 23])
})

test("a broker's ping does not wait behind busy clients", async (t) => {
  const world = new World()
  let now = world.clock.mono()
  t.mock.method(world.clock, 'mono', () => now)
  const served: number[] = []
  const handler: Handlers['produce'] = (_request, { correlationId }) => {
    served.push(correlationId)
    if (correlationId > 10) now += defaultLimits.iterationMsMax
    return { responses: [] }
  }
  await world.serve({ produce: handler }, { isInterBroker: true })
  const [client, broker] = [await world.client(), await world.client()]
  const ping = (id: number) => writeRequest(apis.produce, 9, id, 'broker-2-link-check', { acks: 1, timeoutMs: 0, topicData: [] })
  broker.connection.write(ping(1))
  await world.clock.settle()
  client.connection.write([Buffer.concat([11, 12, 13].flatMap((id) => produce(id, 10)))])
  broker.connection.write(ping(2))
  await world.clock.settle()
  assert.deepEqual(served, [1, 11, 2, 12, 13])
})

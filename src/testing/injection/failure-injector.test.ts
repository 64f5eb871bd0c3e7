// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { readResponse, writeRequest } from '../../protocol/frames.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { noResponse, type Handlers, type RequestOf } from '../../network/server/handlers.ts'
import { deferred, World } from '../../sim/wire/listener-world.ts'
import { FailureInjector } from './failure-injector.ts'
import type { Action } from './rule.ts'

const fail: Action = { kind: 'fail', error: 'NOT_ENOUGH_REPLICAS' }
const { NONE, NOT_ENOUGH_REPLICAS, OUT_OF_ORDER_SEQUENCE_NUMBER } = ErrorCode
const sessionId = 77

/** A listener whose handlers record what they execute. A Produce with acks=all waits until the test commits it. */
async function setUp() {
  const world = new World()
  const injector = new FailureInjector({ topics: () => undefined, isInternal: (clientId) => clientId === 'internal' })
  const executed: number[] = []
  const fetches: RequestOf<'fetch'>[] = []
  const commits = deferred<void>()
  const handlers: Handlers = {
    produce: ({ acks, topicData }, { correlationId }) => {
      if (topicData.length > 0) executed.push(correlationId)
      const responses = topicData.map(({ name, partitionData }) => ({
        name,
        partitionResponses: partitionData.map(({ index }) => ({ index, errorCode: NONE, baseOffset: 0 })),
      }))
      return acks === 0 ? noResponse : acks === 1 ? { responses } : commits.next().then(() => ({ responses }))
    },
    fetch: (request) => {
      fetches.push(request)
      return { sessionId: request.sessionEpoch < 0 ? 0 : sessionId, responses: [] }
    },
  }
  await world.serve(injector.wrap(1, handlers, world.clock))
  const client = await world.client()
  const produce = (id: number, { acks = 1, clientId = 'c', topic = 't', baseSequence = -1 } = {}): void => {
    const producer = baseSequence < 0 ? {} : { producerId: 5, producerEpoch: 0, baseSequence }
    const records = buildBatch({ baseOffset: 0, ...producer }, [{ timestamp: 1, key: null, value: Buffer.from('v') }])
    const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
    client.connection.write(writeRequest(apis.produce, 9, id, clientId, { acks, timeoutMs: 1000, topicData }))
  }
  const errors = async (): Promise<(number | undefined)[]> => {
    await world.clock.advance(10)
    return client.frames.map((it) => readResponse(apis.produce, 9, it).body.responses[0]?.partitionResponses[0]?.errorCode)
  }
  return { clock: world.clock, injector, client, executed, fetches, commits, produce, errors }
}

test('a rule takes the given number of matching client requests, and the oldest rule goes first', async () => {
  const { injector, executed, produce, errors } = await setUp()
  const elsewhere = injector.arm({ api: 'produce', action: fail, times: 1, broker: 2 })
  const rule = injector.arm({ api: 'produce', action: fail, times: 2, topic: 't' })
  injector.arm({ api: 'produce', action: { kind: 'fail', error: 'CORRUPT_MESSAGE' }, times: 1, clientId: 'c' })
  produce(1, { clientId: 'internal' })
  produce(2, { clientId: 'd', topic: 'u' })
  for (const id of [3, 4, 5, 6]) produce(id)
  assert.deepEqual(await errors(), [NONE, NONE, NOT_ENOUGH_REPLICAS, NOT_ENOUGH_REPLICAS, ErrorCode.CORRUPT_MESSAGE, NONE])
  assert.deepEqual(executed, [1, 2, 6])
  assert.deepEqual([elsewhere.fired, rule.fired], [0, 2])
  assert.deepEqual([...rule.misses], [['from client "d" to broker 1 (other topics)', 1]])
})

test('a failed Produce with acks=0 closes the connection', async () => {
  const { injector, client, executed, produce, errors } = await setUp()
  injector.arm({ api: 'produce', action: fail, times: 1 })
  produce(1, { acks: 0 })
  assert.deepEqual([await errors(), executed], [[], []])
  assert.notEqual(client.closed, undefined)
})

test('a batch in flight cannot overtake the failed first batch of an idempotent producer', async () => {
  const { injector, executed, produce, errors } = await setUp()
  injector.arm({ api: 'produce', action: fail, times: 1 })
  for (const [id, baseSequence] of [0, 1, 0, 1].entries()) produce(id, { baseSequence })
  assert.deepEqual(await errors(), [NOT_ENOUGH_REPLICAS, OUT_OF_ORDER_SEQUENCE_NUMBER, NONE, NONE])
  assert.deepEqual(executed, [2, 3])
})

test('later requests wait behind a delayed request', async () => {
  const { clock, injector, client, executed, produce } = await setUp()
  injector.arm({ api: 'produce', action: { kind: 'delay', ms: 500 }, times: 1 })
  for (const id of [1, 2, 3]) produce(id)
  await clock.advance(499)
  assert.deepEqual(executed, [])
  await clock.advance(20)
  assert.deepEqual(executed, [1, 2, 3])
  assert.deepEqual(client.ids(), [1, 2, 3])
})

test('clearing the rules ends a delay', async () => {
  const { injector, produce, errors } = await setUp()
  injector.arm({ api: 'produce', action: { kind: 'delay', ms: 60_000 }, times: Infinity })
  produce(1)
  produce(2)
  assert.deepEqual(await errors(), [])
  injector.clear()
  assert.deepEqual(await errors(), [NONE, NONE])
})

test('a dropped response closes the connection after the result and the earlier responses', async () => {
  const { clock, injector, client, executed, commits, produce } = await setUp()
  const rule = injector.arm({ api: 'produce', action: { kind: 'drop' }, times: 1, topic: 'u' })
  produce(1, { acks: -1 })
  produce(2, { acks: -1, topic: 'u' })
  produce(3)
  for (const at of [1, 0]) {
    await clock.advance(10)
    assert.deepEqual([client.closed, rule.fired], [undefined, 0])
    commits.resolvers[at]?.()
  }
  await clock.advance(10)
  assert.notEqual(client.closed, undefined)
  assert.deepEqual([executed, client.ids(), rule.fired], [[1, 2], [1], 1])
})

test('a rule matches the partitions of a fetch session that an incremental Fetch omits', async () => {
  const { clock, injector, client, fetches } = await setUp()
  const fetch = async (sessionEpoch: number, offsets: Record<number, number>, forgotten: number[] = []): Promise<void> => {
    const partitions = Object.entries(offsets).map(([at, fetchOffset]) => ({ partition: Number(at), fetchOffset, partitionMaxBytes: 100 }))
    const session = { sessionId: sessionEpoch === 0 ? 0 : sessionId, sessionEpoch }
    const lists = { topics: [{ topic: 't', partitions }], forgottenTopicsData: [{ topic: 't', partitions: forgotten }] }
    client.connection.write(writeRequest(apis.fetch, 12, sessionEpoch, 'c', { maxWaitMs: 500, minBytes: 1, ...session, ...lists }))
    await clock.advance(10)
  }
  await fetch(0, { 0: 0, 1: 0, 2: 0 })
  await fetch(1, { 0: 9 }, [2])
  injector.arm({ api: 'fetch', action: fail, times: 1, topic: 't', partition: 1 })
  await fetch(2, {})
  const rest = fetches[2]
  const offsets = rest?.topics.flatMap(({ partitions }) => partitions.map((it) => `${it.partition}@${it.fetchOffset}`))
  assert.deepEqual([offsets, rest?.sessionId, rest?.sessionEpoch, rest?.maxWaitMs], [['0@9'], sessionId, -1, 0])
  const { body } = readResponse(apis.fetch, 12, client.frames[2] ?? Buffer.alloc(0))
  const results = body.responses.flatMap(({ partitions }) => partitions.map((it) => [it.partitionIndex, it.errorCode]))
  assert.deepEqual([body.errorCode, body.sessionId, results], [NONE, 0, [[1, NOT_ENOUGH_REPLICAS]]])
})

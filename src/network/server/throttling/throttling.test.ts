import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { ConnectionRateConfigs } from '../../../config/quota-configs.ts'
import { QuotasImage } from '../../../metadata/quotas-image.ts'
import { apis } from '../../../protocol/apis.ts'
import { readResponse, writeRequest } from '../../../protocol/frames.ts'
import { plainServerExchange } from '../../security/sasl/plain.ts'
import { listOffsets, produce, type TestClient, World } from '../../../sim/wire/listener-world.ts'
import { type Handlers, noResponse } from '../handlers.ts'
import { MemoryBudget } from '../memory-budget.ts'
import { saslHandlers, type SaslListener } from '../sasl-listener.ts'
import { ConnectionRates } from './connection-rates.ts'
import { NodeQuotas } from './request-throttle.ts'

const window = { samples: 11, sampleMs: 1_000 }

function setUp(connectionRates: ConnectionRateConfigs = { broker: Infinity, listeners: new Map() }) {
  const world = new World()
  const image = new QuotasImage()
  // Simulated time does not advance while a handler runs, so a handler adds its duration to the clock of the quotas.
  const state = { isNode: true, busyMs: 0 }
  const quotas = new NodeQuotas({
    clock: {
      mono: () => world.clock.mono() + state.busyMs,
      wall: () => world.clock.wall(),
      after: (delay, run) => world.clock.after(delay, run),
      endOfIteration: (run) => world.clock.endOfIteration(run),
    },
    log: world.log,
    configs: { window, mutationWindow: window, connectionRates },
    image: () => image,
    isNode: () => state.isNode,
  })
  const setQuota = (entityType: string, key: string, value: number | null): void =>
    image.set({ entity: [{ entityType, entityName: null }], key, value: value ?? 0, remove: value === null })
  return { world, state, quotas, setQuota, rates: new ConnectionRates(quotas, () => connectionRates) }
}

const handlers: Handlers = { produce: () => ({ responses: [] }), listOffsets: () => ({ topics: [] }) }

const produceThrottles = (client: TestClient) => client.frames.map((frame) => readResponse(apis.produce, 9, frame).body.throttleTimeMs)
/** A Produce request whose frame has exactly this size. */
function produceOf(frameBytes: number): Buffer[] {
  const overhead = Buffer.concat(produce(1, frameBytes)).length - 4 - frameBytes
  return produce(1, frameBytes - overhead)
}

describe('request throttling', () => {
  test('the response comes first, and later requests wait without tripping the idle or incomplete-frame limit', async () => {
    const { world, quotas, setQuota } = setUp()
    setQuota('client-id', 'producer_byte_rate', 100)
    await world.serve(handlers, { security: { quotas }, limits: { idleMsMax: 1_000, incompleteFrameMsMax: 1_000 } })
    const client = await world.client()
    const next = Buffer.concat(listOffsets(2))
    client.connection.write([...produceOf(3_000), next.subarray(0, 10)])
    await world.clock.settle()
    assert.deepEqual(produceThrottles(client), [20_000])
    client.connection.write([next.subarray(10)])
    await world.clock.advance(19_900)
    assert.deepEqual([client.ids(), client.closed], [[1], undefined])
    await world.clock.advance(200)
    assert.deepEqual([client.ids(), client.closed], [[1, 2], undefined])
    await world.clock.advance(2_000)
    assert.notEqual(client.closed, undefined)
  })

  for (const acks of [-1, 0]) {
    test(`a producer that pipelines with acks=${acks} and ignores the throttle time keeps to its rate`, async () => {
      const { world, quotas, setQuota } = setUp()
      setQuota('user', 'producer_byte_rate', 10_000)
      let handled = 0
      const slowProduce: Handlers['produce'] = () => {
        handled += 1
        return acks === 0 ? noResponse : new Promise((resolve) => void world.clock.after(2_000, () => resolve({ responses: [] })))
      }
      await world.serve({ produce: slowProduce }, { security: { quotas } })
      const client = await world.client()
      const topicData = [{ name: 't', partitionData: [{ index: 0, records: Buffer.alloc(1_970) }] }]
      for (let id = 0; id < 300; id += 1) client.connection.write(writeRequest(apis.produce, 9, id, 'c', { acks, timeoutMs: 0, topicData }))
      await world.clock.advance(30_000)
      assert.ok(handled >= 135 && handled <= 165, `${handled} requests of 2,000 bytes in 30 s`)
    })
  }

  test('a muted connection with a partial request does not block others when request memory is exhausted', async () => {
    const { world, quotas, setQuota } = setUp()
    setQuota('client-id', 'producer_byte_rate', 100)
    await world.serve(handlers, { security: { quotas }, memory: new MemoryBudget(10_000) })
    const [muted, other] = [await world.client(), await world.client()]
    muted.connection.write([...produceOf(3_000), Buffer.concat(produce(2, 100_000)).subarray(0, 20_000)])
    await world.clock.settle()
    const large = Buffer.concat(produce(3, 100_000))
    for (const part of [large.subarray(0, 50_000), large.subarray(50_000)]) {
      other.connection.write([part])
      await world.clock.settle()
    }
    assert.deepEqual([muted.ids(), other.ids()], [[1], [3]])
  })

  test('a new or removed quota applies to an open connection, and the log names the client once', async () => {
    const { world, quotas, setQuota } = setUp()
    await world.serve(handlers, { security: { quotas } })
    const client = await world.client()
    for (const rate of [null, 1_000, 1_000, null]) {
      setQuota('client-id', 'producer_byte_rate', rate)
      client.connection.write(produceOf(12_000))
      await world.clock.advance(15_000)
    }
    assert.deepEqual(produceThrottles(client), [0, 2_000, 2_000, 0])
    assert.deepEqual(world.events(), ['client-throttled'])
    assert.match(world.lines[0]?.message ?? '', /user "ANONYMOUS" with client id "c" .* 2000 ms, .* producer_byte_rate=1000/)
  })

  test("a user's connections share its quota, and other users and logins are not throttled", async () => {
    const { world, quotas, setQuota, state } = setUp()
    setQuota('user', 'producer_byte_rate', 1_000)
    setQuota('user', 'request_percentage', 1)
    const plain = plainServerExchange(new Map(Object.entries({ alice: 'secret', bob: 'secret' })))
    const mechanisms = () => [{ name: 'PLAIN', sessionMsMax: 0, start: () => plain }]
    const sasl: SaslListener = {
      protocol: 'SASL_PLAINTEXT',
      clock: world.clock,
      frameBytesMax: 1024,
      failureDelayMs: 0,
      loading: () => null,
      mechanisms,
    }
    const slowVersions = () => {
      state.busyMs += 200
      return { errorCode: 0, apiKeys: [] }
    }
    await world.serve({ ...handlers, ...saslHandlers, apiVersions: slowVersions }, { security: { quotas, sasl } })
    const throttleOf = async (user: string) => {
      const client = await world.client()
      const requests = [
        writeRequest(apis.apiVersions, 0, 1, 'c', {}),
        writeRequest(apis.saslHandshake, 1, 1, 'c', { mechanism: 'PLAIN' }),
        writeRequest(apis.saslAuthenticate, 2, 1, 'c', { authBytes: Buffer.from(`\0${user}\0secret`) }),
        produceOf(6_000),
      ]
      for (const request of requests) {
        client.frames.length = 0
        client.connection.write(request)
        await world.clock.advance(1)
        await world.clock.settle()
      }
      return produceThrottles(client)[0]
    }
    assert.deepEqual([await throttleOf('alice'), await throttleOf('bob'), await throttleOf('alice')], [0, 0, 2_000])
  })

  test('many throttled client ids cause a limited number of log lines', async () => {
    const { world, quotas, setQuota } = setUp()
    setQuota('client-id', 'producer_byte_rate', 1)
    await world.serve(handlers, { security: { quotas } })
    for (let id = 0; id < 30; id += 1) {
      const client = await world.client()
      client.connection.write(writeRequest(apis.produce, 9, 1, `line\n${id}`, { acks: 1, timeoutMs: 0, topicData: [] }))
    }
    await world.clock.settle()
    assert.equal(world.lines.length, 20)
    assert.ok(world.lines.every((line) => !line.message.includes('\n')))
  })

  test('handler time counts towards request_percentage, and only an authorized node is exempt', async () => {
    const throttleOf = async (busyMs: number, replicaId: number, isNode: boolean) => {
      const { world, quotas, setQuota, state } = setUp()
      setQuota('user', 'request_percentage', 1)
      state.isNode = isNode
      const busy = () => {
        state.busyMs += busyMs
        return { topics: [] }
      }
      await world.serve({ listOffsets: busy }, { security: { quotas } })
      const client = await world.client()
      client.connection.write(writeRequest(apis.listOffsets, 7, 1, 'c', { replicaId, topics: [] }))
      await world.clock.settle()
      return client.frames.map((frame) => readResponse(apis.listOffsets, 7, frame).body.throttleTimeMs)[0]
    }
    assert.equal(await throttleOf(90, -1, true), 0)
    assert.equal(await throttleOf(105, -1, true), 500)
    assert.equal(await throttleOf(5_000, -1, true), 1_000)
    assert.equal(await throttleOf(5_000, 2, true), 0)
    assert.equal(await throttleOf(5_000, 2, false), 1_000)
  })
})

describe('connection rates', () => {
  async function connect(world: World, count: number, port?: number): Promise<TestClient[]> {
    const clients: TestClient[] = []
    while (clients.length < count) {
      const client = await world.client(port)
      client.listOffsets(1)
      clients.push(client)
    }
    await world.clock.settle()
    return clients
  }
  const served = (clients: readonly TestClient[]) => clients.filter((it) => it.frames.length > 0).length
  const closed = (clients: readonly TestClient[]) => clients.filter((it) => it.closed !== undefined).length

  test('connections beyond the quota of their address are closed after a delay, unserved and uncounted', async () => {
    const { world, rates, setQuota } = setUp()
    setQuota('ip', 'connection_creation_rate', 1)
    await world.serve(handlers, { security: { connectionRate: rates.forListener('PLAINTEXT', false) } })
    const clients = await connect(world, 15)
    assert.deepEqual([served(clients), closed(clients)], [10, 0])
    await world.clock.advance(11_000)
    assert.deepEqual([served(clients), closed(clients)], [10, 5])
    assert.equal(served(await connect(world, 10)), 10)
    assert.deepEqual(world.events(), ['connection-throttled'])
  })

  test('the broker-wide rate delays connections in order, except on the protected listener', async () => {
    const { world, rates } = setUp({ broker: 1, listeners: new Map() })
    await world.serve(handlers, { security: { connectionRate: rates.forListener('PLAINTEXT', false) } })
    await world.serve(handlers, { port: 9093, security: { connectionRate: rates.forListener('INTERNAL', true) } })
    const clients = await connect(world, 15)
    assert.equal(served(clients), 10)
    assert.equal(served(await connect(world, 20, 9093)), 20)
    await world.clock.advance(3_000)
    assert.deepEqual([served(clients.slice(0, 13)), served(clients), closed(clients)], [13, 13, 0])
  })

  test("a listener's own rate applies even if it is protected, and its queue is bounded", async () => {
    const { world, rates } = setUp({ broker: Infinity, listeners: new Map([['INTERNAL', 1]]) })
    const server = await world.serve(handlers, { security: { connectionRate: rates.forListener('INTERNAL', true) } })
    const clients = await connect(world, 70)
    assert.deepEqual([served(clients), server.connectionCount], [10, 61])
    await world.clock.advance(60_000)
    assert.equal(served(clients), 61)
  })
})

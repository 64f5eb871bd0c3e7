import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { writeRequest } from '../../protocol/frames.ts'
import { type TestClient, World } from '../../sim/wire/listener-world.ts'
import { DescriptorBudget } from './descriptor-budget.ts'

async function connect(world: World, count: number, port?: number): Promise<TestClient[]> {
  const clients = []
  while (clients.length < count) clients.push(await world.client(port))
  await world.clock.settle()
  return clients
}

async function isServed(world: World, client: TestClient, clientId: string): Promise<boolean> {
  const before = client.frames.length
  client.connection.write(writeRequest(apis.apiVersions, 0, 1, clientId, {}))
  await world.clock.settle()
  return client.frames.length > before && client.closed === undefined
}

const open = (clients: readonly TestClient[]): number => clients.filter((it) => it.closed === undefined).length

test('listeners share the client slots, and refusals are logged at a bounded rate with the limit and the remedy', async () => {
  const world = new World()
  const budget = DescriptorBudget.create(() => 256)
  await world.serve({}, {}, budget)
  await world.serve({}, { port: 9093, listenerName: 'OTHER' }, budget)
  const first = await connect(world, 10)
  assert.equal(open(await connect(world, 200, 9093)), budget.shares.clients - 10)
  assert.equal(world.lines.length, 1)
  assert.match(world.lines[0]?.message ?? '', /on OTHER: .* file descriptor limit of 256 .*ulimit -n/)
  await world.clock.advance(10_000)
  await connect(world, 1, 9093)
  assert.match(world.lines[1]?.message ?? '', new RegExp(` ${209 - budget.shares.clients} more were refused`))
  first[0]?.connection.end()
  await world.clock.settle()
  assert.equal(open(await connect(world, 2, 9093)), 1)
})

for (const listener of [{ isInterBroker: true }, { listenerKind: 'controller' }] as const) {
  test(`with every client slot taken, nodes connect and clients do not: ${JSON.stringify(listener)}`, async () => {
    const world = new World()
    const budget = DescriptorBudget.create(() => 256)
    const server = await world.serve({}, listener, budget)
    const silent = await connect(world, 200)
    assert.equal(open(silent), budget.shares.clients + budget.unidentifiedMax)
    const nodes = [
      'broker-2',
      'broker-2-fetcher',
      'broker-2-space',
      'broker-2-deputy',
      'broker-2-txn-verifier',
      'AddPartitionsManager-client-2',
      'broker-2-txn-marker-sender',
      'raft-client--1',
      'metadata-2',
      'controller-search',
    ]
    for (const id of nodes) assert.equal(await isServed(world, await world.client(), id), true, id)
    for (const id of ['', 'rdkafka', 'broker-2-app']) assert.equal(await isServed(world, await world.client(), id), false, id)
    await world.clock.advance(1_000)
    assert.equal(open(silent), budget.shares.clients)
    assert.equal(server.connectionCount, budget.shares.clients + nodes.length)
    for (const client of silent.slice(0, 1)) assert.equal(await isServed(world, client, 'established'), true)
  })
}

test('max.connections does not count nodes or keep them out', async () => {
  const world = new World()
  await world.serve({}, { isInterBroker: true, limits: { connectionsMax: 1 } })
  const served = []
  for (const id of ['broker-2-fetcher', 'app', 'app', 'broker-3-fetcher']) served.push(await isServed(world, await world.client(), id))
  assert.deepEqual(served, [true, true, false, true])
  assert.match(world.lines[0]?.message ?? '', /max\.connections/)
})

test('the client id of a node gains nothing on a client listener, and is bounded on the inter-broker listener', async () => {
  for (const isInterBroker of [false, true]) {
    const world = new World()
    const budget = DescriptorBudget.create(() => 256)
    const server = await world.serve({}, { isInterBroker }, budget)
    for (let i = 0; i < 256; i++) await isServed(world, await world.client(), 'broker-2-fetcher')
    const { clients, nodes, logFiles } = budget.shares
    assert.equal(server.connectionCount, isInterBroker ? clients + nodes + logFiles / 2 : clients)
  }
})

test('every slot is returned, however its connection ends', async () => {
  const world = new World()
  const budget = DescriptorBudget.create(() => 128)
  const before = [...budget.counters]
  const server = await world.serve({}, { isInterBroker: true }, budget)
  await connect(world, 40)
  await isServed(world, await world.client(), 'broker-2')
  await isServed(world, await world.client(), 'app')
  const [malformed, gone] = await connect(world, 2)
  malformed?.connection.write([Buffer.from([0, 0, 0, 1, 0])])
  gone?.connection.destroy()
  await connect(world, 1)
  const closed = server.close({ graceMs: 100 })
  await world.clock.advance(200)
  await closed
  assert.deepEqual([...budget.counters], before)
})

test("SEC-2: a node's client id gives no extra connection to a peer without CLUSTER_ACTION", async () => {
  for (const isAuthorized of [false, true]) {
    const world = new World()
    await world.serve({}, { isInterBroker: true, limits: { connectionsMax: 1 }, security: { isNode: () => isAuthorized } })
    await connect(world, 1)
    assert.equal(await isServed(world, await world.client(), 'broker-2-fetcher'), isAuthorized)
  }
})

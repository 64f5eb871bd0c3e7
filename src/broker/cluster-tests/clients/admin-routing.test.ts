// @tier integration
// @needs only-cpu
// @seconds 5
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readRecords } from '../../../admin/records/read-records.ts'
import { callClusterRegistry } from '../../../client/registry/cluster-registry.ts'
import { hasClusterRegistry } from '../../../admin/schema-registry/discovery.ts'
import { addressOf } from '../../../base/address.ts'
import { AdminClient, type Endpoint } from '../../../network/client/admin-client.ts'
import { ClusterView } from '../../../network/client/cluster-view.ts'
import { resolvePosition } from '../../../client/records/positions.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'
import { avro, startRegistry } from '../../schema-registry/fixture.test.ts'

const alias = { host: 'bootstrap', port: 9092 }
const partitions = [0, 1, 2].map((partition) => ({ topic: 't', partition }))

async function started(nodes: number, options: ClusterWorldOptions = {}): Promise<ClusterWorld> {
  const world = new ClusterWorld(nodes, 1, {}, options)
  await world.startAll()
  return world
}

/** New connections to an address in `routes` reach that endpoint. */
async function connected(
  world: ClusterWorld,
  bootstrap: Endpoint,
  routes = new Map<string, Endpoint>(),
  onClusterChanged: (message: string) => void = () => {},
): Promise<AdminClient> {
  const ports = world.clientPorts('app')
  const dial: typeof ports.network.dial = (host, port, ...rest) => {
    const to = routes.get(addressOf({ host, port })) ?? { host, port }
    return ports.network.dial(to.host, to.port, ...rest)
  }
  const client = new AdminClient(
    { ...ports, network: { ...ports.network, dial } },
    { bootstrap: [bootstrap], timeoutMs: 30_000, onClusterChanged },
  )
  await world.run(client.metadata([]))
  return client
}

function creation(name: string) {
  return { topics: [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }], timeoutMs: 20_000 }
}

async function create(client: AdminClient, name: string): Promise<void> {
  assert.equal((await client.toAny(apis.createTopics, creation(name))).topics[0]?.errorCode, ErrorCode.NONE)
}

async function register(client: AdminClient, name: string): Promise<void> {
  const call = { method: 'POST', path: `/subjects/${name}/versions`, body: JSON.stringify(avro(name)) }
  assert.equal((await callClusterRegistry(client, call))?.status, 200)
}

test('every kind of call leaves a fenced broker within 2 s, and sends it no change', async () => {
  const { world, call } = await startRegistry()
  await createTopic(world, 't', 3, {}, 3)
  const calls: ((client: AdminClient) => Promise<unknown>)[] = [
    (it) => it.metadata(['t'], { retry: false }),
    (it) => resolvePosition(it, partitions, { type: 'end' }),
    (it) => create(it, 'any'),
    (it) => it.toController(apis.createTopics, creation('controller')),
    (it) => assert.rejects(it.toBroker(1, apis.listGroups, {}, { retry: false }), { code: 'REQUEST_TIMED_OUT' }),
    (it) => assert.rejects(it.toBroker(1, apis.listGroups, {}), { code: 'BROKER_NOT_AVAILABLE' }),
    async (it) => assert.ok(await hasClusterRegistry(it)),
    async (it) => assert.equal((await callClusterRegistry(it, { method: 'GET', path: '/schemas/ids/1' }))?.status, 200),
    (it) => register(it, 'B'),
  ]
  const prepared = []
  for (const run of calls) {
    const client = await connected(world, world.endpoint(1))
    await world.run(register(client, 'A'))
    prepared.push(() => run(client))
  }
  world.freeze(1)
  await world.clock.advance(10_000)
  for (const run of prepared) await world.run(run(), 2_000)

  const admin = await connected(world, world.endpoint(2))
  await world.run(admin.toAny(apis.deleteTopics, { topics: [{ name: 'any' }], timeoutMs: 5_000 }))
  await world.run(callClusterRegistry(admin, { method: 'DELETE', path: '/subjects/B' }))
  world.thaw(1)
  await world.clock.advance(10_000)
  assert.equal(world.image().topics.byName('any'), undefined)
  assert.deepEqual(await call('GET /subjects'), ['A'])
})

test('requests that wait for a frozen leader or coordinator follow its successor', async () => {
  const world = await started(3)
  await createTopic(world, 't', 3, {}, 3)
  const client = await connected(world, world.endpoint(2))
  const describe = (group: string) =>
    client.toCoordinator(group, apis.describeGroups, { groups: [group] }, { errorCodes: (it) => it.groups.map((one) => one.errorCode) })
  const askAll = () => Promise.all([resolvePosition(client, partitions, { type: 'end' }), ...['a', 'b', 'c', 'd', 'e', 'f'].map(describe)])
  const before = await world.run(askAll())
  world.freeze(1)
  assert.deepEqual(await world.run(askAll(), 8_000), before)
})

test('a client leaves a fenced broker that it knows by another name, or through a load balancer', async () => {
  const world = await started(3)
  const balancer = new Map([[addressOf(alias), world.endpoint(1)]])
  const clients = [await connected(world, alias, new Map(balancer)), await connected(world, alias, balancer)]
  world.freeze(1)
  balancer.set(addressOf(alias), world.endpoint(2))
  await world.clock.advance(10_000)
  for (const [at, client] of clients.entries()) await world.run(create(client, `t${at}`), 2_000)
})

test('only reads leave a silent broker that is not fenced', async () => {
  const world = await started(3)
  const client = await connected(world, world.endpoint(1))
  world.network.change('app', world.placeOf(1), { blocked: true })
  const change = create(client, 'once')
  await world.run(client.metadata([]), 2_000)
  await world.clock.advance(5_000)
  assert.equal(world.image().topics.byName('once'), undefined)
  world.network.restoreAll()
  await world.run(change)
})

test('no broker of another cluster gets a request at a reused address', async () => {
  const world = await started(3)
  const other = await started(1, { site: { name: 'other', clock: world.clock, network: world.network } })
  const routes = new Map<string, Endpoint>()
  const [any, direct] = [await connected(world, world.endpoint(1), routes), await connected(world, world.endpoint(2), routes)]
  await world.run(direct.toBroker(1, apis.listGroups, {}))
  await world.stop(1)
  routes.set(addressOf(world.endpoint(1)), other.endpoint(1))
  await world.run(create(any, 'own'))
  await assert.rejects(world.run(direct.toBroker(1, apis.createTopics, creation('own'))), { code: 'BROKER_NOT_AVAILABLE' })
  assert.equal((await world.run(any.metadata([]))).clusterId, world.clusterId)
  assert.equal(other.image().topics.byName('own'), undefined)
})

test('a client follows only its bootstrap servers to another cluster, when its own is gone', async () => {
  const world = await started(1)
  const other = await started(1, { site: { name: 'other', clock: world.clock, network: world.network } })
  const routes = new Map([[addressOf(alias), world.endpoint(1)]])
  const moves: string[] = []
  const client = await connected(world, alias, routes, (it) => moves.push(it))
  world.kill(1)
  routes.set(addressOf(world.endpoint(1)), other.endpoint(1))
  await assert.rejects(world.run(client.metadata([], { timeoutMs: 3_000 })), { code: 'UNREACHABLE' })
  routes.set(addressOf(alias), other.endpoint(1))
  assert.equal((await world.run(client.metadata([]), 2_000)).clusterId, other.clusterId)
  await world.run(create(client, 'moved'))
  assert.equal(moves.length, 1)
  assert.match(moves.join(), /simulated-cluster does not respond.* other-cluster/)
})

test('lookups move to another cluster with their view, although the old one returns', async () => {
  const world = await started(1)
  const other = await started(1, { site: { name: 'other', clock: world.clock, network: world.network } })
  const routes = new Map([[addressOf(alias), world.endpoint(1)]])
  const client = await connected(world, alias, routes)
  const view = new ClusterView(client)
  client.useView(view)
  world.freeze(1)
  routes.set(addressOf(alias), other.endpoint(1))
  await world.run(view.refresh())
  world.thaw(1)
  assert.equal((await world.run(client.metadata([]), 2_000)).clusterId, other.clusterId)
})

test('a call with connections of its own stays in the cluster, although the bootstrap server is dead or foreign', async () => {
  const world = await started(2)
  const other = await started(1, { site: { name: 'other', clock: world.clock, network: world.network } })
  await createTopic(world, 't', 1, {}, 1)
  const routes = new Map([[addressOf(alias), world.endpoint(1)]])
  const client = await connected(world, alias, routes)
  for (const target of [other.endpoint(1), { ...world.endpoint(1), port: 1 }]) {
    routes.set(addressOf(alias), target)
    const pages = readRecords(client, { topic: 't', from: { type: 'start' }, toEnd: false })
    assert.equal((await world.run(pages.next(), 2_000)).done, false)
    await world.run(pages.return())
  }
})

test("the move of a command's views is reported once, and its lookups follow", async () => {
  const world = await started(1)
  const other = await started(1, { site: { name: 'other', clock: world.clock, network: world.network } })
  const routes = new Map([[addressOf(alias), world.endpoint(1)]])
  const moves: string[] = []
  const client = await connected(world, alias, routes, (it) => moves.push(it))
  const views = [new ClusterView(client), new ClusterView(client)]
  world.kill(1)
  routes.set(addressOf(alias), other.endpoint(1))
  for (const view of views) await world.run(view.refresh())
  assert.deepEqual([moves.length, client.clusterId], [1, other.clusterId])
})

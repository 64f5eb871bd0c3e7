import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { hasSettled } from '../../sim/manual-clock.ts'
import type { AdminClient, RetryOptions } from './admin-client.ts'
import { alias, hang, type ScriptedCluster, scriptedCluster } from './fixture.test.ts'
import { Router } from './router.ts'

const read = (client: AdminClient, options: RetryOptions = {}) => client.toAny(apis.listGroups, {}, options)
const change = (client: AdminClient, options: RetryOptions = {}) => client.toAny(apis.deleteGroups, { groupsNames: ['g'] }, options)
const readsOf = ({ brokers }: ScriptedCluster) => brokers.map((it) => it.count(apis.listGroups))
const changesOf = ({ brokers }: ScriptedCluster) => brokers.map((it) => it.count(apis.deleteGroups))

test('behind a load balancer, a read leaves its connection only while no change is in flight', async () => {
  const { cluster, clock, b1, b2 } = await scriptedCluster()
  const client = await cluster.connect({ bootstrap: [alias] })
  // The client cannot tell whether its connection leads to the fenced broker.
  cluster.listed = [b1, b2]
  cluster.routes.set(alias.host, b2)
  b1.on(apis.deleteGroups, () => cluster.after(2_500, {}))
  const slow = change(client)
  await clock.advance(10)
  await cluster.run(Promise.all([slow, read(client)]))
  assert.deepEqual(changesOf(cluster), [1, 0, 0])

  b1.on(apis.listGroups, hang)
  await cluster.run(read(client))
  assert.deepEqual(readsOf(cluster), [2, 1, 0])
})

test('slow reads stay with a broker that responds to a check, and share that check', async () => {
  const { cluster, b1 } = await scriptedCluster()
  const client = await cluster.connect()
  const before = b1.count(apis.metadata)
  b1.on(apis.listGroups, () => cluster.after(1_200, {}))
  await cluster.run(Promise.all([read(client), read(client), read(client)]))
  assert.deepEqual(readsOf(cluster), [3, 0, 0])
  // The other request verifies the cluster of the new connection.
  assert.equal(b1.count(apis.metadata) - before, 2)
})

test('a read moves only once', async () => {
  const { cluster, b1, b2 } = await scriptedCluster()
  const client = await cluster.connect()
  cluster.freeze(b1)
  b2.on(apis.listGroups, () => {
    b2.on(apis.metadata, hang)
    return cluster.after(3_000, {})
  })
  await cluster.run(read(client), 5_000)
  assert.deepEqual(readsOf(cluster), [0, 1, 0])
})

for (const name of ['its own address', 'another name']) {
  test(`a change waits for a silent broker that is not fenced, under ${name}`, async () => {
    const { cluster, clock, b1 } = await scriptedCluster()
    const client = await cluster.connect(name === 'another name' ? { bootstrap: [alias] } : {})
    cluster.freeze(b1)
    const waiting = change(client)
    await clock.advance(5_000)
    cluster.thaw(b1)
    await cluster.run(waiting)
    assert.deepEqual(changesOf(cluster), [1, 0, 0])
  })
}

test('a change is given up, with its connection, only when a connected broker reports the fencing', async () => {
  const { cluster, clock, b1, b2, b3 } = await scriptedCluster()
  const client = await cluster.connect()
  const [connection] = b1.connections
  b1.on(apis.metadata, hang)
  b1.on(apis.deleteGroups, hang)
  cluster.listed = [b2, b3]
  b2.isIsolated = true
  b3.metadata = { brokers: [] }
  const waiting = change(client, { retry: false })
  const isSettled = hasSettled(waiting)
  await clock.advance(4_000)
  assert.equal(isSettled(), false)

  b2.isIsolated = false
  await assert.rejects(cluster.run(waiting), { code: 'REQUEST_TIMED_OUT' })
  await clock.advance(10)
  assert.ok(connection !== undefined && !b1.connections.has(connection))
  assert.deepEqual(changesOf(cluster), [1, 0, 0])
})

test('a broker that froze while the client was idle gets no change', async () => {
  const { cluster, clock, b1 } = await scriptedCluster()
  const client = await cluster.connect()
  cluster.freeze(b1)
  await clock.advance(1_000)
  await cluster.run(change(client))
  cluster.thaw(b1)
  await clock.advance(10)
  assert.deepEqual(changesOf(cluster), [0, 1, 0])
})

test('after a timeout, the next request goes to another broker', async () => {
  const { cluster, b1 } = await scriptedCluster()
  const client = await cluster.connect()
  b1.on(apis.listGroups, hang)
  await assert.rejects(cluster.run(read(client, { timeoutMs: 200, retry: false })), { code: 'REQUEST_TIMED_OUT' })
  await cluster.run(read(client))
  assert.deepEqual(readsOf(cluster), [1, 1, 0])
})

test("another cluster's metadata is refused on a connection that was verified earlier", async () => {
  const { cluster, b1 } = await scriptedCluster()
  const client = await cluster.connect()
  b1.metadata = { clusterId: 'other' }
  assert.equal((await cluster.run(client.metadata([]))).clusterId, 'own')
})

test("a new connection to another cluster's broker carries no request", async () => {
  const { cluster, b2 } = await scriptedCluster()
  const client = await cluster.connect()
  b2.metadata = { clusterId: 'other' }
  await assert.rejects(cluster.run(client.toBroker(2, apis.listGroups, {}, { retry: false })), { code: 'UNREACHABLE' })
  assert.deepEqual(readsOf(cluster), [0, 0, 0])
})

test("another cluster's response does not replace the known brokers", async () => {
  const { cluster } = await scriptedCluster()
  const client = cluster.client()
  const router = new Router(client)
  const own = router.rememberBrokers(await cluster.run(client.metadata([])))
  router.rememberBrokers({ ...own, clusterId: 'other', brokers: own.brokers.slice(2) })
  assert.deepEqual([router.clusterId, ...router.brokers.keys()], ['own', 1, 2, 3])
})

for (const state of ['frozen', 'in another cluster']) {
  test(`a client leaves an isolated bootstrap server at once, past a broker that is ${state}`, async () => {
    const { cluster, b1, b2 } = await scriptedCluster()
    b1.isIsolated = true
    if (state === 'frozen') cluster.freeze(b2)
    else b2.metadata = { clusterId: 'other' }
    await cluster.run(read(cluster.client()), 100)
    assert.deepEqual(readsOf(cluster), [0, 0, 1])
  })
}

test('an isolated last survivor delays the client once, and the search continues', async () => {
  const { cluster, clock, b1, b2, b3 } = await scriptedCluster()
  const client = await cluster.connect()
  b1.isIsolated = true
  b2.on(apis.metadata, () => cluster.after(3_000, { clusterId: 'own', brokers: [b2.address] }))
  cluster.freeze(b3)
  await cluster.run(client.metadata([]), 1_100)
  await cluster.run(client.metadata([]), 100)
  await clock.advance(2_500)
  assert.deepEqual([...client.knownBrokers.keys()], [2])
})

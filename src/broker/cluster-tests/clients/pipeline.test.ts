// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { promiseHooks } from 'node:v8'
import { createLink } from '../../../admin/mirrors/links.ts'
import { promote } from '../../../admin/mirrors/switch-over.ts'
import { NO_UUID } from '../../../base/units.ts'
import { redirectOf } from '../../../metadata/redirect.ts'
import { type Handlers, noResponse } from '../../../network/server/handlers.ts'
import { isNodeClientId } from '../../../protocol/senders.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { writeRequest } from '../../../protocol/frames.ts'
import { SHARE_STATE_TOPIC } from '../../../protocol/internal-topics.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { contextOf } from '../../../sim/broker/fake-broker.ts'
import { ask, batchOf, createTopic, requestMs, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'
import { bootstrapServersOf, startSites } from '../../../sim/scenario/sites.ts'
import { StartupGate } from '../../listeners/startup-gate.ts'
import { withoutFsync } from '../../../sim/without-fsync.ts'

const limit = { timeoutMs: requestMs }
const brokerOf = (world: ClusterWorld, id: number) => world.node(id).incarnation?.broker ?? assert.fail(`node ${id} is down`)

/** The gate is the first stage, so its handlers are the whole pipeline. Returns those of the nth broker that starts from now on. */
function watchPipelines(t: TestContext): (nth?: number) => { gate: StartupGate; handlers: Handlers } {
  const { mock } = t.mock.method(StartupGate.prototype, 'guard')
  return (nth = 0) => {
    const call = mock.calls[nth] ?? assert.fail('no such broker')
    assert.ok(call.this instanceof StartupGate && call.result !== undefined)
    return { gate: call.this, handlers: call.result }
  }
}

async function oneBroker(t: TestContext, options: ClusterWorldOptions = {}, properties: Record<string, string> = {}) {
  const pipeline = watchPipelines(t)
  const world = new ClusterWorld(1, 1, properties, options)
  await world.startAll()
  return { world, ...pipeline() }
}

function produce(handlers: Handlers, records: Buffer) {
  const topicData = [{ name: 't', topicId: NO_UUID, partitionData: [{ index: 0, records }] }]
  return (handlers.produce ?? assert.fail())({ transactionalId: null, acks: 1, timeoutMs: 10_000, topicData }, contextOf(12))
}

/** Sends a batch that must wait, overwrites its frame, and expects the value "a" at offset 0. */
async function expectIntact(world: ClusterWorld, handlers: Handlers, endWait = (): unknown => null, batch = batchOf('a')): Promise<void> {
  const frame = Buffer.from(batch)
  const result = produce(handlers, frame)
  assert.ok(result instanceof Promise, 'the request waits')
  frame.fill(0xff)
  endWait()
  const response = await world.run(result)
  assert.ok(response !== noResponse)
  const { errorCode, baseOffset } = response.responses?.[0]?.partitionResponses?.[0] ?? assert.fail('no result')
  assert.deepEqual([errorCode, baseOffset], [ErrorCode.NONE, 0])
  // A promotion appends a control record, which has a key.
  assert.deepEqual(textsOf(world.recordsOf(1, 't', 0).filter((it) => it.key === null)), ['a'])
}

async function linkedSites(t: TestContext) {
  const pipeline = watchPipelines(t)
  const { east, west } = await startSites()
  await createTopic(east, 't', 1)
  const link = async () => {
    await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['t'] }))
    await west.clock.advance(3_000)
  }
  // `startSites` starts the west first.
  return { east, west, link, westHandlers: pipeline(0).handlers, eastHandlers: pipeline(1).handlers }
}

test('records outlive their frame at the start-up gate', async (t) => {
  const { world, gate, handlers } = await oneBroker(t)
  await createTopic(world, 't', 1)
  gate.close()
  await expectIntact(world, handlers, () => gate.open())
})

test('records outlive their frame during a switch of sites', async (t) => {
  const { east, west, link, eastHandlers } = await linkedSites(t)
  await link()
  const cancelled = assert.rejects(promote(west.admin(), 'east', { redirects: true }), /cancelled/)
  await east.until(() => redirectOf(east.image())?.phase === 'holding', 10_000)
  west.kill(1)
  await east.clock.advance(100)
  await expectIntact(east, eastHandlers, () => west.start(1))
  await west.run(cancelled)
})

test('records outlive their frame in a test hook', async (t) => {
  const wrapHandlers = (next: Handlers): Handlers => ({
    ...next,
    produce: (request, context) => Promise.resolve().then(() => (next.produce ?? assert.fail())(request, context)),
  })
  const { world, handlers } = await oneBroker(t, { wrapHandlers })
  await createTopic(world, 't', 1)
  await expectIntact(world, handlers)
})

test('records outlive their frame while a new topic gets ready', async (t) => {
  const { world, handlers } = await oneBroker(t, { metadataDelayMs: () => 200 })
  await world.clock.advance(1_000)
  const topics = [{ name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
  await world.run(world.controllerPeer(1).requestNegotiated(apis.createTopics, { topics, timeoutMs: 1_000 }, limit))
  await expectIntact(world, handlers)
})

test('records outlive their frame while they are compared with a stored batch', async (t) => {
  const { east, west, link, eastHandlers, westHandlers } = await linkedSites(t)
  const { producerId, producerEpoch } = await ask(east, 1, apis.initProducerId, { transactionalId: null, transactionTimeoutMs: 1 })
  const batch = buildBatch({ producerId, producerEpoch, baseSequence: 0, timestamp: east.clock.wall() }, [{ value: Buffer.from('a') }])
  await east.run(Promise.resolve(produce(eastHandlers, Buffer.from(batch))))
  await link()
  await west.run(promote(west.admin(), 'east'))
  await expectIntact(west, westHandlers, undefined, batch)
})

test('a request that does not wait creates no promise', async (t) => {
  const authorizer = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:ANONYMOUS' }
  const { world, handlers } = await oneBroker(t, {}, { ...authorizer, ...withoutFsync })
  await createTopic(world, 't', 1)
  await world.run(Promise.resolve(produce(handlers, batchOf('a'))))
  let promises = 0
  const stop = promiseHooks.onInit(() => (promises += 1))
  try {
    void produce(handlers, batchOf('b'))
  } finally {
    stop()
  }
  assert.equal(promises, 0)
  assert.deepEqual(textsOf(world.recordsOf(1, 't', 0)), ['a', 'b'])
})

test('a request that waited for a starting broker does not run after its client has closed the connection', async () => {
  const world = new ClusterWorld(2, 1, {}, { quorum: 'kraft', controllers: 1 })
  const first = world.start(1)
  await world.until(() => first.started, 10_000)
  const topicId = await createTopic(world, 't', 1)
  world.network.change(world.placeOf(2), world.placeOf(1), { blocked: true })
  world.start(2)
  await world.clock.advance(500)
  const { host, port } = world.endpoint(2)
  const connection = await world.run(world.clientPorts().network.dial(host, port, { timeoutMs: 1_000 }))
  connection.start({ onData: () => assert.fail('the broker is not serving'), onDrain: () => {}, onClose: () => {} })
  connection.write(writeRequest(apis.deleteTopics, 4, 1, 'app', { topicNames: ['t'], timeoutMs: 1_000 }))
  await world.clock.advance(100)
  connection.end()
  await world.clock.advance(100)
  world.network.restoreAll()
  await world.untilAllServe(30_000)
  await world.clock.advance(1_000)
  assert.equal(world.image().topics.byName('t')?.id, topicId)
})

test('share state reaches a coordinator whose clients have used up max.connections', async () => {
  const world = new ClusterWorld(3, 1, { 'max.connections': '5', 'share.coordinator.state.topic.num.partitions': '1' })
  await world.startAll()
  const key = { groupId: 'g', topicId: await createTopic(world, 't', 3), partition: 0 }
  await world.run(brokerOf(world, 1).sharePersister.initialize(key, { stateEpoch: 1, startOffset: 7 }))
  const coordinator = world.leaderOf(SHARE_STATE_TOPIC, 0)
  const connect = () => world.run(world.peer(coordinator).request(apis.metadata, 9, { topics: [] }, limit))
  await assert.rejects(async () => {
    for (let clients = 0; clients <= 5; clients += 1) await connect()
  })
  // Broker 1 has a connection already.
  const other = coordinator === 2 ? 3 : 2
  const { errorCode, startOffset } = await world.run(brokerOf(world, other).sharePersister.read(key, 0))
  assert.deepEqual([errorCode, startOffset], [ErrorCode.NONE, 7])
})

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`nodes send only client ids from the table of senders (${quorum})`, async () => {
    const world = new ClusterWorld(3, 1, { 'share.coordinator.state.topic.num.partitions': '1' }, { quorum })
    const places = new Set([...world.nodes.keys()].map((id) => world.placeOf(id)))
    const ports = new Set([...world.nodes.keys()].flatMap((id) => [world.endpoint(id).port, world.controllerEndpoint(id).port]))
    const seen = new WeakSet<object>()
    const ids = new Set<string>()
    world.network.onDelivered = (from, _to, bytes, connection) => {
      if (!places.has(from) || !ports.has(connection.localPort) || seen.has(connection)) return
      seen.add(connection)
      ids.add(bytes.toString('latin1', 14, 14 + bytes.readInt16BE(12)))
    }
    await world.startAll()
    const key = { groupId: 'g', topicId: await createTopic(world, 't', 3), partition: 0 }
    for (const id of [1, 2]) await world.run(brokerOf(world, id).sharePersister.initialize(key, { stateEpoch: id, startOffset: 0 }))
    world.kill(world.activeController() ?? 1)
    await world.clock.advance(5_000)
    for (const suffix of ['-fetcher', '-share-persister'])
      assert.ok(
        [...ids].some((it) => it.endsWith(suffix)),
        suffix,
      )
    assert.deepEqual(
      [...ids].filter((it) => !isNodeClientId(it)),
      [],
    )
  })
}

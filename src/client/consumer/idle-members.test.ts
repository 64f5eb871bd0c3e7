// @tier integration
// @needs only-cpu
// @seconds 6
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { clientApis } from '../../protocol/client-apis.ts'
import { openClient } from '../client.ts'
import type { Network } from '../../base/ports.ts'
import { type Settings, startCluster } from '../fixture.test.ts'
import type { Consumer } from '../types.ts'

const subscription = { group: 'g', topics: ['in'] }
const ignore = (): void => {}
const owned = (consumer: Consumer): number => consumer.status().partitions.length
const heartbeatKeys = [clientApis.heartbeat.key, clientApis.consumerGroupHeartbeat.key]
const sessionKeys = [clientApis.shareFetch.key, clientApis.shareAcknowledge.key]
/** A group counts as idle after this time. */
const settleMs = 15_000

/** A client whose connections and requests are recorded. */
async function start(brokers = 1, properties: Settings = {}) {
  const cluster = await startCluster({ brokers, properties })
  const { world } = cluster
  await cluster.createTopic('in', 3)
  const ports = world.clientPorts('app')
  const sockets = { dials: 0, open: new Set<unknown>(), ofSessions: new Set<unknown>() }
  const requests: { key: number; port: number }[] = []
  const problems: string[] = []
  const dial: Network['dial'] = async (host, port, options) => {
    const connection = await ports.network.dial(host, port, options)
    const [write, destroy] = [connection.write.bind(connection), connection.destroy.bind(connection)]
    sockets.dials += 1
    sockets.open.add(connection)
    connection.destroy = () => {
      sockets.open.delete(connection)
      destroy()
    }
    connection.write = (pieces) => {
      const bytes = Buffer.concat(pieces.filter((it) => it instanceof Uint8Array))
      for (let at = 0; at < bytes.length; at += 4 + bytes.readInt32BE(at)) requests.push({ key: bytes.readInt16BE(at + 4), port })
      if (sessionKeys.includes(bytes.readInt16BE(4))) sockets.ofSessions.add(connection)
      return write(pieces)
    }
    return connection
  }
  const client = await cluster.run(
    openClient(
      { ...ports, network: { ...ports.network, dial } },
      { bootstrap: [world.endpoint(1)], codec: 'none', reporter: { emit: ignore, onError: (it) => void problems.push(it.code) } },
    ),
  )
  const countDuring = async (durationMs: number) => {
    requests.length = 0
    await world.clock.advance(durationMs)
    return { all: requests.length, heartbeats: requests.filter((it) => heartbeatKeys.includes(it.key)).length }
  }
  return { ...cluster, client, sockets, requests, problems, countDuring }
}

for (const groupProtocol of ['classic', 'consumer'] as const) {
  const busyHeartbeatsPerSecond = groupProtocol === 'classic' ? 2 : 1

  test(`${groupProtocol}: a member needs few connections, and few requests until another member of its group is busy`, async () => {
    const { world, client, run, open, createTopic, sockets, problems, countDuring } = await start()
    await createTopic('other')
    const other = (await open({ codec: 'none' })).client
    other.consume({ group: 'g', topics: ['other'], groupProtocol }, ignore)
    await run(client.consume({ ...subscription, groupProtocol }, ignore).ready)
    await run(client.send('in', { value: 'first' }))
    await world.clock.advance(settleMs)
    assert.ok(sockets.dials <= 5, `${sockets.dials} connections`)
    const idle = await countDuring(10_000)
    assert.ok(idle.all <= 24 && idle.heartbeats <= 4, JSON.stringify(idle))
    for (let count = 0; count < 5; count += 1) {
      await run(other.send('other', { value: 'busy' }))
      await world.clock.advance(3_000)
    }
    assert.ok((await countDuring(4_100)).heartbeats >= 4 * busyHeartbeatsPerSecond)
    assert.deepEqual(problems, [])
  })

  test(`${groupProtocol}: an idle member leaves a frozen leader and coordinator directly after the election`, async () => {
    const { world, client, run, until, requests, countDuring } = await start(3)
    await run(client.consume({ ...subscription, groupProtocol }, ignore).ready)
    await world.clock.advance(settleMs)
    assert.ok((await countDuring(3_000)).heartbeats <= 1)
    const coordinator = () => world.leaderOf('__consumer_offsets', 0)
    const frozen = coordinator()
    const untilSent = (keys: readonly number[], withinMs: number) => {
      const { port } = world.endpoint(coordinator())
      requests.length = 0
      return until(() => requests.some((it) => keys.includes(it.key) && it.port === port), withinMs)
    }
    // The worst moment: the next heartbeat is far away, and a long poll has just begun.
    await untilSent(heartbeatKeys, 3_100)
    await world.clock.advance(20)
    await untilSent([clientApis.fetch.key], 5_000)
    world.freeze(frozen)
    await until(() => world.activeController() !== null && coordinator() !== frozen)
    await untilSent(heartbeatKeys, 250)
  })
}

test('an idle consumer asks for another leader 800 ms after a fetch without a response', async () => {
  const { world, client, run, until, requests } = await start()
  const isSent = (key: number) => () => requests.some((it) => it.key === key)
  await run(client.consume({ topics: ['in'] }, ignore).ready)
  await world.clock.advance(2_000)
  requests.length = 0
  await until(isSent(clientApis.fetch.key))
  world.freeze(1)
  await until(isSent(clientApis.metadata.key), 830)
})

test("a worker's session outlasts the idle limit, which closes the connection of its sends", async () => {
  const { world, client, run, until, sockets, problems } = await start(1, { 'broker.heartbeat.interval.ms': '2000' })
  const jobs: string[] = []
  await run(client.work(subscription, ({ value }) => void jobs.push(String(value))).ready)
  await run(client.send('in', { value: 'a' }))
  await world.clock.advance(2_000)
  const before = sockets.open.size
  const session = [...sockets.open].filter((it) => sockets.ofSessions.has(it))
  await world.clock.advance(205_000)
  assert.ok(sockets.open.size < before)
  assert.deepEqual(
    session.map((it) => sockets.open.has(it)),
    [true, true],
  )
  await run(client.send('in', { value: 'b' }))
  await until(() => jobs.length === 2, 1_000)
  assert.deepEqual([jobs, problems], [['a', 'b'], []])
})

test('a member that does not fetch from its coordinator keeps its frequent heartbeats', async () => {
  const { world, client, run, countDuring } = await start()
  const consumer = client.consume(subscription, ignore)
  await run(consumer.ready)
  consumer.pause()
  await world.clock.advance(settleMs)
  assert.ok((await countDuring(4_100)).heartbeats >= 4)
})

test('closed consumers and workers leave only the connections that the client shares', async () => {
  const { world, client, run, sockets } = await start()
  const all = Array.from({ length: 8 }, (_, at) => [
    client.consume({ group: `g${at}`, topics: ['in'], groupProtocol: 'classic' }, ignore),
    client.work({ group: `w${at}`, topics: ['in'] }, ignore),
  ]).flat()
  await run(Promise.all(all.map((it) => it.ready)))
  await world.clock.advance(500)
  assert.ok(sockets.open.size >= 24)
  await run(Promise.all(all.map((it) => it.close())))
  await world.clock.advance(1_000)
  assert.ok(sockets.open.size <= 5, `${sockets.open.size} connections`)
})

test('after sessionTimeout, an unreachable member gives up its partitions, and another one has them', async () => {
  const { world, client, open, until, problems } = await start()
  const options = { ...subscription, sessionTimeout: 6_000 }
  const [first, second] = [client.consume(options, ignore), (await open()).client.consume(options, ignore)]
  await until(() => owned(first) > 0 && owned(second) > 0)
  world.network.change('app', world.placeOf(1), { delayMs: 60_000 })
  await until(() => owned(second) === 3, 7_500)
  assert.deepEqual([owned(first), problems], [0, ['MEMBERSHIP_LOST']])
})

test('a sessionTimeout that the broker refuses rejects ready, and a very short one is kept alive', async () => {
  const { world, client, run, problems } = await start(1, { 'group.min.session.timeout.ms': '300' })
  await run(client.consume({ ...subscription, sessionTimeout: 300 }, ignore).ready)
  await world.clock.advance(2_000)
  assert.deepEqual(problems, [])
  const refused = client.consume({ ...subscription, sessionTimeout: 200 }, ignore)
  await assert.rejects(run(refused.ready), { code: 'INVALID_SESSION_TIMEOUT', message: /group\.min\.session\.timeout\.ms/ })
})

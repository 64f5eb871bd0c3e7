// @tier integration
// @needs only-cpu
// @seconds 5
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createLink } from '../admin/mirrors/links.ts'
import { promote } from '../admin/mirrors/switch-over.ts'
import { alterQuotas } from '../admin/quotas.ts'
import { createTopic } from '../admin/topic-changes.ts'
import { type Network, NetworkError, tlsFailedCode } from '../base/ports.ts'
import { textsOf } from '../sim/cluster-requests.ts'
import type { ClusterWorld } from '../sim/cluster-world.ts'
import { bootstrapServersOf, Sites, startSites } from '../sim/scenario/sites.ts'
import { SkewedClock } from '../sim/skewed-clock.ts'
import { openClient } from './client.ts'

const addTopic = (site: ClusterWorld) =>
  site.run(createTopic(site.admin(), { name: 't', partitions: 1, replicationFactor: site.nodes.size }))
const storedAt = (site: ClusterWorld) => textsOf(site.recordsOf(site.leaderOf('t', 0), 't', 0).filter((it) => it.key === null))

/** A client that has sent one record, behind a gateway that can reroute addresses and forget connections. */
async function application(site: ClusterWorld, timeoutMs = 30_000) {
  const ports = site.clientPorts('app')
  const clock = new SkewedClock(ports.clock, 1)
  const gateway = {
    dials: 0,
    droppedUpTo: 0,
    partPauseMs: 0,
    route: (host: string, port: number) => ({ host, port }),
    bootstrap: site.endpoint(1),
  }
  const dial: Network['dial'] = async (host, port, options) => {
    const number = (gateway.dials += 1)
    const target = host === 'bootstrap' ? gateway.bootstrap : gateway.route(host, port)
    const connection = await ports.network.dial(target.host, target.port, options)
    const write = connection.write.bind(connection)
    connection.write = (pieces) => number <= gateway.droppedUpTo || write(pieces)
    const start = connection.start.bind(connection)
    connection.start = (events) =>
      start({
        ...events,
        onData: (bytes) => {
          events.onData(bytes)
          if (gateway.partPauseMs === 0 || bytes.length < 10_000) return
          connection.pause()
          clock.after(gateway.partPauseMs, () => connection.resume())
        },
      })
    return connection
  }
  const errors: string[] = []
  const retries: unknown[] = []
  const client = await site.run(
    openClient(
      { ...ports, clock, network: { ...ports.network, dial } },
      {
        bootstrap: [{ host: 'bootstrap', port: 1 }],
        clientId: 'app',
        timeoutMs,
        codec: 'none',
        reporter: {
          onError: (error) => void errors.push(`${error.code}: ${error.message}`),
          emit: (event) => {
            if (event.type === 'retry') retries.push(event.error.message)
          },
        },
      },
    ),
  )
  const send = (value: string, limitMs = 2_000) => site.run(client.send('t', { partition: 0, value }), limitMs)
  await send('first', 20_000)
  retries.length = 0
  return { client, clock, gateway, errors, retries, send, dropAll: () => void (gateway.droppedUpTo = gateway.dials) }
}

async function oneSite(nodes = 1): Promise<ClusterWorld> {
  const site = new Sites().add('east', { nodes })
  await site.startAll()
  await addTopic(site)
  return site
}

for (const acceptsLogin of [true, false]) {
  test(`the client stays in its cluster when another one, which ${acceptsLogin ? 'accepts' : 'refuses'} it, gets the leader's address`, async () => {
    const { east, west } = await startSites({ east: { nodes: 3 } })
    for (const site of [east, west]) await addTopic(site)
    const { gateway, errors, send } = await application(east)
    const leader = east.leaderOf('t', 0)
    gateway.bootstrap = east.endpoint((leader % 3) + 1)
    gateway.route = (host, port) => {
      if (port !== east.endpoint(leader).port) return { host, port }
      if (acceptsLogin) return west.endpoint(1)
      throw new NetworkError(tlsFailedCode, 'unknown certificate')
    }
    east.kill(leader)
    await east.clock.advance(3_000)
    await send('second')
    assert.deepEqual([storedAt(east), storedAt(west), errors], [['first', 'second'], [], []])
  })
}

test('without any broker of its own, the client moves only when its bootstrap server does, and reports that', async () => {
  const { east, west } = await startSites()
  for (const site of [east, west]) await addTopic(site)
  const { client, gateway, errors } = await application(east)
  gateway.route = () => west.endpoint(1)
  east.kill(1)
  await west.clock.advance(10)
  let hasArrived = false
  west.network.onDelivered = (_from, _to, bytes) => void (hasArrived ||= bytes.includes('second'))
  const sent = client.send('t', { value: 'second' })
  await west.clock.advance(3_000)
  assert.deepEqual([hasArrived, errors], [false, []])
  gateway.bootstrap = west.endpoint(1)
  await west.run(sent)
  assert.deepEqual([hasArrived, storedAt(west), errors.length], [true, ['second'], 1])
  assert.match(errors.join(), /^CLUSTER_CHANGED: .*east-cluster to .*west-cluster.*bootstrap/)
})

test('a moved bootstrap name does not take a client whose connections to a healthy cluster were dropped', async () => {
  const { east, west } = await startSites()
  for (const site of [east, west]) await addTopic(site)
  const { clock, gateway, errors, send, dropAll } = await application(east)
  gateway.bootstrap = west.endpoint(1)
  dropAll()
  clock.wallShiftMs += 60_000
  await send('second')
  assert.deepEqual([storedAt(east), errors], [['first', 'second'], []])
})

test('a client without connections or bootstrap servers follows the redirect of its own cluster, and reports that', async () => {
  const { east, west } = await startSites()
  await addTopic(east)
  const { gateway, errors, send } = await application(east)
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['t'] }))
  await west.clock.advance(3_000)
  await west.run(promote(west.admin(), 'east', { redirects: true }))
  gateway.bootstrap = { host: 'gone', port: 1 }
  east.network.reset('app', east.placeOf(1), () => true)
  await west.clock.advance(10)
  await send('second')
  assert.deepEqual([storedAt(west), errors.length], [['first', 'second'], 1])
  assert.match(errors.join(), /^CLUSTER_CHANGED: .*redirect/)
})

test('a send takes at most 2 s after its connections were dropped: while busy, idle or suspended', async () => {
  const site = await oneSite(3)
  const { clock, retries, send, dropAll } = await application(site)
  dropAll()
  await send('busy')
  await site.clock.advance(1_000)
  dropAll()
  await send('idle')
  retries.length = 0
  clock.wallShiftMs += 600_000
  dropAll()
  await send('suspended')
  assert.deepEqual([storedAt(site), retries], [['first', 'busy', 'idle', 'suspended'], []])
})

test('a round trip of 400 ms opens no further connections, and a slow upload or a frozen broker repeats no send', async () => {
  const site = await oneSite()
  site.network.change('app', site.placeOf(1), { delayMs: 200, bytesPerMs: 20 })
  site.network.change(site.placeOf(1), 'app', { delayMs: 200 })
  const { gateway, retries, send } = await application(site)
  const { dials } = gateway
  for (let count = 0; count < 10; count += 1) await send('small')
  assert.equal(gateway.dials, dials)
  await send('x'.repeat(100_000), 10_000)
  await site.clock.advance(1_000)
  site.freeze(1)
  site.clock.after(1_500, () => site.thaw(1))
  await send('frozen', 5_000)
  assert.deepEqual(retries, [])
})

test('a response that arrives in parts 2 s apart outlasts the timeout', async () => {
  const site = await oneSite()
  const { client, gateway, retries, send } = await application(site, 2_000)
  await send('x'.repeat(150_000))
  gateway.partPauseMs = 2_000
  let count = 0
  client.consume({ topics: ['t'] }, () => void (count += 1))
  await site.until(() => count === 2, 10_000)
  assert.deepEqual(retries, [])
})

test('requests behind a throttled one neither time out nor open connections', async () => {
  const site = await oneSite()
  const { client, gateway, retries, send } = await application(site, 2_000)
  // Nothing is pipelined behind the largest record so far.
  await send('x'.repeat(20_000))
  await site.run(alterQuotas(site.admin(), { 'client-id': 'app' }, new Map([['producer_byte_rate', 1_000]])))
  await site.clock.advance(100)
  site.network.change('app', site.placeOf(1), { delayMs: 50 })
  const [startedAt, { dials }] = [site.clock.mono(), gateway]
  const sends = []
  for (const bytes of [16_000, 4_000, 4_000, 4_000]) {
    sends.push(client.send('t', { value: 'x'.repeat(bytes) }))
    await site.clock.advance(10)
  }
  await site.run(Promise.all(sends), 100_000)
  assert.ok(site.clock.mono() - startedAt > 4_000)
  assert.deepEqual([retries, gateway.dials], [[], dials])
})

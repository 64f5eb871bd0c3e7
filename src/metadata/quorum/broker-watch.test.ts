import assert from 'node:assert/strict'
import { test } from 'node:test'
import { contextOf } from '../../sim/broker/fake-broker.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MemoryNetwork } from '../../sim/memory-network.ts'
import type { ConnectionContext } from '../../network/server/handlers.ts'
import { BrokerWatch, type WatchedBroker } from './broker-watch.ts'

const host = '127.0.0.1'
const port = 9_001
const endpoints = [
  { host, port: 9_002 },
  { host, port },
]

/** A heartbeat connection that the test closes. */
function connection(id: number) {
  const closers: (() => void)[] = []
  const context: ConnectionContext = { ...contextOf(1).connection, id, onClose: (run) => (closers.push(run), () => {}) }
  return { context, close: () => closers.forEach((run) => run()), watchers: () => closers.length }
}

function setUp() {
  const clock = new ManualClock()
  const network = new MemoryNetwork(clock, { latencyMs: 1 })
  const broker: { now: WatchedBroker | undefined } = { now: { id: 1, epoch: 10, endpoints, fenced: false } }
  const reported: string[] = []
  const watch = new BrokerWatch({ clock, network }, () => broker.now, {
    onGone: (it, silentForMs) =>
      reported.push(`gone ${it.id} epoch ${it.epoch} after ${silentForMs < 100 ? 'less than 100 ms' : silentForMs}`),
    onConnectionLost: (it) => reported.push(`lost ${it.id}`),
  })
  watch.activate([])
  const listen = () => network.listen(host, port, (it) => it.start({ onData: () => {}, onDrain: () => {}, onClose: () => {} }))
  return { clock, network, broker, reported, watch, listen }
}

test('a broker is declared dead within 100 ms when its connection closes and its listeners refuse twice', async () => {
  const { clock, reported, watch } = setUp()
  const beat = connection(1)
  watch.onHeartbeat(1, beat.context)
  beat.close()
  assert.deepEqual(reported, ['lost 1'])
  await clock.advance(1)
  assert.deepEqual(reported, ['lost 1'], 'one refusal is not enough')
  await clock.advance(99)
  assert.deepEqual(reported, ['lost 1', 'gone 1 epoch 10 after less than 100 ms'])
  await clock.advance(1_000)
  assert.equal(reported.length, 2)
})

test('a broker with one open listener is reported as disconnected, not as dead', async () => {
  const { clock, reported, watch, listen } = setUp()
  await listen()
  const beat = connection(1)
  watch.onHeartbeat(1, beat.context)
  beat.close()
  await clock.advance(5_000)
  assert.deepEqual(reported, ['lost 1'])
})

test('with heartbeats from the broker and its backup thread, only the close of the most recently used connection counts', () => {
  const { reported, watch } = setUp()
  const [own, backup] = [connection(1), connection(2)]
  for (const it of [own, backup, own]) watch.onHeartbeat(1, it.context)
  backup.close()
  assert.deepEqual([reported, own.watchers()], [[], 1])
  own.close()
  assert.deepEqual(reported, ['lost 1'])
})

test('a broker on an unresponsive host is not declared dead', async () => {
  const { clock, network, reported, watch, listen } = setUp()
  await listen()
  network.freeze(host, port)
  const beat = connection(1)
  watch.onHeartbeat(1, beat.context)
  beat.close()
  await clock.advance(5_000)
  assert.deepEqual(reported, ['lost 1'])
})

test('a broker that refuses one probe and then listens again is not declared dead', async () => {
  const { clock, reported, watch, listen } = setUp()
  const beat = connection(1)
  watch.onHeartbeat(1, beat.context)
  beat.close()
  await clock.advance(8)
  await listen()
  await clock.advance(5_000)
  assert.deepEqual(reported, ['lost 1'])
})

test('a broker that registers again during the probes is not declared dead', async () => {
  const { clock, broker, reported, watch } = setUp()
  const beat = connection(1)
  watch.onHeartbeat(1, beat.context)
  beat.close()
  await clock.advance(8)
  broker.now = { id: 1, epoch: 11, endpoints, fenced: true }
  await clock.advance(5_000)
  assert.deepEqual(reported, ['lost 1'])
})

test('only the connection of the latest heartbeat counts, and each connection is watched once', async () => {
  const { clock, reported, watch } = setUp()
  const [old, fresh] = [connection(1), connection(2)]
  watch.onHeartbeat(1, old.context)
  watch.onHeartbeat(1, old.context)
  assert.equal(old.watchers(), 1)
  watch.onHeartbeat(1, fresh.context)
  old.close()
  await clock.advance(1_000)
  assert.deepEqual(reported, [])
})

test('fenced and unregistered brokers are not probed, and an inactive controller does not probe', async () => {
  for (const change of ['fenced', 'unknown', 'inactive'] as const) {
    const { clock, broker, reported, watch } = setUp()
    const beat = connection(1)
    watch.onHeartbeat(1, beat.context)
    if (change === 'fenced') broker.now = { id: 1, epoch: 10, endpoints, fenced: true }
    if (change === 'unknown') broker.now = undefined
    if (change === 'inactive') watch.deactivate()
    beat.close()
    await clock.advance(1_000)
    assert.deepEqual(reported, change === 'fenced' ? ['lost 1'] : [])
  }
})

test('a new active controller probes all unfenced brokers, and detects one that died with the previous controller', async () => {
  const { clock, reported, watch } = setUp()
  watch.activate([1])
  await clock.advance(100)
  assert.deepEqual(reported, ['gone 1 epoch 10 after less than 100 ms'])
})

test('a controller that is deactivated during the probes fences no broker', async () => {
  const { clock, reported, watch } = setUp()
  watch.activate([1])
  await clock.advance(5)
  watch.deactivate()
  await clock.advance(1_000)
  assert.deepEqual(reported, [])
})

test('a broker that sends a heartbeat during the probes is not declared dead, even if its listeners refuse', async () => {
  const { clock, reported, watch } = setUp()
  watch.activate([1])
  await clock.advance(8)
  const beat = connection(1)
  watch.onHeartbeat(1, beat.context)
  await clock.advance(1_000)
  assert.deepEqual(reported, [])
})

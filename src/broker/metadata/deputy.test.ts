import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Connection } from '../../base/ports.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MemoryNetwork } from '../../sim/memory-network.ts'
import { Deputy } from './deputy.ts'

const brief = { host: 'controller', port: 1, frame: Uint8Array.of(7) }

/** The broker's last heartbeat is at 0, and it waits for its disk. */
async function setUp(latencyMs = 0) {
  const clock = new ManualClock(0)
  const network = new MemoryNetwork(clock, { latencyMs })
  const heardAt: number[] = []
  const open = new Set<Connection>()
  const listen = (port: number) =>
    network.listen(brief.host, port, (connection) => {
      open.add(connection)
      connection.start({ onData: () => void heardAt.push(clock.mono()), onDrain: () => {}, onClose: () => void open.delete(connection) })
    })
  await listen(brief.port)
  const broker = { waitsForDisk: true }
  const deputy = new Deputy({ clock, network }, { intervalMs: 200, stallMsMax: 1_100 }, () => broker.waitsForDisk)
  deputy.onHeartbeat(brief)
  return { clock, network, listen, heardAt, open, broker, deputy }
}

test('a deputy speaks from the first heartbeat that is left out until the stall is too long, and hangs up', async () => {
  const { clock, heardAt, open } = await setUp()
  await clock.advance(10_000)
  assert.deepEqual([heardAt, open.size], [[400, 600, 800, 1_000], 0])
})

test('a deputy is silent while its broker sends heartbeats', async () => {
  const { clock, heardAt, deputy } = await setUp()
  while (clock.mono() < 5_000) {
    await clock.advance(250)
    deputy.onHeartbeat(brief)
  }
  assert.deepEqual(heardAt, [])
})

test('a deputy does not speak for a broker that stands still for another reason than its disk', async () => {
  const { clock, heardAt, broker } = await setUp()
  await clock.advance(500)
  broker.waitsForDisk = false
  await clock.advance(10_000)
  assert.deepEqual(heardAt, [400])
})

test('a deputy dials again when its connection broke and was refused', async () => {
  const { clock, network, listen, heardAt } = await setUp()
  await clock.advance(500)
  network.kill(brief.host, brief.port)
  await clock.advance(200)
  await listen(brief.port)
  await clock.advance(10_000)
  assert.deepEqual(heardAt, [400, 800, 1_000])
})

test('a deputy that stands down while it dials says nothing, and leaves nothing open', async () => {
  const { clock, heardAt, open, deputy } = await setUp(50)
  await clock.advance(420)
  deputy.standDown()
  await clock.advance(10_000)
  assert.deepEqual([heardAt, open.size], [[], 0])
})

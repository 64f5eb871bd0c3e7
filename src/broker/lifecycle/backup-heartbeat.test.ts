import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Connection } from '../../base/ports.ts'
import { Prng } from '../../base/prng.ts'
import { withDialer } from '../../network/client/dialer.ts'
import { plaintext } from '../../config/client-security.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MemoryNetwork } from '../../sim/memory-network.ts'
import { BackupHeartbeat } from './backup-heartbeat.ts'

const target = { host: 'controller', port: 1, frame: Uint8Array.of(7) }

/** The broker sends its last heartbeat at time 0 and then blocks on its disk. */
async function setUp(latencyMs = 0) {
  const clock = new ManualClock(0)
  const network = new MemoryNetwork(clock, { latencyMs })
  const receivedAt: number[] = []
  const open = new Set<Connection>()
  const listen = (port: number) =>
    network.listen(target.host, port, (connection) => {
      open.add(connection)
      connection.start({ onData: () => void receivedAt.push(clock.mono()), onDrain: () => {}, onClose: () => void open.delete(connection) })
    })
  await listen(target.port)
  const broker = { waitsForDisk: true }
  const backup = new BackupHeartbeat(
    withDialer({ clock, network, entropy: new Prng(1) }, plaintext),
    { intervalMs: 200, stallMsMax: 1_100 },
    () => broker.waitsForDisk,
  )
  backup.onHeartbeat(target)
  return { clock, network, listen, receivedAt, open, broker, backup }
}

test('backup heartbeats run from the first missed heartbeat until the stall limit, and then the connection closes', async () => {
  const { clock, receivedAt, open } = await setUp()
  await clock.advance(10_000)
  assert.deepEqual([receivedAt, open.size], [[400, 600, 800, 1_000], 0])
})

test('no backup heartbeat is sent while the broker sends its own', async () => {
  const { clock, receivedAt, backup } = await setUp()
  while (clock.mono() < 5_000) {
    await clock.advance(250)
    backup.onHeartbeat(target)
  }
  assert.deepEqual(receivedAt, [])
})

test('no backup heartbeat is sent for a broker that stalls for a reason other than disk I/O', async () => {
  const { clock, receivedAt, broker } = await setUp()
  await clock.advance(500)
  broker.waitsForDisk = false
  await clock.advance(10_000)
  assert.deepEqual(receivedAt, [400])
})

test('the sender reconnects after a broken connection and a refused connect', async () => {
  const { clock, network, listen, receivedAt } = await setUp()
  await clock.advance(500)
  network.kill(target.host, target.port)
  await clock.advance(200)
  await listen(target.port)
  await clock.advance(10_000)
  assert.deepEqual(receivedAt, [400, 800, 1_000])
})

test('cancelling during a connect sends nothing and leaves no connection open', async () => {
  const { clock, receivedAt, open, backup } = await setUp(50)
  await clock.advance(420)
  backup.cancel()
  await clock.advance(10_000)
  assert.deepEqual([receivedAt, open.size], [[], 0])
})

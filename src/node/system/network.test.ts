// @needs own-process
import assert from 'node:assert/strict'
import { createHash, randomBytes, randomFillSync } from 'node:crypto'
import dns from 'node:dns'
import { networkInterfaces } from 'node:os'
import { test, type TestContext } from 'node:test'
import { viewBytes } from '../../base/borrowed.ts'
import type { Connection, Listener, Log } from '../../base/ports.ts'
import { Peer } from '../../network/client/peer.ts'
import { probe } from '../../network/client/probe.ts'
import { apis } from '../../protocol/apis.ts'
import { handlerTable } from '../../network/server/handlers.ts'
import { serve } from '../../network/server/serve.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { AddressCache } from '../names/address-cache.ts'
import { SystemClock } from './clock.ts'
import { SystemEntropy } from './entropy.ts'
import { SystemNetwork } from './network.ts'
import { SendBuffers } from './send-buffers.ts'
import { SocketConnection } from './socket-connection.ts'

const log: Log = { write: () => {} }
const buffers = new SendBuffers()
const ports = { clock: new SystemClock(), entropy: new SystemEntropy(), network: new SystemNetwork(log, { buffers }), log }

/** Both ends of a real connection, each recording its events. */
async function pair(t: TestContext) {
  let taken: (end: End) => void
  const accepted = new Promise<End>((resolve) => (taken = resolve))
  const listener: Listener = await ports.network.listen('127.0.0.1', 0, (connection) => taken(new End(connection)))
  t.after(() => listener.close())
  const near = new End(await ports.network.dial('127.0.0.1', listener.port, { timeoutMs: 1_000 }))
  const far = await accepted
  t.after(() => [near, far].forEach((end) => end.connection.destroy()))
  return { near, far }
}

class End {
  readonly connection: Connection
  received = 0
  readonly digest = createHash('md5')
  /** The buffer that this end offers for the next read. */
  readBuffer: Buffer | null = null
  drains = 0
  private onEvent: () => void = () => {}
  closed: string | null | undefined

  constructor(connection: Connection) {
    this.connection = connection
    connection.start({
      onData: (bytes) => {
        this.digest.update(viewBytes(bytes))
        this.note(() => (this.received += bytes.length))
      },
      nextReadBuffer: () => this.readBuffer,
      onDrain: () => this.note(() => (this.drains += 1)),
      onClose: (code) => this.note(() => (this.closed = code)),
    })
  }

  private note(change: () => void): void {
    change()
    this.onEvent()
  }

  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await new Promise<void>((resolve) => (this.onEvent = resolve))
  }
}

test('write returns false while the peer does not read, and drain follows when it does', async (t) => {
  const { near, far } = await pair(t)
  far.connection.pause()
  const piece = Buffer.alloc(1 << 20)
  let sent = 0
  while (near.connection.write([piece])) {
    sent += 1
    assert.ok(sent < 100, 'the kernel buffer must fill up')
    await new Promise((resolve) => setImmediate(resolve))
  }
  assert.ok(near.connection.pendingBytes() > 0)
  far.connection.resume()
  await near.until(() => near.drains === 1)
  assert.equal(near.connection.pendingBytes(), 0)
  await far.until(() => far.received === (sent + 1) * piece.length)
})

test('pendingBytes decreases while a large write is partly sent', async (t) => {
  const { near, far } = await pair(t)
  far.connection.pause()
  await fill(near)
  near.connection.write([Buffer.alloc(8 << 20)])
  const before = near.connection.pendingBytes()
  far.connection.resume()
  await far.until(() => far.received > 4 << 20)
  far.connection.pause()
  const after = near.connection.pendingBytes()
  assert.ok(after > 0 && after < before, `${before}, then ${after}`)
})

test('end delivers the written data, then closes both ends without an error code', async (t) => {
  const { near, far } = await pair(t)
  near.connection.write([Buffer.alloc(500_000)])
  near.connection.end()
  await far.until(() => far.closed !== undefined)
  assert.equal(far.received, 500_000)
  assert.equal(far.closed, null)
  await near.until(() => near.closed !== undefined)
  assert.equal(near.closed, null)
})

test('writing to a closed connection is not an error', async (t) => {
  const { near, far } = await pair(t)
  far.connection.destroy()
  await near.until(() => near.closed !== undefined)
  assert.equal(near.connection.write([Buffer.from('x')]), true)
  near.connection.end()
  near.connection.destroy()
})

test('a port in use and a port without a listener fail with the system error codes', async (t) => {
  const listener = await ports.network.listen('127.0.0.1', 0, () => {})
  t.after(() => listener.close())
  await assert.rejects(
    ports.network.listen('127.0.0.1', listener.port, () => {}),
    { name: 'NetworkError', code: 'EADDRINUSE' },
  )
  assert.equal(await probe(ports.network, '127.0.0.1', listener.port, 1_000), 'listening')
  await listener.close()
  await assert.rejects(ports.network.dial('127.0.0.1', listener.port, { timeoutMs: 1_000 }), { name: 'NetworkError', code: 'ECONNREFUSED' })
  assert.equal(await probe(ports.network, '127.0.0.1', listener.port, 1_000), 'refused')
})

test('a connection that the kernel completes while the thread is paused does not time out', async (t) => {
  const listener = await ports.network.listen('127.0.0.1', 0, (connection) => connection.destroy())
  t.after(() => listener.close())
  await new Promise(setImmediate)
  const dialled = ports.network.dial('127.0.0.1', listener.port, { timeoutMs: 20 })
  await new Promise((resolve) => process.nextTick(resolve))
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60)
  await assert.doesNotReject(dialled.then((connection) => connection.destroy()))
})

test('a server responds to a pipelining peer over real sockets, including large responses', async (t) => {
  const body = Buffer.alloc(3_000_000, 5)
  const handlers = handlerTable({
    listOffsets: () => Promise.resolve({ topics: [] }),
    fetch: () => ({ responses: [{ topic: 't', partitions: [{ partitionIndex: 0, errorCode: 0, highWatermark: 1, records: body }] }] }),
  })
  const server = await serve(ports, { host: '127.0.0.1', port: 0, listenerName: 'PLAINTEXT', listenerKind: 'broker' }, handlers)
  const peer = new Peer(ports, { host: '127.0.0.1', port: server.port, clientId: 'c' })
  t.after(() => peer.close())
  const options = { timeoutMs: 5_000 }
  const small = Array.from({ length: 100 }, () => peer.request(apis.listOffsets, 7, { replicaId: -1, topics: [] }, options))
  const large = Array.from({ length: 5 }, () => peer.request(apis.fetch, 12, { maxWaitMs: 1, minBytes: 1, topics: [] }, options))
  await Promise.all(small)
  for (const response of await Promise.all(large)) {
    const records = response.responses[0]?.partitions[0]?.records
    assert.ok(Buffer.isBuffer(records) && records.equals(body))
  }
  await server.close({ graceMs: 1_000 })
  await assert.rejects(peer.request(apis.listOffsets, 7, { replicaId: -1, topics: [] }, options), { name: 'PeerError' })
})

/** The clock's timers do not keep a process alive. */
function stayAlive(t: TestContext): void {
  const timer = setInterval(() => {}, 1_000)
  t.after(() => clearInterval(timer))
}

test('endOfIteration callbacks, and the callbacks that they add, run after microtasks and before the next timer', async (t) => {
  stayAlive(t)
  const { clock } = ports
  const events: string[] = []
  await new Promise<void>((resolve) => {
    clock.after(0, () => {
      clock.after(0, () => {
        events.push('next')
        resolve()
      })
      clock.endOfIteration(() => {
        events.push('end')
        void Promise.resolve()
          .then(() => undefined)
          .then(() => clock.endOfIteration(() => events.push('nested end')))
      })
      void Promise.resolve()
        .then(() => undefined)
        .then(() => events.push('microtask'))
    })
  })
  assert.deepEqual(events, ['microtask', 'end', 'nested end', 'next'])
})

test('a timer never fires early, and a cancelled timer never fires', async (t) => {
  stayAlive(t)
  const { clock } = ports
  const early: number[] = []
  let cancelled = 0
  clock.after(1, () => (cancelled += 1)).cancel()
  await Promise.all(
    Array.from({ length: 50 }, (_, at) => {
      const asked = clock.mono()
      return new Promise<void>((resolve) =>
        clock.after(at / 7, () => {
          if (clock.mono() - asked < at / 7) early.push(at)
          resolve()
        }),
      )
    }),
  )
  assert.deepEqual(early, [])
  assert.equal(cancelled, 0)
})

/** Fills the kernel buffers of a connection whose peer is not reading, so that the next write waits. Returns the bytes written. */
async function fill(end: End): Promise<number> {
  const piece = Buffer.alloc(1 << 20)
  let sent = 1
  for (; end.connection.write([piece]); sent += 1) await new Promise((resolve) => setImmediate(resolve))
  return sent * piece.length
}

/** The largest decrease of `left` in one event-loop iteration, until it reaches 0. */
async function maxPerIteration(left: () => number): Promise<number> {
  let most = 0
  for (let before = left(); before > 0; before = left()) {
    await new Promise((resolve) => setImmediate(resolve))
    most = Math.max(most, before - left())
  }
  return most
}

test('at most 1 MiB is received from a fast sender per iteration', async (t) => {
  const { near, far } = await pair(t)
  far.connection.pause()
  const sent = await fill(near)
  const pieces = Array.from({ length: 15 }, () => Buffer.alloc(1 << 20))
  near.connection.write(pieces)
  far.connection.resume()
  const most = await maxPerIteration(() => sent + (15 << 20) - far.received)
  assert.ok(most <= 1 << 20, `${most} bytes in one iteration`)
})

test('a receiver with a buffer of many MiB gets 256 KiB per iteration', async (t) => {
  const { near, far } = await pair(t)
  far.readBuffer = Buffer.alloc(8 << 20)
  near.connection.write([Buffer.alloc(8 << 20)])
  await far.until(() => far.received > 0)
  const most = await maxPerIteration(() => (8 << 20) - far.received)
  assert.ok(most <= 1 << 18, `${most} bytes in one iteration`)
})

test('a receiver that offers ordinary memory gets bytes in it', async (t) => {
  const { near, far } = await pair(t)
  const offered = Buffer.alloc(8 << 20)
  far.readBuffer = offered
  near.connection.write([Buffer.alloc(2 << 20, 7)])
  await far.until(() => far.received === 2 << 20)
  assert.equal(offered[0], 7)
})

test('a receiver that offers shared memory gets all bytes, but not in that memory', async (t) => {
  const { near, far } = await pair(t)
  const offered = Buffer.from(new SharedArrayBuffer(8 << 20))
  far.readBuffer = offered
  const sent = randomBytes(2 << 20)
  near.connection.write([sent])
  await far.until(() => far.received === sent.length)
  assert.equal(far.digest.digest('hex'), createHash('md5').update(sent).digest('hex'))
  assert.ok(offered.equals(Buffer.alloc(offered.length)))
})

test('a long write sends one slice per iteration, and drain follows the last slice', async (t) => {
  const { near, far } = await pair(t)
  const pooled = buffers.take(300_000)
  const bytes = 20_000_000 + pooled.length
  assert.equal(near.connection.write([Buffer.alloc(20_000_000), pooled]), false)
  assert.ok(near.connection.pendingBytes() >= bytes - (1 << 18))
  const most = await maxPerIteration(() => {
    const pending = near.connection.pendingBytes()
    if (pending > 0) assert.deepEqual([near.drains, buffers.isTracked(pooled)], [0, true])
    return pending
  })
  // The remainder of a slice that did not fit into the kernel buffer, plus the next slice.
  assert.ok(most <= 2 << 18, `${most} bytes in one iteration`)
  await far.until(() => far.received === bytes)
  await near.until(() => near.drains === 1)
  assert.equal(buffers.isTracked(pooled), false)
})

test('later writes and the end of the stream stay in order behind a long write', async (t) => {
  const { near, far } = await pair(t)
  const writes = [[randomBytes(5), randomBytes(17_000_001), randomBytes(70_000)], [randomBytes(3)], [], [randomBytes(1 << 18)]]
  for (const pieces of writes) near.connection.write(pieces)
  near.connection.end()
  near.connection.write([Buffer.from('too late')])
  await far.until(() => far.closed !== undefined)
  assert.equal(far.closed, null)
  assert.equal(far.digest.digest('hex'), createHash('md5').update(Buffer.concat(writes.flat())).digest('hex'))
})

test('a broken connection has no pending bytes from a long write', async (t) => {
  const { near, far } = await pair(t)
  near.connection.write([Buffer.alloc(50_000_000)])
  far.connection.destroy()
  await near.until(() => near.closed !== undefined)
  assert.equal(near.connection.pendingBytes(), 0)
})

test('a send buffer returns to the pool only after the kernel has accepted it', async (t) => {
  const { near, far } = await pair(t)
  far.connection.pause()
  const before = await fill(near)
  const pooled = buffers.take(300_000)
  near.connection.write([Buffer.alloc(10), pooled])
  await new Promise((resolve) => setImmediate(resolve))
  assert.equal(buffers.isTracked(pooled), true)
  far.connection.resume()
  await far.until(() => far.received === before + 10 + pooled.length)
  await near.until(() => near.drains > 0)
  assert.equal(buffers.isTracked(pooled), false)
})

test('a send buffer does not return to the pool from a broken connection', async (t) => {
  const { near, far } = await pair(t)
  far.connection.pause()
  await fill(near)
  const pooled = buffers.take(300_000)
  near.connection.write([pooled])
  near.connection.destroy()
  await near.until(() => near.closed !== undefined)
  await new Promise((resolve) => setImmediate(resolve))
  assert.equal(buffers.isTracked(pooled), true)
})

test('short writes stay in order and keep their send buffers when the kernel accepts only a part', async (t) => {
  const { near, far } = await pair(t)
  far.connection.pause()
  const expected = createHash('md5')
  let bytes = 0
  const write = (): Buffer => {
    const pooled = randomFillSync(buffers.take(100_001))
    const pieces = [randomBytes(7), Buffer.alloc(0), randomBytes(15_000), pooled]
    for (const piece of pieces) {
      expected.update(piece)
      bytes += piece.length
    }
    near.connection.write(pieces)
    return pooled
  }
  let pooled = write()
  for (; near.connection.pendingBytes() === 0; pooled = write()) assert.ok(bytes < 100e6, 'the kernel buffer must fill up')
  assert.equal(buffers.isTracked(pooled), true)
  far.connection.resume()
  for (let more = 0; more < 50; more += 1) {
    write()
    await new Promise((resolve) => setImmediate(resolve))
  }
  near.connection.end()
  await far.until(() => far.closed !== undefined)
  assert.equal(far.received, bytes)
  assert.equal(far.digest.digest('hex'), expected.digest('hex'))
  assert.equal(buffers.isTracked(pooled), false)
})

test('a write that finds the connection reset closes it with the error code', async (t) => {
  const { near, far } = await pair(t)
  near.connection.pause()
  assert.ok(far.connection instanceof SocketConnection)
  far.connection.reset()
  while (near.closed === undefined) {
    assert.equal(near.connection.write([Buffer.from('x')]), true)
    await new Promise((resolve) => setImmediate(resolve))
  }
  assert.match(near.closed ?? '', /^(ECONNRESET|EPIPE)$/)
})

test('a listener binds the IPv4 address of a name that has both kinds', async (t) => {
  t.mock.method(dns.promises, 'lookup', () => Promise.resolve([{ address: '::1' }, { address: '127.0.0.1' }]))
  const listener = await ports.network.listen('localhost', 0, () => {})
  await listener.close()
  assert.equal(listener.host, '127.0.0.1')
})

const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some((it) => it.address === '::1'))

test('0.0.0.0 accepts both families, unless IPv6 has its own listener', { skip: !hasIpv6 && 'needs IPv6' }, async (t) => {
  const both = await ports.network.listen('0.0.0.0', 0, (it) => it.destroy())
  const { port } = both
  const found = await Promise.all(['127.0.0.1', '::1'].map((host) => probe(ports.network, host, port, 5_000)))
  await both.close()
  assert.deepEqual(found, ['listening', 'listening'])
  const network = new SystemNetwork(log, { listeners: [{ port }, { port }] })
  for (const host of ['0.0.0.0', '::']) {
    const listener = await network.listen(host, port, () => {})
    t.after(() => listener.close())
  }
})

/** A network on which `peer.test` last resolved to 127.0.0.1 a second ago. Its lookups hang. */
async function withHangingResolver() {
  const clock = new ManualClock()
  const addresses = new AddressCache({ clock, log, lookup: () => new Promise(() => {}) })
  const resolveTo = (address: string): void => {
    const now = clock.mono()
    addresses.onResolution('peer.test', { addresses: [address], confirmedAt: now, finishedAt: now, failure: null, isSlow: true })
  }
  resolveTo('127.0.0.1')
  await clock.advance(1_000)
  return { clock, resolveTo, network: new SystemNetwork(log, { addresses }) }
}

test('a connection to the last known address is closed when the name resolves to another', async (t) => {
  const { network, resolveTo } = await withHangingResolver()
  const listener = await network.listen('127.0.0.1', 0, (it) => t.after(() => it.destroy()))
  t.after(() => listener.close())
  const end = new End(await network.dial('peer.test', listener.port, { timeoutMs: 5_000 }))
  resolveTo('127.0.0.2')
  await end.until(() => end.closed !== undefined)
})

test('a refusal at an address that has not been confirmed for a minute proves nothing', async () => {
  const { clock, network } = await withHangingResolver()
  const listener = await network.listen('127.0.0.1', 0, () => {})
  await listener.close()
  assert.equal(await probe(network, 'peer.test', listener.port, 5_000), 'refused')
  await clock.advance(60_000)
  assert.equal(await probe(network, 'peer.test', listener.port, 5_000), 'unknown')
})

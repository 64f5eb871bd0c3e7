// @tier integration
// @alone measures the delays that the proxy adds
// Tests the fault-injecting proxy between plain sockets.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createConnection, createServer } from 'node:net'
import { afterEach, beforeEach, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts, until } from '../../rig/processes.mjs'
import { FaultyProxy } from './proxy.mjs'

/** Longer than any test waits, so data that arrives cannot have had this delay, however slow the machine is. */
const neverMs = 600_000

/** Blocks every event-loop iteration, as on a busy machine, until the returned function is called. @param {number} ms */
function slowDownEventLoop(ms) {
  const hold = () => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
    next = setImmediate(hold)
  }
  let next = setImmediate(hold)
  return () => clearImmediate(next)
}

describe('FaultyProxy', () => {
  /** @type {FaultyProxy} */
  let proxy
  /** @type {import('node:net').Server} */
  let target
  /** @type {import('node:net').Socket[]} */
  let accepted
  /** @type {import('node:net').Socket[]} */
  let dialled

  const listen = (port) => {
    target = createServer((socket) => {
      accepted.push(socket)
      socket.on('error', () => {})
      socket.on('data', (chunk) => socket.write(chunk))
    })
    target.listen(port, '127.0.0.1')
    return once(target, 'listening')
  }

  /** Opens a connection through the proxy and records the data that comes back. */
  const dial = async () => {
    const socket = createConnection({ host: '127.0.0.1', port: proxy.port })
    dialled.push(socket)
    const seen = { socket, text: '', end: '' }
    socket.on('data', (chunk) => (seen.text += String(chunk)))
    socket.on('end', () => (seen.end ||= 'FIN'))
    socket.on('error', (error) => (seen.end ||= 'code' in error ? String(error.code) : 'error'))
    await once(socket, 'connect')
    return seen
  }

  const roundTrip = async (seen, text) => {
    const begin = performance.now()
    seen.socket.write(text)
    await until(`${text} is echoed`, () => seen.text.endsWith(text), { everyMs: 2, timeoutMs: 5000 })
    return performance.now() - begin
  }

  beforeEach(async () => {
    accepted = []
    dialled = []
    const [port = 0, targetPort = 0] = await freePorts(2)
    await listen(targetPort)
    proxy = new FaultyProxy({ name: 'link', port, targetPort, seed: 7 })
    proxy.start()
    await until('the proxy listens', () => proxy.isListening)
    await sleep(5)
  })

  afterEach(() => {
    proxy.stop()
    for (const socket of [...accepted, ...dialled]) socket.destroy()
    target.close()
  })

  test('forwards data and FIN in both directions', async () => {
    const seen = await dial()
    await roundTrip(seen, 'hello')
    accepted.at(-1)?.end()
    await until('the client receives FIN', () => seen.end === 'FIN')
    const other = await dial()
    await roundTrip(other, 'hello')
    const far = accepted.at(-1)
    other.socket.end()
    await until('the target receives FIN', () => far?.readableEnded === true)
  })

  test('forwards RST as RST', async () => {
    const seen = await dial()
    await roundTrip(seen, 'a')
    accepted.at(-1)?.resetAndDestroy()
    await until('the client receives RST', () => seen.end === 'ECONNRESET')
  })

  test('delays each direction independently', async () => {
    const seen = await dial()
    proxy.shape('forward', { delayMs: 100 })
    const there = await roundTrip(seen, 'one way')
    assert.ok(there >= 99, `${there} ms`)
    proxy.shape('backward', { delayMs: 100 })
    const andBack = await roundTrip(seen, 'both ways')
    assert.ok(andBack >= 199, `${andBack} ms`)
    proxy.shape('forward', { delayMs: neverMs })
    accepted.at(-1)?.write('back alone')
    await until('the backward direction is not delayed', () => seen.text.endsWith('back alone'))
    proxy.clear()
    await roundTrip(seen, 'quick again')
  })

  test('jitter never changes the order within a connection', async () => {
    const seen = await dial()
    proxy.shape('both', { jitterMs: 20 })
    let sent = ''
    for (let i = 0; i < 40; i += 1) {
      seen.socket.write(`${i},`)
      sent += `${i},`
      await sleep(1)
    }
    await until('all data has arrived', () => seen.text.length === sent.length)
    assert.equal(seen.text, sent)
  })

  test('connections with different delays overtake each other', async () => {
    proxy.shape('forward', { spreadMs: 200 })
    const all = [await dial(), await dial(), await dial(), await dial()]
    await sleep(20)
    const times = await Promise.all(all.map((seen) => roundTrip(seen, 'x')))
    assert.ok(Math.max(...times) - Math.min(...times) > 20, times.join())
  })

  test('limits bandwidth', async () => {
    const seen = await dial()
    await roundTrip(seen, 'x')
    proxy.shape('forward', { bytesPerSecond: 100_000 })
    const times = []
    // A busy machine only adds time, so the fastest attempt counts
    await until('20,000 bytes take less than twice the expected time', async () => {
      seen.text = ''
      const tookMs = await roundTrip(seen, `${'y'.repeat(20_000)}z`)
      times.push(tookMs)
      return tookMs < 400
    })
    assert.ok(Math.min(...times) >= 190, times.join())
  })

  test('delivers data in pieces', async (t) => {
    const seen = await dial()
    await roundTrip(seen, 'x')
    // Observe the writes, because a slow reader would receive several pieces at once
    const [{ near }] = proxy.connections
    const write = t.mock.method(near, 'write')
    proxy.shape('backward', { pieceBytes: 3, pieceMs: 5 })
    const tookMs = await roundTrip(seen, '0123456789')
    assert.deepEqual(
      write.mock.calls.map((call) => String(call.arguments[0])),
      ['012', '345', '678', '9'],
    )
    assert.ok(tookMs >= 19, `${tookMs} ms`)
  })

  test('a blocked direction holds data and FIN, and delivers them afterwards', async () => {
    const seen = await dial()
    await roundTrip(seen, 'x')
    proxy.shape('backward', { isBlocked: true })
    seen.socket.write('held')
    await sleep(80)
    accepted.at(-1)?.end()
    await sleep(50)
    assert.deepEqual([seen.text, seen.end], ['x', ''])
    proxy.clear()
    await until('the held data and FIN arrive', () => seen.text === 'xheld' && seen.end === 'FIN')
  })

  test('a blocked direction applies backpressure instead of buffering without limit', async () => {
    const seen = await dial()
    await roundTrip(seen, 'x')
    proxy.shape('forward', { isBlocked: true })
    for (let i = 0; i < 64; i += 1) seen.socket.write(Buffer.alloc(262_144))
    await sleep(200)
    assert.ok(seen.socket.writableLength > 0)
    proxy.clear()
    await until('all data has arrived', () => seen.text.length === 1 + 64 * 262_144)
  })

  test('resets all connections at both ends', async () => {
    const one = await dial()
    const two = await dial()
    await roundTrip(one, 'x')
    await roundTrip(two, 'x')
    proxy.reset()
    await until('both clients receive RST', () => one.end === 'ECONNRESET' && two.end === 'ECONNRESET')
    await until("the target's sockets are closed", () => accepted.slice(-2).every((socket) => socket.destroyed))
    await roundTrip(await dial(), 'again')
  })

  for (const blockMs of [0, 3]) {
    test(`resets a connection in the middle of a message, with each event-loop iteration blocked for ${blockMs} ms`, async (t) => {
      t.after(slowDownEventLoop(blockMs))
      proxy.shape('backward', { resetAfterBytes: 5 })
      const seen = await dial()
      seen.socket.write('0123456789')
      await until('the connection ends', () => seen.end !== '')
      assert.deepEqual([seen.text, seen.end], ['01234', 'ECONNRESET'])
    })
  }

  test('frozen connections stall silently while new ones work, and resume when cleared', async () => {
    const old = await dial()
    await roundTrip(old, 'x')
    proxy.freeze()
    old.socket.write('lost?')
    await roundTrip(await dial(), 'new')
    await sleep(50)
    assert.deepEqual([old.text, old.end], ['x', ''])
    proxy.clear()
    await until('the held data arrives', () => old.text === 'xlost?')
  })

  test('the client of a half-open connection notices nothing until the fault is cleared', async () => {
    const seen = await dial()
    await roundTrip(seen, 'x')
    proxy.halfOpen()
    await until("the target's socket is closed", () => accepted.at(-1)?.destroyed === true)
    seen.socket.write('anyone?')
    await sleep(60)
    assert.deepEqual([seen.text, seen.end], ['x', ''])
    await roundTrip(await dial(), 'new')
    proxy.clear()
    await until('the client receives RST', () => seen.end === 'ECONNRESET')
  })

  test('new connections are blackholed while existing ones work', async () => {
    const old = await dial()
    await roundTrip(old, 'x')
    proxy.isClosedToNew = true
    const fresh = await dial()
    fresh.socket.write('?')
    await roundTrip(old, 'y')
    await sleep(50)
    assert.deepEqual([fresh.text, fresh.end], ['', ''])
    proxy.clear()
    await until('the new connection reaches the target', () => fresh.text === '?')
  })

  test('blocking one direction soon stalls the other and prevents new connections', async () => {
    const seen = await dial()
    await roundTrip(seen, 'x')
    const got = []
    accepted.at(-1)?.on('data', (chunk) => got.push(String(chunk)))
    proxy.shape('backward', { isBlocked: true })
    seen.socket.write('a')
    await until('the first byte arrives', () => got.join('') === 'a')
    await sleep(300)
    seen.socket.write('b')
    const fresh = await dial()
    fresh.socket.write('new')
    await sleep(60)
    assert.equal(got.join(''), 'a')
    proxy.clear()
    await until('both connections resume', () => seen.text === 'xab' && fresh.text === 'new')
  })

  test('with isAcked, blocking one direction leaves the other working', async () => {
    const seen = await dial()
    await roundTrip(seen, 'x')
    const got = []
    accepted.at(-1)?.on('data', (chunk) => got.push(String(chunk)))
    proxy.shape('backward', { isBlocked: true, isAcked: true })
    for (const letter of 'abc') {
      seen.socket.write(letter)
      await sleep(200)
    }
    await until('all data has arrived', () => got.join('') === 'abc')
  })

  test('refuses connections while the target is down, and accepts them soon after it returns', async () => {
    const seen = await dial()
    await roundTrip(seen, 'x')
    const { targetPort } = proxy
    target.close()
    for (const socket of accepted) socket.resetAndDestroy()
    await until('the client receives RST', () => seen.end === 'ECONNRESET')
    await until('the proxy stops listening before the next connection attempt', () => !proxy.isListening)
    await assert.rejects(dial(), { code: 'ECONNREFUSED' })
    await listen(targetPort)
    await until('the proxy listens again', () => proxy.isListening)
    await sleep(5)
    await roundTrip(await dial(), 'again')
  })
})

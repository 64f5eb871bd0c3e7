// @needs own-process
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { ManualClock } from '../../sim/manual-clock.ts'
import { SendBuffers } from '../system/send-buffers.ts'
import { SocketReader } from '../system/socket-reader.ts'
import { loadCredentials } from './credentials.ts'
import { inlineSettings } from './settings-fixture.test.ts'
import { TestAuthority } from './test-authority.ts'
import { TlsAcceptor } from './tls-acceptor.ts'

test('unfinished handshakes are limited in number and in time', async (t) => {
  const authority = new TestAuthority()
  const clock = new ManualClock()
  const current = loadCredentials(inlineSettings(authority.issue({ subject: 'CN=a' }), authority.certificate), Date.now())
  const shared = { reader: new SocketReader(), buffers: new SendBuffers() }
  const acceptor = new TlsAcceptor({ clock, credentials: { current }, shared }, { handshakeMsMax: 10_000, handshakesMax: 2 })
  const causes: string[] = []
  let begun = 0
  acceptor.server.on('connection', () => void (begun += 1))
  const server = createServer({ pauseOnConnect: true }, (tcp) => {
    const events = { onData: () => {}, onDrain: () => {}, onClose: () => {}, onHandshakeFailed: (cause: string) => causes.push(cause) }
    acceptor.accept(tcp, { host: '127.0.0.1', port: 1 }).start(events)
  })
  t.after(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = server.address()
  assert(typeof address === 'object' && address !== null)
  const hasBegun = (count: number): boolean => begun >= count
  const closed: Promise<unknown>[] = []
  for (let count = 1; count <= 3; count++) {
    const socket = connect(address.port, '127.0.0.1').on('error', () => {})
    socket.resume().write(Buffer.from([0x16, 3, 1]))
    closed.push(new Promise((resolve) => socket.on('close', resolve)))
    while (!hasBegun(count)) await setImmediate()
  }
  await closed[0]
  await clock.advance(9_999)
  assert.deepEqual(causes, ['it was the oldest of 2 unfinished handshakes'])
  await clock.advance(1)
  await Promise.all(closed)
  assert.deepEqual(causes.slice(1), ['it did not finish within 10000 ms', 'it did not finish within 10000 ms'])
  assert.equal(acceptor.handshakes.size, 0)
})

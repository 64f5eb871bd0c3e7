import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Network, NetworkError } from '../../base/ports.ts'
import { Prng } from '../../base/prng.ts'
import { apis } from '../../protocol/apis.ts'
import { FrameAssembler } from '../../protocol/frame-assembler.ts'
import { writeResponse } from '../../protocol/frames.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MemoryNetwork } from '../../sim/memory-network.ts'
import { withDialer } from './dialer.ts'
import { Peer } from './peer.ts'

function responseTo(key: number, id: number): readonly Buffer[] {
  if (key === apis.saslHandshake.key) return writeResponse(apis.saslHandshake, 1, id, { errorCode: 0, mechanisms: [] })
  if (key === apis.apiVersions.key) return writeResponse(apis.apiVersions, 0, id, { errorCode: 0, apiKeys: [] })
  if (key === apis.listOffsets.key) return writeResponse(apis.listOffsets, 7, id, { topics: [] })
  return writeResponse(apis.saslAuthenticate, 1, id, { errorCode: 0, errorMessage: '', authBytes: Buffer.alloc(0), sessionLifetimeMs: 0 })
}

const never = 1e9
const quick = { handshakeMs: 1, loginStepMs: 1, firstResponseMs: 1 }

/** A connection keeps the delays with which it began. It counts as abandoned if the client closes it while the server works on it. */
async function setUp(slow: Partial<typeof quick>) {
  const clock = new ManualClock(0)
  const memory = new MemoryNetwork(clock, { latencyMs: 1 })
  const server = { delays: { ...quick, ...slow }, begun: 0, abandoned: 0, open: 0, requests: 0 }
  await memory.listen('b', 1, (connection) => {
    const { loginStepMs, firstResponseMs } = server.delays
    const assembler = new FrameAssembler(1 << 20)
    let busyUntil = 0
    let requests = 0
    connection.start({
      onData: (bytes) => {
        assembler.push(bytes)
        for (let frame = assembler.next(); frame !== null; frame = assembler.next()) {
          const key = frame.readInt16BE(0)
          const response = responseTo(key, frame.readInt32BE(4))
          const isLogin = key === apis.saslHandshake.key || key === apis.saslAuthenticate.key
          if (!isLogin) server.requests += 1
          busyUntil = Math.max(busyUntil, clock.mono()) + (isLogin ? loginStepMs : requests++ === 0 ? firstResponseMs : 1)
          clock.after(busyUntil - clock.mono(), () => void connection.write(response))
        }
        assembler.copyUnread()
      },
      onDrain: () => {},
      onClose: () => {
        server.open -= 1
        if (busyUntil > clock.mono()) server.abandoned += 1
      },
    })
  })
  const dial: Network['dial'] = (host, port, options) =>
    new Promise((resolve, reject) => {
      const { handshakeMs } = server.delays
      const limitMs = options.handshakeTimeoutMs ?? options.timeoutMs
      const abort = (): void => {
        timer.cancel()
        server.abandoned += 1
        server.open -= 1
        reject(new NetworkError('ETIMEDOUT', 'no TLS handshake'))
      }
      const finish = (): void => resolve(memory.dial(host, port, options))
      const timer = handshakeMs < limitMs ? clock.after(handshakeMs, finish) : clock.after(limitMs, abort)
      server.begun += 1
      server.open += 1
      options.onHandshakeStarted?.(abort)
    })
  const ports = withDialer(
    { clock, entropy: new Prng(1), network: { dial } },
    { owner: 'test', protocol: 'SASL_PLAINTEXT', tls: undefined, sasl: { mechanism: 'PLAIN', username: 'alice', password: 'secret' } },
  )
  const createPeer = (clientId = 'test'): Peer => new Peer(ports, { host: 'b', port: 1, clientId })
  const succeeds = async (request: Promise<unknown>): Promise<boolean> => {
    const outcomes: boolean[] = []
    request.then(
      () => outcomes.push(true),
      () => outcomes.push(false),
    )
    while (outcomes.length === 0) await clock.advance(50)
    return outcomes.includes(true)
  }
  /** Retries until a request succeeds. Without `peer`, each attempt has its own, as a probe does. */
  const retry = async (forMs: number, peer?: Peer): Promise<boolean> => {
    for (const until = clock.mono() + forMs; clock.mono() < until;) {
      const used = peer ?? createPeer()
      const hasResponded = await succeeds(used.request(apis.apiVersions, 0, {}, { timeoutMs: 2_000 }))
      if (peer === undefined) used.close()
      if (hasResponded) return true
    }
    return false
  }
  return { clock, server, dialer: ports.dialer, createPeer, succeeds, retry }
}

for (const caller of ['one peer', 'a peer for each attempt']) {
  for (const slow of [
    { handshakeMs: 12_000 },
    { loginStepMs: 3_000 },
    { firstResponseMs: 3_000 },
    { handshakeMs: 7_000, loginStepMs: 3_000 },
  ]) {
    test(`${caller} abandons no setup with ${JSON.stringify(slow)}, and then reconnects with one handshake`, async () => {
      const { clock, server, createPeer, retry } = await setUp(slow)
      const peer = caller === 'one peer' ? createPeer() : undefined
      assert.deepEqual({ responded: await retry(60_000, peer), abandoned: server.abandoned }, { responded: true, abandoned: 0 })
      peer?.disconnect('test')
      await clock.advance(25_000)
      assert.equal(server.open, 0)
      server.begun = 0
      assert.deepEqual([await retry(60_000, peer), server.begun, server.abandoned], [true, 1, 0])
    })
  }
}

for (const step of ['handshakeMs', 'loginStepMs', 'firstResponseMs']) {
  test(`dropped connections (${step}) are limited in number and time, and do not delay the recovery`, async () => {
    const { clock, server, createPeer, retry } = await setUp({ [step]: never })
    const peer = createPeer()
    assert.equal(await retry(60_000, peer), false)
    assert.ok(server.open <= 9, `${server.open} connections`)
    server.delays = quick
    assert.equal(await retry(step === 'handshakeMs' ? 5_600 : 1, peer), true)
    await clock.advance(40_000)
    assert.equal(server.open, 1)
  })

  test(`keepNoSpares ends the spare connections (${step})`, async () => {
    const { clock, server, dialer, retry } = await setUp({ [step]: never })
    await retry(10_000)
    dialer.keepNoSpares()
    await clock.advance(step === 'handshakeMs' ? 5_000 : 10)
    assert.equal(server.open, 0)
  })
}

test('a request that timed out during the login is never sent, and one that was sent ends its connection', async () => {
  const { clock, server, createPeer, succeeds } = await setUp({ loginStepMs: 1_000, firstResponseMs: 1_000 })
  const peer = createPeer()
  for (const expected of [
    [0, 1],
    [1, 0],
  ]) {
    assert.equal(await succeeds(peer.request(apis.listOffsets, 7, { replicaId: -1, topics: [] }, { timeoutMs: 500 })), false)
    await clock.advance(3_000)
    assert.deepEqual([server.requests, server.open], expected)
  }
})

test('a stall that has ended does not delay the replacement of a dropped connection', async () => {
  const { clock, server, retry } = await setUp({ firstResponseMs: 8_000 })
  assert.equal(await retry(1), false)
  await clock.advance(20_000)
  const outcomes: boolean[] = []
  for (const loginStepMs of [1, never, 1]) {
    server.delays = { ...quick, loginStepMs }
    outcomes.push(await retry(1))
  }
  assert.deepEqual(outcomes, [true, false, true])
})

const askVersions = (peer: Peer, timeoutMs: number) => peer.request(apis.apiVersions, 0, {}, { timeoutMs })

test('a request that starts during a login waits for its end', async () => {
  const { clock, server, createPeer, succeeds } = await setUp({ loginStepMs: 500 })
  const peer = createPeer()
  const first = askVersions(peer, 2_000)
  await clock.advance(200)
  const second = askVersions(peer, 2_000)
  await clock.advance(200)
  assert.equal(server.requests, 0)
  assert.ok(await succeeds(Promise.all([first, second])))
})

test('a spare serves only the client id that opened it', async () => {
  const { clock, server, createPeer, succeeds, retry } = await setUp({ loginStepMs: 1_500 })
  assert.equal(await retry(1), false)
  await clock.advance(1_500)
  server.delays = quick
  for (const clientId of ['other', 'test'])
    assert.deepEqual([await succeeds(askVersions(createPeer(clientId), 500)), server.begun], [true, 2])
})

test('a finished spare that stays silent ends the other finished spares', async () => {
  const { clock, server, createPeer, succeeds, retry } = await setUp({ loginStepMs: 1_500, firstResponseMs: never })
  assert.equal(await succeeds(Promise.any([1, 2, 3].map(() => askVersions(createPeer(), 2_000)))), false)
  await clock.advance(1_500)
  assert.equal(server.open, 3)
  assert.equal(await retry(1), false)
  await clock.advance(10)
  assert.equal(server.open, 1)
})

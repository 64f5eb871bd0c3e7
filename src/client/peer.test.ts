import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Clock, Connection } from '../base/ports.ts'
import { Prng } from '../base/prng.ts'
import { apis } from '../protocol/apis.ts'
import { FrameAssembler } from '../protocol/frame-assembler.ts'
import { writeResponse } from '../protocol/frames.ts'
import { ManualClock } from '../sim/manual-clock.ts'
import { MemoryNetwork } from '../sim/memory-network.ts'
import { negotiate } from './negotiation.ts'
import { Peer, PeerError, type PeerOptions } from './peer.ts'
import { probe } from './probe.ts'

/** A fake broker that records its requests and responds through a replaceable function. */
class Broker {
  readonly asked: { readonly key: number; readonly version: number; readonly id: number }[] = []
  connection: Connection | null = null
  connections = 0
  answer: (id: number, version: number, key: number) => readonly Buffer[] | null = (id) =>
    writeResponse(apis.listOffsets, 7, id, { topics: [] })

  readonly take = (connection: Connection): void => {
    this.connection = connection
    this.connections += 1
    const assembler = new FrameAssembler(1 << 20)
    connection.start({
      onData: (bytes) => {
        assembler.push(bytes)
        for (let frame = assembler.next(); frame !== null; frame = assembler.next()) {
          const request = { key: frame.readInt16BE(0), version: frame.readInt16BE(2), id: frame.readInt32BE(4) }
          this.asked.push(request)
          const answer = this.answer(request.id, request.version, request.key)
          if (answer !== null) connection.write(answer)
        }
        assembler.settle()
      },
      onDrain: () => {},
      onClose: () => {},
    })
  }
}

class World {
  readonly clock = new ManualClock()
  readonly network = new MemoryNetwork(this.clock)
  readonly broker = new Broker()
  readonly story: string[] = []

  peer(options: Partial<PeerOptions> = {}, clock: Clock = this.clock): Peer {
    const prng = new Prng(1)
    const entropy = { uint32: () => prng.uint32(), uuid: () => prng.uuid() }
    return new Peer(
      { clock, network: this.network, entropy },
      {
        host: 'b',
        port: 9092,
        clientId: 'n1',
        onConnected: () => void this.story.push('connected'),
        onClosed: (code) => void this.story.push(`closed ${code}`),
        onDialFailed: (code) => void this.story.push(`failed ${code}`),
        ...options,
      },
    )
  }

  async listen(): Promise<void> {
    await this.network.listen('b', 9092, this.broker.take)
  }
}

const ask = (peer: Peer, timeoutMs = 1_000) => peer.request(apis.listOffsets, 7, { replicaId: -1, topics: [] }, { timeoutMs })
const outcome = (asked: Promise<unknown>): Promise<string> =>
  asked.then(
    () => 'responded',
    (error: unknown) => (error instanceof PeerError ? error.code : String(error)),
  )

test('requests are pipelined over one connection, which is opened on demand', async () => {
  const world = new World()
  await world.listen()
  const peer = world.peer()
  assert.equal(peer.connected, false)
  const asked = [ask(peer), ask(peer), ask(peer)].map(outcome)
  await world.clock.settle()
  assert.deepEqual(await Promise.all(asked), ['responded', 'responded', 'responded'])
  assert.deepEqual(
    world.broker.asked.map((it) => it.id),
    [0, 1, 2],
  )
  assert.equal(world.broker.connections, 1)
  assert.equal(peer.waiting, 0)
})

test('a refused connection rejects pending requests immediately, and reconnects back off', async () => {
  const world = new World()
  const peer = world.peer({ reconnectBackoffMs: 100, reconnectBackoffMaxMs: 1_000 })
  const first = outcome(ask(peer))
  await world.clock.settle()
  assert.equal(await first, 'ECONNREFUSED')
  assert.deepEqual(world.story, ['failed ECONNREFUSED'])
  const second = outcome(ask(peer, 10_000))
  await world.clock.advance(70)
  assert.equal(world.story.length, 1)
  await world.clock.advance(60)
  assert.equal(await second, 'ECONNREFUSED')
  await world.listen()
  const third = outcome(ask(peer, 10_000))
  await world.clock.advance(260)
  assert.equal(await third, 'responded')
})

test('a request that times out fails with ETIMEDOUT, closes the connection and fails the later requests', async () => {
  const world = new World()
  await world.listen()
  world.broker.answer = () => null
  const peer = world.peer()
  const short = outcome(ask(peer, 500))
  const long = outcome(ask(peer, 5_000))
  await world.clock.advance(501)
  assert.deepEqual([await short, await long], ['ETIMEDOUT', 'ECLOSED'])
  assert.deepEqual(world.story, ['connected', 'closed ETIMEDOUT'])
  assert.equal(peer.connected, false)
})

test('after a local stall, the peer reads the responses that have arrived before it times out a request', async () => {
  const world = new World()
  await world.listen()
  world.broker.answer = () => null
  const { clock } = world
  const stoodStillMs = 600
  let stood = 0
  const peer = world.peer(
    {},
    {
      mono: () => clock.mono() + stood,
      wall: () => clock.wall(),
      after: clock.after.bind(clock),
      endOfIteration: clock.endOfIteration.bind(clock),
    },
  )
  const late = outcome(ask(peer))
  const lost = outcome(ask(peer))
  await clock.advance(500)
  stood = stoodStillMs
  await clock.advance(501)
  // This response reached the kernel before the deadline.
  world.broker.connection?.write(writeResponse(apis.listOffsets, 7, 0, { topics: [] }))
  await clock.advance(20)
  assert.deepEqual([await late, await lost], ['responded', 'ETIMEDOUT'])
})

test('a request does not time out while its response keeps arriving', async () => {
  for (const pieces of [40, 5]) {
    const world = new World()
    const answer = Buffer.alloc(4000)
    answer.writeInt32BE(answer.length - 4)
    await world.network.listen('b', 9092, (connection) => {
      const send = (piece: number): void => {
        if (piece === pieces) return
        connection.write([answer.subarray(piece * 100, (piece + 1) * 100)])
        world.clock.after(500, () => send(piece + 1))
      }
      connection.start({ onData: () => send(0), onDrain: () => {}, onClose: () => {} })
    })
    const peer = world.peer()
    const frame = peer.requestFrame(apis.listOffsets, 7, { replicaId: -1, topics: [] }, { timeoutMs: 1_000 })
    const asked = outcome(frame)
    await world.clock.advance(30_000)
    assert.equal(await asked, pieces === 40 ? 'responded' : 'ETIMEDOUT')
    peer.close()
  }
})

test('a request to a frozen peer times out while the connection attempt hangs', async () => {
  const world = new World()
  await world.listen()
  world.network.freeze('b', 9092)
  const peer = world.peer({ dialTimeoutMs: 2_000 })
  const asked = outcome(ask(peer, 500))
  await world.clock.advance(600)
  assert.equal(await asked, 'ETIMEDOUT')
  const later = outcome(ask(peer, 5_000))
  await world.clock.advance(2_000)
  assert.equal(await later, 'EUNREACHABLE')
})

test('a peer is reached within about a second of its return, however long it was away', async () => {
  for (const awayMs of [1_100, 3_300, 7_400, 16_000]) {
    const world = new World()
    await world.listen()
    world.network.freeze('b', 9092)
    const peer = world.peer()
    // Like heartbeats: sequential requests, each with its own timeout.
    const answers: number[] = []
    void (async () => {
      while (answers.length === 0) {
        if ((await outcome(ask(peer, 700))) === 'responded') answers.push(world.clock.mono())
      }
    })()
    const step = async (ms: number): Promise<void> => {
      for (let passed = 0; passed < ms; passed += 50) await world.clock.advance(50)
    }
    await step(awayMs)
    const backAt = world.clock.mono()
    world.network.thaw('b', 9092)
    await step(20_000)
    const [answeredAt] = answers
    assert.ok(
      answeredAt !== undefined && answeredAt - backAt <= 1_700,
      `away for ${awayMs} ms, responded at ${answeredAt}, back at ${backAt}`,
    )
    peer.close()
  }
})

test('a closed connection rejects its requests and is reported, and the next request reconnects', async () => {
  const world = new World()
  await world.listen()
  world.broker.answer = () => null
  const peer = world.peer()
  const lost = outcome(ask(peer))
  await world.clock.settle()
  world.broker.connection?.destroy()
  await world.clock.settle()
  assert.equal(await lost, 'ECLOSED')
  assert.deepEqual(world.story, ['connected', 'closed ECONNRESET'])
  world.broker.answer = (id) => writeResponse(apis.listOffsets, 7, id, { topics: [] })
  const next = outcome(ask(peer))
  await world.clock.settle()
  assert.equal(await next, 'responded')
  world.broker.connection?.end()
  await world.clock.settle()
  assert.equal(world.story.at(-1), 'closed null')
})

test('a malformed response closes the connection', async () => {
  const answers: readonly ((id: number) => Buffer)[] = [
    (id) => Buffer.concat(writeResponse(apis.listOffsets, 7, id + 1, { topics: [] })),
    (id) => Buffer.concat([...writeResponse(apis.listOffsets, 7, id, { topics: [] })]).fill(0x7f, 8),
    () => Buffer.from([0xff, 0xff, 0xff, 0xff]),
    () => Buffer.from([0, 0, 0, 1, 1]),
  ]
  for (const answer of answers) {
    const world = new World()
    await world.listen()
    world.broker.answer = (id) => [answer(id)]
    const peer = world.peer()
    const asked = [outcome(ask(peer)), outcome(ask(peer))]
    await world.clock.settle()
    assert.deepEqual(await Promise.all(asked), ['EMALFORMED', 'ECLOSED'])
    assert.equal(peer.connected, false)
  }
})

test('a request without a response does not disturb the order of the others', async () => {
  const world = new World()
  await world.listen()
  world.broker.answer = (id, _version, key) => (key === 0 ? null : writeResponse(apis.listOffsets, 7, id, { topics: [] }))
  const peer = world.peer()
  const sent = peer.send(apis.produce, 9, { acks: 0, timeoutMs: 10, topicData: [] }, { timeoutMs: 100 })
  const asked = outcome(ask(peer))
  await world.clock.settle()
  await sent
  assert.equal(await asked, 'responded')
})

test('close rejects pending and later requests', async () => {
  const world = new World()
  await world.listen()
  world.broker.answer = () => null
  const peer = world.peer()
  const asked = outcome(ask(peer))
  await world.clock.settle()
  peer.close()
  assert.deepEqual([await asked, await outcome(ask(peer))], ['ESHUTDOWN', 'ESHUTDOWN'])
  const early = world.peer()
  const queued = outcome(ask(early))
  early.close()
  await world.clock.settle()
  assert.equal(await queued, 'ESHUTDOWN')
  assert.equal(world.story.filter((it) => it.startsWith('closed')).length, 0)
})

test('requests beyond requestsWaitingMax are rejected', async () => {
  const world = new World()
  const peer = world.peer({ requestsWaitingMax: 2 })
  const asked = [ask(peer), ask(peer), ask(peer)].map(outcome)
  await world.clock.settle()
  assert.deepEqual(await Promise.all(asked), ['ECONNREFUSED', 'ECONNREFUSED', 'EBUSY'])
})

test('negotiation falls back to version 0 and finds the highest common version', async () => {
  const world = new World()
  await world.listen()
  world.broker.answer = (id, version) =>
    writeResponse(apis.apiVersions, 0, id, {
      errorCode: version > 2 ? 35 : 0,
      apiKeys:
        version > 2
          ? []
          : [
              { apiKey: 1, minVersion: 0, maxVersion: 11 },
              { apiKey: 3, minVersion: 90, maxVersion: 99 },
            ],
    })
  const peer = world.peer()
  const asked = negotiate(peer, { timeoutMs: 1_000 })
  await world.clock.settle()
  const versions = await asked
  assert.equal(versions.best(apis.fetch), 11)
  assert.equal(versions.best(apis.fetch, 8), 8)
  assert.equal(versions.best(apis.metadata), undefined)
  assert.throws(() => versions.require(apis.produce), { code: 'EUNSUPPORTED' })
})

test('a probe distinguishes a refused connection from silence', async () => {
  const world = new World()
  const ask = async () => {
    const asked = probe(world.network, 'b', 9092, 100)
    await world.clock.advance(101)
    return asked
  }
  assert.equal(await ask(), 'refused')
  await world.listen()
  assert.equal(await ask(), 'listening')
  world.network.freeze('b', 9092)
  assert.equal(await ask(), 'unknown')
})

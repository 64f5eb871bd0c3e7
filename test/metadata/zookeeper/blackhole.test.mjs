// @tier integration
// @alone uses short ZooKeeper sessions
// @seconds 12
// The TCP link between the client and a real ensemble silently drops all traffic. The client must detect that before its session expires.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { FaultyProxy } from '../../system/chaos/proxy.mjs'
import { freePorts, until } from '../../rig/processes.mjs'
import { ports, startEnsemble, withoutZooKeeper, ZooKeeperClient } from './ensemble.mjs'

const sessionTimeoutMs = 3_000

describe('a black hole between a client and the ensemble', { skip: withoutZooKeeper(), concurrency: true }, () => {
  /** @type {Awaited<ReturnType<typeof startEnsemble>>} */
  let ensemble

  before(async () => {
    ensemble = await startEnsemble()
  })
  after(() => ensemble?.remove())

  /** Each client has its own proxies, so that the tests can wait for their timeouts together. @param {import('node:test').TestContext} t */
  const connect = async (t) => {
    const found = await freePorts(3)
    const proxies = ensemble.members.map(
      ({ clientPort }, at) => new FaultyProxy({ name: `zk-${at}`, port: found[at] ?? 0, targetPort: clientPort, seed: at }),
    )
    for (const proxy of proxies) {
      proxy.start()
      t.after(() => proxy.stop())
    }
    await until('the proxies listen', () => proxies.every((it) => it.isListening))
    const states = []
    const zk = new ZooKeeperClient(ports, { connect: proxies.map((it) => `127.0.0.1:${it.port}`).join(','), sessionTimeoutMs })
    zk.start({ onSession: (state) => states.push({ state, at: performance.now() }), onWatch: () => {} })
    await zk.exists('/')
    return { zk, states, proxies, proxy: proxies.find((it) => [...it.connections].some(({ near }) => !near.destroyed)) }
  }

  for (const direction of /** @type {const} */ (['both', 'forward', 'backward'])) {
    test(
      `${direction}: the client detects it within two thirds of the session timeout and continues on another server`,
      { timeout: 60_000 },
      async (t) => {
        const { zk, states, proxy } = await connect(t)
        assert.ok(proxy !== undefined)
        const { sessionId } = zk
        await zk.create(`/hole-${direction}`, Buffer.alloc(0), 'ephemeral')
        await sleep(sessionTimeoutMs / 2)
        const began = performance.now()
        proxy.shape(direction, { isBlocked: true })
        const lost = assert.rejects(zk.set(`/hole-${direction}`, Buffer.from('x'), -1), { code: 'connectionLoss' })
        await lost
        const detectedMs = performance.now() - began
        assert.equal(states.at(-1)?.state, 'disconnected')
        assert.ok(detectedMs <= (sessionTimeoutMs * 2) / 3 + 150, `detected after ${detectedMs} ms`)
        assert.ok(performance.now() < zk.expiresAt)
        const stat = await zk.exists(`/hole-${direction}`)
        const reconnectedMs = performance.now() - began
        assert.equal(stat?.ephemeralOwner, sessionId)
        assert.ok(reconnectedMs < sessionTimeoutMs, `reconnected after ${reconnectedMs} ms`)
        proxy.clear()
        process.stdout.write(
          `    detected after ${detectedMs.toFixed(0)} ms, reconnected after ${reconnectedMs.toFixed(0)} ms, session timeout ${sessionTimeoutMs} ms\n`,
        )
        await zk.close()
      },
    )
  }

  test(
    "with all links blocked, the client's local deadline passes before a server reports the session as expired",
    { timeout: 60_000 },
    async (t) => {
      const { zk, states, proxies } = await connect(t)
      for (const proxy of proxies) proxy.freeze()
      for (const proxy of proxies) proxy.isClosedToNew = true
      await until('the local session deadline has passed', () => performance.now() > zk.expiresAt, { timeoutMs: sessionTimeoutMs * 2 })
      assert.deepEqual(
        states.map(({ state }) => state),
        ['connected', 'disconnected'],
      )
      await sleep(1_500)
      for (const proxy of proxies) proxy.clear()
      await assert.rejects(zk.exists('/'), { code: 'sessionExpired' })
      assert.equal(states.at(-1)?.state, 'expired')
    },
  )
})

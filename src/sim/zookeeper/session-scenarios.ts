import assert from 'node:assert/strict'
import { catchUp, type ScenarioContext } from './scenario-context.ts'
import { rejectsWith } from './request-scenarios.ts'
import type { Scenario } from './scenarios.ts'

const none = Buffer.alloc(0)
const text = (it: string): Buffer => Buffer.from(it)

async function keeps(context: ScenarioContext): Promise<void> {
  const { zk, network, states } = context.client()
  const other = context.client()
  await zk.create('/e', none, 'ephemeral')
  const { sessionId } = zk
  for (let round = 0; round < 4; round += 1) {
    const lost = zk.set('/e', none, -1)
    await context.wait(0)
    network.drop()
    await lost.catch(() => {})
    await zk.get('/e')
  }
  assert.equal(zk.sessionId, sessionId)
  assert.equal((await zk.exists('/e'))?.ephemeralOwner, sessionId)
  assert.deepEqual(states, ['connected', ...Array<string[]>(4).fill(['disconnected', 'connected']).flat()])
  await context.wait(context.sessionTimeoutMs * 1.5)
  assert.equal(states.length, 9)
  await catchUp(other)
  assert.notEqual(await other.zk.exists('/e'), null)
}

async function waits(context: ScenarioContext): Promise<void> {
  const { zk, network } = context.client()
  await zk.create('/a', none, 'persistent')
  network.silence()
  const sent = zk.set('/a', text('sent'), 0)
  await context.wait(1)
  network.drop()
  const waiting = [zk.set('/a', text('waited'), 0), zk.exists('/a'), zk.create('/b', none, 'persistent')] as const
  network.heal()
  await rejectsWith('connectionLoss', sent)
  assert.equal((await waiting[0]).version, 1)
  assert.equal((await waiting[1])?.version, 1)
  assert.equal(await waiting[2], '/b')
}

async function closing(context: ScenarioContext): Promise<void> {
  const leaving = context.client()
  const other = context.client()
  await leaving.zk.create('/e', none, 'ephemeral')
  const last = leaving.zk.create('/p', none, 'persistent')
  const began = context.now()
  await Promise.all([leaving.zk.close(), leaving.zk.close()])
  assert.equal(await last, '/p')
  await catchUp(other)
  assert.equal(await other.zk.exists('/e'), null)
  assert.ok(context.now() - began < context.sessionTimeoutMs)
  await rejectsWith('sessionExpired', leaving.zk.exists('/p'))
  assert.deepEqual(leaving.states, ['connected'])
}

async function silence(context: ScenarioContext): Promise<void> {
  const { zk, network, states } = context.client()
  await zk.create('/e', none, 'ephemeral')
  await context.wait(context.sessionTimeoutMs)
  const began = context.now()
  network.silence()
  const waiting = zk.get('/e')
  waiting.catch(() => {})
  await context.until('the client notices the silent connection', () => states.includes('disconnected'))
  const took = context.now() - began
  assert.ok(took <= (zk.sessionTimeoutMs * 2) / 3 + 100 + context.timerDelayMsMax, `noticed after ${took} ms of ${zk.sessionTimeoutMs}`)
  assert.ok(context.now() < zk.expiresAt, 'the session is still valid')
  await rejectsWith('connectionLoss', waiting)
  network.heal()
  assert.equal((await zk.get('/e')).stat.ephemeralOwner, zk.sessionId)
}

async function expiry(context: ScenarioContext): Promise<void> {
  const gone = context.client()
  const other = context.client()
  await other.zk.watch('/')
  await gone.zk.create('/e', none, 'ephemeral')
  gone.network.silence()
  await context.until('the ephemeral node is gone', () => other.events.includes('deleted /e'))
  // An ensemble may expire a session half a tick early, which is a quarter of the shortest session timeout.
  assert.ok(context.now() >= gone.zk.expiresAt - context.sessionTimeoutMs / 4, 'the session does not expire before the client expects it')
  const waiting = gone.zk.get('/e')
  gone.network.heal()
  await rejectsWith('sessionExpired', waiting)
  await rejectsWith('sessionExpired', gone.zk.exists('/e'))
  assert.equal(gone.states.at(-1), 'expired')
  const dials = gone.network.dials
  await context.wait(context.sessionTimeoutMs)
  assert.equal(gone.network.dials, dials, 'the client does not reconnect an expired session')
}

async function moved(context: ScenarioContext, isElsewhere: boolean): Promise<void> {
  const { zk, network, states } = context.client()
  await zk.create('/a', none, 'persistent')
  const first = network.connectedTo
  const others = [0, 1, 2].map((at) => context.ensemble.clientPort(at)).filter((it) => it !== first)
  if (!isElsewhere) for (const port of others) network.refused.add(port)
  network.hold()
  const lost = zk.set('/a', text('late'), -1)
  lost.catch(() => {})
  await context.until('another connection', () => states.length === 3)
  assert.equal(network.connectedTo !== first, isElsewhere)
  await rejectsWith('connectionLoss', lost)
  assert.equal((await zk.set('/a', text('after'), -1)).version, 1)
  network.heal()
  await context.wait(context.sessionTimeoutMs / 4)
  await zk.sync('/')
  const { data, stat } = await zk.get('/a')
  assert.equal(data.toString(), 'after', 'the write on the lost connection was not executed')
  assert.equal(stat.version, 1)
}

async function clock(context: ScenarioContext): Promise<void> {
  const { zk } = context.client()
  assert.equal(zk.expiresAt, 0)
  assert.equal(zk.sessionTimeoutMs, 0)
  await zk.exists('/')
  assert.equal(zk.sessionTimeoutMs, context.sessionTimeoutMs)
  for (let round = 0; round < 10; round += 1) {
    const left: number = zk.expiresAt - context.now()
    assert.ok(left <= context.sessionTimeoutMs && left >= context.sessionTimeoutMs / 2 - context.timerDelayMsMax, `${left} ms are left`)
    await context.wait(context.sessionTimeoutMs / 5)
  }
}

export const sessionScenarios: readonly Scenario[] = [
  { name: 'a session survives lost connections and idle periods', run: keeps },
  { name: 'a request in flight fails with connectionLoss, and queued requests are executed after the reconnect', run: waits },
  { name: 'closing a session deletes its ephemeral znodes immediately', run: closing },
  { name: 'a silent connection is dropped within two thirds of the session timeout', run: silence },
  { name: 'an expired session is reported and never used again', run: expiry },
  {
    name: 'a write on a lost connection is not executed after a write on the next connection to another server',
    run: (context) => moved(context, true),
  },
  {
    name: 'a write on a lost connection is not executed after a write on the next connection to the same server',
    run: (context) => moved(context, false),
  },
  { name: 'expiresAt tracks the remaining session time on the local clock', run: clock },
]

// @tier integration
// @needs own-process
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Clock } from '../../base/ports.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { produceOver, batchOf } from '../../sim/cluster-requests.ts'
import { at, patient, startFixture, until } from './fixture.test.ts'

const shortSessions = { 'broker.session.timeout.ms': 900 }
const endlessSessions = { 'broker.session.timeout.ms': 600_000 }

describe('faults', { concurrency: true }, () => {
  test('kill resets connections, refuses new ones and moves leadership without a session timeout', async (t) => {
    const { host, createTopic, produce, values, partition } = await startFixture(t, {
      brokers: 3,
      config: { ...endlessSessions, 'min.insync.replicas': 1 },
    })
    await createTopic()
    await produce('a')
    const { leader } = partition()
    const address = host.address(leader)
    const socket = connect(address)
    // An ApiVersions request: its response proves that the broker has accepted the connection.
    socket.write(Buffer.from('0000000a00120000000000010000', 'hex'))
    await once(socket, 'data')
    const reset = assert.rejects(once(socket, 'close'), { code: 'ECONNRESET' })
    await host.kill(leader)
    await reset
    await assert.rejects(once(connect(address), 'connect'), { code: 'ECONNREFUSED' })
    assert.equal(host.state(leader), 'killed')
    await assert.rejects(host.pause(leader), /it is killed\. Restart it first/)
    await produce('b')
    assert.notEqual(partition().leader, leader)
    await host.restart(leader)
    assert.deepEqual(host.address(leader), address)
    await until(() => partition().isr.length === 3)
    for (const id of host.brokerIds) if (id !== leader) await host.kill(id)
    await produce('c')
    assert.deepEqual(await values(), ['a', 'b', 'c'])
  })

  test('stop transfers leadership first, and the last broker stops too', async (t) => {
    const { host, createTopic, produce, values, partition } = await startFixture(t, { brokers: 2, config: endlessSessions })
    await createTopic()
    await produce('a')
    const { leader } = partition()
    await host.stop(leader)
    assert.deepEqual([host.state(leader), partition().isr], ['stopped', [3 - leader]])
    await host.stop(3 - leader)
    await host.heal()
    assert.deepEqual(await values(), ['a'])
  })

  test('a paused broker is fenced, and responds to the waiting requests when it resumes', async (t) => {
    const { host, peer, createTopic, produce, partition } = await startFixture(t, { brokers: 2, config: shortSessions })
    await createTopic()
    await produce('a')
    const { leader } = partition()
    await host.pause(leader)
    let responded = false
    const response = peer(leader)
      .request(apis.apiVersions, 0, {}, patient)
      .then(() => (responded = true))
    await until(() => partition().leader === 3 - leader)
    assert.deepEqual([host.state(leader), responded], ['paused', false])
    await host.resume(leader)
    await response
    await until(() => partition().isr.length === 2)
  })

  test('an isolated leader is reachable for clients, cannot replicate, and loses its unreplicated records', async (t) => {
    const { host, peer, createTopic, produce, values, partition } = await startFixture(t, { brokers: 2, config: shortSessions })
    await createTopic()
    await produce('a')
    const { leader } = partition()
    await host.isolate(leader)
    assert.equal((await produceOver(peer(leader), at, batchOf('lost'), { timeoutMs: 100 })).errorCode, ErrorCode.REQUEST_TIMED_OUT)
    await until(() => [...host.partitions(3 - leader)][0]?.isLeader === true)
    assert.equal(host.brokerImage(leader)?.topics.byName('t')?.partitions[0]?.leader, leader, 'it receives no metadata')
    await host.reconnect(leader)
    await until(() => partition().isr.length === 2)
    await host.stop(3 - leader)
    await produce('b')
    assert.deepEqual(await values(), ['a', 'b'])
  })

  test('latency delays responses in order, and heal releases them', async (t) => {
    const { host, peer } = await startFixture(t, { brokers: 1 })
    const connection = peer(1)
    const request = () => connection.request(apis.apiVersions, 0, {}, patient)
    host.setLatency(1, 100)
    const sentAt = performance.now()
    await request()
    assert.ok(performance.now() - sentAt >= 100)
    host.setLatency(1, 3_600_000)
    const order: number[] = []
    const first = request().then(() => order.push(1))
    await sleep(50)
    assert.equal(order.length, 0)
    await host.heal()
    await Promise.all([first, request().then(() => order.push(2))])
    assert.deepEqual(order, [1, 2])
  })

  test('restart works from every state, and while other calls are in progress', async (t) => {
    const { host, createTopic, produce, values } = await startFixture(t, { brokers: 1 })
    await createTopic()
    await produce('a')
    for (const fault of ['resume', 'pause', 'isolate', 'stop', 'kill'] as const) {
      await host[fault](1)
      await host.restart(1)
      assert.deepEqual([host.state(1), host.isIsolated(1)], ['running', false], fault)
    }
    await Promise.all([host.stop(1), host.kill(1), host.restart(1), host.restart(1)])
    assert.deepEqual(await values(), ['a'])
  })

  test('a restart waits for its port, and names it if it stays taken', async (t) => {
    const { host } = await startFixture(t, { brokers: 1 })
    await host.kill(1)
    const other = createServer().listen(host.address(1))
    t.after(() => void other.close())
    await once(other, 'listening')
    await assert.rejects(host.restart(1), new RegExp(`another socket took its port ${host.address(1).port}`))
    const restarted = host.restart(1)
    await sleep(60)
    other.close()
    await restarted
    assert.equal(host.state(1), 'running')
  })

  test('combined nodes elect another controller, and restart one by one without a majority', async (t) => {
    const { host, createTopic, produce, values } = await startFixture(t, { brokers: 3, combined: true })
    await createTopic()
    await produce('a')
    const active = host.activeControllerId() ?? assert.fail('no active controller')
    await host.kill(active)
    await until(() => host.activeControllerId() !== null)
    await produce('b')
    for (const id of host.brokerIds) await host.kill(id)
    for (const id of host.brokerIds) await host.restart(id)
    assert.deepEqual(await values(), ['a', 'b'])
  })

  test('an uncaught error kills only its broker and is reported, and no timer of that broker runs afterwards', async (t) => {
    const clocks = new Map<number, Clock>()
    const { host, failures } = await startFixture(t, {
      brokers: 2,
      wrapHandlers: (id, handlers, clock) => (clocks.set(id, clock), handlers),
    })
    const error = new Error('a bug')
    clocks.get(1)?.after(0, () => {
      clocks.get(1)?.after(0, () => failures.push(new Error('a timer of the dead broker ran')))
      throw error
    })
    await until(() => host.image().brokers.byId(1)?.fenced === true)
    assert.deepEqual([failures.splice(0), host.state(1), host.state(2)], [[error], 'killed', 'running'])
    await host.heal()
    assert.equal(host.state(1), 'running')
  })
})

test('a bug that a broker contains is reported as a failure', async (t) => {
  const listGroups = (): never => assert.fail('a bug in a handler')
  const { peer, failures } = await startFixture(t, { brokers: 1, wrapHandlers: (_id, handlers) => ({ ...handlers, listGroups }) })
  await assert.rejects(peer(1).request(apis.listGroups, 0, {}, patient))
  assert.match(failures.pop()?.message ?? '', /This is a bug in Odradek.*a bug in a handler/)
})

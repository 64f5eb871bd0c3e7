import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MemberConnections, membersPerConnectionMax, reconnectGraceMs } from './member-connections.ts'

const timeoutMs = 1_000

/** Member `m` of group `g` has joined over `first`. */
function setUp() {
  const clock = new ManualClock()
  const removed: string[] = []
  const broker = { epoch: 0, stalledMs: 0 }
  const tracker = new MemberConnections({
    clock: { mono: () => clock.mono() + broker.stalledMs, after: (delay, run) => clock.after(delay, run) },
    timeoutMs,
    coordinatorEpoch: () => broker.epoch,
    remove: (_, memberId) => removed.push(memberId),
  })
  const connect = () => {
    let isOpen = true
    const closers: (() => void)[] = []
    const onClose = (run: () => void) => {
      if (isOpen) closers.push(run)
      else run()
      return () => {}
    }
    const close = (): void => {
      isOpen = false
      for (const run of closers) run()
    }
    const sender = { clientId: 'app', connection: { clientHost: '10.0.0.1', wasLost: true, onClose }, close }
    tracker.onRequest(sender)
    return sender
  }
  const removedAfter = async (ms: number): Promise<string[]> => {
    await clock.advance(ms)
    return removed
  }
  const first = connect()
  tracker.onAccepted(first, 'g', 'm')
  return { tracker, broker, first, connect, removedAfter }
}

test('the timeout starts when the last connection closes', async () => {
  const { tracker, first, connect, removedAfter } = setUp()
  const second = connect()
  tracker.onMemberRequest(second, 'g', 'm')
  first.close()
  assert.deepEqual(await removedAfter(60_000), [])
  second.close()
  assert.deepEqual(await removedAfter(timeoutMs - 1), [])
  assert.deepEqual(await removedAfter(1), ['m'])
})

test('a member that reconnects stays, although its next heartbeat comes after the timeout', async () => {
  const { tracker, first, connect, removedAfter } = setUp()
  first.close()
  const second = connect()
  await removedAfter(5_000)
  tracker.onMemberRequest(second, 'g', 'm')
  assert.deepEqual(await removedAfter(60_000), [])
})

test('a client with the same id delays the removal, unless it joins the same group', async () => {
  for (const groupId of ['g', 'other']) {
    const { tracker, first, connect, removedAfter } = setUp()
    first.close()
    tracker.onNewMember(connect(), groupId)
    assert.deepEqual(await removedAfter(timeoutMs), groupId === 'g' ? ['m'] : [])
    assert.deepEqual(await removedAfter(reconnectGraceMs), ['m'])
  }
})

test('a member whose connection closed while its first JoinGroup waited is removed', async () => {
  const { tracker, first, removedAfter } = setUp()
  first.close()
  tracker.onAccepted(first, 'g', 'late')
  assert.deepEqual(await removedAfter(timeoutMs), ['m', 'late'])
})

test('a connection from an earlier coordinator epoch removes no member', async () => {
  const { broker, first, removedAfter } = setUp()
  broker.epoch += 2
  first.close()
  assert.deepEqual(await removedAfter(60_000), [])
})

test('a stall of the broker restarts the timeout', async () => {
  const { broker, first, removedAfter } = setUp()
  first.close()
  broker.stalledMs = 5_000
  assert.deepEqual(await removedAfter(timeoutMs), [])
  assert.deepEqual(await removedAfter(timeoutMs), ['m'])
})

test('a connection tracks only its latest members', async () => {
  const { tracker, first, removedAfter } = setUp()
  const latest = Array.from({ length: membersPerConnectionMax }, (_, at) => `m${at}`)
  for (const memberId of latest) tracker.onAccepted(first, 'g', memberId)
  first.close()
  assert.deepEqual(await removedAfter(timeoutMs), latest)
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ContainedErrors } from '../../../base/containment.ts'
import { NO_NODE } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { codec } from '../../../protocol/codec.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { readRequestHeader, writeRequest } from '../../../protocol/frames.ts'
import { noResponse } from '../../../network/server/handlers.ts'
import { contextOf } from '../../../sim/broker/fake-broker.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { clientHostOf } from '../../api/groups/group-command.ts'
import { KafkajsRejoin } from './kafkajs-rejoin.ts'

/** Broker 1 coordinates a group whose only member has partition t-0. A broker stops when it loses the group, unless it is in `running`. */
function setUp() {
  const clock = new ManualClock()
  const log = { write: () => {} }
  const context = contextOf(11)
  const member = {
    groupId: 'g',
    clientHost: clientHostOf(context.connection.clientHost),
    clientId: context.clientId,
    topic: 't',
    partition: 0,
  }
  const coordinator = { isReady: true, lookups: 0, members: [member] }
  const running = new Set<number>()
  const findMembers = () => {
    coordinator.lookups += 1
    return Promise.resolve(coordinator.isReady ? coordinator.members : null)
  }
  const rejoin = new KafkajsRejoin({ clock, log, containedErrors: new ContainedErrors(log), isLive: (id) => running.has(id), findMembers })
  const handler = rejoin.guard(() => ({ responses: [] }))
  const elect = (...leaders: readonly number[]): void => leaders.forEach((leader) => rejoin.onMetadata([{ leader }]))
  const fetchFails = async ({
    partition = 0,
    currentLeaderEpoch = -1,
    clientId = context.clientId,
    connection = context.connection,
  } = {}): Promise<boolean> => {
    const topics = [{ topic: 't', partitions: [{ partition, currentLeaderEpoch, fetchOffset: 0, partitionMaxBytes: 1 }] }]
    const frame = Buffer.concat(writeRequest(apis.fetch, 11, 1, clientId, { maxWaitMs: 0, minBytes: 1, topics }))
    const { body } = readRequestHeader(frame.subarray(4), () => apis.fetch)
    const pending = handler(codec(apis.fetch.request, 11).read(body), { ...context, clientId, connection })
    await clock.advance(250)
    const response = await pending
    return response !== noResponse && response.responses[0]?.partitions[0]?.errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER
  }
  elect(1)
  return { clock, coordinator, member, running, elect, fetchFails }
}

void test('each move fails one fetch of the member, and no fetch of another client or partition', async () => {
  const { elect, fetchFails } = setUp()
  for (const leader of [2, 1]) {
    elect(NO_NODE, leader)
    assert.deepEqual([await fetchFails({ partition: 1 }), await fetchFails({ clientId: 'other' })], [false, false])
    assert.deepEqual([await fetchFails(), await fetchFails()], [true, false])
  }
})

void test('a returning coordinator, another library and an old move cause no lookup', async () => {
  const { clock, coordinator, elect, fetchFails } = setUp()
  elect(NO_NODE, 1)
  assert.equal(await fetchFails(), false)
  elect(2)
  assert.equal(await fetchFails({ currentLeaderEpoch: 0 }), false)
  await clock.advance(45_000)
  assert.equal(await fetchFails(), false)
  assert.equal(coordinator.lookups, 0)
})

void test('a member is left to a former coordinator that is still running', async () => {
  const { coordinator, running, elect, fetchFails } = setUp()
  running.add(1)
  elect(2)
  assert.deepEqual([await fetchFails(), coordinator.lookups], [false, 0])
  running.delete(1)
  elect(2)
  assert.deepEqual([await fetchFails(), await fetchFails()], [true, false])
})

void test('a member of a stopped coordinator is found after its group has moved on', async () => {
  const { running, elect, fetchFails } = setUp()
  running.add(2)
  elect(2, 3)
  assert.deepEqual([await fetchFails(), await fetchFails()], [true, false])
})

void test('a member that has rejoined by itself since the lookup keeps fetching', async () => {
  const { coordinator, elect, fetchFails } = setUp()
  elect(2)
  await fetchFails({ partition: 1 })
  coordinator.members = []
  assert.deepEqual([await fetchFails(), await fetchFails(), coordinator.lookups], [false, false, 2])
})

for (const haveBothMoved of [false, true]) {
  void test(`two groups with one client id and partition ${haveBothMoved ? 'rejoin if both have' : 'keep fetching if one has'} moved`, async () => {
    const { coordinator, member, elect, fetchFails } = setUp()
    const { connection } = contextOf(11)
    await fetchFails()
    await fetchFails({ connection })
    if (haveBothMoved) coordinator.members = [member, { ...member, groupId: 'h' }]
    elect(2)
    assert.equal(await fetchFails({ connection }), haveBothMoved)
    coordinator.members = [member]
    assert.equal(await fetchFails(), haveBothMoved)
  })
}

void test('a connection that no longer fetches the partition is not taken for a second consumer', async () => {
  const { clock, elect, fetchFails } = setUp()
  await fetchFails({ connection: contextOf(11).connection })
  await clock.advance(45_000)
  elect(2)
  assert.equal(await fetchFails(), true)
})

void test('a library that sends its name is not taken for kafkajs', async () => {
  const { elect, fetchFails } = setUp()
  elect(2)
  assert.equal(await fetchFails({ connection: { ...contextOf(11).connection, softwareName: 'sarama' } }), false)
})

void test('fetches are served while the coordinator is not ready', async () => {
  const { clock, coordinator, elect, fetchFails } = setUp()
  coordinator.isReady = false
  elect(2)
  assert.equal(await fetchFails(), false)
  coordinator.isReady = true
  await clock.advance(2_000)
  assert.equal(await fetchFails(), true)
})

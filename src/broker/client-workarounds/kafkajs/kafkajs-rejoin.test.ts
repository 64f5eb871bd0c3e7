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

/** Broker 1 coordinates a group whose only member has partition t-0. */
function setUp() {
  const clock = new ManualClock()
  const log = { write: () => {} }
  const context = contextOf(11)
  const member = { clientHost: clientHostOf(context.connection.clientHost), clientId: context.clientId, topic: 't', partition: 0 }
  const coordinator = { isReady: true, lookups: 0 }
  const findMembers = () => {
    coordinator.lookups += 1
    return Promise.resolve(coordinator.isReady ? [member] : null)
  }
  const rejoin = new KafkajsRejoin({ clock, log, containedErrors: new ContainedErrors(log), findMembers })
  const handler = rejoin.guard(() => ({ responses: [] }))
  const elect = (...leaders: readonly number[]): void => leaders.forEach((leader) => rejoin.onMetadata([{ leader }]))
  const fetchFails = async ({ partition = 0, currentLeaderEpoch = -1, clientId = context.clientId } = {}): Promise<boolean> => {
    const topics = [{ topic: 't', partitions: [{ partition, currentLeaderEpoch, fetchOffset: 0, partitionMaxBytes: 1 }] }]
    const frame = Buffer.concat(writeRequest(apis.fetch, 11, 1, clientId, { maxWaitMs: 0, minBytes: 1, topics }))
    const { body } = readRequestHeader(frame.subarray(4), () => apis.fetch)
    const pending = handler(codec(apis.fetch.request, 11).read(body), { ...context, clientId })
    await clock.advance(250)
    const response = await pending
    return response !== noResponse && response.responses[0]?.partitions[0]?.errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER
  }
  elect(1)
  return { clock, coordinator, elect, fetchFails }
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

void test('fetches are served while the coordinator is not ready', async () => {
  const { clock, coordinator, elect, fetchFails } = setUp()
  coordinator.isReady = false
  elect(2)
  assert.equal(await fetchFails(), false)
  coordinator.isReady = true
  await clock.advance(2_000)
  assert.equal(await fetchFails(), true)
})

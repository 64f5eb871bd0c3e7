import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ApiCommand, GroupReply } from '../../coordinators/groups/commands.ts'
import { refusedReply } from '../../coordinators/groups/replies.ts'
import { noBugs } from './bug-switches.ts'
import { drawOptions } from './options.ts'
import { World } from './world.ts'

const join: ApiCommand = {
  api: 'consumerGroupHeartbeat',
  context: { version: 1, clientId: 'client', clientHost: '/10.0.0.1' },
  request: {
    groupId: 'g',
    memberId: 'm',
    memberEpoch: 0,
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: 10_000,
    subscribedTopicNames: ['t0'],
    subscribedTopicRegex: null,
    serverAssignor: null,
    topicPartitions: [],
  },
}

test('the checker learns of a heartbeat that renews a session although its response times out', (context) => {
  const options = { ...drawOptions(1), groups: [], partitions: 1, stragglerChance: 0, stallChance: 0, commitTimeoutMs: 800 }
  const world = new World(1, options, noBugs)
  const onHeartbeat = context.mock.method(world.checker, 'onHeartbeat')
  world.scheduler.runUntil(5_000, () => {})
  const { copy } = world.logOf('g')
  copy.stalledUntil = 10_000
  const replies: GroupReply[] = []
  world.brokers.find(({ id }) => id === copy.leader)?.submit(0, join, ({ reply }) => replies.push(reply))
  world.scheduler.runUntil(6_000, () => {})
  assert.deepEqual(replies, [refusedReply(join, 'COORDINATOR_NOT_AVAILABLE')])
  assert.deepEqual(
    onHeartbeat.mock.calls.map((call) => call.arguments.slice(1)),
    [['g', 'm', 5_000]],
  )
})

test('responses that wait for a stalled log are no leak, but those that remain after its commit are', (context) => {
  const options = { ...drawOptions(1), groups: [], partitions: 1, stragglerChance: 0, stallChance: 0, commitTimeoutMs: 5_000 }
  const world = new World(1, options, noBugs)
  world.scheduler.runUntil(5_000, () => {})
  const { copy } = world.logOf('g')
  const broker = world.brokers.find(({ id }) => id === copy.leader)
  const coordinator = broker?.coordinators[0]
  assert.ok(broker !== undefined && coordinator !== undefined)
  copy.stalledUntil = 6_000
  for (let count = 0; count < 600; count += 1) broker.submit(0, join, () => {})
  assert.equal(coordinator.waiting, 600)
  world.scheduler.runUntil(6_100, () => {})
  assert.equal(coordinator.waiting, 0)

  context.mock.getter(coordinator, 'waiting', () => 101)
  assert.throws(() => broker.submit(0, join, () => {}), /101 commands and responses are pending/)
})

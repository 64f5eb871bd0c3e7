import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AlterOp, ResourceType } from '../../../config/alter.ts'
import { maintenanceKey } from '../../../config/tables/maintenance.ts'
import { brokersInMaintenance } from '../../../metadata/maintenance.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { TestController } from '../fixture.test.ts'
import { electionsPerRoundMax } from '../settings.ts'

function alter(controller: TestController, value: string, configOperation: AlterOp = AlterOp.APPEND, resourceName = '') {
  const resources = [{ resourceType: ResourceType.BROKER, resourceName, configs: [{ name: maintenanceKey.name, configOperation, value }] }]
  return controller.call('incrementalAlterConfigs', { resources, validateOnly: false }).responses[0]?.errorCode
}

/** Broker 1 is in maintenance, and is the preferred leader of every partition of `t`. */
function held(partitions = 1): TestController {
  const controller = new TestController({ elr: true, settings: { leaderRebalanceIntervalMs: 1000 } }).up(1, 2, 3)
  const assignments = Array.from({ length: partitions }, () => [1, 2, 3])
  controller.createTopic('t', assignments, { 'min.insync.replicas': '2' })
  assert.equal(alter(controller, '1'), ErrorCode.NONE)
  controller.passWithHeartbeats(250, 1, 2, 3)
  return controller
}

function assertStable(controller: TestController, leader: number, up = [1, 2, 3]): void {
  controller.passWithHeartbeats(3000, ...up)
  const records = controller.log.length
  controller.passWithHeartbeats(5000, ...up)
  assert.deepEqual([controller.partition('t').leader, controller.log.length], [leader, records])
}

test('leadership spreads evenly over the other replicas, and the ISRs stay', () => {
  const half = electionsPerRoundMax / 2 + 1
  const partitions = held(2 * half).image.topics.byName('t')?.partitions ?? []
  const counts = [1, 2, 3].map((id) => partitions.filter((it) => it?.leader === id && it.isr.length === 3).length)
  assert.deepEqual(counts, [0, half, half])
})

test('preferred elections skip the broker until its maintenance ends', () => {
  const controller = held()
  const { replicaElectionResults } = controller.call('electLeaders', { electionType: 0, topicPartitions: null })
  assert.equal(replicaElectionResults[0]?.partitionResult[0]?.errorMessage, 'The preferred leader is in maintenance.')
  assertStable(controller, 2)
  alter(controller, '1', AlterOp.SUBTRACT)
  assert.equal(controller.image.configs.clusterDefaults().has(maintenanceKey.name), false)
  assertStable(controller, 1)
})

test('a new topic, a reassignment and a failover elect another replica', () => {
  const controller = held()
  controller.createTopic('new', [[1, 2, 3]])
  assert.equal(controller.partition('new').leader, 2)
  controller.call('alterPartitionReassignments', { topics: [{ name: 'new', partitions: [{ partitionIndex: 0, replicas: [1, 3] }] }] })
  assert.equal(controller.partition('new').leader, 3)
  controller.heartbeat(2, { wantFence: true })
  assert.equal(controller.partition('t').leader, 3)
})

test('an unclean election prefers another replica', () => {
  const controller = held()
  controller.createTopic('unclean', [[2, 1, 3]], { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' })
  controller.alterIsr('unclean', [2])
  controller.heartbeat(2, { wantFence: true })
  assert.equal(controller.partition('unclean').leader, 3)
})

test('the only in-sync replica leads until another has caught up', () => {
  const controller = held()
  assertStable(controller, 1, [1])
  assertStable(controller, 1, [1, 3])
  assert.equal(controller.alterIsr('t', [1, 3]).errorCode, ErrorCode.NONE)
  assertStable(controller, 3, [1, 3])
})

test('leadership does not move between brokers in maintenance', () => {
  const controller = held()
  alter(controller, '2,3')
  assertStable(controller, 2)
})

test('the broker leads while broken links let no other replica commit', () => {
  const controller = held()
  controller.heartbeat(3, { wantFence: true })
  controller.links = [[1, 2]]
  assertStable(controller, 1, [1, 2])
  controller.links = []
  assertStable(controller, 2, [1, 2])
})

test('unregistering ends the maintenance, but replacing the cluster defaults does not', () => {
  const controller = held()
  alter(controller, '3')
  const resources = [{ resourceType: ResourceType.BROKER, resourceName: '', configs: [{ name: 'min.insync.replicas', value: '1' }] }]
  assert.equal(controller.call('alterConfigs', { resources, validateOnly: false }).responses[0]?.errorCode, ErrorCode.NONE)
  controller.call('unregisterBroker', { brokerId: 1 })
  assert.deepEqual(brokersInMaintenance(controller.follower), [3])
})

test('the list takes only registered brokers, and only as a cluster default', () => {
  const controller = held()
  for (const value of ['9', 'x', '02', '-1']) assert.equal(alter(controller, value), ErrorCode.BROKER_ID_NOT_REGISTERED)
  assert.equal(alter(controller, '2', AlterOp.SET, '2'), ErrorCode.INVALID_REQUEST)
})

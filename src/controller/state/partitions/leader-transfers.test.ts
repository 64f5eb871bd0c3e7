import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AlterOp, ResourceType } from '../../../config/alter.ts'
import { maintenanceKey } from '../../../config/tables/maintenance.ts'
import { copyingReplicas } from '../../../metadata/partition-image.ts'
import { TestController } from '../fixture.test.ts'

function reassign(controller: TestController, replicas: readonly number[] | null): void {
  controller.call('alterPartitionReassignments', { topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas }] }] })
}

function leaderAfter(controller: TestController, ms: number): number {
  controller.passWithHeartbeats(ms, 1, 2, 3)
  return controller.partition('t').leader
}

test('the drain of a broker of release 0.8.0 waits until it reports that its followers have its acks=1 records', () => {
  const controller = new TestController({ elr: true })
  controller.transferReadiness.set(1, false)
  controller.up(1, 2, 3).createTopic('t', [[1, 2, 3]])
  const configs = [{ name: maintenanceKey.name, configOperation: AlterOp.APPEND, value: '1' }]
  controller.call('incrementalAlterConfigs', {
    resources: [{ resourceType: ResourceType.BROKER, resourceName: '', configs }],
    validateOnly: false,
  })
  assert.equal(leaderAfter(controller, 3_000), 1)
  controller.transferReadiness.set(1, true)
  assert.equal(leaderAfter(controller, 1_000), 2)
})

test('a reassignment that only removes the leader ends at once', () => {
  const controller = new TestController({ elr: true }).up(1, 2, 3)
  controller.createTopic('t', [[1, 2, 3]])
  reassign(controller, [2, 3])
  assert.deepEqual(placement(controller), { leader: 2, replicas: [2, 3], removingReplicas: [] })
})

/** `t` is moving from 2 and 3 to 1 and 4. Broker 1 leads, and broker 4 has not caught up. */
function ledByNewReplica(): TestController {
  const controller = new TestController({ elr: true }).up(1, 2, 3, 4)
  controller.createTopic('t', [[2, 3]], { 'min.insync.replicas': '2' })
  reassign(controller, [1, 4])
  controller.alterIsr('t', [2, 3, 1])
  controller.call('electLeaders', { electionType: 0, topicPartitions: null })
  assert.equal(controller.partition('t').leader, 1)
  return controller
}

function placement(controller: TestController) {
  const { leader, replicas, removingReplicas } = controller.partition('t')
  return { leader, replicas, removingReplicas }
}

test('the removal of a leader can be cancelled while the other replicas are below the minimum ISR', () => {
  const controller = new TestController({ elr: true })
  controller.up(1, 2, 3).createTopic('t', [[1, 2, 3]], { 'min.insync.replicas': '2' })
  controller.alterIsr('t', [1, 2])
  reassign(controller, [2, 3])
  assert.deepEqual(placement(controller), { leader: 1, replicas: [2, 3, 1], removingReplicas: [1] })
  reassign(controller, null)
  assert.deepEqual(placement(controller), { leader: 1, replicas: [2, 3, 1], removingReplicas: [] })
})

test('a cancellation removes a new replica that leads at once, also if the original replicas are below the minimum ISR', () => {
  const earlier = ledByNewReplica()
  reassign(earlier, null)
  assert.deepEqual(placement(earlier), { leader: 2, replicas: [2, 3], removingReplicas: [] })

  const degraded = ledByNewReplica()
  degraded.alterIsr('t', [2, 1])
  reassign(degraded, null)
  assert.deepEqual(placement(degraded), { leader: 2, replicas: [2, 3], removingReplicas: [] })
})

for (const [list, elr, configs] of [
  ['the ELR', true, {}],
  ['the last ISR of a durable topic', false, { 'flush.messages': '1' }],
] as const) {
  test(`an adding replica that the controller has put in ${list} is not copying`, () => {
    const controller = new TestController({ elr }).up(1, 2, 3)
    controller.createTopic('t', [[1]], { 'min.insync.replicas': '2', ...configs })
    reassign(controller, [1, 2, 3])
    assert.deepEqual(copyingReplicas(controller.partition('t')), [2, 3])
    controller.alterIsr('t', [1, 2])
    controller.alterIsr('t', [1])
    assert.deepEqual(copyingReplicas(controller.partition('t')), [3])
  })
}

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AlterOp, ResourceType } from '../../../config/alter.ts'
import { maintenanceKey } from '../../../config/tables/maintenance.ts'
import { copyingReplicas } from '../../../metadata/partition-image.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { TestController } from '../fixture.test.ts'

/** Broker 1 leads `t`, and has acknowledged records with acks=1 that its followers may lack. */
function unready(leaderRebalanceIntervalMs = 300_000): TestController {
  const controller = new TestController({ elr: true, settings: { leaderRebalanceIntervalMs } })
  controller.transferReadiness.set(1, false)
  controller.up(1, 2, 3).createTopic('t', [[1, 2, 3]])
  return controller
}

function reassign(controller: TestController, replicas: readonly number[] | null): void {
  controller.call('alterPartitionReassignments', { topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas }] }] })
}

function leaderAfter(controller: TestController, ms: number): number {
  controller.passWithHeartbeats(ms, 1, 2, 3)
  return controller.partition('t').leader
}

test('the drain waits until the broker reports that it is ready', () => {
  const controller = unready()
  const configs = [{ name: maintenanceKey.name, configOperation: AlterOp.APPEND, value: '1' }]
  controller.call('incrementalAlterConfigs', {
    resources: [{ resourceType: ResourceType.BROKER, resourceName: '', configs }],
    validateOnly: false,
  })
  assert.equal(leaderAfter(controller, 3_000), 1)
  controller.transferReadiness.set(1, true)
  assert.equal(leaderAfter(controller, 1_000), 2)
})

test('a reassignment that only removes the leader ends with its AlterPartition request, with its failure, or after 60 s', () => {
  const ends: readonly ((controller: TestController) => unknown)[] = [
    (it) => it.alterIsr('t', [1, 2, 3]),
    (it) => it.heartbeat(1, { wantFence: true }),
    (it) => leaderAfter(it, 1_000),
  ]
  for (const end of ends) {
    const controller = unready()
    reassign(controller, [2, 3])
    leaderAfter(controller, 59_000)
    assert.deepEqual([controller.partition('t').leader, controller.partition('t').removingReplicas], [1, [1]])
    end(controller)
    assert.deepEqual([controller.partition('t').leader, controller.partition('t').replicas], [2, [2, 3]])
  }
})

test('a preferred election after a new order of replicas waits for the leader to confirm that order', () => {
  const controller = unready(100)
  const { partitionEpoch } = controller.partition('t')
  reassign(controller, [2, 1, 3])
  controller.alterIsr('t', [1, 2, 3], { partitionEpoch })
  assert.equal(leaderAfter(controller, 1_000), 1)
  controller.alterIsr('t', [1, 2, 3])
  assert.equal(leaderAfter(controller, 250), 2)
})

test('that election waits at most 60 s, and not at all for a Kafka leader', () => {
  const controller = unready(100)
  reassign(controller, [2, 1, 3])
  assert.equal(leaderAfter(controller, 59_000), 1)
  assert.equal(leaderAfter(controller, 1_250), 2)
  reassign(controller, [3, 1, 2])
  assert.equal(leaderAfter(controller, 250), 3)
})

test('that election does not wait for a leader that has been replaced', () => {
  const controller = unready(100)
  reassign(controller, [2, 1, 3])
  controller.heartbeat(1, { wantFence: true })
  assert.equal(controller.partition('t').leader, 2)
  reassign(controller, [3, 2, 1])
  controller.passWithHeartbeats(250, 2, 3)
  assert.equal(controller.partition('t').leader, 3)
})

test('a request for that election is refused once it has waited 2 s, and other partitions get theirs', () => {
  const controller = unready()
  controller.createTopic('u', [[2, 3]])
  controller.call('alterPartitionReassignments', { topics: [{ name: 'u', partitions: [{ partitionIndex: 0, replicas: [3, 2] }] }] })
  reassign(controller, [2, 1, 3])
  leaderAfter(controller, 2_250)
  const { replicaElectionResults } = controller.call('electLeaders', { electionType: 0, topicPartitions: null })
  const errors = Object.fromEntries(replicaElectionResults.map((it) => [it.topic, it.partitionResult[0]?.errorCode]))
  assert.deepEqual(errors, { t: ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, u: ErrorCode.NONE })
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

test('a cancellation removes a new replica that leads only after its confirmation', () => {
  const controller = ledByNewReplica()
  controller.transferReadiness.set(1, false)
  controller.heartbeat(1)
  reassign(controller, null)
  assert.deepEqual(placement(controller), { leader: 1, replicas: [2, 3, 1], removingReplicas: [1] })
  controller.alterIsr('t', [2, 3, 1])
  assert.deepEqual(placement(controller), { leader: 2, replicas: [2, 3], removingReplicas: [] })
})

test('a repeated cancellation does not keep the new replica that leads', () => {
  const controller = ledByNewReplica()
  controller.transferReadiness.set(1, false)
  controller.heartbeat(1)
  reassign(controller, null)
  reassign(controller, null)
  controller.alterIsr('t', [2, 3, 1])
  assert.deepEqual(placement(controller), { leader: 2, replicas: [2, 3], removingReplicas: [] })
})

test('the removal of a leader can be cancelled while the other replicas are below the minimum ISR', () => {
  const controller = new TestController({ elr: true })
  controller.transferReadiness.set(1, false)
  controller.up(1, 2, 3).createTopic('t', [[1, 2, 3]], { 'min.insync.replicas': '2' })
  controller.alterIsr('t', [1, 2])
  reassign(controller, [2, 3])
  assert.deepEqual(placement(controller), { leader: 1, replicas: [2, 3, 1], removingReplicas: [1] })
  reassign(controller, null)
  assert.deepEqual(placement(controller), { leader: 1, replicas: [2, 3, 1], removingReplicas: [] })
})

test('a cancellation ends at once if the leader runs Kafka, or the original replicas are below the minimum ISR', () => {
  const earlier = ledByNewReplica()
  reassign(earlier, null)
  assert.deepEqual(placement(earlier), { leader: 2, replicas: [2, 3], removingReplicas: [] })

  const degraded = ledByNewReplica()
  degraded.transferReadiness.set(1, false)
  degraded.heartbeat(1)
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

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { formatPartition, TestController } from '../fixture.test.ts'

const fence = (controller: TestController, id: number) =>
  controller.internal({ api: 'fence', brokerId: id, brokerEpoch: controller.epochs.get(id) ?? -1, why: 'gone' })

function reassign(
  controller: TestController,
  replicas: readonly number[] | null,
  options: { readonly topic?: string; readonly keepFactor?: boolean } = {},
) {
  const response = controller.call('alterPartitionReassignments', {
    allowReplicationFactorChange: options.keepFactor !== true,
    topics: [{ name: options.topic ?? 't', partitions: [{ partitionIndex: 0, replicas }] }],
  })
  const result = response.responses[0]?.partitions[0]
  return result === undefined ? 'nothing' : errorName(result.errorCode)
}

test('the leader shrinks and expands the ISR, and each change bumps the partition epoch', () => {
  const controller = new TestController().up(1, 2, 3)
  controller.createTopic('t', [[1, 2, 3]])
  const shrunk = controller.alterIsr('t', [1, 2])
  assert.deepEqual([shrunk.errorCode, shrunk.leaderId, shrunk.leaderEpoch, shrunk.partitionEpoch, shrunk.isr], [0, 1, 0, 1, [1, 2]])
  const same = controller.alterIsr('t', [1, 2])
  assert.deepEqual([same.errorCode, same.partitionEpoch], [0, 1], 'nothing changes')
  assert.equal(controller.alterIsr('t', [1, 2, 3]).partitionEpoch, 2)
  assert.equal(formatPartition(controller.partition('t')), '1/0 [1,2,3] (1,2,3)')
})

test('a replica can remove only itself from the ISR, giving up leadership, unless it is the last member', () => {
  const controller = new TestController().up(1, 2, 3)
  controller.createTopic('t', [[1, 2, 3]])
  assert.equal(errorName(controller.alterIsr('t', [2, 3]).errorCode ?? 0), 'NEW_LEADER_ELECTED')
  assert.equal(formatPartition(controller.partition('t')), '2/1 [2,3] (1,2,3)')
  assert.equal(errorName(controller.alterIsr('t', [3], { leader: 1 }).errorCode ?? 0), 'INVALID_REQUEST', 'broker 1 is not in the ISR')
  assert.equal(errorName(controller.alterIsr('t', [2], { leader: 3, partitionEpoch: 0 }).errorCode ?? 0), 'INVALID_UPDATE_VERSION')
  assert.equal(errorName(controller.alterIsr('t', [2], { leader: 3 }).errorCode ?? 0), 'NONE')
  assert.equal(formatPartition(controller.partition('t')), '2/1 [2] (1,2,3)')
  assert.equal(errorName(controller.alterIsr('t', [], { leader: 2 }).errorCode ?? 0), 'INVALID_REQUEST')
  assert.equal(errorName(controller.alterIsr('t', [2, 3], { leader: 2 }).errorCode ?? 0), 'NONE')
  controller.heartbeat(3, { wantFence: true })
  assert.equal(formatPartition(controller.partition('t')), '2/1 [2] (1,2,3)')
})

test("AlterPartition is a compare-and-set, with the checks in Kafka's order", () => {
  const controller = new TestController().up(1, 2, 3)
  controller.createTopic('t', [[1, 2, 3]])
  controller.createTopic('lost', [[1, 2, 3]], { 'unclean.leader.election.enable': 'true' })
  controller.alterIsr('t', [1, 2])
  controller.heartbeat(3, { wantFence: true })
  const stale = controller.alterIsr('t', [1, 2], { brokerEpoch: 0 })
  assert.equal(errorName(stale.top), 'STALE_BROKER_EPOCH')
  const cases: readonly (readonly [string, readonly number[], Parameters<TestController['alterIsr']>[2]])[] = [
    ['NOT_CONTROLLER', [1], { leaderEpoch: 1, partitionEpoch: 0 }],
    ['NOT_CONTROLLER', [1], { leaderEpoch: -1, partitionEpoch: 9 }],
    ['FENCED_LEADER_EPOCH', [1], { leader: 2, leaderEpoch: -1, partitionEpoch: 0 }],
    ['INVALID_REQUEST', [2], { leader: 2, partitionEpoch: 0 }],
    ['INVALID_UPDATE_VERSION', [9], { partitionEpoch: 0 }],
    ['INVALID_REQUEST', [], {}],
    ['INVALID_REQUEST', [1, 9], {}],
    ['INVALID_REQUEST', [3], {}],
    ['INVALID_REQUEST', [1, 1], {}],
    ['INVALID_REQUEST', [1, 2], { recovery: 1 }],
    ['INVALID_REQUEST', [1], { recovery: 1 }],
    ['INVALID_REQUEST', [1], { recovery: 5 }],
    ['INELIGIBLE_REPLICA', [1, 2, 3], {}],
    ['INELIGIBLE_REPLICA', [1, 2], { memberEpochs: { 2: 0 } }],
    ['UNKNOWN_TOPIC_OR_PARTITION', [1], { partition: 1 }],
  ]
  for (const [error, isr, options] of cases) {
    if (options?.partition === 1) continue
    assert.equal(
      errorName(controller.alterIsr('t', isr, options).errorCode ?? 0),
      error,
      `${error} for ${isr.join()} ${JSON.stringify(options)}`,
    )
  }
  assert.equal(formatPartition(controller.partition('t')), '1/0 [1,2] (1,2,3)')
  const unknown = controller.call('alterPartition', {
    brokerId: 1,
    brokerEpoch: controller.epochs.get(1) ?? -1,
    topics: [
      {
        topicId: controller.prng.uuid(),
        partitions: [{ partitionIndex: 0, leaderEpoch: 0, partitionEpoch: 0, newIsr: [], newIsrWithEpochs: [] }],
      },
    ],
  })
  assert.equal(unknown.topics[0]?.partitions[0]?.errorCode, ErrorCode.UNKNOWN_TOPIC_ID)
})

test('a partition listed twice in one request is changed once', () => {
  const controller = new TestController().up(1, 2, 3)
  controller.createTopic('t', [[1, 2, 3]])
  const requested = (isr: readonly number[]) => ({
    partitionIndex: 0,
    leaderEpoch: 0,
    partitionEpoch: 0,
    newIsr: isr,
    newIsrWithEpochs: [],
  })
  const { topics } = controller.call(
    'alterPartition',
    {
      brokerId: 1,
      brokerEpoch: controller.epochs.get(1) ?? -1,
      topics: [{ topicId: controller.image.topics.byName('t')?.id ?? '', partitions: [requested([1, 2]), requested([1, 3])] }],
    },
    2,
  )
  assert.deepEqual(
    topics[0]?.partitions.map((one) => errorName(one.errorCode)),
    ['NONE', 'INVALID_REQUEST'],
  )
  assert.equal(formatPartition(controller.partition('t')), '1/0 [1,2] (1,2,3)')
})

test('the ISR can expand only after the leader reports RECOVERED', () => {
  const controller = new TestController().up(1, 2)
  controller.createTopic('t', [[1, 2]], { 'unclean.leader.election.enable': 'true' })
  controller.alterIsr('t', [1])
  fence(controller, 1)
  assert.equal(controller.partition('t').leaderRecoveryState, 1)
  controller.up(1)
  assert.equal(errorName(controller.alterIsr('t', [2, 1], { recovery: 1 }).errorCode ?? 0), 'INVALID_REQUEST')
  assert.equal(controller.alterIsr('t', [2, 1], { recovery: 0 }).errorCode, 0)
  assert.equal(controller.partition('t').leaderRecoveryState, 0)
})

test('ElectLeaders restores the preferred leader', () => {
  const controller = new TestController().up(1, 2, 3)
  controller.createTopic('t', [
    [1, 2],
    [2, 1],
  ])
  fence(controller, 1)
  controller.up(1)
  const elect = (partitions: readonly number[] | null, type = 0) =>
    controller
      .call('electLeaders', { electionType: type, topicPartitions: partitions === null ? null : [{ topic: 't', partitions }] })
      .replicaElectionResults.flatMap((topic) => topic.partitionResult.map((one) => [one.partitionId, errorName(one.errorCode)]))
  assert.deepEqual(elect([0, 1, 2]), [
    [0, 'PREFERRED_LEADER_NOT_AVAILABLE'],
    [1, 'ELECTION_NOT_NEEDED'],
    [2, 'UNKNOWN_TOPIC_OR_PARTITION'],
  ])
  controller.alterIsr('t', [2, 1])
  assert.deepEqual(elect(null), [[0, 'NONE']])
  assert.equal(formatPartition(controller.partition('t')), '1/2 [2,1] (1,2)')
  assert.deepEqual(elect([0], 1), [[0, 'ELECTION_NOT_NEEDED']])
  const wrong = controller.call('electLeaders', { electionType: 7, topicPartitions: [] })
  assert.equal(wrong.errorCode, ErrorCode.INVALID_REQUEST)
})

test('ElectLeaders runs an unclean election regardless of the topic config', () => {
  const controller = new TestController().up(1, 2)
  controller.createTopic('t', [[1, 2]])
  controller.alterIsr('t', [1])
  fence(controller, 1)
  assert.equal(formatPartition(controller.partition('t')), '-1/1 [1] (1,2)')
  const { replicaElectionResults } = controller.call('electLeaders', {
    electionType: 1,
    topicPartitions: [{ topic: 't', partitions: [0] }],
  })
  assert.equal(replicaElectionResults[0]?.partitionResult[0]?.errorCode, 0)
  assert.equal(formatPartition(controller.partition('t')), '2/2 [2] (1,2)')
})

test('auto.leader.rebalance.enable restores preferred leaders periodically', () => {
  for (const leaderRebalanceEnable of [true, false]) {
    const controller = new TestController({ settings: { leaderRebalanceEnable, leaderRebalanceIntervalMs: 10_000 } }).up(1, 2)
    controller.createTopic('t', [[1, 2]])
    fence(controller, 1)
    controller.up(1)
    controller.alterIsr('t', [2, 1])
    for (let second = 0; second < 11; second += 1) {
      controller.pass(1000)
      controller.heartbeat(1)
      controller.heartbeat(2)
    }
    assert.equal(controller.partition('t').leader, leaderRebalanceEnable ? 1 : 2)
  }
})

test('a leaderless partition gets a periodic unclean election after its topic enables them', () => {
  const controller = new TestController({ settings: { uncleanElectionIntervalMs: 5000 } }).up(1, 2)
  controller.createTopic('t', [[1, 2]])
  controller.alterIsr('t', [1])
  fence(controller, 1)
  controller.call('incrementalAlterConfigs', {
    resources: [
      { resourceType: 2, resourceName: 't', configs: [{ name: 'unclean.leader.election.enable', configOperation: 0, value: 'true' }] },
    ],
    validateOnly: false,
  })
  assert.equal(controller.partition('t').leader, -1)
  for (let second = 0; second < 6; second += 1) {
    controller.pass(1000)
    controller.heartbeat(2)
  }
  assert.equal(formatPartition(controller.partition('t')), '2/2 [2] (1,2)')
})

test("the active controller's own dynamic configuration enables unclean elections, unless the topic disables them", () => {
  const leadersAfter = (nodeId: number): readonly number[] => {
    const controller = new TestController().up(1, 2)
    const configs = [{ name: 'unclean.leader.election.enable', configOperation: 0, value: 'true' }]
    const resources = [{ resourceType: 4, resourceName: String(nodeId), configs }]
    assert.equal(controller.call('incrementalAlterConfigs', { resources, validateOnly: false }).responses[0]?.errorCode, ErrorCode.NONE)
    controller.createTopic('inherits', [[1, 2]])
    controller.createTopic('disables', [[1, 2]], { 'unclean.leader.election.enable': 'false' })
    const topics = ['inherits', 'disables']
    for (const topic of topics) controller.alterIsr(topic, [1])
    fence(controller, 1)
    return topics.map((topic) => controller.partition(topic).leader)
  }
  assert.deepEqual(leadersAfter(100), [2, -1])
  assert.deepEqual(leadersAfter(2), [-1, -1], "another node's value has no effect")
})

test("an unclean election picks an adding replica last, and only on an operator's request", () => {
  for (const elr of [true, false]) {
    const controller = new TestController({ elr, settings: { uncleanElectionIntervalMs: 1000 } }).up(1, 2, 3)
    const elect = () => controller.call('electLeaders', { electionType: 1, topicPartitions: null })
    const moves = (topic: string, unclean: string): void => {
      controller.createTopic(topic, [[1, 2]], { 'unclean.leader.election.enable': unclean })
      controller.alterIsr(topic, [1])
      assert.equal(reassign(controller, [3, 2], { topic }), 'NONE')
    }
    moves('asked', 'false')
    fence(controller, 1)
    elect()
    assert.equal(controller.partition('asked').leader, 2, 'broker 2 lags, but broker 3 has no data')
    controller.up(1)
    moves('alone', 'true')
    fence(controller, 2)
    fence(controller, 1)
    controller.pass(1500)
    assert.equal(controller.partition('alone').leader, -1, 'the partition waits for a replica with data')
    elect()
    assert.equal(controller.partition('alone').leader, 3)
  }
})

test('reassigning a leaderless partition triggers no unclean election', () => {
  const controller = new TestController().up(1, 2, 3, 4)
  controller.createTopic('t', [[1, 2]])
  controller.alterIsr('t', [1])
  fence(controller, 1)
  const configs = [{ name: 'unclean.leader.election.enable', configOperation: 0, value: 'true' }]
  controller.call('incrementalAlterConfigs', { resources: [{ resourceType: 2, resourceName: 't', configs }], validateOnly: false })
  assert.equal(reassign(controller, [3, 4]), 'NONE')
  assert.equal(formatPartition(controller.partition('t')), '-1/1 [1] (3,4,1,2) +3,4 -1,2')
})

test('a reassignment adds the new replicas, waits until they are in sync, then removes the old ones', () => {
  const controller = new TestController().up(1, 2, 3, 4)
  controller.createTopic('t', [[1, 2]])
  assert.equal(reassign(controller, [3, 4]), 'NONE')
  assert.equal(formatPartition(controller.partition('t')), '1/0 [1,2] (3,4,1,2) +3,4 -1,2')
  assert.deepEqual(controller.call('listPartitionReassignments', { topics: null }).topics, [
    { name: 't', partitions: [{ partitionIndex: 0, replicas: [3, 4, 1, 2], addingReplicas: [3, 4], removingReplicas: [1, 2] }] },
  ])
  controller.alterIsr('t', [1, 2, 3])
  assert.equal(formatPartition(controller.partition('t')), '1/0 [1,2,3] (3,4,1,2) +3,4 -1,2', 'not all adding replicas are in sync yet')
  assert.equal(errorName(controller.alterIsr('t', [1, 2, 3, 4]).errorCode ?? 0), 'NEW_LEADER_ELECTED')
  assert.equal(formatPartition(controller.partition('t')), '3/1 [3,4] (3,4)')
  assert.deepEqual(controller.call('listPartitionReassignments', { topics: null }).topics, [])
  assert.equal(controller.partition('t').directories.length, 2)
})

test('a reassignment that only removes a replica completes immediately and bumps the leader epoch', () => {
  const controller = new TestController().up(1, 2, 3)
  controller.createTopic('t', [[1, 2, 3]])
  assert.equal(reassign(controller, [1, 2]), 'NONE')
  assert.equal(formatPartition(controller.partition('t')), '1/1 [1,2] (1,2)')
})

test('an ongoing reassignment can be cancelled', () => {
  const controller = new TestController().up(1, 2, 3)
  controller.createTopic('t', [[1, 2]])
  assert.equal(reassign(controller, null), 'NO_REASSIGNMENT_IN_PROGRESS')
  reassign(controller, [2, 3])
  assert.equal(formatPartition(controller.partition('t')), '1/0 [1,2] (2,3,1) +3 -1')
  assert.equal(reassign(controller, null), 'NONE')
  assert.equal(formatPartition(controller.partition('t')), '1/1 [1,2] (2,1)')
})

test('adding replicas stay adding when the target changes, so acknowledged records stay on enough replicas', () => {
  const controller = new TestController().up(1, 2, 3, 4, 5)
  controller.createTopic('t', [[1, 2]], { 'min.insync.replicas': '2' })
  reassign(controller, [3, 4])
  reassign(controller, [3, 4, 5])
  assert.equal(formatPartition(controller.partition('t')), '1/0 [1,2] (3,4,5,1,2) +3,4,5 -1,2')
  reassign(controller, [3, 4])
  assert.equal(formatPartition(controller.partition('t')), '1/1 [1,2] (3,4,1,2) +3,4 -1,2')
  controller.alterIsr('t', [1, 2, 3])
  assert.equal(formatPartition(controller.partition('t')), '1/1 [1,2,3] (3,4,1,2) +3,4 -1,2')
})

test('replicas are removed only when enough others are in sync', () => {
  const controller = new TestController().up(1, 2, 3, 4)
  controller.createTopic('t', [[1, 2, 3, 4]], { 'min.insync.replicas': '2' })
  controller.alterIsr('t', [1, 2, 3])
  reassign(controller, [3, 4])
  assert.equal(
    formatPartition(controller.partition('t')),
    '1/0 [1,2,3] (3,4,1,2) + -1,2',
    'only one replica would hold the acknowledged records',
  )
  controller.alterIsr('t', [1, 2, 3, 4])
  assert.equal(formatPartition(controller.partition('t')), '3/1 [3,4] (3,4)')
})

test('invalid reassignments are rejected', () => {
  const controller = new TestController().up(1, 2)
  controller.createTopic('t', [[1, 2]])
  assert.equal(reassign(controller, []), 'INVALID_REPLICA_ASSIGNMENT')
  assert.equal(reassign(controller, [1, 9]), 'INVALID_REPLICA_ASSIGNMENT')
  assert.equal(reassign(controller, [1, 1]), 'INVALID_REPLICA_ASSIGNMENT')
  assert.equal(reassign(controller, [1], { keepFactor: true }), 'INVALID_REPLICATION_FACTOR')
  assert.equal(reassign(controller, [1], { topic: 'x' }), 'UNKNOWN_TOPIC_OR_PARTITION')
  assert.equal(formatPartition(controller.partition('t')), '1/0 [1,2] (1,2)')
})

test('a leader fenced during a reassignment is replaced by any in-sync replica, old or new', () => {
  const controller = new TestController().up(1, 2, 3, 4)
  controller.createTopic('t', [[1, 2]])
  reassign(controller, [3, 4])
  controller.alterIsr('t', [1, 2, 3])
  fence(controller, 1)
  assert.equal(formatPartition(controller.partition('t')), '3/1 [2,3] (3,4,1,2) +3,4 -1,2')
  controller.alterIsr('t', [2, 3, 4])
  assert.equal(formatPartition(controller.partition('t')), '3/2 [3,4] (3,4)')
})

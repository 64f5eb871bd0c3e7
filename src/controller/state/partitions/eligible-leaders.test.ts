import assert from 'node:assert/strict'
import { test } from 'node:test'
import { incarnationAfter } from '../../../metadata/incarnation.ts'
import { DIRECTORY_LOST } from '../../../metadata/partition-image.ts'
import { directory, formatPartition, TestController } from '../fixture.test.ts'

/** Three brokers and one partition with three replicas. By default min ISR is 2 and ELR is enabled. */
function cluster(options: { readonly minIsr?: string; readonly elr?: boolean; readonly durable?: boolean } = {}): TestController {
  const controller = new TestController({ elr: options.elr ?? true }).up(1, 2, 3)
  controller.createTopic('t', [[1, 2, 3]], {
    'min.insync.replicas': options.minIsr ?? '2',
    ...(options.durable === true ? { 'flush.messages': '1' } : {}),
  })
  return controller
}

function dies(controller: TestController, ...ids: readonly number[]): void {
  for (const brokerId of ids) {
    const brokerEpoch = controller.epochs.get(brokerId) ?? -1
    controller.internal({ api: 'fence', brokerId, brokerEpoch, why: 'gone' })
    controller.internal({ api: 'brokerConnectionLost', brokerId, brokerEpoch })
  }
}

/** Restarts the broker without data loss. */
function returns(controller: TestController, id: number): void {
  controller.internal({ api: 'brokerConnectionLost', brokerId: id, brokerEpoch: controller.epochs.get(id) ?? -1 })
  assert.equal(controller.register(id, { previousEpoch: controller.epochs.get(id) ?? -1 }).errorCode, 0)
  assert.equal(controller.heartbeat(id).isFenced, false)
}

/** Restarts the broker after a power loss. */
function returnsAfterPowerLoss(controller: TestController, id: number): void {
  controller.internal({ api: 'brokerConnectionLost', brokerId: id, brokerEpoch: controller.epochs.get(id) ?? -1 })
  controller.up(id)
}

/** Lets the controller give up on a report from the broker, which these brokers never send. */
function waitForReport(controller: TestController, id: number): void {
  assert.equal(controller.partition('t').leader, -1)
  for (let step = 0; step < 70; step += 1) {
    controller.heartbeat(id)
    controller.pass(100)
  }
}

const lastKnown = (controller: TestController): readonly number[] => controller.partition('t').lastKnownElr

test('a replica joins the ELR if its removal leaves the ISR below min ISR, and the ISR can become empty', () => {
  const controller = cluster()
  dies(controller, 1)
  assert.equal(formatPartition(controller.partition('t')), '2/1 [2,3] (1,2,3)', 'the ISR can still commit, so broker 1 is not eligible')
  dies(controller, 2)
  assert.equal(formatPartition(controller.partition('t')), '3/2 [3] {2} (1,2,3)')
  assert.deepEqual(lastKnown(controller), [])
  dies(controller, 3)
  assert.equal(formatPartition(controller.partition('t')), '-1/3 [] {2,3} (1,2,3)')
  assert.deepEqual(lastKnown(controller), [3])
})

test('with an empty ISR, the first ELR member to return becomes leader and the only ISR member', () => {
  const controller = cluster()
  dies(controller, 1, 2, 3)
  returns(controller, 1)
  assert.equal(formatPartition(controller.partition('t')), '-1/3 [] {2,3} (1,2,3)', 'broker 1 left the ISR while it could still commit')
  returns(controller, 2)
  assert.equal(formatPartition(controller.partition('t')), '2/4 [2] {3} (1,2,3)')
  assert.equal(controller.partition('t').leaderRecoveryState, 0, 'a clean election')
  assert.deepEqual(lastKnown(controller), [], 'cleared when a leader is elected')
})

test('the ELR is cleared when the ISR reaches min ISR again', () => {
  const controller = cluster()
  dies(controller, 1, 2, 3)
  returns(controller, 2)
  returns(controller, 1)
  assert.equal(controller.alterIsr('t', [2, 1]).errorCode, 0)
  assert.equal(formatPartition(controller.partition('t')), '2/4 [2,1] (1,2,3)')
})

test('a replica that joins an undersized ISR leaves the ELR', () => {
  const controller = cluster({ minIsr: '3' })
  dies(controller, 3)
  dies(controller, 2)
  assert.equal(formatPartition(controller.partition('t')), '1/0 [1] {2,3} (1,2,3)')
  returns(controller, 2)
  assert.equal(controller.alterIsr('t', [1, 2]).errorCode, 0)
  assert.equal(formatPartition(controller.partition('t')), '1/0 [1,2] {3} (1,2,3)')
})

test('min ISR is capped at the replication factor', () => {
  const controller = new TestController({ elr: true }).up(1, 2)
  controller.createTopic('t', [[1, 2]], { 'min.insync.replicas': '5' })
  dies(controller, 1)
  assert.equal(formatPartition(controller.partition('t')), '2/1 [2] {1} (1,2)')
  returns(controller, 1)
  assert.equal(controller.alterIsr('t', [2, 1]).errorCode, 0)
  assert.equal(formatPartition(controller.partition('t')), '2/1 [2,1] (1,2)')
})

test('an unclean restart removes a replica from the ELR and the ISR, even as the last member', () => {
  const controller = cluster()
  dies(controller, 1, 2)
  returnsAfterPowerLoss(controller, 3)
  assert.equal(formatPartition(controller.partition('t')), '-1/3 [] {2} (1,2,3)', 'broker 3 was the only ISR member and may have lost data')
  returnsAfterPowerLoss(controller, 2)
  assert.equal(formatPartition(controller.partition('t')), '-1/3 [] (1,2,3)', 'no replica is known to have all acknowledged records')
  assert.deepEqual(lastKnown(controller), [3, 2])
})

/** Without the claim, a durable topic is treated like any other. */
function flushClaimOf(controller: TestController, broker: number) {
  return { incarnationIds: [controller.image.brokers.byId(broker)?.incarnationId ?? ''], unflushedTopicIds: [] }
}

test('a replica of a durable topic is not eligible after a power loss', () => {
  const controller = cluster({ durable: true })
  const returnsWithClaim = (broker: number): void => {
    controller.register(broker, { flushClaim: flushClaimOf(controller, broker) })
    controller.heartbeat(broker)
  }
  dies(controller, 1, 2, 3)
  returnsWithClaim(3)
  assert.equal(formatPartition(controller.partition('t')), '-1/3 [] {2} (1,2,3)')
  dies(controller, 3)
  returnsWithClaim(2)
  assert.equal(formatPartition(controller.partition('t')), '-1/3 [] (1,2,3)')
})

test('a replica of a durable topic leaves the ELR if its directory was replaced', () => {
  const controller = cluster({ durable: true })
  dies(controller, 1, 2, 3)
  assert.equal(formatPartition(controller.partition('t')), '-1/3 [] {2,3} (1,2,3)')
  controller.register(3, { dirs: [directory(3, 7)], flushClaim: flushClaimOf(controller, 3) })
  controller.heartbeat(3)
  assert.equal(formatPartition(controller.partition('t')), '-1/3 [] {2} (1,2,3)', 'the flushed data is not in the new directory')
  assert.deepEqual(controller.partition('t').lastIsr, { complete: [2], presumed: [1], isInDoubt: false })
})

test('after one broker loses power and the others crash, a replica with all acknowledged records leads', () => {
  const controller = cluster()
  dies(controller, 2, 1)
  returnsAfterPowerLoss(controller, 3)
  returns(controller, 1)
  assert.equal(formatPartition(controller.partition('t')), '1/3 [1] (1,2,3)')
})

test('a restart is unclean unless the broker sends its previous epoch', () => {
  const [old, gone] = [cluster(), cluster()]
  for (const controller of [old, gone]) dies(controller, 1, 2, 3)
  old.register(3, { previousEpoch: (old.epochs.get(3) ?? 0) - 1 })
  assert.deepEqual(old.partition('t').eligibleLeaderReplicas, [2], 'the epoch is stale, so the broker ran again in between')
  gone.call('unregisterBroker', { brokerId: 3 })
  assert.deepEqual(gone.partition('t').eligibleLeaderReplicas, [2, 3], 'its data may come back')
  gone.register(3, { previousEpoch: gone.epochs.get(3) ?? -1 })
  assert.deepEqual(gone.partition('t').eligibleLeaderReplicas, [2], 'an unregistered broker cannot prove a clean restart')
})

test('a broker that never learned its last epoch proves by its lineage that it lost no data', () => {
  const controller = cluster()
  dies(controller, 1, 2, 3)
  const knownEpoch = controller.epochs.get(3) ?? -1
  const again = (boot: string) =>
    controller.register(3, { previousEpoch: knownEpoch, incarnation: incarnationAfter(boot, knownEpoch, controller.prng.uuid()) })
  const gone = () => controller.internal({ api: 'brokerConnectionLost', brokerId: 3, brokerEpoch: controller.epochs.get(3) ?? -1 })
  for (const _attempt of [1, 2, 3]) {
    assert.equal(again('a').errorCode, 0)
    assert.deepEqual(controller.partition('t').eligibleLeaderReplicas, [2, 3])
    gone()
  }
  again('b')
  assert.deepEqual(controller.partition('t').eligibleLeaderReplicas, [2], 'the machine rebooted')
})

test('before BrokerRegistration v3, every restart is unclean', () => {
  const controller = cluster()
  dies(controller, 1, 2, 3)
  const features = [{ name: 'metadata.version', minSupportedVersion: 7, maxSupportedVersion: 33 }].concat(
    ['group.version', 'eligible.leader.replicas.version'].map((name) => ({ name, minSupportedVersion: 0, maxSupportedVersion: 1 })),
  )
  const listeners = [{ name: 'PLAINTEXT', host: 'broker3', port: 9092, securityProtocol: 0 }]
  const clusterId = 'AAAAAAAAAAAAAAAAAAAAeA'
  const incarnationId = controller.prng.uuid()
  const request = {
    brokerId: 3,
    clusterId,
    incarnationId,
    listeners,
    features,
    rack: null,
    logDirs: [directory(3)],
    previousBrokerEpoch: -1,
  }
  assert.equal(controller.call('brokerRegistration', request, 2).errorCode, 0)
  assert.deepEqual(controller.partition('t').eligibleLeaderReplicas, [2])
})

for (const value of ['true', 'false']) {
  test(`the last known leader is elected only on an operator's request, and is then the first choice (unclean recovery: ${value})`, () => {
    const controller = cluster()
    const configs = [{ name: 'odradek.unclean.recovery.enable', configOperation: 0, value }]
    controller.call('incrementalAlterConfigs', { resources: [{ resourceType: 4, resourceName: '', configs }], validateOnly: false })
    dies(controller, 1, 2)
    returnsAfterPowerLoss(controller, 3)
    returnsAfterPowerLoss(controller, 2)
    returns(controller, 1)
    assert.equal(controller.partition('t').leader, -1, 'no automatic election')
    const elect = (electionType: number) =>
      controller.call('electLeaders', { electionType, topicPartitions: [{ topic: 't', partitions: [0] }] }).replicaElectionResults[0]
    assert.equal(elect(0)?.partitionResult[0]?.errorCode, 80, 'PREFERRED_LEADER_NOT_AVAILABLE')
    assert.equal(controller.partition('t').leader, -1)
    assert.equal(elect(1)?.partitionResult[0]?.errorCode, 0)
    assert.equal(formatPartition(controller.partition('t')), '3/4 [3] (1,2,3)')
    assert.equal(controller.partition('t').leaderRecoveryState, 1)
    assert.deepEqual(lastKnown(controller), [])
  })
}

test('a topic that allows unclean elections elects the last known leader automatically', () => {
  const controller = new TestController({ elr: true }).up(1, 2)
  controller.createTopic('t', [[1, 2]], { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' })
  dies(controller, 1)
  controller.internal({ api: 'brokerConnectionLost', brokerId: 2, brokerEpoch: controller.epochs.get(2) ?? -1 })
  controller.register(2)
  assert.equal(formatPartition(controller.partition('t')), '-1/2 [] (1,2)')
  waitForReport(controller, 2)
  assert.equal(formatPartition(controller.partition('t')), '2/3 [2] (1,2)')
})

test('a sole replica leads again as RECOVERING after an unclean restart, unless its disk was replaced', () => {
  const alone = () => {
    const controller = new TestController({ elr: true }).up(1)
    controller.createTopic('t', [[1]])
    dies(controller, 1)
    assert.equal(formatPartition(controller.partition('t')), '-1/1 [] {1} (1)')
    return controller
  }
  const same = alone()
  returnsAfterPowerLoss(same, 1)
  waitForReport(same, 1)
  assert.equal(formatPartition(same.partition('t')), '1/2 [1] (1)')
  assert.equal(same.partition('t').leaderRecoveryState, 1)
  const replaced = alone()
  replaced.register(1, { dirs: [directory(1, 7)] })
  waitForReport(replaced, 1)
  assert.equal(formatPartition(replaced.partition('t')), '-1/1 [] (1)')
})

test('replicas in a failed log directory leave the ELR', () => {
  const controller = new TestController({ elr: true }).up(1, 2, 3)
  controller.createTopic('t', [[3, 1]], { 'min.insync.replicas': '2' })
  controller.createTopic('u', [[2, 1]], { 'min.insync.replicas': '2' })
  const previousEpoch = controller.epochs.get(3) ?? -1
  dies(controller, 3)
  controller.register(3, { dirs: [directory(3), directory(3, 1)], previousEpoch })
  controller.heartbeat(3)
  assert.equal(formatPartition(controller.partition('t')), '1/1 [1] {3} (3,1)')
  controller.heartbeat(3, { offlineLogDirs: [directory(3)] })
  assert.equal(formatPartition(controller.partition('t')), '1/2 [1] (3,1)', 'the epoch bump invalidates earlier fetches')
  assert.equal(formatPartition(controller.partition('u')), '2/0 [2,1] (2,1)')
})

test('a replica reported as lost stays in the ISR if no other replica has all acknowledged records', () => {
  const controller = cluster({ minIsr: '1' })
  dies(controller, 1, 2)
  const reportDirectory = (id: string): void => {
    const topicId = controller.partition('t').topicId
    const brokerEpoch = controller.epochs.get(3) ?? -1
    const directories = [{ id, topics: [{ topicId, partitions: [{ partitionIndex: 0 }] }] }]
    assert.equal(controller.call('assignReplicasToDirs', { brokerId: 3, brokerEpoch, directories }).errorCode, 0)
  }
  reportDirectory(DIRECTORY_LOST)
  assert.equal(formatPartition(controller.partition('t')), '-1/3 [3] (1,2,3)')
  reportDirectory(directory(3))
  assert.equal(formatPartition(controller.partition('t')), '3/4 [3] (1,2,3)')
})

test('a controlled shutdown leaves the last replica eligible', () => {
  const controller = cluster()
  dies(controller, 1, 2)
  controller.heartbeat(3, { wantShutDown: true })
  assert.equal(formatPartition(controller.partition('t')), '-1/3 [] {2,3} (1,2,3)')
  returns(controller, 3)
  assert.equal(formatPartition(controller.partition('t')), '3/4 [3] {2} (1,2,3)')
})

test('a reassignment does not complete while min ISR depends on a replica being removed', () => {
  const controller = cluster().up(4)
  controller.call('alterPartitionReassignments', { topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [1, 2, 4] }] }] })
  dies(controller, 1, 2)
  assert.equal(formatPartition(controller.partition('t')), '3/2 [3] {2} (1,2,4,3) +4 -3')
  assert.equal(controller.alterIsr('t', [3, 4]).errorCode, 0)
  assert.equal(
    formatPartition(controller.partition('t')),
    '3/2 [3,4] (1,2,4,3) +4 -3',
    'removing broker 3 would leave one in-sync replica, and min ISR is 2',
  )
})

test('a reassignment does not remove an ELR member immediately', () => {
  const controller = cluster().up(4)
  dies(controller, 1, 2)
  controller.call('alterPartitionReassignments', { topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [1, 3, 4] }] }] })
  assert.equal(formatPartition(controller.partition('t')), '3/2 [3] {2} (1,3,4,2) +4 -2')
})

test('if a new partition starts below min ISR, its other replicas are in the ELR', () => {
  const controller = new TestController({ elr: true }).up(1, 2, 3)
  dies(controller, 2, 3)
  controller.createTopic('t', [[2, 1, 3]], { 'min.insync.replicas': '2' })
  assert.equal(formatPartition(controller.partition('t')), '1/0 [1] {2,3} (2,1,3)')
  controller.createTopic('u', [[2, 1, 3]], { 'min.insync.replicas': '1' })
  assert.equal(formatPartition(controller.partition('u')), '1/0 [1] (2,1,3)')
  const assignments = [{ brokerIds: [1, 2, 3] }]
  controller.call('createPartitions', { topics: [{ name: 't', count: 2, assignments }], timeoutMs: 1, validateOnly: false })
  assert.equal(formatPartition(controller.partition('t', 1)), '1/0 [1] {2,3} (1,2,3)')
  returnsAfterPowerLoss(controller, 1)
  returns(controller, 3)
  assert.equal(formatPartition(controller.partition('t')), '3/2 [3] {2} (2,1,3)')
})

test('without ELR, the last ISR member stays in the ISR after an unclean restart, and leads again only by an unclean election', () => {
  const controller = cluster({ elr: false })
  dies(controller, 1, 2)
  returnsAfterPowerLoss(controller, 3)
  assert.deepEqual([controller.partition('t').isr, lastKnown(controller)], [[3], [3]])
  waitForReport(controller, 3)
  assert.equal(formatPartition(controller.partition('t')), '-1/3 [3] (1,2,3)')
  controller.call('electLeaders', { electionType: 1, topicPartitions: null })
  assert.equal(formatPartition(controller.partition('t')), '3/4 [3] (1,2,3)')
  assert.equal(controller.partition('t').leaderRecoveryState, 1)
})

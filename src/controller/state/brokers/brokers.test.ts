import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { fastFencesMax } from '../settings.ts'
import { DIRECTORY_LOST } from '../../../metadata/partition-image.ts'
import { clusterId, directory, formatPartition, TestController } from '../fixture.test.ts'

test('an empty log is bootstrapped with the metadata version, once', () => {
  const controller = new TestController()
  assert.deepEqual(
    controller.log.map((record) => record.type),
    ['featureLevel'],
  )
  assert.equal(controller.image.metadataVersion, 33)
  controller.host.resign()
  controller.lead()
  assert.equal(controller.log.length, 1)
})

test('a broker starts fenced, with its registration offset as epoch, and is unfenced once it has replayed that offset', () => {
  const controller = new TestController()
  const { brokerEpoch } = controller.register(1)
  assert.equal(brokerEpoch, 1)
  assert.equal(controller.log[brokerEpoch]?.type, 'registerBroker')
  const behind = controller.heartbeat(1, { offset: 0 })
  assert.deepEqual([behind.isCaughtUp, behind.isFenced], [false, true])
  assert.equal(controller.heartbeat(1, { wantFence: true }).isFenced, true)
  const there = controller.heartbeat(1)
  assert.deepEqual([there.isCaughtUp, there.isFenced], [true, false])
})

test('invalid registrations are rejected', () => {
  const controller = new TestController()
  controller.up(2)
  const cases: readonly (readonly [keyof typeof ErrorCode, Parameters<TestController['register']>[1]])[] = [
    ['INCONSISTENT_CLUSTER_ID', { cluster: 'AAAAAAAAAAAAAAAAAAAAeQ' }],
    ['INVALID_REGISTRATION', { dirs: [] }],
    ['INVALID_REGISTRATION', { dirs: ['AAAAAAAAAAAAAAAAAAAAAQ'] }],
    ['INVALID_REGISTRATION', { dirs: [directory(1), directory(1)] }],
    ['INVALID_REGISTRATION', { dirs: [directory(2)] }],
    ['DUPLICATE_BROKER_REGISTRATION', undefined],
  ]
  for (const [error, options] of cases) {
    const id = error === 'DUPLICATE_BROKER_REGISTRATION' ? 2 : 1
    assert.equal(controller.register(id, options).errorCode, ErrorCode[error], error)
  }
  const request = { brokerId: 1, clusterId, incarnationId: controller.prng.uuid(), listeners: [], rack: null, logDirs: [directory(1)] }
  const features = (max: number) => [{ name: 'metadata.version', minSupportedVersion: 7, maxSupportedVersion: max }]
  assert.equal(controller.call('brokerRegistration', { ...request, features: [] }).errorCode, ErrorCode.INVALID_REGISTRATION)
  assert.equal(controller.call('brokerRegistration', { ...request, features: features(29) }).errorCode, ErrorCode.UNSUPPORTED_VERSION)
  assert.equal(controller.call('brokerRegistration', { ...request, features: features(34) }).errorCode, ErrorCode.NONE)
})

test('a broker with an epoch from a longer metadata log is rejected, even after this log grows', () => {
  const controller = new TestController().up(1, 2)
  const known = controller.epochs.get(1) ?? -1
  const late = controller.log.length + 3
  controller.pass(1_900)
  controller.heartbeat(2)
  controller.pass(1_900)
  for (const previousEpoch of [late, late]) {
    assert.equal(controller.register(1, { previousEpoch }).errorCode, ErrorCode.INCONSISTENT_CLUSTER_ID)
    for (let i = 0; i < 5; i += 1) controller.createTopic(`t${controller.log.length}`, [[2]])
  }
  assert.ok(controller.log.length > late)
  assert.equal(controller.register(1, { previousEpoch: known }).errorCode, ErrorCode.NONE)
})

test('an incarnation that registers again keeps its epoch and stays unfenced', () => {
  const controller = new TestController()
  const incarnation = controller.prng.uuid()
  const first = controller.register(1, { incarnation })
  controller.heartbeat(1)
  const again = controller.register(1, { incarnation })
  assert.equal(again.brokerEpoch, first.brokerEpoch)
  assert.equal(controller.image.brokers.byId(1)?.fenced, false)
})

test('session expiry fences a broker, removes it from every ISR, and elects new leaders with a new epoch', () => {
  const controller = new TestController().up(1, 2, 3)
  controller.createTopic('t', [
    [1, 2, 3],
    [2, 3, 1],
    [3, 1, 2],
  ])
  controller.passWithHeartbeats(1900, 2, 3)
  assert.equal(formatPartition(controller.partition('t', 0)), '1/0 [1,2,3] (1,2,3)')
  controller.pass(101)
  assert.equal(formatPartition(controller.partition('t', 0)), '2/1 [2,3] (1,2,3)')
  assert.equal(formatPartition(controller.partition('t', 1)), '2/0 [2,3] (2,3,1)')
  assert.equal(formatPartition(controller.partition('t', 2)), '3/0 [3,2] (3,1,2)')
  assert.equal(controller.image.brokers.byId(1)?.fenced, true)
  assert.equal(controller.heartbeat(1).isFenced, false, 'the broker is unfenced with the same epoch')
  assert.equal(formatPartition(controller.partition('t', 0)), '2/1 [2,3] (1,2,3)', 'unfencing does not add the broker to the ISR')
})

test('a fenced broker is unfenced only after replaying the leader changes, also after a controller failover', () => {
  for (const isAnother of [false, true]) {
    const controller = new TestController().up(1, 2, 3)
    controller.createTopic('t', [[1, 2, 3]])
    const before = controller.log.length - 1
    controller.passWithHeartbeats(1900, 2, 3)
    controller.pass(101)
    assert.equal(formatPartition(controller.partition('t', 0)), '2/1 [2,3] (1,2,3)')
    if (isAnother) {
      controller.host.resign()
      controller.lead()
    }
    const last = controller.log.length - 1
    for (let offset = before; offset < last; offset += 1) {
      const { isCaughtUp, isFenced } = controller.heartbeat(1, { offset })
      assert.deepEqual([isCaughtUp, isFenced], [false, true], `replayed up to ${offset} of ${last}`)
    }
    assert.equal(controller.heartbeat(1, { offset: last }).isFenced, false)
  }
})

test('the last ISR member stays in the ISR while fenced, and becomes leader when it returns', () => {
  const controller = new TestController().up(1, 2)
  controller.createTopic('t', [[1, 2]])
  const fence = (id: number) =>
    controller.internal({ api: 'fence', brokerId: id, brokerEpoch: controller.epochs.get(id) ?? -1, why: 'gone' })
  assert.equal(fence(1), true)
  assert.equal(fence(2), true)
  assert.equal(formatPartition(controller.partition('t')), '-1/2 [2] (1,2)')
  controller.internal({ api: 'brokerConnectionLost', brokerId: 1, brokerEpoch: controller.epochs.get(1) ?? -1 })
  controller.up(1)
  assert.equal(formatPartition(controller.partition('t')), '-1/2 [2] (1,2)', 'broker 1 was not in sync: no clean leader')
  controller.register(2, { previousEpoch: controller.epochs.get(2) ?? -1 })
  controller.heartbeat(2)
  assert.equal(formatPartition(controller.partition('t')), '2/3 [2] (1,2)')
})

test('an unclean election happens only if the topic enables it', () => {
  const controller = new TestController().up(1, 2)
  controller.createTopic('t', [[1, 2]], { 'unclean.leader.election.enable': 'true' })
  assert.equal(controller.alterIsr('t', [1]).errorCode, 0)
  controller.internal({ api: 'fence', brokerId: 1, brokerEpoch: controller.epochs.get(1) ?? -1, why: 'gone' })
  assert.equal(formatPartition(controller.partition('t')), '2/1 [2] (1,2)')
  assert.equal(controller.partition('t').leaderRecoveryState, 1)
})

test('fast fencing applies to one broker epoch and is rate-limited per broker', () => {
  const controller = new TestController().up(1, 2)
  const fence = () => controller.internal({ api: 'fence', brokerId: 1, brokerEpoch: controller.epochs.get(1) ?? -1, why: 'gone' })
  const old = controller.epochs.get(1) ?? -1
  for (let round = 0; round < fastFencesMax; round += 1) {
    assert.equal(fence(), true)
    assert.equal(fence(), false, 'it is fenced already')
    controller.up(1)
  }
  assert.equal(controller.internal({ api: 'fence', brokerId: 1, brokerEpoch: old, why: 'stale report' }), false)
  assert.equal(fence(), false, 'over the limit for one minute: only session expiry can fence')
  for (let second = 0; second < 61; second += 1) {
    controller.pass(1000)
    controller.heartbeat(1)
    controller.heartbeat(2)
  }
  assert.equal(fence(), true)
})

test('a restarted broker does not wait for the session of its old incarnation to expire', () => {
  const controller = new TestController().up(1, 2)
  controller.createTopic('t', [[1, 2]])
  assert.equal(controller.register(1).errorCode, ErrorCode.DUPLICATE_BROKER_REGISTRATION, 'the old incarnation still appears alive')
  controller.internal({ api: 'brokerConnectionLost', brokerId: 1, brokerEpoch: controller.epochs.get(1) ?? -1 })
  controller.up(1)
  assert.equal(formatPartition(controller.partition('t')), '2/1 [2] (1,2)', 'the registration removed the old incarnation from the ISR')
})

test('an old incarnation that sends a heartbeat after losing its connection keeps the id', () => {
  const controller = new TestController().up(1)
  controller.internal({ api: 'brokerConnectionLost', brokerId: 1, brokerEpoch: controller.epochs.get(1) ?? -1 })
  controller.heartbeat(1)
  assert.equal(controller.register(1).errorCode, ErrorCode.DUPLICATE_BROKER_REGISTRATION)
})

test('a new incarnation can register after a few missed heartbeats', () => {
  const controller = new TestController().up(1)
  controller.pass(749)
  assert.equal(controller.register(1).errorCode, ErrorCode.DUPLICATE_BROKER_REGISTRATION)
  controller.pass(1)
  assert.equal(controller.register(1).errorCode, ErrorCode.NONE)
})

test('heartbeats of another incarnation are stale', () => {
  const controller = new TestController().up(1)
  assert.equal(controller.heartbeat(1, { epoch: 0 }).errorCode, ErrorCode.STALE_BROKER_EPOCH)
  assert.equal(controller.heartbeat(9).errorCode, ErrorCode.STALE_BROKER_EPOCH)
})

test('controlled shutdown moves leadership, and completes when the other brokers have seen the change', () => {
  const controller = new TestController().up(1, 2, 3)
  controller.createTopic('t', [[1, 2, 3]])
  const requested = controller.heartbeat(1, { wantShutDown: true })
  assert.deepEqual([requested.isFenced, requested.shouldShutDown], [false, false])
  assert.equal(formatPartition(controller.partition('t')), '2/1 [2,3] (1,2,3)')
  assert.equal(controller.image.brokers.byId(1)?.inControlledShutdown, true)
  assert.equal(
    controller.alterIsr('t', [2, 3, 1]).errorCode,
    ErrorCode.INELIGIBLE_REPLICA,
    'a broker in controlled shutdown cannot rejoin the ISR (KIP-841)',
  )
  assert.equal(controller.heartbeat(1, { wantShutDown: true }).shouldShutDown, false)
  controller.heartbeat(2)
  assert.equal(controller.heartbeat(1, { wantShutDown: true }).shouldShutDown, false, 'broker 3 may not have seen it')
  controller.heartbeat(3)
  const granted = controller.heartbeat(1, { wantShutDown: true })
  assert.deepEqual([granted.isFenced, granted.shouldShutDown], [true, true])
  assert.equal(controller.register(1).errorCode, ErrorCode.NONE, 'the next incarnation can register immediately')
})

test('a broker that is fenced or in no ISR can shut down immediately', () => {
  const controller = new TestController().up(1)
  assert.equal(controller.heartbeat(1, { wantShutDown: true }).shouldShutDown, true)
  controller.register(2)
  assert.equal(controller.heartbeat(2, { wantShutDown: true }).shouldShutDown, true)
})

test('a controlled shutdown continues after a controller failover', () => {
  const controller = new TestController().up(1, 2)
  controller.createTopic('t', [[1, 2]])
  controller.heartbeat(1, { wantShutDown: true })
  controller.host.resign()
  controller.lead()
  assert.equal(controller.heartbeat(1, { wantShutDown: true }).shouldShutDown, false)
  controller.heartbeat(2)
  assert.equal(controller.heartbeat(1, { wantShutDown: true }).shouldShutDown, true)
})

test('after an upgrade, a broker registers again to report its log directories, and stays unfenced with the same epoch', () => {
  const controller = new TestController({ settings: { bootstrapMetadataVersion: 14 } }).up(2)
  const again = { dirs: [directory(1), directory(1, 1)], incarnation: controller.prng.uuid() }
  controller.register(1, again)
  controller.heartbeat(1)
  controller.createTopic('t', [[1, 2]])
  const before = controller.image.brokers.byId(1)
  assert.deepEqual(before?.logDirs, [])
  controller.call('updateFeatures', { featureUpdates: [{ feature: 'metadata.version', maxVersionLevel: 30, upgradeType: 1 }] })
  controller.register(1, again)
  assert.deepEqual(controller.image.brokers.byId(1), { ...before, logDirs: [...again.dirs].sort() })
  const topics = [{ topicId: controller.partition('t').topicId, partitions: [{ partitionIndex: 0 }] }]
  controller.call('assignReplicasToDirs', { brokerId: 1, brokerEpoch: before?.epoch ?? -1, directories: [{ id: directory(1), topics }] })
  controller.heartbeat(1, { offlineLogDirs: [directory(1)] })
  assert.equal(controller.partition('t').leader, 2)
})

test('only replicas in a failed log directory leave the ISR', () => {
  const controller = new TestController().up(2, 3)
  const dirs = [directory(1), directory(1, 1)]
  controller.register(1, { dirs })
  controller.heartbeat(1)
  controller.createTopic('t', [[1, 2, 3]])
  assert.deepEqual(controller.partition('t').directories, ['AAAAAAAAAAAAAAAAAAAAAQ', directory(2), directory(3)])
  controller.heartbeat(1, { offlineLogDirs: [directory(1)] })
  assert.deepEqual(controller.image.brokers.byId(1)?.logDirs, [directory(1, 1)])
  assert.equal(formatPartition(controller.partition('t')), '1/0 [1,2,3] (1,2,3)', 'the replica has no assigned directory yet')
  controller.up(5)
  controller.createTopic('u', [[5, 2]])
  assert.deepEqual(controller.partition('u').directories, [directory(5), directory(2)])
  assert.deepEqual(assignTo(controller, 1, directory(1), 't'), [0, [0]])
  assert.equal(formatPartition(controller.partition('t')), '2/1 [2,3] (1,2,3)', 'the replica is in the failed directory')
})

function assignTo(controller: TestController, brokerId: number, id: string, ...topics: readonly string[]) {
  const response = controller.call('assignReplicasToDirs', {
    brokerId,
    brokerEpoch: controller.epochs.get(brokerId) ?? -1,
    directories: [
      {
        id,
        topics: topics.map((name) => ({
          topicId: controller.image.topics.byName(name)?.id ?? directory(99),
          partitions: [{ partitionIndex: 0 }],
        })),
      },
    ],
  })
  return [response.errorCode, response.directories.flatMap((it) => it.topics.flatMap((topic) => topic.partitions.map((p) => p.errorCode)))]
}

test('AssignReplicasToDirs changes only the directories', () => {
  const controller = new TestController().up(2, 3)
  controller.register(1, { dirs: [directory(1), directory(1, 1)] })
  controller.heartbeat(1)
  controller.createTopic('t', [[1, 2, 3]])
  controller.createTopic('u', [[2, 3]])
  assert.deepEqual(assignTo(controller, 1, directory(1, 1), 't', 'none', 'u', 't'), [
    0,
    [0, ErrorCode.UNKNOWN_TOPIC_ID, ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.INVALID_REQUEST],
  ])
  assert.deepEqual(controller.partition('t').directories, [directory(1, 1), directory(2), directory(3)])
  assert.equal(formatPartition(controller.partition('t')), '1/0 [1,2,3] (1,2,3)')
  const written = controller.log.length
  assert.deepEqual(assignTo(controller, 1, directory(1, 1), 't'), [0, [0]])
  assert.equal(controller.log.length, written, 'an unchanged assignment writes no record')
  controller.epochs.set(1, 0)
  assert.deepEqual(assignTo(controller, 1, directory(1), 't'), [ErrorCode.STALE_BROKER_EPOCH, []])
  assert.deepEqual(assignTo(controller, 9, directory(1), 't'), [ErrorCode.BROKER_ID_NOT_REGISTERED, []])
})

test('a replica reported as lost leaves the ISR; the last ISR member stays, and leads again once it has a directory', () => {
  const controller = new TestController().up(1, 2, 3)
  controller.createTopic('t', [[1, 2, 3]])
  assert.deepEqual(assignTo(controller, 1, DIRECTORY_LOST, 't'), [0, [0]])
  assert.equal(formatPartition(controller.partition('t')), '2/1 [2,3] (1,2,3)')
  assert.deepEqual(controller.partition('t').directories, [DIRECTORY_LOST, directory(2), directory(3)])
  controller.call('electLeaders', { electionType: 0, topicPartitions: [{ topic: 't', partitions: [0] }] })
  assert.equal(controller.partition('t').leader, 2, 'the preferred replica is not in sync')
  assert.equal(controller.alterIsr('t', [2, 3, 1]).errorCode, 0)
  assert.deepEqual(controller.partition('t').directories, [directory(1), directory(2), directory(3)], 'the replica has caught up again')
  for (const id of [1, 3]) controller.internal({ api: 'fence', brokerId: id, brokerEpoch: controller.epochs.get(id) ?? -1, why: 'gone' })
  assert.deepEqual(assignTo(controller, 2, DIRECTORY_LOST, 't'), [0, [0]])
  assert.match(formatPartition(controller.partition('t')), /^-1.* \[2\] /)
  assert.deepEqual(assignTo(controller, 2, directory(2), 't'), [0, [0]])
  assert.match(formatPartition(controller.partition('t')), /^2.* \[2\] /)
})

test('brokers whose directories are all cordoned are given no replicas', () => {
  const controller = new TestController().up(1, 2)
  controller.heartbeat(1, { cordonedLogDirs: [directory(1)] })
  const requested = { name: 't', numPartitions: 4, replicationFactor: 1, assignments: [], configs: [] }
  assert.equal(controller.call('createTopics', { topics: [requested] }).topics[0]?.errorCode, 0)
  for (let at = 0; at < 4; at += 1) assert.deepEqual(controller.partition('t', at).replicas, [2])
  const tooMany = controller.call('createTopics', { topics: [{ ...requested, name: 'u', replicationFactor: 2 }] }).topics[0]
  assert.equal(tooMany?.errorCode, ErrorCode.INVALID_REPLICATION_FACTOR)
})

test('an unregistered broker is removed from the ISRs and the image', () => {
  const controller = new TestController().up(1, 2)
  controller.createTopic('t', [[1, 2]])
  assert.equal(controller.call('unregisterBroker', { brokerId: 1 }).errorCode, 0)
  assert.equal(formatPartition(controller.partition('t')), '2/1 [2] (1,2)')
  assert.equal(controller.image.brokers.byId(1), undefined)
  const again = controller.call('unregisterBroker', { brokerId: 1 })
  assert.deepEqual([again.errorCode, again.errorMessage], [ErrorCode.BROKER_ID_NOT_REGISTERED, 'Broker ID 1 is not currently registered'])
})

test('a broker with a replaced disk does not lead the partitions it lost, and gets a new directory when it rejoins the ISR', () => {
  const controller = new TestController().up(1, 2)
  controller.createTopic('alone', [[1]])
  controller.createTopic('t', [[1, 2]])
  controller.internal({ api: 'fence', brokerId: 1, brokerEpoch: controller.epochs.get(1) ?? -1, why: 'gone' })
  controller.register(1, { dirs: [directory(1, 7)] })
  controller.heartbeat(1)
  assert.equal(
    formatPartition(controller.partition('alone')),
    '-1/1 [1] (1)',
    'losing acknowledged records requires an explicit unclean election',
  )
  assert.equal(controller.alterIsr('t', [2, 1]).errorCode, 0)
  assert.deepEqual(controller.partition('t').directories, [directory(1, 7), directory(2)])
  controller.call('electLeaders', { electionType: 0, topicPartitions: [{ topic: 't', partitions: [0] }] })
  assert.equal(formatPartition(controller.partition('t')), '1/2 [2,1] (1,2)')
  controller.call('electLeaders', { electionType: 1, topicPartitions: [{ topic: 'alone', partitions: [0] }] })
  assert.equal(formatPartition(controller.partition('alone')), '1/2 [1] (1)')
  assert.deepEqual(controller.partition('alone').directories, [directory(1, 7)])
})

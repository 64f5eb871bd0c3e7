import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { CLUSTER_NAME } from '../../../network/security/acls/acl.ts'
import { alice, allow, authorizerWith } from '../../../network/security/acls/fixture.test.ts'
import { RequestAccess } from '../../../network/server/authorization/access.ts'
import { DenialLog } from '../../../network/server/authorization/denial-log.ts'
import type { RequestOf } from '../../../network/server/handlers.ts'
import { addBroker, addTopic, contextOf, FakeBroker, fakeConfig, roundTrip } from '../../../sim/broker/fake-broker.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { AutoTopicCreator } from '../../channels/auto-topics.ts'
import { findCoordinatorHandler } from './find-coordinator.ts'

const offsetsTopic = '__consumer_offsets'

function setUp() {
  const clock = new ManualClock()
  const broker = new FakeBroker(clock)
  const handler = findCoordinatorHandler(broker, new AutoTopicCreator(broker))
  const send = (version: number, key: string, keyType = 0, listener?: string) =>
    roundTrip(apis.findCoordinator, version, handler({ key, keyType, coordinatorKeys: [] }, contextOf(version, listener)))
  const sendAll = (version: number, coordinatorKeys: readonly string[], keyType = 0) =>
    roundTrip(apis.findCoordinator, version, handler({ key: '', keyType, coordinatorKeys }, contextOf(version))).coordinators
  const sendFirst = async (key: string) =>
    roundTrip(apis.findCoordinator, 3, await handler({ key, keyType: 0, coordinatorKeys: [] }, contextOf(3))).errorCode
  return { clock, broker, send, sendAll, sendFirst }
}

describe('FindCoordinator', () => {
  test("every version returns the leader of the group's partition", () => {
    const { broker, send, sendAll } = setUp()
    addTopic(broker.image, offsetsTopic, { partitions: 4, leader: 2 })
    for (let version = 0; version <= 3; version += 1) {
      const response = send(version, 'g')
      assert.deepEqual([response.errorCode, response.nodeId, response.host, response.port], [ErrorCode.NONE, 2, 'host-2', 9092])
    }
    for (let version = 4; version <= 6; version += 1) {
      assert.deepEqual(
        sendAll(version, ['g', '', 'g']).map((it) => [it.key, it.errorCode, it.nodeId, it.host, it.port]),
        [
          ['g', 0, 2, 'host-2', 9092],
          ['', 0, 2, 'host-2', 9092],
          ['g', 0, 2, 'host-2', 9092],
        ],
      )
    }
  })

  test('returns COORDINATOR_NOT_AVAILABLE until the partition has a reachable leader', () => {
    const { broker, send, sendAll } = setUp()
    addTopic(broker.image, offsetsTopic, { partitions: 4, leader: 2 })
    assert.deepEqual(
      [send(0, 'g', 0, 'OTHER')].map((it) => [it.errorCode, it.nodeId, it.host, it.port]),
      [[ErrorCode.COORDINATOR_NOT_AVAILABLE, -1, '', -1]],
    )
    addBroker(broker.image, 2, { fenced: true })
    assert.equal(sendAll(4, ['g'])[0]?.errorCode, ErrorCode.COORDINATOR_NOT_AVAILABLE)
    broker.groups.partitionCount = 50
    assert.equal(sendAll(4, ['longer'])[0]?.errorCode, ErrorCode.COORDINATOR_NOT_AVAILABLE)
  })

  test("the first request creates the offsets topic, once, with Kafka's configs", async () => {
    const { broker, clock, sendFirst } = setUp()
    broker.config = fakeConfig({ 'offsets.topic.num.partitions': '7', 'offsets.topic.replication.factor': '2' })
    broker.stub = () => ({ topics: [{ name: offsetsTopic, errorCode: 0, errorMessage: null }] })
    const errors = Promise.all([sendFirst('a'), sendFirst('b')])
    await clock.advance(100)
    addTopic(broker.image, offsetsTopic, { partitions: 7 })
    await clock.advance(100)
    assert.deepEqual(await errors, [ErrorCode.NONE, ErrorCode.NONE])
    assert.equal(broker.seen.length, 1)
    const created = broker.seen[0]?.request as RequestOf<'createTopics'> | undefined
    const configs = [
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'compression.type', value: 'producer' },
      { name: 'segment.bytes', value: '8388608' },
    ]
    assert.deepEqual(created?.topics, [{ name: offsetsTopic, numPartitions: 7, replicationFactor: 2, assignments: [], configs }])
  })

  test('with too few brokers, creation is retried after a backoff and the warning is rate-limited', async () => {
    const { broker, clock, sendFirst } = setUp()
    broker.stub = () => ({
      topics: [{ name: offsetsTopic, errorCode: ErrorCode.INVALID_REPLICATION_FACTOR, errorMessage: 'only 1 broker' }],
    })
    assert.equal(await sendFirst('a'), ErrorCode.COORDINATOR_NOT_AVAILABLE)
    assert.equal(await sendFirst('a'), ErrorCode.COORDINATOR_NOT_AVAILABLE)
    assert.equal(broker.seen.length, 1)
    await clock.advance(250)
    assert.equal(await sendFirst('a'), ErrorCode.COORDINATOR_NOT_AVAILABLE)
    assert.equal(broker.seen.length, 2)
    assert.equal(broker.lines.length, 1)
    assert.match(broker.lines[0] ?? '', /only 1 broker.*offsets.topic.replication.factor exceeds the number of usable brokers/)
    await clock.advance(30_000)
    assert.equal(await sendFirst('a'), ErrorCode.COORDINATOR_NOT_AVAILABLE)
    assert.equal(broker.lines.length, 2)
  })

  test('a Kafka 3.9 broker, which registers no transaction.version, does not prevent transactions', () => {
    const { broker, send } = setUp()
    addBroker(broker.image, 1, { features: ['metadata.version', 'kraft.version'] })
    addTopic(broker.image, '__transaction_state', { partitions: 1, leader: 1 })
    assert.equal(send(1, 'tx', 1).errorCode, ErrorCode.NONE)
  })

  test('a share key needs CLUSTER_ACTION, and a denied request creates no topic', async () => {
    const broker = new FakeBroker(new ManualClock())
    const handler = findCoordinatorHandler(broker, new AutoTopicCreator(broker))
    const errorWith = async (operation: 'ALTER' | 'CLUSTER_ACTION') => {
      const context = { ...contextOf(6), ...alice }
      const denials = new DenialLog({ clock: broker.clock, log: broker.log })
      const access = new RequestAccess(authorizerWith([allow(operation, 'Cluster', CLUSTER_NAME)]), denials, context, 'FindCoordinator')
      const request = { key: '', keyType: 2, coordinatorKeys: ['g:AAAAAAAAAAAAAAAAAAAAZA:0'] }
      return roundTrip(apis.findCoordinator, 6, await handler(request, { ...context, access })).coordinators[0]?.errorCode
    }
    assert.equal(await errorWith('ALTER'), ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    assert.deepEqual(broker.seen, [])
    assert.equal(await errorWith('CLUSTER_ACTION'), ErrorCode.COORDINATOR_NOT_AVAILABLE)
  })

  test('a malformed share key, a share key before version 6 and an unknown type are invalid', () => {
    const { sendAll } = setUp()
    assert.equal(sendAll(6, ['g:0'], 2)[0]?.errorCode, ErrorCode.INVALID_REQUEST)
    assert.equal(sendAll(5, ['g:AAAAAAAAAAAAAAAAAAAAAA:0'], 2)[0]?.errorCode, ErrorCode.INVALID_REQUEST)
    assert.equal(sendAll(6, ['x'], 9)[0]?.errorCode, ErrorCode.INVALID_REQUEST)
  })
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ContainedErrors } from '../../base/containment.ts'
import { type Millis, NEVER } from '../../base/units.ts'
import { newRecord } from '../../metadata/new-record.ts'
import { apis } from '../../protocol/apis.ts'
import { decode, encode } from '../../protocol/codec.ts'
import { unlinkedSite } from '../../metadata/site.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Draft } from '../../protocol/schema.ts'
import { addTopic, FakeBroker, fakeConfig, topicId } from '../../sim/broker/fake-broker.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import { TopicSettingsCache } from '../metadata/topic-settings.ts'
import { WakeQueue } from '../scheduling/wake-queue.ts'
import { FakeReplica } from './fixture.test.ts'
import { GroupCoordinator } from './group-coordinator.ts'
import { ClientStateLimits } from '../client-state/client-state-limits.ts'

type Heartbeat = Draft<(typeof apis)['consumerGroupHeartbeat']['request']>

/** The only partition of the offsets topic. */
class OffsetsReplica extends FakeReplica {
  readonly topic = OFFSETS_TOPIC
  readonly partition = 0
}

/** A real group coordinator over a fake replica that commits every write. The cluster also has the topic `orders`. */
class Groups {
  readonly clock = new ManualClock()
  readonly broker = new FakeBroker(this.clock)
  readonly replica = new OffsetsReplica()
  leaseUntil: Millis = NEVER
  private readonly coordinator: GroupCoordinator

  constructor(partitions: number) {
    const { broker, clock } = this
    const { image, entropy, log } = broker
    image.apply(newRecord('featureLevel', 30, { name: 'group.version', featureLevel: 1 }))
    addTopic(image, OFFSETS_TOPIC, { id: 'b2Zmc2V0cy10b3BpYy1pZA' })
    addTopic(image, 'orders', { partitions })
    const config = fakeConfig({ 'group.consumer.assignment.interval.ms': '0' })
    this.coordinator = new GroupCoordinator({
      logStarts: { read: () => Promise.resolve(() => undefined) },
      clientState: new ClientStateLimits({ clock, log }, { config, image: { nextProducerId: 0 } }),
      retention: { limitsOf: () => Promise.resolve(null) },
      persister: { initialize: () => assert.fail('no share groups'), delete: () => assert.fail('no share groups') },
      image,
      site: unlinkedSite,
      config,
      settings: new TopicSettingsCache(() => image, config),
      clock,
      entropy,
      log,
      containedErrors: new ContainedErrors(log),
      wakeQueue: new WakeQueue(clock),
      leaseUntil: () => this.leaseUntil,
      confirmLeader: (_partition, done) => done('confirmed'),
      onDiskError: (_partition, error) => assert.fail(error),
    })
  }

  async pass(ms: Millis): Promise<void> {
    await this.clock.advance(ms)
    this.replica.replica.highWatermark = this.replica.log.logEndOffset
    this.coordinator.onTouched(this.replica as unknown as HostedPartition)
    await this.clock.settle()
  }

  async lead(): Promise<void> {
    this.replica.isLeader = true
    await this.pass(0)
    await this.pass(100)
  }

  addPartition(partitionId: number): void {
    const { image } = this.broker
    const like = { replicas: [1, 2], isr: [1, 2], removingReplicas: [], addingReplicas: [], leader: 1, leaderEpoch: 0, partitionEpoch: 0 }
    image.apply(newRecord('partition', 30, { partitionId, topicId, ...like, directories: [topicId, topicId] }))
    this.coordinator.onMetadataReplaced([])
  }

  async beat(changes: Heartbeat) {
    const schema = apis.consumerGroupHeartbeat.request
    const request = decode(schema, 1, encode(schema, 1, changes))
    const context = { version: 1, clientId: 'client', clientHost: '/127.0.0.1' }
    const response = this.coordinator.submit('g', { api: 'consumerGroupHeartbeat', request, context })
    await this.pass(0)
    return response
  }
}

const joining = {
  groupId: 'g',
  memberId: 'm',
  memberEpoch: 0,
  rebalanceTimeoutMs: 10_000,
  subscribedTopicNames: ['orders'],
  topicPartitions: [],
}

test('partitions added while the lease has expired are still assigned', async () => {
  const groups = new Groups(1)
  await groups.lead()
  const joined = await groups.beat(joining)
  assert.deepEqual(joined.assignment?.topicPartitions, [{ topicId, partitions: [0] }])
  const { memberEpoch } = joined
  const beat = async (partitions: readonly number[]) =>
    groups.beat({ groupId: 'g', memberId: 'm', memberEpoch, topicPartitions: [{ topicId, partitions }] })
  assert.equal((await beat([0])).assignment, null)
  groups.leaseUntil = 0
  groups.addPartition(1)
  groups.leaseUntil = NEVER
  assert.deepEqual((await beat([0])).assignment?.topicPartitions, [{ topicId, partitions: [0, 1] }])
})

test('a member does not expire because its heartbeats were rejected below min ISR', async () => {
  const groups = new Groups(1)
  await groups.lead()
  const { memberEpoch } = await groups.beat(joining)
  const beat = async () => (await groups.beat({ groupId: 'g', memberId: 'm', memberEpoch })).errorCode
  await groups.pass(1_000)
  groups.replica.inSync = false
  for (let beats = 0; beats < 9; beats += 1) {
    assert.equal(await beat(), ErrorCode.COORDINATOR_NOT_AVAILABLE)
    await groups.pass(4_900)
  }
  groups.replica.inSync = true
  await groups.pass(4_900)
  assert.equal(await beat(), ErrorCode.NONE)
  await groups.pass(45_100)
  assert.equal(await beat(), ErrorCode.UNKNOWN_MEMBER_ID, 'afterwards the session expires as usual')
})

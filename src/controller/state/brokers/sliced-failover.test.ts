import assert from 'node:assert/strict'
import { test } from 'node:test'
import { newRecord } from '../../../metadata/new-record.ts'
import { supportedFeatures } from '../../../metadata/supported-features.ts'
import { busyPartitionsField } from '../../../protocol/busy-partitions.ts'
import { formatPartition, TestController } from '../fixture.test.ts'
import { slicedFailoverFeature } from './sliced-failover.ts'

const kafkaFeatures = supportedFeatures.map(({ name, min, max }) => ({ name, minSupportedVersion: min, maxSupportedVersion: max }))
const assignments = Array.from({ length: 15 }, (_, at) => (at % 3 === 0 ? [2, 1] : [1, 1 + (at % 3)]))

/** Without `isSliced`, one of the two controllers runs Kafka. */
function setUp({ isSliced = true, elr = true } = {}) {
  const controller = new TestController({ elr, settings: { failoverSliceSize: 2 } }).up(1, 2, 3)
  for (const controllerId of [100, 101]) {
    const features = isSliced || controllerId === 100 ? [...kafkaFeatures, slicedFailoverFeature] : kafkaFeatures
    controller.call('controllerRegistration', {
      controllerId,
      incarnationId: controller.prng.uuid(),
      zkMigrationReady: false,
      listeners: [],
      features,
    })
  }
  controller.createTopic('t', assignments, { 'min.insync.replicas': '2' })
  controller.createTopic('__consumer_offsets', [[1, 2, 3]])
  const partitions = () => assignments.map((_, at) => controller.partition('t', at))
  const changed = () => partitions().flatMap((it) => (it.partitionEpoch > 0 ? [it.partition] : []))
  const outcomes: string[] = []
  const fence = (brokerId: number): void => {
    const command = { api: 'fence', brokerId, brokerEpoch: controller.epochs.get(brokerId) ?? -1, why: 'test' } as const
    controller.host.submit(controller.now, command, (reply) => outcomes.push(reply.notController === true ? 'refused' : 'done'))
    controller.pass(0)
  }
  return { controller, changed, fence, outcomes, states: () => partitions().map(formatPartition) }
}

test('coordinator partitions fail over first, then the reported ones, then the others in slices', () => {
  const { controller, changed, fence } = setUp()
  fence(1)
  assert.deepEqual([controller.partition('__consumer_offsets').leader, changed()], [2, []])
  const { topicId } = controller.partition('t')
  controller.call('brokerHeartbeat', {
    brokerId: 2,
    brokerEpoch: controller.epochs.get(2) ?? -1,
    currentMetadataOffset: 0,
    wantFence: false,
    wantShutDown: false,
    ...busyPartitionsField.write({ partitions: [10, 10, -1, 99, 11].map((partition) => ({ topicId, partition })) }),
  })
  controller.pass(0)
  assert.deepEqual(changed(), [10, 11])
  controller.pass(200)
  assert.deepEqual(changed(), [0, 1, 10, 11])
})

test('a failover is one batch while any controller could not complete it', () => {
  const { changed, fence } = setUp({ isSliced: false })
  fence(1)
  assert.equal(changed().length, assignments.length)
})

for (const elr of [true, false]) {
  test(`a new controller term and a second failure after any slice give the result of single batches (ELR ${elr})`, () => {
    const atomic = setUp({ isSliced: false, elr })
    atomic.fence(1)
    atomic.fence(2)
    for (let afterMs = 150; afterMs <= 500; afterMs += 50) {
      const { controller, fence, outcomes, states } = setUp({ elr })
      fence(1)
      controller.pass(afterMs)
      fence(2)
      controller.host.resign()
      controller.host.onSnapshot(controller.log.length, controller.log)
      controller.lead()
      fence(2)
      controller.pass(1_500)
      assert.deepEqual(states(), atomic.states())
      assert.deepEqual(outcomes, ['done', 'refused', 'done'])
    }
  })

  test(`an ISR change and an unclean restart between two slices give the result of single batches (ELR ${elr})`, () => {
    const [atomic, sliced] = [false, true].map((isSliced) => {
      const { controller, fence, states } = setUp({ isSliced, elr })
      const { topicId, leaderEpoch, partitionEpoch } = controller.partition('t', 14)
      const partitions = [{ partitionIndex: 14, leaderEpoch, partitionEpoch, newIsr: [1], leaderRecoveryState: 0 }]
      const shrink = { brokerId: 1, brokerEpoch: controller.epochs.get(1) ?? -1, topics: [{ topicId, partitions }] }
      fence(1)
      controller.pass(300)
      for (const send of [() => controller.call('alterPartition', shrink, 2), () => controller.register(1)]) {
        if (isSliced) assert.throws(send, /no response/)
        else send()
      }
      controller.pass(500)
      assert.notEqual(controller.image.brokers.byId(1)?.epoch, shrink.brokerEpoch)
      const { leader, isr, eligibleLeaderReplicas } = controller.partition('t', 14)
      assert.deepEqual([leader, isr, eligibleLeaderReplicas], [3, [3], []])
      return states()
    })
    assert.deepEqual(sliced, atomic)
  })
}

test('a failover is completed even if a Kafka controller was active in between', () => {
  const { controller, changed, fence } = setUp()
  fence(1)
  controller.pass(250)
  controller.host.resign()
  const downgraded = { controllerId: 101, incarnationId: controller.prng.uuid(), zkMigrationReady: false, endPoints: [] }
  controller.log.push(newRecord('registerController', controller.image.metadataVersion, { ...downgraded, features: kafkaFeatures }))
  controller.host.onSnapshot(controller.log.length, controller.log)
  controller.lead()
  controller.pass(1_000)
  assert.equal(changed().length, assignments.length)
})

test('a broker is unfenced only after it has replayed the last slice', () => {
  const { controller, fence } = setUp()
  fence(1)
  assert.equal(controller.heartbeat(1).isFenced, true)
  controller.pass(1_000)
  assert.equal(controller.heartbeat(1, { offset: controller.log.length - 2 }).isFenced, true)
  assert.equal(controller.heartbeat(1).isFenced, false)
})

test('a controlled shutdown is approved only after the other brokers have replayed the last slice', () => {
  const { controller } = setUp()
  const isApproved = (): boolean => controller.heartbeat(1, { wantShutDown: true }).shouldShutDown
  assert.equal(isApproved(), false)
  controller.passWithHeartbeats(250, 2, 3)
  assert.equal(isApproved(), false)
  controller.pass(1_000)
  assert.equal(isApproved(), false)
  controller.passWithHeartbeats(1, 2, 3)
  assert.equal(isApproved(), true)
})

for (const elr of [true, false]) {
  test(`an unfencing elects many leaders in slices, which a new controller completes (ELR ${elr})`, () => {
    const [atomic, sliced] = [false, true].map((isSliced) => {
      const { controller, fence, states } = setUp({ isSliced, elr })
      const leaders = (): number => assignments.filter((_, at) => controller.partition('t', at).leader === 1).length
      for (const id of [3, 2, 1]) {
        fence(id)
        controller.passWithHeartbeats(700, ...[1, 2].filter((it) => it < id))
      }
      assert.equal(controller.heartbeat(1).isFenced, false)
      assert.equal(controller.partition('__consumer_offsets').leader, 1)
      controller.pass(2)
      assert.equal(leaders() < assignments.length, isSliced)
      controller.host.resign()
      controller.host.onSnapshot(controller.log.length, controller.log)
      controller.lead()
      controller.pass(20)
      assert.equal(leaders(), assignments.length)
      return states()
    })
    assert.deepEqual(sliced, atomic)
  })
}

test('a broker that is already silent gains no time from a large change', () => {
  const controller = new TestController({}).up(1, 2, 3)
  controller.passWithHeartbeats(800, 1, 2)
  controller.createTopic(
    't',
    Array.from({ length: 4_000 }, () => [1]),
  )
  controller.passWithHeartbeats(1_600, 1)
  assert.deepEqual(
    [2, 3].map((id) => controller.image.brokers.byId(id)?.fenced),
    [false, true],
  )
})

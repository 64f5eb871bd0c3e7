import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterImage } from '../../../metadata/image.ts'
import { newRecord } from '../../../metadata/new-record.ts'
import { producerIdMin, producerIdRangeStart } from '../../../metadata/producer-id-ranges.ts'
import { recoveryGaps } from '../../../metadata/quorum-recovery.ts'
import { errorName } from '../../../protocol/errors.ts'
import type { ControllerApi, ControllerCommand } from '../commands.ts'
import { TestController } from '../fixture.test.ts'
import { notController } from '../replies.ts'
import { apis } from '../../../protocol/apis.ts'
import { decode, encode } from '../../../protocol/codec.ts'
import type { Draft, Schema } from '../../../protocol/schema.ts'

test('producer id blocks never overlap, and require a current broker epoch', () => {
  const controller = new TestController().up(1, 2)
  const take = (id: number, epoch = controller.epochs.get(id) ?? -1) =>
    controller.call('allocateProducerIds', { brokerId: id, brokerEpoch: epoch })
  const first = take(1).producerIdStart
  assert.deepEqual([take(2).producerIdStart, take(1).producerIdStart], [first + 1000, first + 2000])
  assert.equal(take(1).producerIdLen, 1000)
  assert.equal(errorName(take(1, 0).errorCode), 'STALE_BROKER_EPOCH')
})

test('a controller registers its endpoints once per incarnation', () => {
  const controller = new TestController()
  const register = (max: number, incarnationId = controller.prng.uuid()) =>
    controller.call('controllerRegistration', {
      controllerId: 3,
      incarnationId,
      zkMigrationReady: false,
      listeners: [{ name: 'CONTROLLER', host: 'c3', port: 9093, securityProtocol: 0 }],
      features: [{ name: 'metadata.version', minSupportedVersion: 7, maxSupportedVersion: max }],
    })
  const incarnation = controller.prng.uuid()
  assert.equal(errorName(register(29).errorCode), 'UNSUPPORTED_VERSION')
  assert.equal(register(33, incarnation).errorCode, 0)
  const before = controller.log.length
  assert.equal(register(33, incarnation).errorCode, 0)
  assert.equal(controller.log.length, before)
  assert.deepEqual(
    controller.image.controllers.byId(3)?.endpoints.map(({ host, port }) => [host, port]),
    [['c3', 9093]],
  )
})

function update(controller: TestController, feature: string, level: number, upgradeType = 1, validateOnly = false): string {
  const request = { featureUpdates: [{ feature, maxVersionLevel: level, allowDowngrade: false, upgradeType }], validateOnly }
  const response = controller.call('updateFeatures', request)
  return response.errorCode === 0 ? 'NONE' : `${errorName(response.errorCode)}: ${response.errorMessage}`
}

test('metadata.version can be upgraded to a level all nodes support, and downgraded only without metadata loss', () => {
  const controller = new TestController({ settings: { bootstrapMetadataVersion: 20 } })
  assert.equal(controller.image.metadataVersion, 20)
  controller.up(1)
  controller.createTopic('t', [[1]])
  assert.equal(update(controller, 'metadata.version', 22, 1, true), 'NONE')
  assert.equal(controller.image.metadataVersion, 20)
  assert.equal(update(controller, 'metadata.version', 22), 'NONE')
  assert.equal(controller.image.metadataVersion, 22)
  assert.match(
    update(controller, 'metadata.version', 21),
    /^INVALID_UPDATE_VERSION: .*without setting the upgrade type to either safe or unsafe downgrade/,
  )
  assert.equal(update(controller, 'metadata.version', 21, 2), 'NONE')
  assert.match(
    update(controller, 'metadata.version', 16, 2),
    /Refusing to perform the requested downgrade because it might delete metadata information/,
  )
  assert.match(update(controller, 'metadata.version', 16, 3), /Unsafe metadata downgrade is not supported in this version/)
  assert.match(update(controller, 'metadata.version', 34), /Local controller 100 only supports versions 7-33/)
  assert.match(update(controller, 'metadata.version', 22, 2), /Can't downgrade to a newer version/)
  assert.match(update(controller, 'metadata.version', -1), /A feature version cannot be less than 0/)
  assert.match(update(controller, 'metadata.version', 22, 0), /^INVALID_REQUEST/)
  assert.equal(update(controller, 'metadata.version', 30), 'NONE')
  assert.match(update(controller, 'share.version', 3), /Local controller 100 only supports versions 0-2/)
  assert.match(update(controller, 'unheard.of', 1), /does not support this feature/)
})

test('metadata.version 31 can be lowered, but 32 and 33 cannot', () => {
  const lower = (from: number) =>
    update(new TestController({ settings: { bootstrapMetadataVersion: from } }), 'metadata.version', from - 1, 2)
  assert.equal(lower(31), 'NONE')
  for (const from of [32, 33]) assert.match(lower(from), /might delete metadata/)
})

test('a retired controller of an older release does not block the level at which it can be unregistered', () => {
  const controller = new TestController({ settings: { bootstrapMetadataVersion: 30 } })
  const upgrade = (feature: string, maxVersionLevel: number, controllerIds: number[]) =>
    controller.call('updateFeatures', { featureUpdates: [{ feature, maxVersionLevel, upgradeType: 1 }] }, 2, { controllerIds })
      .errorMessage ?? 'NONE'
  const unregister = (controllerId: number) => errorName(controller.call('unregisterController', { controllerId }).errorCode)
  assert.match(upgrade('metadata.version', 33, [100, 3]), /Controller 3 has not registered/)
  const features = [{ name: 'metadata.version', minSupportedVersion: 7, maxSupportedVersion: 30 }]
  controller.call('controllerRegistration', {
    controllerId: 3,
    incarnationId: controller.prng.uuid(),
    zkMigrationReady: false,
    listeners: [],
    features,
  })
  assert.match(upgrade('metadata.version', 33, [100, 3]), /Controller 3 only supports versions 7-30/)
  assert.equal(unregister(3), 'UNSUPPORTED_VERSION')
  assert.equal(upgrade('metadata.version', 33, [100]), 'NONE')
  assert.match(upgrade('share.version', 2, [100]), /Controller 3 does not support/)
  assert.deepEqual([100, 3, 3].map(unregister), ['INVALID_REQUEST', 'NONE', 'CONTROLLER_ID_NOT_REGISTERED'])
  assert.equal(upgrade('share.version', 2, [100]), 'NONE')
})

test('group.version 1 requires support from every broker, and then blocks brokers without it', () => {
  const controller = new TestController()
  controller.register(1)
  const incarnation = controller.prng.uuid()
  controller.register(2, { groupVersion: null, incarnation })
  assert.match(update(controller, 'group.version', 1), /Broker 2 does not support this feature/)
  controller.register(2, { incarnation })
  assert.match(update(controller, 'group.version', 2), /Local controller 100 only supports versions 0-1/)
  assert.equal(update(controller, 'group.version', 1), 'NONE')
  assert.equal(controller.image.features.level('group.version'), 1)
  assert.equal(errorName(controller.register(3, { groupVersion: null }).errorCode), 'UNSUPPORTED_VERSION')
  assert.equal(controller.register(3).errorCode, 0)
  assert.match(update(controller, 'group.version', 0), /without setting the upgrade type/)
  assert.equal(update(controller, 'group.version', 0, 2), 'NONE')
})

test('every level of the metadata version can register, create, fence and snapshot', () => {
  for (let level = 7; level <= 33; level += 1) {
    const controller = new TestController({ settings: { bootstrapMetadataVersion: level } }).up(1, 2, 3)
    controller.createTopic('t', [[1, 2, 3]])
    controller.call('alterPartitionReassignments', { topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [2, 3] }] }] })
    controller.internal({ api: 'fence', brokerId: 2, brokerEpoch: controller.epochs.get(2) ?? -1, why: 'gone' })
    assert.deepEqual(controller.partition('t').isr, [3])
    const copy = new ClusterImage()
    for (const record of controller.image.toRecords()) copy.apply(record)
    assert.deepEqual([...copy.toRecords()], [...controller.follower.toRecords()])
  }
})

test('a new controller aborts an open metadata transaction', () => {
  const controller = new TestController()
  controller.host.resign()
  controller.host.onCommitted(1, 2, () => [
    newRecord('beginTransaction', 30, { name: 'left open' }),
    newRecord('topic', 30, { name: 't', topicId: controller.prng.uuid() }),
  ])
  assert.equal(controller.image.inTransaction, true)
  controller.log.push(newRecord('noOp', 30, {}), newRecord('noOp', 30, {}))
  controller.follower.apply(newRecord('beginTransaction', 30, {}))
  controller.lead()
  assert.equal(controller.log.at(-1)?.type, 'abortTransaction')
  assert.equal(controller.image.topics.size, 0)
})

test('every command has a NOT_CONTROLLER response in every version of its API', () => {
  const names: readonly ControllerApi[] = [
    'createTopics',
    'deleteTopics',
    'createPartitions',
    'alterConfigs',
    'incrementalAlterConfigs',
    'electLeaders',
    'alterPartitionReassignments',
    'listPartitionReassignments',
    'alterPartition',
    'updateFeatures',
    'brokerRegistration',
    'brokerHeartbeat',
    'unregisterBroker',
    'unregisterController',
    'allocateProducerIds',
    'controllerRegistration',
  ]
  for (const api of names) {
    const { versionMin, versionMax, request, response }: { versionMin: number; versionMax: number; request: Schema; response: Schema } =
      apis[api]
    for (let version = versionMin; version <= versionMax; version += 1) {
      const empty = decode(request, version, encode(request, version, emptyRequest as Draft<Schema>))
      const command = { api, request: empty, context: { version } } as unknown as ControllerCommand
      const reply = notController(command)
      assert.equal(reply.notController, true)
      assert.ok(encode(response, version, reply.response as Draft<Schema>).length > 0)
    }
  }
  assert.equal(notController({ api: 'brokerConnectionLost', brokerId: 1, brokerEpoch: 1 }).notController, true)
})

/** Values for the request fields that have no default. */
const emptyRequest = {
  topics: [],
  topicNames: [],
  resources: [],
  topicPartitions: [],
  featureUpdates: [],
  listeners: [],
  features: [],
  logDirs: [],
}

test('a controller does not become active in a cluster with the feature levels of a later Kafka', () => {
  const controller = new TestController()
  controller.host.resign()
  controller.image.features.set({ name: 'share.version', featureLevel: 3 })
  const before = controller.log.length
  assert.throws(() => controller.lead(), /The cluster has share.version=3, which Odradek does not support/)
  assert.equal(controller.log.length, before)
})

function firstProducerId(controller: TestController): number {
  return controller.call('allocateProducerIds', { brokerId: 1, brokerEpoch: controller.epochs.get(1) ?? -1 }).producerIdStart
}

test('clusters with the same id start their producer ids far apart, in the range of unlinked clusters', () => {
  const starts = Array.from({ length: 100 }, (_, seed) => firstProducerId(new TestController({ seed }).up(1))).sort((a, b) => a - b)
  for (const [index, start] of starts.entries()) {
    assert.ok(Number.isSafeInteger(start) && start >= producerIdMin)
    assert.equal(producerIdRangeStart(start + 100 * recoveryGaps.producerIds), 0)
    assert.ok(start - (starts[index - 1] ?? 0) > 100_000)
  }
})

test('a cluster that has counted or skipped producer ids from 0 moves to a random id once', () => {
  const starts = [1, 2].map((seed) => {
    const controller = new TestController({ seed }).up(1)
    controller.image.apply(newRecord('producerIds', controller.image.metadataVersion, { brokerId: 1, brokerEpoch: 0, nextProducerId: 1e9 }))
    const start = firstProducerId(controller)
    assert.equal(controller.follower.nextProducerId, start + 1000)
    assert.equal(firstProducerId(controller), start + 1000)
    return start
  })
  assert.equal(new Set(starts).size, 2)
})

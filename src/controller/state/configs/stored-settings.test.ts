import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MIN_ISR, minIsrOriginKey } from '../../../config/default-min-isr.ts'
import { FLUSH_INTERVAL } from '../../../config/durability-choice.ts'
import { METADATA_VERSION_LATEST } from '../../../metadata/metadata-version.ts'
import { newRecord } from '../../../metadata/new-record.ts'
import { leaderMinIsrOf } from '../../../metadata/replication-defaults.ts'
import { formatPartition, TestController } from '../fixture.test.ts'

const BROKER = 4
const accepting = [{ name: 'odradek.default.min.isr', minSupportedVersion: 0, maxSupportedVersion: 1 }]

const config = (resourceName: string, name: string, value: string) =>
  newRecord('config', METADATA_VERSION_LATEST, { resourceType: BROKER, resourceName, name, value })
const file = (entries: Readonly<Record<string, string>>) => {
  const given = new Map(Object.entries(entries))
  return { given, settings: { staticConfig: given } }
}
const stored = (controller: TestController, name = MIN_ISR) => controller.image.configs.clusterDefaults().get(name)

function setMinIsr(controller: TestController, value: string): void {
  const resources = [{ resourceType: BROKER, resourceName: '', configs: [{ name: MIN_ISR, configOperation: 0, value }] }]
  assert.equal(controller.call('incrementalAlterConfigs', { resources, validateOnly: false }).responses[0]?.errorCode, 0)
  controller.pass(1)
}

function join(controller: TestController, id: number, features = accepting): void {
  assert.equal(controller.register(id, { features }).errorCode, 0)
  controller.heartbeat(id)
  controller.pass(1)
}

function fence(controller: TestController, brokerId: number): void {
  controller.internal({ api: 'fence', brokerId, brokerEpoch: controller.epochs.get(brokerId) ?? -1, why: 'gone' })
}

/** The records with which an earlier release creates a cluster that has ELR. */
const earlierCluster = [
  newRecord('featureLevel', METADATA_VERSION_LATEST, { name: 'metadata.version', featureLevel: METADATA_VERSION_LATEST }),
  newRecord('featureLevel', METADATA_VERSION_LATEST, { name: 'eligible.leader.replicas.version', featureLevel: 1 }),
  config('', MIN_ISR, '1'),
]

test('by default, the second of three replicas is needed to commit, and the second of two is not', () => {
  const controller = new TestController({ elr: true }).up(1, 2, 3)
  controller.createTopic('three', [[1, 2, 3]])
  controller.createTopic('two', [[1, 2]])
  fence(controller, 3)
  fence(controller, 2)
  assert.equal(formatPartition(controller.partition('three')), '1/0 [1] {2} (1,2,3)')
  assert.equal(formatPartition(controller.partition('two')), '1/0 [1] (1,2)')
  assert.deepEqual([leaderMinIsrOf(null, controller.partition('three')), leaderMinIsrOf(null, controller.partition('two'))], [2, 1])
})

test("an operator's 2 also applies to two replicas, and a leader never commits without an eligible replica", () => {
  const controller = new TestController({ elr: true }).up(1, 2)
  setMinIsr(controller, '2')
  controller.createTopic('two', [[1, 2]])
  fence(controller, 2)
  assert.equal(formatPartition(controller.partition('two')), '1/0 [1] {2} (1,2)')
  // Kafka's controller makes this state with the stored default too.
  assert.equal(leaderMinIsrOf(null, controller.partition('two')), 2)
})

test("an earlier release's default is raised when every registered broker accepts it, even one that stays away", () => {
  const controller = new TestController({ stored: earlierCluster })
  join(controller, 1, [])
  join(controller, 2)
  assert.equal(stored(controller), '1', 'broker 1 runs an earlier release')
  fence(controller, 1)
  controller.pass(1)
  assert.equal(stored(controller), '1', 'broker 1 may return with that release')
  controller.register(1, { features: accepting })
  controller.pass(1)
  assert.deepEqual([stored(controller), stored(controller, minIsrOriginKey)], ['2', 'default'])
})

test("an operator's 1 stays, whether a request or a file has set it", () => {
  const altered = new TestController({ elr: true })
  join(altered, 1)
  setMinIsr(altered, '1')
  const inFile = new TestController({ stored: earlierCluster, ...file({ [MIN_ISR]: '1' }) })
  const withoutElr = new TestController({ stored: earlierCluster.toSpliced(1, 1) })
  for (const controller of [altered, inFile, withoutElr]) {
    join(controller, 2)
    assert.equal(stored(controller), '1')
  }
})

test("a controller's file replaces the stored default, but not an operator's value", () => {
  const first = new TestController({ elr: true })
  const restarted = (): TestController => {
    const controller = new TestController({ stored: first.log, ...file({ [MIN_ISR]: '1' }) })
    controller.pass(1)
    return controller
  }
  assert.equal(stored(restarted()), '1')
  setMinIsr(first, '2')
  assert.equal(stored(restarted()), '2')
})

test("a lower minimum from a controller's file ends the eligibility of a replica, because the leader now commits without it", () => {
  const first = new TestController({ elr: true }).up(1, 2, 3)
  first.createTopic('t', [[1, 2, 3]])
  fence(first, 3)
  fence(first, 2)
  assert.deepEqual(first.partition('t').eligibleLeaderReplicas, [2])
  const restarted = new TestController({ stored: first.log, ...file({ [MIN_ISR]: '1' }) })
  restarted.pass(1)
  assert.equal(formatPartition(restarted.partition('t')), '1/0 [1] (1,2,3)')
})

test("a controller's file removes the durability that the chart has stored, and no other value", () => {
  const mark = config('-1', 'odradek.created.durable', 'true')
  const [durable, custom] = [config('', FLUSH_INTERVAL, '1'), config('', FLUSH_INTERVAL, '7')]
  const after = (records: readonly (typeof mark)[], entries: Readonly<Record<string, string>>) =>
    stored(new TestController({ stored: [...earlierCluster, ...records], ...file(entries) }), FLUSH_INTERVAL)
  assert.equal(after([mark, durable], { [FLUSH_INTERVAL]: '5' }), undefined)
  assert.equal(after([mark, durable], { [FLUSH_INTERVAL]: '1' }), '1')
  assert.equal(after([mark, durable], {}), '1')
  assert.equal(after([durable], { [FLUSH_INTERVAL]: '5' }), '1')
  assert.equal(after([mark, custom], { [FLUSH_INTERVAL]: '5' }), '7')
})

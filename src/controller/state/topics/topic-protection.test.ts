import assert from 'node:assert/strict'
import { test } from 'node:test'
import { topicProtectionKey } from '../../../config/tables/internal-topics.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { errorName } from '../../../protocol/errors.ts'
import { internalTopics, OFFSETS_TOPIC, SCHEMAS_TOPIC, SHARE_STATE_TOPIC } from '../../../protocol/internal-topics.ts'
import { TestController } from '../fixture.test.ts'
import type { Outcome } from '../outcome.ts'

type Configs = Readonly<Record<string, string | null>>

const common = { timeoutMs: 0, validateOnly: false }
const entriesOf = (configs: Configs) =>
  Object.entries(configs).map(([name, value]) => ({ name, value, configOperation: value === null ? 1 : 0 }))

function resultOf([outcome]: readonly Outcome[]): string {
  const error = errorName(outcome?.errorCode ?? -1)
  return error === 'POLICY_VIOLATION' && outcome?.errorMessage?.includes(`${topicProtectionKey.name}=false`) === true ? 'protected' : error
}

class Cluster extends TestController {
  create(name: string, configs: Configs = {}): string {
    const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: entriesOf(configs) }]
    return resultOf(this.call('createTopics', { topics }).topics)
  }

  delete(name: string): string {
    return resultOf(this.call('deleteTopics', { ...common, topics: [{ name }] }).responses)
  }

  grow(name: string): string {
    return resultOf(this.call('createPartitions', { ...common, topics: [{ name, count: 2, assignments: null }] }).results)
  }

  alter(resourceName: string, configs: Configs, resourceType: number = ResourceType.TOPIC): string {
    const resources = [{ resourceType, resourceName, configs: entriesOf(configs) }]
    return resultOf(this.call('incrementalAlterConfigs', { ...common, resources }).responses)
  }

  replace(resourceName: string, configs: Configs): string {
    const resources = [{ resourceType: ResourceType.TOPIC, resourceName, configs: entriesOf(configs) }]
    return resultOf(this.call('alterConfigs', { ...common, resources }).responses)
  }

  protect(isEnabled: boolean): void {
    assert.equal(this.alter('', { [topicProtectionKey.name]: String(isEnabled) }, ResourceType.BROKER), 'NONE')
  }

  /** The results of the three protected changes. */
  damage(name: string): readonly string[] {
    return [this.alter(name, { 'cleanup.policy': 'compact,delete' }), this.grow(name), this.delete(name)]
  }

  configsOf(name: string): Configs {
    return Object.fromEntries(this.image.configs.ofTopic(name))
  }
}

const allRefused = ['protected', 'protected', 'protected']
const allDone = ['NONE', 'NONE', 'NONE']

for (const name of internalTopics)
  test(`${name} is protected until the setting lifts that`, () => {
    const cluster = new Cluster().up(1)
    assert.equal(cluster.create(name, { 'cleanup.policy': 'compact,delete' }), 'protected')
    assert.equal(cluster.create(name), 'NONE')
    const records = cluster.log.length
    assert.deepEqual(cluster.damage(name), allRefused)
    const topics = [{ name: null, topicId: cluster.partition(name).topicId }]
    assert.equal(resultOf(cluster.call('deleteTopics', { ...common, topics }).responses), 'protected')
    assert.equal(cluster.alter(name, { 'cleanup.policy': '' }), 'protected')
    assert.equal(cluster.replace(name, { 'segment.ms': '60000' }), 'protected')
    assert.equal(cluster.log.length, records)
    assert.equal(cluster.replace(name, { ...cluster.configsOf(name), 'segment.ms': '60000' }), 'NONE')
    cluster.protect(false)
    assert.deepEqual(cluster.damage(name), allDone)
  })

test('the share state cannot get a retention', () => {
  const cluster = new Cluster().up(1)
  cluster.create(SHARE_STATE_TOPIC)
  for (const configs of [{ 'retention.ms': '1000' }, { 'retention.ms': null }, { 'retention.bytes': '1000' }])
    assert.equal(cluster.alter(SHARE_STATE_TOPIC, configs), 'protected')
})

test('a wrong policy blocks no other change, and can be corrected', () => {
  const cluster = new Cluster({ settings: { staticConfig: new Map([[topicProtectionKey.name, 'false']]) } }).up(1)
  assert.equal(cluster.create(OFFSETS_TOPIC, { 'cleanup.policy': 'compact,delete' }), 'NONE')
  cluster.protect(true)
  assert.equal(cluster.replace(OFFSETS_TOPIC, { 'cleanup.policy': 'delete, compact', 'segment.ms': '60000' }), 'NONE')
  assert.equal(cluster.alter(OFFSETS_TOPIC, { 'cleanup.policy': null }), 'protected')
  assert.equal(cluster.alter(OFFSETS_TOPIC, { 'cleanup.policy': 'compact' }), 'NONE')
})

for (const broker of ['', '1'])
  test(`a new default of ${broker === '' ? 'the cluster' : 'one broker'} does not reach a topic that inherited the old one`, () => {
    const cluster = new Cluster({ given: new Map([['log.cleanup.policy', 'compact']]) }).up(1)
    for (const name of [OFFSETS_TOPIC, SHARE_STATE_TOPIC]) cluster.create(name)
    assert.equal(cluster.alter(OFFSETS_TOPIC, { 'cleanup.policy': null }), 'NONE')
    assert.equal(cluster.alter(SHARE_STATE_TOPIC, { 'retention.bytes': null }), 'NONE')
    assert.equal(cluster.alter(broker, { 'log.cleanup.policy': 'delete', 'log.retention.bytes': '1000' }, ResourceType.BROKER), 'NONE')
    assert.deepEqual(cluster.configsOf(OFFSETS_TOPIC), { 'cleanup.policy': 'compact' })
    assert.equal(cluster.configsOf(SHARE_STATE_TOPIC)['retention.bytes'], '-1')
  })

test('_schemas is protected only once the built-in registry has used it', () => {
  const cluster = new Cluster().up(1)
  cluster.create(SCHEMAS_TOPIC, { 'cleanup.policy': 'compact' })
  assert.deepEqual(cluster.damage(SCHEMAS_TOPIC), allDone)
  cluster.create(SCHEMAS_TOPIC, { 'cleanup.policy': 'compact' })
  cluster.call('reserveSchemaId', { highestId: 0, needsNewId: true })
  assert.deepEqual(cluster.damage(SCHEMAS_TOPIC), allRefused)
})

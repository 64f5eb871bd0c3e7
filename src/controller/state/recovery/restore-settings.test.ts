import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID } from '../../../base/units.ts'
import { remoteFolderKey } from '../../../config/effective-topic-config.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { blankMirror, linkKeyPrefix, mirrorConfigs, mirrorOf, type TopicMirror } from '../../../metadata/mirrors.ts'
import { recoveryOffsetKey, recoveryOffsetOf } from '../../../metadata/quorum-recovery.ts'
import { redirectKey } from '../../../metadata/redirect.ts'
import { TestController } from '../fixture.test.ts'

type Configs = Readonly<Record<string, string>>

/** One broker and the topic `t`. */
class Recovered extends TestController {
  constructor() {
    super()
    this.register(1)
    this.heartbeat(1)
    this.call('createTopics', { topics: [{ name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }] })
    this.setRecoveryOffset('10')
  }

  setRecoveryOffset(value: string | null): void {
    const configs = [{ name: recoveryOffsetKey, configOperation: value === null ? 1 : 0, value }]
    this.call('incrementalAlterConfigs', {
      resources: [{ resourceType: ResourceType.BROKER, resourceName: '', configs }],
      validateOnly: false,
    })
  }

  returnCopy(offset: number, checksum: number, ofTopic: Configs, defaults: Configs = {}): void {
    const listed = (configs: Configs) => Object.entries(configs).map(([name, value]) => ({ name, value }))
    const resources = [
      { type: ResourceType.BROKER, name: '', topicId: NO_UUID, configs: listed(defaults) },
      { type: ResourceType.TOPIC, name: 't', topicId: this.image.topics.byName('t')?.id ?? NO_UUID, configs: listed(ofTopic) },
    ]
    this.call('restoreSettings', { generation: 0, offset, checksum, inherited: [], producerIdRange: 0, resources, isLast: true })
  }
}

function mirrored(fields: Partial<TopicMirror>): Configs {
  return Object.fromEntries(mirrorConfigs({ ...blankMirror, link: 'east', ...fields }))
}

test('a saved truncation returns as a fence, which the copy of a later state replaces', () => {
  const controller = new Recovered()
  controller.returnCopy(100, 1, mirrored({ state: 'truncating', version: 7, truncateTo: [0] }))
  const { state, truncateTo } = mirrorOf(controller.image, 't') ?? assert.fail()
  assert.deepEqual([state, truncateTo], ['fenced', []])
  controller.returnCopy(101, 2, mirrored({ state: 'mirroring', version: 8 }))
  assert.equal(mirrorOf(controller.image, 't')?.state, 'mirroring')
})

test('the latest copy wins in any order, although it equals an earlier one', () => {
  const controller = new Recovered()
  controller.returnCopy(100, 1, { 'cleanup.policy': 'delete' })
  controller.returnCopy(120, 1, { 'cleanup.policy': 'delete' })
  controller.returnCopy(110, 2, { 'cleanup.policy': 'compact' })
  assert.equal(controller.image.configs.ofTopic('t').get('cleanup.policy'), 'delete')
})

test('links, the redirect and folders return during a recovery, and a copy that arrives after its end leaves them', () => {
  const controller = new Recovered()
  const link = `${linkKeyPrefix}east`
  const returnCopy = (offset: number, value: string, policy: string): void => {
    const folder = JSON.stringify({ topic: value, topicId: NO_UUID })
    const ofTopic = { 'cleanup.policy': policy, 'remote.storage.enable': 'true', [remoteFolderKey]: folder }
    controller.returnCopy(offset, offset, ofTopic, { [link]: value, [redirectKey]: value })
    const { configs } = controller.image
    assert.deepEqual([configs.clusterDefaults().get(link), configs.clusterDefaults().get(redirectKey)], ['first', 'first'])
    assert.match(configs.ofTopic('t').get(remoteFolderKey) ?? '', /first/)
  }
  returnCopy(100, 'first', 'delete')
  controller.setRecoveryOffset(null)
  returnCopy(110, 'second', 'delete')
  assert.equal(recoveryOffsetOf(controller.image), null)
  returnCopy(120, 'third', 'compact')
  assert.equal(recoveryOffsetOf(controller.image), 0)
  returnCopy(130, 'fourth', 'compact')
})

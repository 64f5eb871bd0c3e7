import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { queueControlFeature, supportedFeatures } from '../../../metadata/supported-features.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { clusterId, directory, TestController } from '../fixture.test.ts'
import { pausedKey, timersKey } from '../../../protocol/queues/job-timers.ts'

const topicKey = 'errors.deadletterqueue.group.enable'
const groupKey = 'errors.deadletterqueue.topic.name'

/** Kafka registers the same features as Odradek, without the session times. */
function registerKafka(controller: TestController, shareVersionMax: number): void {
  const { errorCode } = controller.call('brokerRegistration', {
    brokerId: 2,
    clusterId,
    incarnationId: directory(99),
    listeners: [{ name: 'PLAINTEXT', host: 'kafka', port: 9092, securityProtocol: 0 }],
    features: supportedFeatures.map(({ name, min, max }) => ({
      name,
      minSupportedVersion: min,
      maxSupportedVersion: name === 'share.version' ? shareVersionMax : max,
    })),
    rack: null,
    logDirs: [directory(2)],
  })
  assert.equal(errorCode, ErrorCode.NONE)
}

function alter(controller: TestController, resourceType: number, name: string, value: string | null): number | undefined {
  const configs = [{ name, configOperation: value === null ? 1 : 0, value }]
  const resources = [{ resourceType, resourceName: resourceType === ResourceType.BROKER ? '' : 't', configs }]
  return controller.call('incrementalAlterConfigs', { resources, validateOnly: false }).responses[0]?.errorCode
}

function createDeadLetterTopic(controller: TestController): number | undefined {
  const topic = { name: 'dlq.t', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [{ name: topicKey, value: 'true' }] }
  return controller.call('createTopics', { topics: [topic], timeoutMs: 1000, validateOnly: false }).topics[0]?.errorCode
}

test('dead-letter keys can be deleted but not set while a Kafka 4.3.1 broker is registered', () => {
  const controller = new TestController().up(1)
  controller.createTopic('t', [[1]])
  assert.equal(alter(controller, ResourceType.TOPIC, topicKey, 'true'), ErrorCode.NONE)
  registerKafka(controller, 1)
  assert.equal(alter(controller, ResourceType.GROUP, groupKey, 'dlq.t'), ErrorCode.INVALID_CONFIG)
  assert.equal(createDeadLetterTopic(controller), ErrorCode.INVALID_CONFIG)
  assert.equal(alter(controller, ResourceType.TOPIC, 'retention.ms', '1'), ErrorCode.NONE)
  assert.equal(alter(controller, ResourceType.BROKER, 'errors.deadletterqueue.topic.name.prefix', 'dlq'), ErrorCode.NONE)
  assert.equal(alter(controller, ResourceType.TOPIC, topicKey, null), ErrorCode.NONE)
  assert.equal(alter(controller, ResourceType.TOPIC, topicKey, 'true'), ErrorCode.INVALID_CONFIG)
  controller.call('unregisterBroker', { brokerId: 2 })
  assert.equal(createDeadLetterTopic(controller), ErrorCode.NONE)
})

test('a Kafka 4.4.0 broker does not block dead-letter keys', () => {
  const controller = new TestController().up(1)
  registerKafka(controller, 2)
  assert.equal(createDeadLetterTopic(controller), ErrorCode.NONE)
})

test('a pause and a timer topic need the support of every broker, and a resume does not', () => {
  const controller = new TestController().up(1)
  controller.createTopic('t', [[1]])
  controller.register(2, { features: [queueControlFeature] })
  const setBoth = () => [alter(controller, ResourceType.GROUP, pausedKey, 'true'), alter(controller, ResourceType.TOPIC, timersKey, '0')]
  assert.deepEqual(setBoth(), [ErrorCode.INVALID_CONFIG, ErrorCode.INVALID_CONFIG])
  controller.call('unregisterBroker', { brokerId: 1 })
  assert.deepEqual(setBoth(), [ErrorCode.NONE, ErrorCode.NONE])
  controller.register(3)
  assert.equal(alter(controller, ResourceType.GROUP, pausedKey, null), ErrorCode.NONE)
})

test('a rate limit needs brokers that apply it, and its removal does not', () => {
  const controller = new TestController()
  const set = (value: string | null) => alter(controller, ResourceType.GROUP, 'odradek.share.rate.limit', value)
  controller.register(1, { features: [queueControlFeature] })
  assert.equal(set('10/1m'), ErrorCode.NONE)
  registerKafka(controller, 2)
  assert.deepEqual([set('20/1m'), set(null)], [ErrorCode.INVALID_CONFIG, ErrorCode.NONE])
})

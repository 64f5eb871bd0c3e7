import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deadLetterKeys } from '../../../config/dead-letter-configs.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { queueControlFeature } from '../../../metadata/supported-features.ts'
import { creatableTimerTopic } from '../../../metadata/timer-topics.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { timersTag } from '../../../protocol/queues/holds-timers.ts'
import { timersKey, timersPendingKey } from '../../../protocol/queues/job-timers.ts'
import { TestController } from '../fixture.test.ts'
import { queuePartFindings } from './queue-settings.ts'

const [flush, size] = ['flush.messages', 'max.message.bytes']
const deadLetterBytes = String(96 * 2 ** 20)

function setUp() {
  const controller = new TestController({ elr: true })
  for (const id of [1, 2]) {
    controller.register(id, { features: [queueControlFeature] })
    controller.heartbeat(id)
  }
  const alter = (changes: Record<string, Record<string, string | null>>, resourceType: number = ResourceType.TOPIC) => {
    const resources = Object.entries(changes).map(([resourceName, values]) => ({
      resourceType,
      resourceName,
      configs: Object.entries(values).map(([name, value]) => ({ name, value, configOperation: value === null ? 1 : 0 })),
    }))
    return controller.call('incrementalAlterConfigs', { resources, validateOnly: false }).responses[0]?.errorCode
  }
  controller.createTopic('q', [[1, 2]])
  controller.createTopic('dlq.q', [[1]], { [deadLetterKeys.topicEnable]: 'true', [size]: deadLetterBytes })
  const group = { [deadLetterKeys.topicName]: 'dlq.q', 'share.isolation.level': 'read_committed', [timersPendingKey]: 'true' }
  alter({ q: group }, ResourceType.GROUP)
  const topics = [{ ...creatableTimerTopic(controller.image, 'q'), ...timersTag }]
  return {
    controller,
    alter,
    firstUse: () => controller.call('createTopics', { topics, timeoutMs: 0, validateOnly: false }).topics[0]?.errorCode,
    ofParts: (key: string) => ['q.timers', 'dlq.q'].map((it) => controller.image.configs.ofTopic(it).get(key)),
    warnings: () => queuePartFindings({ image: controller.image, settings: { staticConfig: new Map() } }).map((it) => it.message),
  }
}

test("the controller's metadata decides a first use, not the broker's request", () => {
  const { controller, alter, firstUse, ofParts } = setUp()
  alter({ q: { [timersPendingKey]: null } }, ResourceType.GROUP)
  assert.equal(firstUse(), ErrorCode.POLICY_VIOLATION)
  alter({ q: { [timersPendingKey]: 'true' } }, ResourceType.GROUP)
  alter({ q: { [flush]: '1' } })
  assert.equal(firstUse(), ErrorCode.NONE)
  assert.deepEqual(ofParts(flush), ['1', '1'])
  assert.equal(controller.image.configs.of(ResourceType.GROUP, 'q').has(timersPendingKey), false)
})

test('a timer topic cannot be left to first use while a broker runs no timers', () => {
  const { controller, alter, warnings } = setUp()
  assert.doesNotMatch(warnings().join(), /does not support/)
  controller.register(3)
  assert.equal(alter({ other: { [timersPendingKey]: 'true' } }, ResourceType.GROUP), ErrorCode.INVALID_CONFIG)
  assert.match(warnings().join(), /Broker 3 does not support odradek.queue.timers.pending of group q.*--job-delays/)
})

test("a lower min.insync.replicas of the queue clears its timers' eligible leader replicas", () => {
  const { controller, alter, firstUse } = setUp()
  firstUse()
  alter({ q: { 'min.insync.replicas': '2' } })
  controller.alterIsr('q.timers', [controller.partition('q.timers').leader])
  assert.equal(controller.partition('q.timers').eligibleLeaderReplicas.length, 1)
  alter({ q: { 'min.insync.replicas': '1' } })
  assert.deepEqual(controller.partition('q.timers').eligibleLeaderReplicas, [])
})

test('the key that marks a timer topic follows the retention of finished jobs, and outlasts it', () => {
  const { alter, firstUse, ofParts } = setUp()
  firstUse()
  const marks = ['5000', '-1', '0', null].map((value) => {
    alter({ q: { 'odradek.share.finished.retention.ms': value } })
    return ofParts(timersKey)[0]
  })
  assert.deepEqual(marks, ['5000', '86400000', '0', '86400000'])
})

test('the parts follow changes and deletions, but keep the capacity for accepted jobs and their retention', () => {
  const { alter, firstUse, ofParts } = setUp()
  firstUse()
  alter({ q: { [flush]: '1', [size]: '200000000', 'retention.ms': '5' } })
  assert.deepEqual([...ofParts(flush), ...ofParts(size)], ['1', '1', '200000000', '200004096'])
  assert.deepEqual(ofParts('retention.ms'), ['-1', undefined])
  alter({ q: { [flush]: null, [size]: '1000' } })
  assert.deepEqual([...ofParts(flush), ...ofParts(size)], [undefined, undefined, '1000', '200004096'])
  assert.equal(ofParts('segment.bytes')[0], '200000000')
  alter({ q: { [size]: '300000000' } })
  assert.deepEqual([ofParts('segment.bytes')[0], ...ofParts(size)], ['300000000', '300000000', '300004096'])
})

test("a part's own value and a shared dead-letter topic stay, and health names what is weaker", () => {
  const { alter, firstUse, ofParts, warnings } = setUp()
  firstUse()
  alter({ 'q.timers': { [flush]: '100' }, q: { [flush]: '1' } })
  alter({ other: { [deadLetterKeys.topicName]: 'dlq.q' } }, ResourceType.GROUP)
  alter({ q: { [flush]: '10' } })
  assert.deepEqual(ofParts(flush), ['100', '1'])
  assert.match(warnings().join('\n'), /^Topic dlq.q .*: replication factor\..*\nTopic q.timers .*: flush.messages\..*$/)
})

test('a new controller adds the stronger settings that the parts lack', () => {
  const { controller, alter, firstUse, ofParts } = setUp()
  const unclean = 'unclean.leader.election.enable'
  firstUse()
  const configs = [{ name: 'log.flush.interval.messages', configOperation: 0, value: '1000' }]
  controller.call('incrementalAlterConfigs', { resources: [{ resourceType: 4, resourceName: '', configs }], validateOnly: false })
  alter({ q: { [flush]: '1', [unclean]: 'true' } })
  alter({ 'q.timers': { [flush]: null, [unclean]: null }, 'dlq.q': { [flush]: '7', [unclean]: null } })
  controller.internal({ api: 'activate', bootstrap: null })
  assert.deepEqual([...ofParts(flush), ...ofParts(unclean)], ['1', '7', undefined, undefined])
})

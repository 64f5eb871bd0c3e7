import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID } from '../../../base/units.ts'
import { remoteFolderKey, topicConfigOf } from '../../../config/effective-topic-config.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { mirroringFeature } from '../../../metadata/mirrors.ts'
import { type RemoteDeletion, remoteDeletionsOf, remoteFolderOf, tieringFeature } from '../../../metadata/tiered-topics.ts'
import { restoreTopicField } from '../../../protocol/deleted-topics.ts'
import { TestController } from '../fixture.test.ts'

type Configs = Readonly<Record<string, string>>

const on = { 'remote.storage.enable': 'true' }
const off = { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }
const entries = (configs: Configs) => Object.entries(configs).map(([name, value]) => ({ name, value, configOperation: 0 }))
const outcome = ([first]: readonly { errorCode: number; errorMessage?: string | null }[]) =>
  first?.errorCode === 0 ? 'ok' : String(first?.errorMessage)

/** One broker with a store. */
class Cluster extends TestController {
  constructor() {
    super()
    this.register(1, { features: [mirroringFeature, tieringFeature] })
    this.heartbeat(1)
  }

  create(name: string, configs: Configs, tagged = {}): string {
    const topic = { name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: entries(configs), ...tagged }
    return outcome(this.call('createTopics', { topics: [topic], timeoutMs: 0 }).topics)
  }

  alter(resourceName: string, configs: Configs): string {
    const resourceType = resourceName === '' ? ResourceType.BROKER : ResourceType.TOPIC
    const resources = [{ resourceType, resourceName, configs: entries(configs) }]
    return outcome(this.call('incrementalAlterConfigs', { resources, validateOnly: false }).responses)
  }

  /** Returns the configs that brokers keep, and the deletion. */
  remove(name: string): [Configs, RemoteDeletion] {
    const configs = Object.fromEntries(this.follower.configs.ofTopic(name))
    this.call('deleteTopics', { topics: [{ name, topicId: NO_UUID }], timeoutMs: 0 })
    return [configs, remoteDeletionsOf(this.follower)[0] ?? assert.fail('no deletion')]
  }

  restore(name: string, configs: Configs): string {
    const partitions = [{ replicas: [1], isr: [1], leaderEpoch: 1 }]
    return this.create(name, configs, restoreTopicField.write({ topicId: this.openRestore(name), replacedTopicId: NO_UUID, partitions }))
  }

  report({ topicId, ownerId }: RemoteDeletion, step: string, timestamp = 5): string[] {
    assert.equal(this.call('updateRemoteDeletion', { folderId: topicId, ownerId, step, timestamp }).errorCode, 0)
    return remoteDeletionsOf(this.follower).map((it) => `${it.isStarted ? 'started' : 'waiting'} ${it.since}`)
  }
}

test('conflicting settings and internal topics are refused', () => {
  const cluster = new Cluster()
  for (const [configs, expected] of [
    [{ 'cleanup.policy': 'delete,compact' }, /not compacted topics/],
    [{ 'local.retention.ms': '-1' }, /must not be -1/],
    [{ 'local.retention.bytes': '11', 'retention.bytes': '10' }, /more than retention.bytes/],
    [{ 'local.retention.ms': '10', 'remote.copy.lag.ms': '11' }, /must not exceed local.retention.ms/],
    [{ 'local.retention.ms': '10', 'remote.log.copy.disable': 'true' }, /must be -2 or equal/],
    [{ [remoteFolderKey]: '{}' }, /Unknown topic config/],
    [{ 'local.retention.bytes': '10', 'cleanup.policy': '' }, /^ok$/],
  ] as const)
    assert.match(cluster.create('t', { ...on, ...configs }), expected)
  assert.match(cluster.alter('t', { 'retention.bytes': '9' }), /more than retention.bytes/)
  assert.match(cluster.create('__share_group_state', on), /internal topic/)
})

test('every broker needs a store while a topic is tiered', () => {
  const cluster = new Cluster()
  cluster.create('t', on)
  cluster.register(2)
  assert.equal(cluster.follower.brokers.byId(2), undefined)
  cluster.alter('t', off)
  cluster.register(2)
  assert.match(cluster.alter('t', on), /^Tiered Storage functionality is disabled.*Node 2/)
  assert.match(cluster.create('u', { 'local.retention.ms': '1' }), /use retention.ms in place of local.retention.ms/)
  assert.equal(cluster.create('u', { 'local.retention.ms': '-2', 'remote.storage.enable': 'false' }), 'ok')
})

test('changed cluster defaults neither compact a tiered topic nor block its other changes', () => {
  const cluster = new Cluster()
  cluster.create('t', { ...on, 'local.retention.ms': '100' })
  cluster.alter('', { 'log.cleanup.policy': 'compact,delete', 'log.retention.ms': '50' })
  const config = topicConfigOf(cluster.follower.configs.ofTopic('t'), cluster.follower.configs.clusterDefaults())
  assert.deepEqual([config.cleanupPolicy, config.localRetentionMs, config.localRetentionBytes], [['delete'], 50, -1])
  assert.equal(cluster.alter('t', { 'segment.ms': '1000' }), 'ok')
})

test('a topic that Kafka has tiered stays an ordinary topic', () => {
  assert.equal(topicConfigOf(new Map(Object.entries(on)), new Map()).remoteStorageEnable, false)
})

test('turning tiering off deletes the folder, and turning it on again takes a new one', () => {
  const cluster = new Cluster()
  cluster.create('t', {})
  cluster.alter('t', on)
  const id = cluster.follower.topics.byName('t')?.id
  assert.match(cluster.alter('t', { 'remote.storage.enable': 'false' }), /without deleting remote data/)
  assert.equal(cluster.alter('t', off), 'ok')
  assert.deepEqual(remoteDeletionsOf(cluster.follower), [{ topic: 't', topicId: id, ownerId: id, isStarted: true, since: -1 }])
  cluster.pass(60_000)
  assert.match(cluster.alter('t', on), /broker 1, which has a replica, is offline/)
  cluster.heartbeat(1)
  assert.equal(cluster.alter('t', on), 'ok')
  assert.notEqual(remoteFolderOf(cluster.follower, 't')?.topicId ?? id, id)
})

test('a restored topic takes its folder back until the deletion starts', () => {
  const cluster = new Cluster()
  cluster.create('t', on)
  const folder = remoteFolderOf(cluster.follower, 't')
  const [configs, first] = cluster.remove('t')
  assert.deepEqual([cluster.report(first, 'schedule'), cluster.report(first, 'schedule', 9)], [['waiting 5'], ['waiting 5']])
  assert.match(cluster.restore('u', { ...configs, 'remote.storage.enable': 'false' }), /loses its remote segments/)
  assert.equal(cluster.restore('u', configs), 'ok')
  assert.deepEqual([remoteFolderOf(cluster.follower, 'u'), cluster.report(first, 'start')], [folder, []])
  assert.match(cluster.restore('v', configs), /already restored/)
  const [, second] = cluster.remove('u')
  assert.deepEqual([cluster.report(first, 'start'), cluster.report(second, 'start')], [['waiting -1'], ['started 5']])
  assert.match(cluster.restore('v', configs), /remote segments were deleted/)
  assert.equal(cluster.restore('v', { ...configs, ...off }), 'ok')
  assert.deepEqual(cluster.report(second, 'finish'), [])
})

test('a tiered topic can be the source of a promotion, but not the target of a failback', () => {
  const cluster = new Cluster()
  cluster.create('t', on)
  const fence = (fencedBy: string) =>
    outcome(
      cluster.call('alterMirror', { operation: 'fence', link: '', fencedBy, topics: [{ name: 't', version: -1, source: null }] }).topics,
    )
  assert.match(fence('failback:east'), /cannot become a mirror/)
  assert.equal(fence('promote:west:east:1'), 'ok')
})

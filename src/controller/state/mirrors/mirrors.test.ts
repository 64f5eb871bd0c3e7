import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID } from '../../../base/units.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { ClusterImage } from '../../../metadata/image.ts'
import {
  blankMirror,
  linkKeyPrefix,
  linkOf,
  mirroringFeature,
  mirrorOf,
  parseLink,
  parseMirror,
  topicMirrorKey,
} from '../../../metadata/mirrors.ts'
import { noPromotion } from '../../../metadata/promotions.ts'
import { tieringFeature } from '../../../metadata/tiered-topics.ts'
import { restoreTopicField } from '../../../protocol/deleted-topics.ts'
import { errorName } from '../../../protocol/errors.ts'
import { adminChangeLines } from '../../admin-change-lines.ts'
import type { ControllerRequest } from '../commands.ts'
import { clusterId, TestController } from '../fixture.test.ts'
import type { TopicUpdate } from './sync-topic.ts'

type Alteration = Partial<ControllerRequest<'alterMirror'>>

const settings = {
  name: 'east',
  bootstrapServers: ['east1:9092'],
  credentials: '',
  sourceClusterId: 'source',
  topics: ['.*'],
  excludedTopics: ['private'],
  groups: [],
  syncsAcls: false,
  keepsDeletedRecords: false,
  bytesPerSecond: 0,
  state: '',
  ...noPromotion,
  fencesSource: false,
}
const only = (name: string): Alteration => ({ topics: [{ name, version: -1, source: null }] })

/** Three brokers, the link `east`, and its mirror `t` with two partitions. */
class Destination extends TestController {
  constructor() {
    super({ elr: true })
    for (const id of [1, 2, 3]) {
      this.register(id, { features: [mirroringFeature, tieringFeature] })
      this.heartbeat(id)
    }
    this.apply('create', { settings })
    assert.equal(this.update('sync', { partitionCount: 2 }), 'NONE')
  }

  alter(operation: string, fields: Alteration = {}): string {
    return firstError(this.call('alterMirror', { operation, link: 'east', topics: [], ...fields }))
  }

  /** Expects success, and that a repetition writes nothing. */
  apply(operation: string, fields: Alteration = {}): void {
    assert.equal(this.alter(operation, fields), 'NONE', operation)
    const { length } = this.log
    assert.deepEqual([this.alter(operation, fields), this.log.length], ['NONE', length], `repeated ${operation}`)
  }

  update(update: string, fields: Partial<TopicUpdate> = {}): string {
    const { name = 't' } = fields
    const topic = { name, sourceTopicId: NO_UUID, version: this.version(name), update, configs: [], epochs: [], gaps: [], ...fields }
    return firstError(this.call('updateMirrorTopics', { link: 'east', topics: [topic] }))
  }

  version(name = 't'): number {
    return mirrorOf(this.follower, name)?.version ?? -1
  }

  states(name = 't'): string {
    return `${linkOf(this.follower, 'east')?.state ?? 'none'} ${mirrorOf(this.follower, name)?.state ?? 'none'}`
  }

  grow(count: number): string {
    const { results } = this.call('createPartitions', {
      topics: [{ name: 't', count, assignments: null }],
      timeoutMs: 0,
      validateOnly: false,
    })
    return errorName(results[0]?.errorCode ?? -1)
  }
}

function firstError(response: { errorCode: number; topics: readonly { errorCode: number }[] }): string {
  return errorName([response, ...response.topics].find((it) => it.errorCode !== 0)?.errorCode ?? 0)
}

test('invalid links are refused and change nothing', () => {
  const site = new Destination()
  const { length } = site.log
  for (const change of [{ sourceClusterId: clusterId }, { topics: ['('] }, { topics: [] }, { credentials: '../x' }, { bytesPerSecond: -1 }])
    assert.equal(site.alter('create', { link: 'new', settings: { ...settings, ...change } }), 'INVALID_REQUEST', JSON.stringify(change))
  assert.equal(site.alter('create', { settings: { ...settings, topics: ['a'] } }), 'DUPLICATE_RESOURCE')
  assert.equal(site.alter('update', { settings: { ...settings, sourceClusterId: 'other' } }), 'INVALID_REQUEST')
  assert.equal(site.alter('update', { settings, sourceNextProducerId: Number.MAX_SAFE_INTEGER }), 'INVALID_REQUEST')
  assert.equal(site.alter('pause', { link: 'new' }), 'RESOURCE_NOT_FOUND')
  assert.equal(site.alter('delete'), 'INVALID_REQUEST')
  assert.equal(site.log.length, length)
})

test("producer ids move to a range above the source's", () => {
  const site = new Destination()
  assert.equal(Math.floor(site.image.nextProducerId / 2 ** 40), 1)
  site.apply('update', { settings, sourceNextProducerId: 2 ** 40 + 5 })
  assert.equal(Math.floor(site.image.nextProducerId / 2 ** 40), 2)
})

test('a mirror is replicated, follows the source, and never replaces a local topic', () => {
  const site = new Destination()
  assert.equal(site.grow(3), 'POLICY_VIOLATION')
  assert.equal(site.update('sync', { partitionCount: 3, configs: [{ name: 'retention.ms', value: '5' }] }), 'NONE')
  assert.deepEqual([site.partition('t', 2).replicas.length, site.image.configs.ofTopic('t').get('retention.ms')], [3, '5'])
  site.createTopic('local', [[1]])
  const { length } = site.log
  assert.equal(site.update('sync', { name: 'local', partitionCount: 1 }), 'TOPIC_ALREADY_EXISTS')
  for (const name of ['private', '__consumer_offsets'])
    assert.equal(site.update('sync', { name, partitionCount: 1 }), 'INVALID_UPDATE_VERSION')
  assert.equal(site.log.length, length)
})

test('a failover raises only the epochs, and ends all updates', () => {
  const site = new Destination()
  site.update('raise-epochs', { epochs: [{ partition: 1, leaderEpoch: 70 }] })
  assert.equal(site.update('raise-epochs', { epochs: [{ partition: 1, leaderEpoch: 2 ** 31 - 1 }] }), 'POLICY_VIOLATION')
  const before = site.partition('t')
  site.apply('failover')
  assert.deepEqual(site.partition('t'), { ...before, leaderEpoch: 1_000_070, partitionEpoch: before.partitionEpoch + 1 })
  for (const name of ['t', 'new']) assert.equal(site.update('sync', { name, partitionCount: 5 }), 'INVALID_UPDATE_VERSION')
  assert.equal(site.alter('resume', only('t')), 'INVALID_REQUEST')
  assert.deepEqual([site.grow(3), site.partition('t', 2).leaderEpoch], ['NONE', 1_000_070])
  site.apply('delete')
  assert.equal(site.states(), 'none stopped')
})

test('a cancelled promotion cannot complete, and the last promoted topic stops the link', () => {
  const site = new Destination()
  site.apply('pause')
  assert.deepEqual([site.alter('promote'), site.states()], ['INVALID_REQUEST', 'paused paused'])
  site.apply('resume')
  site.apply('promote')
  const version = site.version()
  site.apply('resume')
  site.apply('promote')
  assert.deepEqual([site.update('promoted', { version }), site.states()], ['INVALID_UPDATE_VERSION', 'promoting promoting'])
  assert.equal(site.update('promoted'), 'NONE')
  assert.equal(site.states(), 'stopped stopped')
})

test('a fence yields only to a later attempt or a failback, and its version is not reused', () => {
  const site = new Destination()
  site.createTopic('local', [[1]])
  const by = (fencedBy: string): Alteration => ({ ...only('local'), fencedBy })
  site.apply('fence', by('promote:a:l:9'))
  site.apply('fence', by('promote:a:l:11'))
  for (const id of ['promote:a:l:9', 'promote:b:l:12']) assert.equal(site.alter('fence', by(id)), 'INVALID_REQUEST')
  site.apply('unfence', by('promote:a:l:9'))
  assert.equal(site.states('local'), 'active fenced')
  site.apply('fence', by('failback'))
  const version = site.version('local')
  site.apply('unfence', by(''))
  assert.equal(site.states('local'), 'active none')
  site.apply('fence', by('failback'))
  assert.ok(site.version('local') > version)
})

test('a truncation stores more offsets than fit in one config value', () => {
  const site = new Destination()
  const truncateTo = Array.from({ length: 2100 }, (_, at) => 2 ** 52 + at)
  site.update('sync', { partitionCount: truncateTo.length })
  const truncation = (): Alteration => ({
    topics: [{ name: 't', version: site.version(), source: { topicId: NO_UUID, promotionEpoch: -1, truncateTo } }],
  })
  const early = truncation()
  assert.equal(site.alter('truncate', early), 'INVALID_REQUEST')
  site.update('fail', { problem: 'source-truncated' })
  assert.equal(site.alter('truncate', early), 'INVALID_UPDATE_VERSION')
  site.apply('truncate', truncation())
  assert.deepEqual(mirrorOf(site.follower, 't')?.truncateTo, truncateTo)
  assert.deepEqual([site.update('truncated'), site.states()], ['NONE', 'active mirroring'])
  assert.deepEqual([...site.image.configs.ofTopic('t').keys()], [topicMirrorKey])
})

test('a partial truncation renews the intact time only of the partitions that it emptied', () => {
  const site = new Destination()
  site.update('sync', { partitionCount: 3, intactAt: 100 })
  site.update('fail', { problem: 'source-truncated' })
  const source = { topicId: NO_UUID, promotionEpoch: -1, truncateTo: [0, 7, 0] }
  site.apply('truncate', { topics: [{ name: 't', version: site.version(), source }] })
  site.update('truncated', { intactAt: 500 })
  const { intactAt, emptiedAt, emptiedPartitions } = mirrorOf(site.follower, 't') ?? assert.fail()
  assert.deepEqual([intactAt, emptiedAt, emptiedPartitions], [100, 500, [0, 2]])
})

test('repeated reports of a gap are merged', () => {
  const site = new Destination()
  for (const to of [20, 30, 20]) site.update('gaps', { gaps: [{ partition: 0, from: 10, to }] })
  assert.deepEqual(mirrorOf(site.image, 't')?.gaps, [{ partition: 0, from: 10, to: 30 }])
})

test('AlterConfigs can neither set nor remove a state', () => {
  const site = new Destination()
  for (const [resourceType, resourceName, name] of [
    [ResourceType.TOPIC, 't', topicMirrorKey],
    [ResourceType.BROKER, '', `${linkKeyPrefix}east`],
  ] as const) {
    const replace = (...others: { name: string; value: string }[]) => {
      const configs = [{ name: 'min.insync.replicas', value: '2' }, ...others]
      return site.call('alterConfigs', { resources: [{ resourceType, resourceName, configs }], validateOnly: false }).responses[0]
        ?.errorCode
    }
    assert.equal(replace(), 0)
    assert.notEqual(replace({ name, value: '{}' }), 0)
  }
  assert.equal(site.states(), 'active mirroring')
})

test('links and brokers without mirroring exclude each other', () => {
  const site = new Destination()
  assert.equal(errorName(site.register(4).errorCode), 'UNSUPPORTED_VERSION')
  site.apply('failover')
  site.apply('delete')
  site.up(4)
  assert.equal(site.alter('create', { settings }), 'INVALID_REQUEST')
  assert.equal(site.alter('fence', { ...only('t'), fencedBy: 'failback' }), 'INVALID_REQUEST')
})

test('a restored mirror is paused, or stopped if its link is gone', () => {
  const site = new Destination()
  const configs = [{ name: topicMirrorKey, value: site.image.configs.ofTopic('t').get(topicMirrorKey) ?? '' }]
  const restore = () => {
    const partitions = [{ replicas: [1], isr: [1], leaderEpoch: 7 }]
    const field = restoreTopicField.write({ topicId: site.openRestore('t'), replacedTopicId: site.partition('t').topicId, partitions })
    site.call('createTopics', { topics: [{ name: 't', numPartitions: -1, replicationFactor: -1, assignments: [], configs, ...field }] })
    return [site.states(), site.partition('t').leaderEpoch]
  }
  assert.deepEqual(restore(), ['active paused', 7])
  site.apply('failover')
  site.apply('delete')
  // The replaced topic has the promotion epoch 1,000,007.
  assert.deepEqual(restore(), ['none stopped', 1_000_008])
})

test('an unreadable state fences its topic, and an unreadable link is ignored', () => {
  for (const text of ['', 'null', '{}', JSON.stringify({ ...blankMirror, state: 'stopped', gaps: [null] })])
    assert.deepEqual([parseMirror(text).state, parseLink(text)], ['fenced', null])
})

test('the log names changes of links and states', () => {
  const lines = adminChangeLines(new Destination().log, new ClusterImage()).filter((it) => /mirror|link/.test(it.message))
  assert.deepEqual(
    lines.map((it) => it.event),
    ['mirror-link-changed', 'mirror-state-changed'],
  )
  assert.equal(lines[1]?.message, 'Changed the mirror state of topic t from none to mirroring')
})

test('the topics of a promotion switch together, or return to mirroring together', () => {
  const site = new Destination()
  site.update('sync', { name: 'u', partitionCount: 1 })
  const switchTopics = (...names: string[]) => {
    const update = { sourceTopicId: NO_UUID, update: 'promoted', configs: [], epochs: [], gaps: [] }
    const topics = names.map((name) => ({ ...update, name, version: site.version(name) }))
    return firstError(site.call('updateMirrorTopics', { link: 'east', topics, isAtomic: true }))
  }
  for (const update of ['cancelled', 'fail']) {
    site.apply('promote', { redirects: true })
    assert.deepEqual([switchTopics('t'), site.states()], ['INVALID_UPDATE_VERSION', 'promoting promoting'])
    site.update(update, { name: 'u' })
    assert.deepEqual([site.states(), linkOf(site.follower, 'east')?.redirects], ['active mirroring', false])
  }
  assert.deepEqual([site.alter('promote'), site.states()], ['INVALID_REQUEST', 'active mirroring'])
  site.apply('resume')
  site.apply('promote', { redirects: true })
  assert.deepEqual([switchTopics('t', 'u'), site.states(), site.states('u')], ['NONE', 'stopped stopped', 'stopped stopped'])
  for (const operation of ['promote', 'failover', 'update']) site.apply(operation, { settings })
  assert.equal(linkOf(site.follower, 'east')?.redirects, true)
})

test("new source topics and partitions join a link's promotion", () => {
  for (const isSourceStopped of [false, true]) {
    const site = new Destination()
    site.apply('promote', { isSourceStopped })
    for (const name of ['t', 'late']) assert.equal(site.update('sync', { name, partitionCount: 3 }), 'NONE')
    assert.equal(mirrorOf(site.image, 'late')?.isSourceStopped, isSourceStopped)
    site.update('promoted')
    assert.equal(site.states('late'), 'promoting promoting')
    site.update('promoted', { name: 'late' })
    assert.equal(site.states('late'), 'stopped stopped')
  }
})

test('CreateTopics refuses a mirror state unless it restores a topic', () => {
  const site = new Destination()
  const configs = [{ name: topicMirrorKey, value: site.image.configs.ofTopic('t').get(topicMirrorKey) ?? '' }]
  const topic = { name: 'copy', numPartitions: 1, replicationFactor: 1, assignments: [], configs }
  const { topics } = site.call('createTopics', { topics: [topic], timeoutMs: 0, validateOnly: false })
  assert.deepEqual([firstError({ errorCode: 0, topics }), site.states('copy')], ['INVALID_CONFIG', 'active none'])
})

test('a mirror topic cannot be tiered, not even when it is restored', () => {
  const site = new Destination()
  const configs = [{ name: 'remote.storage.enable', value: 'true', configOperation: 0 }]
  const resources = [{ resourceType: ResourceType.TOPIC, resourceName: 't', configs }]
  const { responses } = site.call('incrementalAlterConfigs', { resources, validateOnly: false })
  assert.match(String(responses[0]?.errorMessage), /cannot be enabled for a mirror topic/)

  configs.push({ name: topicMirrorKey, value: site.image.configs.ofTopic('t').get(topicMirrorKey) ?? '', configOperation: 0 })
  const partitions = [{ replicas: [1], isr: [1], leaderEpoch: 7 }]
  const field = restoreTopicField.write({ topicId: site.openRestore('u'), replacedTopicId: NO_UUID, partitions })
  const topics = [{ name: 'u', numPartitions: -1, replicationFactor: -1, assignments: [], configs, ...field }]
  assert.match(String(site.call('createTopics', { topics }).topics[0]?.errorMessage), /cannot be enabled for a mirror topic/)
})

test('a replaced leader neither fails a mirror nor records a gap', () => {
  const site = new Destination()
  site.update('raise-epochs', { epochs: [{ partition: 0, leaderEpoch: 5 }] })
  const leaderEpoch = site.follower.topics.byName('t')?.partitions[0]?.leaderEpoch ?? assert.fail()
  const report = { gaps: [{ partition: 0, from: 1, to: 2 }], problem: 'missed-tombstones' }
  for (const update of ['gaps', 'fail']) {
    assert.equal(site.update(update, { ...report, epochs: [{ partition: 0, leaderEpoch: leaderEpoch - 1 }] }), 'INVALID_UPDATE_VERSION')
    assert.equal(site.update(update, { ...report, epochs: [{ partition: 0, leaderEpoch }] }), 'NONE')
  }
})

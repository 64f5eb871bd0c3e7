// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import type { NodeId, Uuid } from '../../../base/units.ts'
import { ResourceType } from '../../../config/alter.ts'
import { deadLetterKeys as keys } from '../../../config/dead-letter-configs.ts'
import { MetricWriter } from '../../../base/metrics/writer.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { checkedHeadersMax } from '../../../protocol/records/record-cursor.ts'
import { allow, deny } from '../../../network/security/acls/fixture.test.ts'
import { ask, batchOf, produceRaw, requestMs, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions, type LogLine } from '../../../sim/cluster-world.ts'

type Settings = Readonly<Record<string, string>>

const enabled = { [keys.topicEnable]: 'true' }

/** Controllers need a super user. On the inter-broker listener, brokers are User:ANONYMOUS and subject to ACLs. */
const authorized = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
  'super.users': 'User:node',
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  'listener.name.controller.plain.sasl.jaas.config':
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="secret" user_node="secret";',
}

/** Broker 1 leads `jobs-0`, whose records are j0 to j4. The tests take the place of its share-partitions. */
class Fixture {
  readonly lines: LogLine[] = []
  readonly world: ClusterWorld
  private jobsId: Uuid = ''

  constructor(properties: Settings = {}, options: ClusterWorldOptions = {}) {
    this.world = new ClusterWorld(3, 1, properties, { ...options, onLine: (line) => void this.lines.push(line) })
  }

  async start(): Promise<this> {
    await this.world.startAll()
    await this.create('jobs', [1])
    this.jobsId = this.world.image().topics.byName('jobs')?.id ?? ''
    await this.produce(batchOf('j0', 'j1', 'j2'))
    await this.produce(buildBatch({ timestamp: 1, codec: 'gzip' }, [{ value: Buffer.from('j3') }, { value: Buffer.from('j4') }]))
    return this
  }

  async produce(records: Buffer): Promise<number> {
    return (await produceRaw(this.world, 1, { topic: 'jobs', partition: 0 }, records)).baseOffset
  }

  async create(name: string, brokerIds: NodeId[], settings: Settings = {}): Promise<void> {
    const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value }))
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds }], configs }]
    assert.equal((await ask(this.world, 1, apis.createTopics, { topics, timeoutMs: 5_000 })).topics[0]?.errorCode, ErrorCode.NONE)
    await this.world.clock.advance(200)
  }

  async configure(resourceType: ResourceType, resourceName: string, settings: Settings): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: 0 }))
    const { responses } = await ask(this.world, 1, apis.incrementalAlterConfigs, {
      resources: [{ resourceType, resourceName, configs }],
      validateOnly: false,
    })
    assert.equal(responses[0]?.errorCode, ErrorCode.NONE)
    await this.world.clock.advance(200)
  }

  /** Gives the group the dead-letter topic `dlq.GROUP`. It gets copies by default. */
  enable(group: string, settings: Settings = {}): Promise<void> {
    return this.configure(ResourceType.GROUP, group, { [keys.topicName]: `dlq.${group}`, ...settings })
  }

  get writer() {
    return (this.world.node(1).incarnation ?? assert.fail('broker 1 is down')).broker.deadLetters
  }

  write(groupId: string, firstOffset: number, lastOffset = firstOffset) {
    const letter = { groupId, topicId: this.jobsId, topic: 'jobs', partition: 0, firstOffset, lastOffset, deliveryCount: 1 }
    const job = { completions: 0, cancel: (): void => undefined }
    job.cancel = this.writer.write({ ...letter, cause: 'rejected' }, () => void (job.completions += 1))
    return job
  }

  async written(job: { readonly completions: number }): Promise<void> {
    await this.world.until(() => job.completions > 0, requestMs)
    assert.equal(job.completions, 1)
  }

  /** Checks that the records are still held after several retries, and that one warning says what to do. */
  async held(job: { readonly completions: number }, group: string, count: number, advice: RegExp): Promise<void> {
    await this.world.clock.advance(2_000)
    assert.deepEqual([job.completions, this.metric('odradek_share_dead_letters_held', group)], [0, count])
    const warnings = this.lines.filter((it) => it.event === 'dead-letters-held' && it.message.includes(`group ${group} `))
    assert.equal(warnings.filter((it) => advice.test(it.message)).length, 1, warnings.map((it) => it.message).join('\n'))
  }

  metric(name: string, group: string): number {
    const writer = new MetricWriter()
    this.writer.collectMetrics(writer)
    return Number(new RegExp(`${name}\\{group="${group}"\\} (\\d+)`).exec(writer.finish())?.[1])
  }

  values(node: NodeId, topic: string): readonly string[] {
    return textsOf(this.world.recordsOf(node, topic, 0))
  }
}

describe('the dead-letter writer', () => {
  const it = new Fixture(authorized)
  const { world } = it
  before(() => it.start())

  test('is off unless the group names a topic', async () => {
    await it.enable('blank', { [keys.topicName]: ' ' })
    await it.enable('named')
    assert.deepEqual(
      ['unknown', 'blank', 'named'].map((group) => it.writer.isEnabled(group)),
      [false, false, true],
    )
  })

  for (const [group, replicas] of [
    ['local', [1, 2, 3]],
    ['remote', [2, 3]],
  ] as const) {
    test(`completes when all replicas of a ${group} leader have the copies, in one batch`, async () => {
      await it.create(`dlq.${group}`, [...replicas], enabled)
      await it.enable(group)
      world.freeze(3)
      const jobs = [it.write(group, 1, 3), it.write(group, 0)]
      await world.clock.advance(100)
      assert.deepEqual([it.values(2, `dlq.${group}`).length, jobs[0]?.completions], [4, 0])
      world.thaw(3)
      for (const job of jobs) await it.written(job)
      for (const node of replicas) assert.deepEqual(it.values(node, `dlq.${group}`), ['j1', 'j2', 'j3', 'j0'])
      assert.deepEqual([it.metric('recordcount_total', group), it.metric('totalproducerequests_total', group)], [4, 1])
    })
  }

  test('holds records through each configuration mistake, and writes them once after the last is fixed', async () => {
    await it.enable('mistakes', { [keys.topicName]: 'dlq.not a name' })
    const job = it.write('mistakes', 0, 1)
    await it.held(job, 'mistakes', 2, /"dlq.not a name" is not a valid name/)
    await it.enable('mistakes', { [keys.topicName]: 'failed' })
    await it.held(job, 'mistakes', 2, /does not start with "dlq."/)
    await it.enable('mistakes')
    await it.held(job, 'mistakes', 2, /does not exist. Create it with errors.deadletterqueue.group.enable=true/)
    await it.create('dlq.mistakes', [1], { 'cleanup.policy': 'compact' })
    await it.held(job, 'mistakes', 2, /DLQ is not enabled on topic dlq.mistakes/)
    await it.configure(ResourceType.TOPIC, 'dlq.mistakes', enabled)
    await it.held(job, 'mistakes', 2, /INVALID_RECORD.*cleanup.policy=delete/)
    assert.ok(it.metric('failedproducerequests_total', 'mistakes') > 0)
    await it.configure(ResourceType.TOPIC, 'dlq.mistakes', { 'cleanup.policy': 'delete' })
    await it.written(job)
    assert.deepEqual([it.values(1, 'dlq.mistakes'), it.metric('letters_held', 'mistakes')], [['j0', 'j1'], 0])
  })

  test('holds only an oversized record, until the limit has the size that the warning names', async () => {
    const offset = await it.produce(batchOf('x'.repeat(2_000)))
    await it.create('dlq.large', [2], { ...enabled, 'max.message.bytes': '500' })
    await it.enable('large')
    const job = it.write('large', offset)
    await it.written(it.write('large', 0, 4))
    await it.held(job, 'large', 1, /offset 5 has \d+ bytes, but dlq.large accepts 500/)
    const bytes = /at least (\d+)/.exec(it.lines.findLast((line) => line.event === 'dead-letters-held')?.message ?? '')?.[1] ?? ''
    await it.configure(ResourceType.TOPIC, 'dlq.large', { 'max.message.bytes': bytes })
    await it.written(job)
    assert.deepEqual(it.values(2, 'dlq.large'), ['j0', 'j1', 'j2', 'j3', 'j4', 'x'.repeat(2_000)])
  })

  test('splits a long range into batches that fit the topic, and keeps each value with its offset', async () => {
    const values = Array.from({ length: 10_050 }, (_, index) => String(index))
    const first = await it.produce(batchOf(...values))
    await it.create('dlq.long', [1], { ...enabled, 'max.message.bytes': '300000' })
    await it.enable('long')
    await it.written(it.write('long', first + 1, first + values.length - 1))
    assert.deepEqual(it.values(1, 'dlq.long'), values.slice(1))
    assert.ok(it.metric('totalproducerequests_total', 'long') > 5)
  })

  test('serves more share-partitions than it has concurrent attempts', async () => {
    await it.create('dlq.wide', [2], enabled)
    await it.enable('wide', { [keys.copyRecord]: 'false' })
    const letter = {
      groupId: 'wide',
      topicId: 'id',
      topic: 'many',
      firstOffset: 0,
      lastOffset: 0,
      deliveryCount: 1,
      cause: 'rejected',
    } as const
    const written = new Set<number>()
    for (let partition = 0; partition < 50; partition += 1) it.writer.write({ ...letter, partition }, () => void written.add(partition))
    await world.until(() => written.size === 50, requestMs)
    assert.equal(world.recordsOf(2, 'dlq.wide', 0).length, 50)
  })

  test('holds records while the brokers may not write to the topic', async () => {
    await it.create('dlq.denied', [2], enabled)
    await it.enable('denied')
    const acls = [allow('ALL', 'Topic', 'dlq.denied'), deny('WRITE', 'Topic', 'dlq.denied')]
    const creations = acls.map((acl) => ({ ...acl, resourcePatternType: acl.patternType, principal: 'User:ANONYMOUS' }))
    await ask(world, 2, apis.createAcls, { creations })
    const job = it.write('denied', 0)
    await it.held(job, 'denied', 1, /TOPIC_AUTHORIZATION_FAILED. Allow the brokers' principal to Write/)
    const filter = { resourceTypeFilter: 1, resourceNameFilter: 'dlq.denied', patternTypeFilter: 1, operation: 1, permissionType: 1 }
    await ask(world, 2, apis.deleteAcls, { filters: [{ ...filter, principalFilter: null, hostFilter: null }] })
    await it.written(job)
    assert.deepEqual(it.values(2, 'dlq.denied'), ['j0'])
  })

  test('neither writes nor completes a cancelled job', async () => {
    await it.enable('cancelled')
    const [cancelled, kept] = [it.write('cancelled', 0), it.write('cancelled', 1)]
    await world.clock.advance(100)
    cancelled.cancel()
    await it.create('dlq.cancelled', [1], enabled)
    await it.written(kept)
    assert.deepEqual([cancelled.completions, it.values(1, 'dlq.cancelled')], [0, ['j1']])
  })

  test('gives up, with a warning, when the operator removes the topic from the group', async () => {
    await it.enable('removed')
    const job = it.write('removed', 0, 2)
    await it.held(job, 'removed', 3, /does not exist/)
    await it.enable('removed', { [keys.topicName]: '' })
    await it.written(job)
    assert.match(it.lines.find((line) => line.event === 'dead-letters-skipped')?.message ?? '', /Archiving 3 record/)
  })

  test('writes only headers for held records that were deleted in the meantime', async () => {
    await it.enable('late')
    const job = it.write('late', 2, 3)
    await ask(world, 1, apis.deleteRecords, {
      topics: [{ name: 'jobs', partitions: [{ partitionIndex: 0, offset: 3 }] }],
      timeoutMs: 1_000,
    })
    await it.create('dlq.late', [1], enabled)
    await it.written(job)
    assert.deepEqual(it.values(1, 'dlq.late'), ['null', 'j3'])
    assert.deepEqual(
      world.recordsOf(1, 'dlq.late', 0).map((record) => record.headers[2]?.value?.toString()),
      ['2', '3'],
    )
    assert.ok(it.lines.some((line) => line.event === 'dead-letters-without-copy'))
  })

  test('copies any number of headers', async () => {
    await it.create('dlq.headers', [2], enabled)
    await it.enable('headers', { 'odradek.share.dead.letter.headers.enable': 'true' })
    const headers = Array.from({ length: checkedHeadersMax + 1 }, (_, index) => ({ key: String(index), value: null }))
    await it.written(it.write('headers', await it.produce(buildBatch({ timestamp: 1 }, [{ value: null, headers }]))))
    const names = world.recordsOf(2, 'dlq.headers', 0)[0]?.headers.map(({ key }) => key) ?? []
    assert.deepEqual(
      [names.length, names[0], names.at(-7), names.at(-6)],
      [headers.length + 6, '0', headers.at(-1)?.key, '__dlq.errors.topic'],
    )
  })

  test("follows the topic's leader, and holds records while its ISR is too small", async () => {
    await it.create('dlq.moved', [2, 3], { ...enabled, 'min.insync.replicas': '2' })
    await it.enable('moved')
    world.kill(2)
    const job = it.write('moved', 4)
    await world.clock.advance(3_000)
    await it.held(job, 'moved', 1, /on broker 3 failed with NOT_ENOUGH_REPLICAS/)
    world.start(2)
    await it.written(job)
    for (const node of [2, 3]) assert.deepEqual(new Set(it.values(node, 'dlq.moved')), new Set(['j4']))
  })
})

test('in ZooKeeper mode, a broker creates the missing topic once that is allowed', async () => {
  const it = await new Fixture({}, { quorum: 'zookeeper' }).start()
  await it.enable('g')
  const job = it.write('g', 0, 4)
  await it.held(job, 'g', 5, /does not exist/)
  await it.configure(ResourceType.BROKER, '', { [keys.autoCreate]: 'true' })
  await it.written(job)
  assert.deepEqual(it.values(it.world.leaderOf('dlq.g', 0), 'dlq.g'), ['j0', 'j1', 'j2', 'j3', 'j4'])
})

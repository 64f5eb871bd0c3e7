// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { countSettingLoss } from '../../../admin/loss/setting-loss.ts'
import { storedRanges } from '../../../admin/loss/stored-records.ts'
import { countTopicLoss, recountDeleted } from '../../../admin/loss/topic-loss.ts'
import { changeConfigs } from '../../../admin/propagation.ts'
import { listDeletedTopics } from '../../../admin/restore/deleted-topics.ts'
import { type ReplaceOptions, restoreAndCount } from '../../../admin/restore/replace-topic.ts'
import { createTopic as createAssigned, deleteTopic } from '../../../admin/topic-changes.ts'
import { describeTopic } from '../../../admin/topics.ts'
import { recoveryOffsetKey } from '../../../metadata/quorum-recovery.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import type { ResourceChanges } from '../../../network/client/configs.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { createTopic, produceRaw, requestMs, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const hourMs = 3_600_000

async function cluster(nodes = 1, properties: Readonly<Record<string, string>> = {}) {
  const world = new ClusterWorld(nodes, 1, properties)
  await world.startAll()
  const client = new AdminClient(world.clientPorts(), { bootstrap: [1, nodes].map((it) => world.endpoint(it)), timeoutMs: requestMs })
  /** Writes one keyed record for each text. */
  const write = async (topic: string, texts: readonly string[], ageMs = 0) => {
    const records = texts.map((it) => ({ key: Buffer.from(it), value: Buffer.from(it) }))
    const batch = buildBatch({ timestamp: client.ports.clock.wall() - ageMs }, records)
    assert.equal((await produceRaw(world, world.leaderOf(topic, 0), { topic, partition: 0 }, batch)).errorCode, 0)
  }
  /** `name=value` sets a key, and `name` deletes it. A target is a topic, a broker id, or empty for the cluster. */
  const resourceOf = (target: string, texts: readonly string[]): ResourceChanges => ({
    type: /^\d*$/.test(target) ? 'broker' : 'topic',
    name: target,
    changes: texts
      .map((it) => it.split('='))
      .map(([name = '', value]) => (value === undefined ? { name, operation: 'delete' } : { name, operation: 'set', value })),
  })
  const lossOf = (target: string, ...texts: string[]) => world.run(countSettingLoss(client, resourceOf(target, texts)))
  const describe = (topic: string) => world.run(describeTopic(client, topic))
  return {
    world,
    client,
    write,
    lossOf,
    describe,
    /** The records that go now, and later. */
    count: (target: string, ...texts: string[]) => lossOf(target, ...texts).then((it) => [it.records, it.laterRecords]),
    set: (target: string, ...texts: string[]) => world.run(changeConfigs(client, resourceOf(target, texts))),
    remove: async (topic: string) => world.run(deleteTopic(client, await describe(topic))),
    restore: (options: ReplaceOptions) => world.run(restoreAndCount(client, 't', options)),
    read: (topic: string) => textsOf(world.recordsOf(world.leaderOf(topic, 0), topic, 0)),
  }
}

/** Topic t had the record `old`, was deleted, and now has two new records. */
async function recreated(nodes = 1) {
  const it = await cluster(nodes)
  await createTopic(it.world, 't', nodes)
  await it.write('t', ['old'])
  await it.remove('t')
  await createTopic(it.world, 't', nodes)
  await it.write('t', ['a', 'b'])
  return it
}

test("a topic's setting counts only the records that the old settings keep", async () => {
  const { world, write, count, set } = await cluster(1, { 'log.retention.hours': '2' })
  await createTopic(world, 't', 1, { 'retention.ms': '-1' })
  await write('t', ['a', 'b', 'c'], 3 * hourMs)
  await write('t', ['d', 'e'])
  assert.deepEqual(await count('t', `retention.ms=${hourMs}`), [3, 2])
  assert.deepEqual(await count('t', `retention.ms=${4 * hourMs}`), [0, 5])
  assert.deepEqual(await count('t', 'retention.ms'), [3, 2], 'the default comes from log.retention.hours')
  assert.deepEqual(await count('t', 'retention.bytes=1'), [5, 0])
  assert.deepEqual(await count('t', 'cleanup.policy=compact'), [5, 0])
  assert.deepEqual(await count('t', 'cleanup.policy=compact', `min.compaction.lag.ms=${hourMs}`), [3, 0])
  for (const harmless of ['retention.bytes=1000000', 'retention.bytes', 'segment.ms=1000', 'delete.retention.ms=1', 'cleanup.policy='])
    assert.deepEqual(await count('t', harmless), [0, 0], harmless)

  await set('t', 'cleanup.policy=compact', `retention.ms=${hourMs}`)
  assert.deepEqual(await count('t', 'retention.ms=1'), [0, 0], 'retention does not apply to a compacted topic')
  assert.deepEqual(await count('t', 'cleanup.policy'), [3, 2])
})

test('a default counts the topics that use it, and the kept logs of deleted topics', async () => {
  const { world, write, count, lossOf, set, remove } = await cluster()
  for (const [name, configs] of Object.entries({ a: {}, b: {}, own: { 'retention.ms': '-1' } })) {
    await createTopic(world, name, 1, configs)
    await write(name, ['x', 'y'], 3 * hourMs)
  }
  const loss = await lossOf('', `log.retention.ms=${hourMs}`)
  assert.equal(loss.message, 'The change of log.retention.ms permanently deletes up to 4 records of topics a (2), b (2).')
  await set('', `log.retention.ms=${5 * hourMs}`)
  await set('1', 'log.retention.ms=-1')
  assert.deepEqual(await count('', 'log.retention.ms=1'), [0, 0], "the broker's own value stays")
  assert.deepEqual(await count('1', 'log.retention.ms'), [0, 4])
  await remove('own')
  assert.deepEqual(await count('', 'odradek.deleted.topic.retention.ms=0'), [2, 0])
  assert.deepEqual(await count('', 'odradek.deleted.topic.retention.ms=600000'), [0, 2])
})

test('switching tiering off counts the records that are only remote', async () => {
  const store = { 'remote.log.storage.system.enable': 'true', 'odradek.remote.storage.url': 'file:///bucket' }
  const { world, write, count, set, read } = await cluster(1, {
    ...store,
    'remote.log.manager.task.interval.ms': '200',
    'log.retention.check.interval.ms': '500',
  })
  await createTopic(world, 't', 1, {
    'remote.storage.enable': 'true',
    'local.retention.ms': '1',
    'odradek.remote.upload.max.delay.ms': '100',
  })
  await write('t', ['a', 'b', 'c'])
  await world.until(() => read('t').length === 0, 120_000)
  await set('t', 'local.retention.ms=-2')
  await write('t', ['d'])
  assert.deepEqual(await count('t', 'remote.storage.enable=false', 'remote.log.delete.on.disable=true'), [3, 0])
  assert.deepEqual(await count('t', 'retention.bytes=100'), [4, 0])
})

test('an offline partition is named instead of counted', async () => {
  const { world, client, write, describe, lossOf } = await cluster(3)
  await createTopic(world, 't', 1)
  await write('t', ['a'])
  await world.stop(world.leaderOf('t', 0))
  await world.until(() => world.leaderOf('t', 0) === -1, 20_000)
  await world.clock.advance(5_000)
  const loss = await world.run(countTopicLoss(client, [await describe('t')]))
  assert.equal(loss.message, 'The deletion removes an unknown number of records of t-0 (LEADER_NOT_AVAILABLE).')
  for (const text of ['retention.ms=1', 'retention.bytes=1', 'unclean.leader.election.enable=true'])
    assert.deepEqual((await lossOf('t', text)).uncounted, ['t-0'], text)
})

test('the count after a deletion includes the records that were written after the first count', async () => {
  const { world, client, write, describe, remove } = await recreated()
  const topics = [await describe('t')]
  const before = await world.run(countTopicLoss(client, topics))
  await write('t', ['late'])
  await remove('t')
  assert.deepEqual([before.records, (await world.run(recountDeleted(client, topics, before))).records], [2, 3])
})

test('a hung broker delays the count after a deletion only briefly', async () => {
  const { world, client, describe, remove } = await recreated(3)
  const topics = [await describe('t')]
  const before = await world.run(countTopicLoss(client, topics))
  await remove('t')
  const patient = new AdminClient(world.clientPorts(), { bootstrap: [world.endpoint(1)], timeoutMs: 30_000 })
  await world.run(patient.metadata([]))
  world.freeze(3)
  const start = world.clock.mono()
  assert.equal((await world.run(recountDeleted(patient, topics, before))).records, 2)
  assert.ok(world.clock.mono() - start < 4_000)
})

test('the end of a recovery counts retention, compaction and expired deleted topics, and names an offline partition', async () => {
  const { world, write, count, lossOf, set, remove } = await cluster(3, { 'odradek.deleted.topic.retention.ms': '1000' })
  await set('', `${recoveryOffsetKey}=0`)
  const topics = { expired: { 'retention.ms': '1000' }, table: { 'cleanup.policy': 'compact', 'segment.ms': '1000' }, gone: {}, kept: {} }
  for (const [name, configs] of Object.entries(topics)) {
    await createTopic(world, name, 1, configs)
    await write(name, ['x', 'x'])
  }
  await remove('gone')
  await world.clock.advance(5_000)
  await write('table', ['x'])
  const { message } = await lossOf('', recoveryOffsetKey)
  assert.equal(message, 'The end of the recovery permanently deletes up to 6 records of topics expired (2), table (2), gone (2).')
  await world.stop(world.leaderOf('kept', 0))
  await world.clock.advance(5_000)
  assert.ok((await lossOf('', recoveryOffsetKey)).uncounted.includes('kept-0'))
  await set('', recoveryOffsetKey)
  assert.deepEqual([await count('', recoveryOffsetKey), (await lossOf('', recoveryOffsetKey)).uncounted], [[0, 0], []])
})

test('a replacement counts the replaced records, spares a topic that was not counted, and can be repeated', async () => {
  const { world, write, remove, restore, read } = await recreated()
  const preview = await restore({ replace: true, dryRun: true })
  assert.equal(preview.loss.records, 2)
  const id = preview.deletedId ?? undefined
  await remove('t')
  await createTopic(world, 't', 1)
  await write('t', ['c'])
  for (const replacedId of [preview.replacedId, null]) await assert.rejects(restore({ id, replace: true, replacedId }), /was created after/)
  assert.deepEqual(read('t'), ['c'])
  assert.equal((await restore({ id, replace: true })).loss.records, 1)
  const repeat = await restore({ id, replace: true })
  assert.deepEqual([repeat.alreadyRestored, repeat.loss.records, read('t')], [true, 0, ['old']])
})

test('keepAs keeps the replaced records, or refuses before the swap', async () => {
  const { world, client, set, restore, read } = await recreated(3)
  await assert.rejects(restore({ keepAs: 't' }), /already exists/)
  await assert.rejects(restore({ keepAs: 'no name' }), /INVALID_TOPIC/)
  await set('', 'odradek.deleted.topic.retention.ms=59000')
  await assert.rejects(restore({ keepAs: 'new' }), /at least one minute/)
  await set('', 'odradek.deleted.topic.retention.ms')
  assert.equal((await restore({ keepAs: 'new', dryRun: true })).keptAs, 'new')
  assert.deepEqual(read('t'), ['a', 'b'])
  for (const alreadyRestored of [false, true]) {
    const result = await restore({ keepAs: 'new' })
    assert.deepEqual([result.alreadyRestored, result.keptAs, result.loss.records], [alreadyRestored, 'new', 0])
    assert.deepEqual([read('t'), read('new')], [['old'], ['a', 'b']])
  }
  assert.deepEqual((await world.run(listDeletedTopics(client))).topics, [])
})

test('keepAs continues after a run that ended with the swap', async () => {
  const { restore, read } = await recreated()
  await restore({ replace: true })
  assert.equal((await restore({ keepAs: 'new' })).keptAs, 'new')
  assert.deepEqual([read('t'), read('new')], [['old'], ['a', 'b']])
})

test("one broker's retention counts exactly the partitions in which it completes a majority", async () => {
  const { world, client, write, lossOf, set } = await cluster(3, { 'log.retention.check.interval.ms': '500' })
  const assignments = { all: [1, 2, 3], far: [1, 3], pair: [1, 2], sole: [1], third: [3] }
  for (const [name, replicas] of Object.entries(assignments)) {
    await world.run(createAssigned(client, { name, assignment: [replicas] }))
    await world.clock.advance(100)
    await write(name, ['x'], 3 * hourMs)
  }
  // Retention counts from the arrival, which a retention check confirms.
  await world.clock.advance(1_000)
  for (const { clock } of world.nodes.values()) clock.skip(3 * hourMs)
  const emptied = async () => {
    const names = Object.keys(assignments)
    const ranges = await world.run(
      storedRanges(
        client,
        names.map((topic) => ({ topic, partition: 0 })),
      ),
    )
    return ranges.filter((it) => 'start' in it && it.start > 0).map((it) => it.topic)
  }
  const short = `log.retention.ms=${hourMs}`
  const ofRoll = await world.run(
    countSettingLoss(
      client,
      { type: 'broker', name: '3', changes: [{ name: 'log.retention.hours', operation: 'set', value: '1' }] },
      'staticConfig',
    ),
  )
  assert.deepEqual(
    ofRoll.topics.map((it) => it.topic),
    ['all', 'far', 'third'],
    'other hosts of a roll may follow',
  )
  const gone: string[] = []
  for (const [broker, expected] of Object.entries({ 1: [], 2: ['all', 'pair', 'sole'], 3: ['far', 'third'] })) {
    assert.deepEqual(
      (await lossOf(broker, short)).topics.map((it) => it.topic),
      expected,
      `broker ${broker}`,
    )
    await set(broker, short)
    await world.clock.advance(40_000)
    gone.push(...expected)
    assert.deepEqual(await emptied(), gone.toSorted(), `after broker ${broker}`)
  }
})

test('a broker counts as deciding alone while a replica is away', async () => {
  const { world, write, count } = await cluster(3)
  await createTopic(world, 't', 3)
  await write('t', ['x'], 3 * hourMs)
  assert.deepEqual(await count('1', `log.retention.ms=${hourMs}`), [0, 0])
  await world.stop(2)
  await world.clock.advance(5_000)
  assert.deepEqual(await count('1', `log.retention.ms=${hourMs}`), [1, 0])
})

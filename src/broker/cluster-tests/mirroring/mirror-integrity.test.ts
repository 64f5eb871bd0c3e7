// @tier integration
// @needs only-cpu
// A mirror keeps the records that its source keeps, and reports every difference (M-13).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { countSettingLoss } from '../../../admin/loss/setting-loss.ts'
import { mirrorWarnings } from '../../../admin/health/mirror-findings.ts'
import { describeMirrors } from '../../../admin/mirrors/describe-mirrors.ts'
import { failback, planFailback } from '../../../admin/mirrors/failback.ts'
import { changeLink, createLink, type LinkChanges, updateLink } from '../../../admin/mirrors/links.ts'
import { failover, promote } from '../../../admin/mirrors/switch-over.ts'
import { electPreferredLeaders } from '../../../admin/rebalance/reassignments.ts'
import { divergedTopicName } from '../../../metadata/mirror-patterns.ts'
import { linkOwnedKeys } from '../../../metadata/mirror-settings.ts'
import { linkOf, mirrorOf, parseLink } from '../../../metadata/mirrors.ts'
import { recoveryOffsetKey } from '../../../metadata/quorum-recovery.ts'
import { alterConfigs } from '../../../network/client/configs.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, createTopic, produceRaw } from '../../../sim/cluster-requests.ts'
import type { ClusterWorld } from '../../../sim/cluster-world.ts'
import { cleanupProperties } from '../../../sim/mirroring/cleaned-topic.ts'
import { bootstrapServersOf, type SiteOptions, startSites } from '../../../sim/scenario/sites.ts'
import { ForeignWriter } from '../../../sim/zookeeper/foreign-writer.ts'

/** A round of every job. */
const syncMs = 5_000
const hourMs = 3_600_000
const quicklyCompacted = { 'cleanup.policy': 'compact', 'delete.retention.ms': '1000', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }

/** West mirrors topic t, which has three records. */
async function mirrored(configs: Record<string, string> = {}, changes: LinkChanges = {}, options: SiteOptions = {}, ageMs = hourMs) {
  const site = { properties: cleanupProperties }
  const { east, west } = await startSites({ east: site, west: { ...site, ...options } })
  await createTopic(east, 't', 1, configs)
  await write(east, 3, ageMs)
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['.*'], ...changes }))
  await west.clock.advance(1_000)
  return { east, west }
}

async function write(world: ClusterWorld, count: number, ageMs = hourMs) {
  for (let at = 0; at < count; at += 1) {
    const batch = buildBatch({ timestamp: Math.floor(world.clock.wall()) - ageMs }, [{ key: Buffer.from('k'), value: Buffer.from('v') }])
    assert.equal((await produceRaw(world, 1, { topic: 't', partition: 0 }, batch)).errorCode, ErrorCode.NONE)
    await world.clock.advance(20)
  }
}

function set(world: ClusterWorld, name: string, value: string, type: 'topic' | 'broker' = 'topic') {
  return world.run(alterConfigs(world.admin(), [{ type, name: type === 'topic' ? 't' : '', changes: [{ name, operation: 'set', value }] }]))
}

async function purge(world: ClusterWorld, offset: number) {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset }] }]
  return (await ask(world, 1, apis.deleteRecords, { topics, timeoutMs: 1_000 })).topics[0]?.partitions[0]?.errorCode
}

async function whilePaused(west: ClusterWorld, work: () => Promise<unknown>) {
  await west.run(changeLink(west.admin(), 'pause', 'east'))
  await work()
  await west.run(changeLink(west.admin(), 'resume', 'east'))
}

async function restart(world: ClusterWorld, meanwhile = () => Promise.resolve()) {
  world.kill(1)
  await meanwhile()
  await world.startAll()
}

/** The offsets of t and the link's problems, each of which must be a health warning too. */
async function status(west: ClusterWorld) {
  await west.clock.advance(syncMs)
  const mirrors = await west.run(describeMirrors(west.admin()))
  const { logStartOffset, highWatermark } = mirrors.topics.find((it) => it.name === 't')?.partitions[0] ?? assert.fail()
  const problems = mirrors.links.flatMap((it) => it.problems)
  for (const { detail } of problems) assert.ok(mirrorWarnings(mirrors).some((it) => it.message.includes(detail)))
  return [logStartOffset, highWatermark, ...problems.map((it) => `${it.topic} ${it.problem}`)]
}

test('no request changes a setting that the link owns, until the switch', async () => {
  const { west } = await mirrored({}, { keepsDeletedRecords: true })
  const resource = { resourceType: 2, resourceName: 't' }
  for (const name of linkOwnedKeys) {
    const resources = [{ ...resource, configs: [{ name, configOperation: 1, value: null }] }]
    const { responses } = await ask(west, 1, apis.incrementalAlterConfigs, { resources, validateOnly: true })
    assert.equal(responses[0]?.errorCode, ErrorCode.POLICY_VIOLATION, name)
  }
  const replaced = await ask(west, 1, apis.alterConfigs, { resources: [{ ...resource, configs: [] }], validateOnly: false })
  assert.equal(replaced.responses[0]?.errorCode, ErrorCode.POLICY_VIOLATION)
  assert.equal(await purge(west, 1), ErrorCode.POLICY_VIOLATION)
  await whilePaused(west, () => assert.rejects(set(west, 'retention.ms', '1'), /link east sets its retention.ms/))
  await assert.rejects(set(west, 'remote.storage.enable', 'true'), { code: 'INVALID_CONFIG' })
  await set(west, 'log.retention.ms', '1', 'broker')
  assert.deepEqual(await status(west), [0, 3])
  await west.run(failover(west.admin(), 'east', {}))
  await set(west, 'retention.ms', '1')
})

test('a ZooKeeper tool changes no such setting, whether or not a controller is running', async () => {
  const { west } = await mirrored({}, { keepsDeletedRecords: true }, { quorum: 'zookeeper' })
  const tool = new ForeignWriter(west.clientPorts(), `${west.ensemble?.connect}/kafka`)
  const configs = () => Object.fromEntries(west.image().configs.ofTopic('t'))
  const before = configs()
  await west.run(tool.configure('topics/t', { ...before, 'retention.ms': '1' }))
  assert.deepEqual(await status(west), [0, 3])
  await restart(west, () => west.run(tool.configure('topics/t', { 'retention.ms': '2' })))
  assert.deepEqual(configs(), before)
  assert.deepEqual(await status(west), [0, 3])
})

test("every replica follows the source's start offset, also beyond its end", async () => {
  const { east, west } = await mirrored({}, {}, { nodes: 3, properties: { 'default.replication.factor': '3' } })
  await purge(east, 2)
  assert.deepEqual(await status(west), [2, 3])
  await whilePaused(west, () => write(east, 2).then(() => purge(east, 5)))
  assert.deepEqual(await status(west), [5, 5, 't offsets-skipped'])
  await write(east, 2)
  await purge(east, 6)
  assert.deepEqual(await status(west), [6, 7])
  for (const id of west.nodes.keys()) {
    const { topics } = await ask(west, id, apis.describeMirrors, { includeReplicas: true })
    assert.equal(topics[0]?.replicas[0]?.logStartOffset, 6)
  }
})

test('a link that opts out, or was stored without the choice, keeps deleted records', async () => {
  const { east, west } = await mirrored({}, { keepsDeletedRecords: true })
  const link = linkOf(west.image(), 'east')
  assert.deepEqual(parseLink(JSON.stringify({ ...link, keepsDeletedRecords: undefined })), link)
  await west.run(createLink(west.admin(), 'east', { ...link, keepsDeletedRecords: undefined }))
  await purge(east, 2)
  assert.deepEqual(await status(west), [0, 3])
  await west.run(updateLink(west.admin(), 'east', { keepsDeletedRecords: false }))
  assert.deepEqual(await status(west), [2, 3])
})

test('a mirror keeps deleted records until a quorum recovery ends', async () => {
  const { east, west } = await mirrored()
  await set(west, recoveryOffsetKey, '0', 'broker')
  await west.clock.advance(1_000)
  await purge(east, 2)
  await write(east, 1)
  assert.deepEqual(await status(west), [0, 4])
  await restart(west)
  assert.deepEqual(await status(west), [0, 4])
  const end = { type: 'broker', name: '', changes: [{ name: recoveryOffsetKey, operation: 'delete' }] } as const
  assert.equal((await west.run(countSettingLoss(west.admin(), end))).records, 2)
  await west.run(alterConfigs(west.admin(), [end]))
  assert.deepEqual(await status(west), [2, 4])
})

test('a source that returns without the mirrored records does not empty the mirror', async () => {
  const { east, west } = await mirrored()
  await whilePaused(west, async () => {
    await restart(east)
    await write(east, 3)
    await purge(east, 4)
  })
  assert.deepEqual(await status(west), [0, 6, 't offsets-skipped'])
  await restart(west)
  assert.deepEqual(await status(west), [0, 6, 't offsets-skipped'])
  await purge(east, 5)
  assert.deepEqual(await status(west), [5, 6])
})

for (const keepsDeletedRecords of [false, true]) {
  test(`an outdated retention ${keepsDeletedRecords ? 'of a link that opts out is reported as missing records' : 'deletes nothing'}`, async () => {
    const { east, west } = await mirrored({ 'retention.ms': '4000' }, { keepsDeletedRecords })
    await whilePaused(west, () => set(east, 'retention.ms', String(2 * hourMs)).then(() => west.clock.advance(syncMs)))
    assert.deepEqual(await status(west), keepsDeletedRecords ? [3, 3, 't records-missing'] : [0, 3])
    const promoted = west.run(promote(west.admin(), 'east', {}))
    await (keepsDeletedRecords ? assert.rejects(promoted, /without a loss: t \(records-missing\)/) : promoted)
  })
}

test('skipped topics and settings are reported until they are resolved, and no pattern selects diverging records', async () => {
  const { east, west } = await mirrored({ 'flush.messages': '5' })
  for (const name of ['__own', divergedTopicName('t', 1)]) await createTopic(east, name, 1)
  assert.deepEqual(await status(west), [0, 3, '__own topic-skipped', 't setting-skipped'])
  assert.equal(west.image().topics.byName(divergedTopicName('t', 1)), undefined)
  await set(west, 'flush.messages', '5')
  await west.run(updateLink(west.admin(), 'east', { excludedTopics: ['__own'] }))
  assert.deepEqual(await status(west), [0, 3])
})

const outages = [
  { name: 'a short outage does not fail a new mirror of old records', ageMs: hourMs, upMs: 0, downMs: 3_000, problem: '' },
  { name: 'a short outage does not fail an idle mirror', ageMs: hourMs, upMs: 62_000, downMs: 3_000, problem: '' },
  { name: 'future timestamps do not hide a long outage', ageMs: -50_000, upMs: 0, downMs: 62_000, problem: 'missed-tombstones' },
]
for (const { name, ageMs, upMs, downMs, problem } of outages) {
  test(`with compaction, ${name}`, async () => {
    const { east, west } = await mirrored(quicklyCompacted, {}, {}, ageMs)
    await west.clock.advance(upMs)
    await restart(west, () => write(east, 4, ageMs).then(() => east.clock.advance(downMs)))
    assert.ok(!east.recordsOf(1, 't', 0).some((it) => it.offset === 3))
    assert.equal((await status(west))[1], problem === '' ? 7 : 3)
    assert.equal(mirrorOf(west.image(), 't')?.problem, problem)
  })
}

test('a failback restores the records that diverging ones have replaced, although the topic is no longer compacted', async () => {
  const { east, west } = await mirrored()
  // Without a shared record that stays, the truncation would empty the log anyway.
  const kept = buildBatch({ timestamp: Math.floor(east.clock.wall()) - hourMs }, [{ key: Buffer.from('kept'), value: Buffer.from('v') }])
  await produceRaw(east, 1, { topic: 't', partition: 0 }, kept)
  await west.clock.advance(1_000)
  await west.run(failover(west.admin(), 'east', { fencesSource: false }))
  const compacted = { 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0', 'cleanup.policy': 'compact' }
  for (const [name, value] of Object.entries(compacted)) await set(east, name, value)
  await write(east, 3)
  await east.until(() => east.recordsOf(1, 't', 0).every((it) => it.offset >= 3), 60_000)
  await set(east, 'cleanup.policy', 'delete')
  await east.run(failback(east.admin(), await east.run(planFailback(east.admin(), 'west', { bootstrapServers: bootstrapServersOf(west) }))))
  await east.clock.advance(syncMs)
  assert.deepEqual(east.recordsOf(1, 't', 0), west.recordsOf(1, 't', 0))
})

/** The first record is the response to a waiting fetch. The source then removes key k together with its tombstone. */
async function deleteKey(east: ClusterWorld) {
  await write(east, 1)
  for (const key of ['k', 'a', 'b', 'c', 'd']) {
    const batch = buildBatch({ timestamp: east.clock.wall() }, [{ key: Buffer.from(key), value: null }])
    assert.equal((await produceRaw(east, 1, { topic: 't', partition: 0 }, batch)).errorCode, ErrorCode.NONE)
    await east.clock.advance(1_000)
  }
  assert.ok(!hasKey(east, 1))
}

function hasKey(world: ClusterWorld, node: number): boolean {
  return world.recordsOf(node, 't', 0).some((it) => String(it.key) === 'k')
}

test('with compaction, a short outage fails a mirror whose source has removed a tombstone', async () => {
  const { east, west } = await mirrored(quicklyCompacted)
  await restart(west, () => deleteKey(east))
  assert.deepEqual(await status(west), [0, 3, 't missed-tombstones'])
})

test('a response that has waited for a paused leader does not hide a removed tombstone', async () => {
  const { east, west } = await mirrored(quicklyCompacted)
  west.freeze(1)
  await deleteKey(east)
  west.thaw(1)
  assert.deepEqual(await status(west), [0, 4, 't missed-tombstones'])
})

test('a leader that was replaced during a pause neither keeps a deleted key nor fails the mirror', async () => {
  const properties = {
    ...cleanupProperties,
    'default.replication.factor': '3',
    'broker.session.timeout.ms': '1500',
    'broker.heartbeat.interval.ms': '300',
  }
  let uninformed = -1
  const metadataDelayMs = (id: number) => (id === uninformed ? 2_000 : 0)
  const { east, west } = await mirrored(quicklyCompacted, {}, { nodes: 3, properties, metadataDelayMs })
  const paused = west.leaderOf('t', 0)
  west.freeze(paused)
  await write(east, 1)
  await west.until(() => west.activeController() !== null && ![paused, -1].includes(west.leaderOf('t', 0)), 20_000)
  await deleteKey(east)
  uninformed = paused
  west.thaw(paused)
  await west.clock.advance(1_500)
  uninformed = -1
  assert.deepEqual(await status(west), [0, 10])
  assert.equal(west.partition('t', 0)?.isr.length, 3)
  assert.ok(!hasKey(west, paused))
  await west.run(electPreferredLeaders(west.admin(), [{ topic: 't', partition: 0 }]))
  assert.deepEqual([await status(west), west.leaderOf('t', 0)], [[0, 10], paused])
})

// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readMirrors } from '../../admin/health/read-state.ts'
import { awaitMirrors } from '../../admin/mirrors/await-mirrors.ts'
import { describeMirrors } from '../../admin/mirrors/describe-mirrors.ts'
import { failback, planFailback, planTruncation, truncateFailed } from '../../admin/mirrors/failback.ts'
import { changeLink, createLink } from '../../admin/mirrors/links.ts'
import { failover, promote } from '../../admin/mirrors/switch-over.ts'
import { createTopic, deleteTopic } from '../../admin/topic-changes.ts'
import { TopicWriter } from '../../client/records/topic-writer.ts'
import { apis } from '../../protocol/apis.ts'
import type { ClusterWorld } from '../cluster-world.ts'
import { bootstrapServersOf, startSites } from '../scenario/sites.ts'

async function write(site: ClusterWorld, ...values: string[]): Promise<void> {
  const producer = await site.run(TopicWriter.open(site.admin(), { topic: 'orders' }))
  for (const [id, value] of values.entries()) producer.append({ key: null, value: Buffer.from(value), headers: [] }, id)
  await site.run(producer.flush())
}

/** Only control records have keys here. */
function valuesOf(site: ClusterWorld, topic = 'orders'): string[] {
  if (site.partition(topic, 0) === undefined) return []
  return site.recordsOf(site.leaderOf(topic, 0), topic, 0).flatMap((it) => (it.key === null ? String(it.value) : []))
}

async function mirroredSites() {
  const { east, west } = await startSites()
  await east.run(createTopic(east.admin(), { name: 'orders', partitions: 1 }))
  await write(east, 'shared')
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['orders.*'] }))
  await west.run(awaitMirrors(west.admin(), {}, ({ topics }) => (topics[0]?.partitions[0]?.highWatermark === 1 ? [] : ['Lagging.'])))
  return { east, west }
}

test('an interrupted failback sets each diverging record aside once, and the sites can switch back', async () => {
  const { east, west } = await mirroredSites()
  const plan = (site: ClusterWorld, name: string, from: ClusterWorld) =>
    site.run(planFailback(site.admin(), name, { bootstrapServers: bootstrapServersOf(from) }))
  await assert.rejects(plan(east, 'west', west), /No matching topic was switched/)
  assert.equal((await west.run(failover(west.admin(), 'east', { fencesSource: false }))).partitions[0]?.switchOffset, 1)
  await write(west, 'new')
  const preview = await plan(east, 'west', west)
  assert.deepEqual(await east.run(describeMirrors(east.admin())), { links: [], topics: [], unavailableBrokers: [] })

  const late = Array.from({ length: 600 }, (_, at) => `late ${at}`)
  await write(east, ...late)
  const onProgress = (line: string) => assert.doesNotMatch(line, /^Copying/, 'interrupted')
  await assert.rejects(east.run(failback(east.admin(), preview, { onProgress })), /interrupted/)
  const [saved] = await east.run(failback(east.admin(), await plan(east, 'west', west)))
  assert.deepEqual(valuesOf(east, saved?.savedTo ?? ''), late)
  assert.deepEqual(await east.run(failback(east.admin(), await plan(east, 'west', west))), [])

  await east.run(failover(east.admin(), 'west', { fencesSource: false }))
  await assert.rejects(plan(east, 'west', west), /latest switch was to this cluster/)
  await write(east, 'back')
  await west.run(failback(west.admin(), await plan(west, 'east', east)))
  await west.run(promote(west.admin(), 'east'))
  assert.deepEqual(valuesOf(west), ['shared', 'new', 'back'])
  await west.run(changeLink(west.admin(), 'delete', 'east'))
})

test('a promotion fails if a failover switches its topics first', async () => {
  const { west } = await mirroredSites()
  const confirm = async () => {
    await failover(west.admin(), 'east')
  }
  await assert.rejects(west.run(promote(west.admin(), 'east', { confirm })), /A failover interrupted the promotion .*: orders\./)
})

test('a link without mirror topics cannot be promoted', async () => {
  const { east, west } = await startSites()
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['orders'] }))
  await assert.rejects(west.run(promote(west.admin(), 'east')), /has no mirror topics/)
})

test('health asks every broker only if the cluster has mirrors', async (t) => {
  const { east, west } = await mirroredSites()
  const client = east.admin()
  const toBroker = t.mock.method(client, 'toBroker')
  assert.deepEqual(await east.run(readMirrors(client)), { links: [], topics: [] })
  assert.equal(toBroker.mock.callCount(), 0)
  assert.equal((await west.run(readMirrors(west.admin()))).topics[0]?.name, 'orders')
})

test('a mirror follows a re-created source topic after its records are set aside', async () => {
  const { east, west } = await mirroredSites()
  await east.run(deleteTopic(east.admin(), { name: 'orders', id: east.image().topics.byName('orders')?.id ?? '' }))
  await east.run(createTopic(east.admin(), { name: 'orders', partitions: 1 }))
  await write(east, 'second')
  await west.run(awaitMirrors(west.admin(), {}, ({ topics }) => (topics[0]?.state === 'failed' ? [] : ['Not failed.'])))
  await assert.rejects(west.run(promote(west.admin(), 'east')), /in the state failed/)
  const [saved] = await west.run(truncateFailed(west.admin(), await west.run(planTruncation(west.admin(), 'east'))))
  assert.deepEqual(valuesOf(west, saved?.savedTo ?? ''), ['shared'])
  await west.until(() => valuesOf(west).join() === 'second', 10_000)
})

test('a truncation waits for a failure that only the leader knows yet', async (t) => {
  const { west } = await mirroredSites()
  const client = west.admin()
  const view = await west.run(client.toBroker(1, apis.describeMirrors, { topics: null, includeEpochs: false, includeReplicas: true }))
  const topics = view.topics.map((topic) => ({ ...topic, replicas: topic.replicas.map((it) => ({ ...it, problem: 'source-truncated' })) }))
  t.mock.method(client, 'toBroker', () => Promise.resolve({ ...view, topics }))
  await assert.rejects(west.run(planTruncation(client, 'east', [], { waitMs: 500 })), /has yet to record the failure of topic orders/)
})

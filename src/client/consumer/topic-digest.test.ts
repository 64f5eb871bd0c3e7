// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { fetchOffsets } from '../../network/client/group-offsets.ts'
import { apis } from '../../protocol/apis.ts'
import { restoredTopicId } from '../../protocol/restored-topic-id.ts'
import { type Settings, startCluster } from '../fixture.test.ts'
import type { ConsumeOptions } from '../types.ts'
import { AddedPartitions } from './added-partitions.ts'
import { commitOffsets } from './offsets.ts'
import { topicDigest } from './topic-digest.ts'

type Options = Pick<ConsumeOptions, 'groupProtocol' | 'exactlyOnce' | 'onAssign'>
type Topics = readonly (string | RegExp)[]

const warnings = ['RECORDS_MAY_BE_SKIPPED', 'RECORDS_MAY_BE_SKIPPED']
const nothing = { handled: '', errors: [] }
const skipped = { handled: '', errors: warnings }

/** Topics a and b exist. Each topic is created with two partitions, and one record in each. */
async function start(common: Options = {}, properties: Settings = {}) {
  const cluster = await startCluster({ properties })
  const { world, admin, run } = cluster
  const view = new ClusterView(admin, ['a', 'b'])
  const create = async (topic: string): Promise<void> => {
    await cluster.createTopic(topic, 2)
    const { client } = await cluster.open()
    await run(
      client.send(
        topic,
        [0, 1].map((partition) => ({ value: 'first', partition })),
      ),
    )
    await run(client.close())
  }
  const recreate = (topic: string) => cluster.deleteTopic(topic).then(() => create(topic))
  async function runMember(topics: Topics, options: Options = {}, meanwhile = async () => {}) {
    const { client, codes } = await cluster.open()
    const handled: string[] = []
    client.consume({ group: 'g', topics, from: 'end', ...common, ...options }, (it) => handled.push(`${it.topic}${it.partition}`))
    await world.clock.advance(5_000)
    await meanwhile()
    await run(client.close())
    return { handled: handled.sort().join(' '), errors: codes }
  }
  const partitions = [{ partitionIndex: 0 }, { partitionIndex: 1 }]
  const deleteOffsets = (name: string) => run(view.toCoordinator('g', apis.offsetDelete, { groupId: 'g', topics: [{ name, partitions }] }))
  const commits = () => run(fetchOffsets(admin, 'g'))
  async function commit(topic: string, metadata: string): Promise<void> {
    await run(view.refresh())
    const offset = { topic, topicId: view.topic(topic)?.id ?? '', partition: 0, offset: 1, leaderEpoch: -1, metadata }
    assert.deepEqual(await run(commitOffsets(view, { groupId: 'g', memberId: '', memberEpoch: -1 }, [offset])), [0])
  }
  const metadataOf = async (topic: string) => (await commits()).find((it) => it.topic === topic && it.partition === 0)?.metadata ?? ''
  await create('a')
  await create('b')
  return { ...cluster, view, create, recreate, runMember, deleteOffsets, commits, commit, metadataOf }
}

const stallIn = (name: RegExp): Options => ({
  onAssign: ({ topic, partition }) => (name.test(`${topic}${partition}`) ? new Promise<never>(() => {}) : undefined),
})

for (const [topics, options] of [
  [['a', 'b', 'c'], { groupProtocol: 'classic' }],
  [[/^[abc]$/], { exactlyOnce: true }],
] as const) {
  test(`a stopped group reads new and recreated topics once, but skips one that the user adds (${topics.join()})`, async () => {
    const { create, recreate, runMember, deleteOffsets } = await start(options)
    assert.equal((await runMember(topics)).handled, '')
    await recreate('b')
    await create('c')
    await create('d')
    assert.deepEqual(await runMember([...topics, 'd']), { handled: 'b0 b1 c0 c1', errors: warnings })
    await deleteOffsets('b')
    assert.deepEqual(await runMember(topics), skipped)
  })

  test(`a broker that refuses the digest still gets the commits (${JSON.stringify(options)})`, async () => {
    const { runMember, commits } = await start(options, { 'offset.metadata.max.bytes': '64' })
    assert.deepEqual([await runMember(['a', 'b']), (await commits()).length], [nothing, 4])
  })
}

test('a recreated topic stays new until each of its partitions has a commit', async () => {
  const { recreate, runMember } = await start()
  await runMember(['a', 'b'])
  await recreate('b')
  assert.equal((await runMember(['a', 'b'], stallIn(/b/))).handled, '')
  assert.equal((await runMember(['a', 'b'], stallIn(/b0/))).handled, 'b1')
  assert.deepEqual(await runMember(['a', 'b']), { handled: 'b0', errors: [] })
})

test('a member that has seen a topic appear passes that on to its successor', async () => {
  const { world, create, runMember } = await start()
  assert.equal((await runMember(['c'], stallIn(/c1/), () => create('c').then(() => world.clock.advance(10_000)))).handled, 'c0')
  assert.deepEqual(await runMember(['c']), { handled: 'c1', errors: [] })
})

test('a late commit for the deleted topic shows that all partitions of its successor are new', async () => {
  const { recreate, runMember, commit, metadataOf } = await start()
  await runMember(['a'])
  const metadata = await metadataOf('a')
  await recreate('a')
  await commit('a', metadata)
  assert.deepEqual(await runMember(['a']), { handled: 'a0 a1', errors: ['TOPIC_RECREATED'] })
})

test("neither another cluster's digest nor a former subscription makes a topic new", async () => {
  const { recreate, runMember, commit, metadataOf } = await start()
  await runMember(['a', 'b'])
  await commit('a', (await metadataOf('a')).replace('odradek:', 'odradek:other'))
  await recreate('b')
  assert.deepEqual(await runMember(['a', 'b']), skipped)
  await runMember(['a'])
  await recreate('b')
  assert.deepEqual(await runMember(['a', 'b']), skipped)
})

test('a restored topic is not new', async (t) => {
  const { view, run, recreate, runMember } = await start()
  const topics = ['a', 'b']
  await runMember(topics)
  await recreate('b')
  await run(view.refresh())
  const [a, b] = topics.map((it) => view.topic(it))
  assert.ok(a !== undefined && b !== undefined)
  for (const id of [b.id, restoredTopicId(b.id, { name: 'b', id: b.id })]) {
    t.mock.method(view, 'topic', (name: string) => (name === 'a' ? a : { ...b, id }))
    const added = new AddedPartitions(view, 'g', { topics }, topics)
    const partition = { topic: 'b', topicId: id, partition: 0 }
    await run(added.read([{ topic: 'a', topicId: a.id, partition: 0 }, partition]))
    assert.equal(added.isNew(partition), id === b.id)
  }
})

test('only the first partitions of the four largest topics carry the digest, and a single topic carries none', async () => {
  const { createTopic, runMember, commits } = await start()
  const carriers = async () => (await commits()).flatMap((it) => (it.metadata.includes(';') ? `${it.topic}${it.partition}` : [])).sort()
  await runMember(['a'])
  assert.deepEqual(await carriers(), [])
  for (const [topic, count] of Object.entries({ c: 1, d: 2, e: 3 })) await createTopic(topic, count)
  await runMember([/^.$/])
  assert.deepEqual(await carriers(), ['a0', 'b0', 'd0', 'e0'])
})

test('a digest is complete or absent', () => {
  const lengths = [399, 400].map(
    (length) =>
      topicDigest(
        { topics: [], patterns: [/./] },
        Array.from({ length }, (_, at) => `id${at}`),
      ).length,
  )
  assert.deepEqual(lengths, [2_000, 0])
})

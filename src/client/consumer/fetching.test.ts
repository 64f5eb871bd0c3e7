import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { startCluster } from '../fixture.test.ts'
import { Fetcher } from '../records/fetcher.ts'
import { Producer } from '../records/producer.ts'
import { ReadEpochs } from '../../network/client/read-epochs.ts'
import { apis } from '../../protocol/apis.ts'

async function start(partitionCounts: Readonly<Record<string, number>>) {
  const { world, admin, createTopic } = await startCluster({ properties: { 'fetch.max.bytes': '16384' } })
  for (const [name, count] of Object.entries(partitionCounts)) await createTopic(name, count)
  const producer = new Producer(new ClusterView(admin), {})
  const send = (topic: string, partition: number) =>
    world.run(producer.sendAll(topic, [{ key: null, value: randomBytes(10_000), headers: [], partition }]))
  const view = new ClusterView(world.admin(), Object.keys(partitionCounts))
  await world.run(view.refresh())
  const fetcher = new Fetcher(view.client, [], { toEnd: false, view })
  const read: string[] = []
  const follow = async (topic: string, partition: number): Promise<void> => {
    const feed = fetcher.follow({ topic, partition, topicId: view.topic(topic)?.id ?? '', offset: 0, epochs: new ReadEpochs() })
    try {
      for await (const { records } of feed.pages) read.push(...records.map((it) => it.topic))
    } finally {
      feed.close()
    }
  }
  return { world, admin, view, send, follow, read }
}

test('an idle partition does not keep its topic ahead of other topics', async () => {
  const { world, view, send, follow, read } = await start({ clicks: 3, payments: 1 })
  for (let at = 0; at < 40; at += 1) await send('clicks', 1 + (at % 2))
  await send('payments', 0)
  const partitions = [...[0, 1, 2].map((partition) => ({ topic: 'clicks', partition })), { topic: 'payments', partition: 0 }]
  const ranges = partitions.map((it) => ({ ...it, offset: 0, endOffset: 0 }))
  const pages = new Fetcher(view.client, ranges, { toEnd: false }).pages()
  while (read.length < 41) read.push(...((await world.run(pages.next())).value?.records ?? []).map((it) => it.topic))
  assert.equal(read.splice(0).indexOf('payments'), 2)

  for (const { topic, partition } of partitions) void follow(topic, partition)
  await world.until(() => read.length === 41, 5_000)
  assert.equal(read.indexOf('payments'), 2)
})

test('the partitions of a deleted topic share one refresh a second, and delay no other topic', async () => {
  const { world, admin, view, send, follow, read } = await start({ gone: 6, kept: 1 })
  const errors: unknown[] = []
  const keepFollowing = async (partition: number): Promise<void> => {
    for (;;) await follow('gone', partition).catch((error: unknown) => errors.push(error))
  }
  for (let partition = 0; partition < 6; partition += 1) void keepFollowing(partition)
  void follow('kept', 0)
  await world.run(admin.toController(apis.deleteTopics, { topics: [{ name: 'gone' }], timeoutMs: 5_000 }))
  await world.until(() => errors.length === 6, 15_000)
  let refreshes = 0
  view.subscribe(() => (refreshes += 1))
  await world.clock.advance(20_000)
  assert.ok(refreshes >= 15 && refreshes <= 30, `${refreshes} refreshes`)
  await send('kept', 0)
  await world.until(() => read.length === 1, 50)
})

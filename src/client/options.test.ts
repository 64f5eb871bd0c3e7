// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../base/time-slices.ts'
import { ClusterView } from '../network/client/cluster-view.ts'
import { type ClientOptions } from './client.ts'
import { startCluster } from './fixture.test.ts'
import type { Partitioner } from './types.ts'

async function start(options: Partial<ClientOptions>, nodes = 1, partitions = 4) {
  const properties = { 'broker.rack': 'rack-%id', 'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector' }
  const cluster = await startCluster({ brokers: nodes, properties })
  const { world } = cluster
  await cluster.createTopic('t', partitions)
  const errors: unknown[] = []
  const open = async (own: Partial<ClientOptions>) => (await cluster.open({ onError: (it) => errors.push(it), ...own })).client
  const client = await open(options)
  const fill = (length: number) => {
    const records = Array.from({ length }, (_, at) => ({ value: 'v', partition: at % partitions }))
    return world.run(client.send('t', records), 60_000)
  }
  return { world, client, open, fill, errors }
}

for (const exactlyOnce of [false, true]) {
  test(`concurrency limits the calls, and partitions alternate (exactlyOnce: ${exactlyOnce})`, async () => {
    const { world, client, fill, errors } = await start({})
    await fill(20)
    const done: number[] = []
    let [running, peak] = [0, 0]
    client.consume({ group: 'g', topics: ['t'], concurrency: 2, exactlyOnce, timeout: 150 }, async ({ partition }) => {
      peak = Math.max(peak, ++running)
      await sleep(world.clock, 100)
      running -= 1
      done.push(partition)
    })
    await world.until(() => done.length === 20, 30_000)
    assert.deepEqual([peak, new Set(done.slice(0, 4)).size, errors], [2, 4, []])
  })
}

test('a failing or paused partition does not block the others, and close does not start the waiting ones', async () => {
  const { world, client, fill } = await start({})
  await fill(40)
  const done: number[] = []
  const consumer = client.consume({ topics: ['t'], concurrency: 1 }, async ({ partition }) => {
    await sleep(world.clock, 10)
    consumer.pause([{ topic: 't', partition: 3 }])
    if (partition === 0) throw new Error('failed')
    done.push(partition)
  })
  await world.until(() => done.length === 10, 5_000)
  await world.run(consumer.close(), 100)
  assert.ok(done.length <= 11 && !done.includes(3), done.join())
})

test('batchSize gives full batches below and above the default', async () => {
  const { world, client, fill } = await start({}, 1, 1)
  await fill(1_000)
  for (const expected of [
    [300, 300, 300, 100],
    [800, 200],
  ]) {
    const sizes: number[] = []
    client.consumeBatches({ topics: ['t'], batchSize: expected[0] }, (records) => sizes.push(records.length))
    await world.clock.advance(500)
    assert.deepEqual(sizes, expected)
  }
})

test('a partitioner function also applies in transactions, and its failure affects one record', async () => {
  const partitioner: Partitioner = ({ value, partitionCount }) => partitionCount - Number(JSON.parse(String(value)))
  const { world, client } = await start({ partitioner })
  for (const [value, code] of [
    ['{', 'INVALID_ARGUMENT'],
    ['0.5', 'INVALID_ARGUMENT'],
    ['0', 'UNKNOWN_TOPIC_OR_PARTITION'],
  ] as const)
    await assert.rejects(world.run(client.send('t', { value })), { code, stored: 'no' })
  assert.equal((await world.run(client.send('t', { value: '1' }))).partition, 3)
  assert.equal((await world.run(client.send('t', { value: '1', partition: 0 }))).partition, 0)
  assert.equal((await world.run(client.transaction(({ send }) => send('t', { value: '2' })))).partition, 2)
})

for (const exactlyOnce of [false, true]) {
  test(`a failing partitioner does not block a dead letter (exactlyOnce: ${exactlyOnce})`, async () => {
    const partitioner: Partitioner = ({ value }) => Number(JSON.parse(String(value)))
    const { createTopic, open, run } = await startCluster()
    await createTopic('t')
    await createTopic('dead', 4)
    const { client, codes } = await open({ partitioner })
    const records = ['{', '0.5', '-1', '4', '3'].map((value) => ({ key: 'a', value, partition: 0 }))
    await run(client.send('t', records))
    const options = { group: 'g', topics: ['t'], deadLetterTopic: 'dead', attempts: 1, exactlyOnce, to: 'end' } as const
    await run(client.consume(options, () => Promise.reject(new Error('broken'))).finished)
    const partitions: Record<string, number> = {}
    await run(client.consume({ topics: ['dead'], to: 'end' }, (it) => (partitions[String(it.value)] = it.partition)).finished)
    assert.deepEqual(partitions, { '{': 0, '0.5': 0, '-1': 0, '4': 0, '3': 3 })
    assert.deepEqual(new Set(codes), new Set(['HANDLER_FAILED']))
  })
}

test('waitForBuffer bounds the pending sends, and ends with its signal or the client', async () => {
  const { world, client } = await start({ bufferBytes: 5_000 })
  let [sent, settled] = [0, 0]
  const onSettled = (): number => (settled += 1)
  const loop = async (): Promise<void> => {
    for (; ; sent += 1) {
      await client.waitForBuffer()
      assert.ok(sent - settled <= 5)
      client.send('t', { value: Buffer.alloc(1_000) }).then(onSettled, onSettled)
    }
  }
  const ended = assert.rejects(loop(), { code: 'CANCELLED' })
  await world.until(() => settled > 30, 5_000)
  world.freeze(1)
  await world.clock.advance(100)
  const abort = new AbortController()
  world.clock.after(100, () => abort.abort())
  await assert.rejects(world.run(client.waitForBuffer({ signal: abort.signal })), { code: 'CANCELLED' })
  await world.run(Promise.all([client.close(), ended]))
})

for (const fault of ['kill', 'freeze', 'lag'] as const) {
  test(`a consumer reads from the follower in its rack, and from the leader after a ${fault}`, async (t) => {
    const { world, open, fill, errors } = await start({}, 3, 1)
    const leader = world.leaderOf('t', 0)
    const follower = (leader % 3) + 1
    const { mock } = t.mock.method(ClusterView.prototype, 'toLeader')
    const fetches = () => mock.calls.filter((it) => it.arguments[2]?.name === 'Fetch').map((it) => it.arguments[0])
    await fill(2)
    const offsets: number[] = []
    const client = await open({ rack: `rack-${follower}` })
    client.consume({ topics: ['t'] }, (it) => offsets.push(it.offset))
    await world.until(() => offsets.length === 2, 2_000)
    assert.deepEqual(fetches().slice(0, 2), [leader, follower])
    if (fault === 'lag') for (const it of world.node(follower).incarnation?.broker.partitions ?? []) it.setDiskFull(true)
    else world[fault](follower)
    await fill(2)
    await world.until(() => offsets.length === 4, fault === 'lag' ? 16_000 : 2_000)
    assert.deepEqual([offsets, fetches().at(-1), errors], [[0, 1, 2, 3], leader, []])
    assert.ok(fetches().length < 150)
  })
}

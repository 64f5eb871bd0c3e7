// @tier integration
// @needs only-cpu
// The leader's copies of released jobs, with a real timer topic and mover.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeSharePartitions } from '../../../admin/groups/share-partitions.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { purgeQueue } from '../../../admin/queues/purge-queue.ts'
import { deliveryDelayKey, type NewQueue } from '../../../admin/queues/queue.ts'
import { Prng } from '../../../base/prng.ts'
import { sleep } from '../../../base/time-slices.ts'
import { startCluster } from '../../../client/fixture.test.ts'
import type { Job } from '../../../client/types.ts'
import { RetryJob } from '../../../client/worker/retry-job.ts'
import { AcknowledgeType } from '../../../coordinators/share/partition/types.ts'
import { apis } from '../../../protocol/apis.ts'
import { pausedKey } from '../../../protocol/queues/job-timers.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { produceRaw } from '../../../sim/cluster-requests.ts'
import { DeadLetterProducer } from '../../share/dead-letters/dead-letter-producer.ts'

const lostResponse = { kind: 'unreachable', text: 'No response', mayPass: true }

async function start(queue: Partial<NewQueue> = {}, brokers = 1) {
  const cluster = await startCluster({ brokers })
  const { world, admin, run } = cluster
  await run(createQueue(admin, { name: 'jobs', ...queue }))
  const { client, events } = await cluster.open()
  const runs: { name: string; at: number }[] = []
  const work = (handle: (job: Job) => unknown) =>
    client.work('jobs', { concurrency: 50 }, (job) => {
      runs.push({ name: `${String(job.key)} ${job.retries}`, at: world.clock.mono() })
      return handle(job)
    })
  return {
    ...cluster,
    client,
    runs,
    work,
    retryOnce: (after: number) => work((job) => job.retries > 0 || Promise.reject(new RetryJob({ after }))),
    send: (...keys: string[]) =>
      run(
        client.send(
          'jobs',
          keys.map((key) => ({ key, value: 'job' })),
        ),
      ),
    names: () => runs.map((it) => it.name),
    confirmations: () => events.flatMap((it) => (it.type === 'job-settled' ? it.confirmed : [])),
    describe: () => run(describeQueue(admin, 'jobs')),
  }
}

test("a Kafka client's failed job waits in the timer topic, and its count, limit and dead letter include all copies", async () => {
  const { world, run, until, client, send, describe } = await start({ attempts: 2, backoffMs: 61_000, maxBackoffMs: 61_000 })
  await send('a')
  const peer = world.peer(world.leaderOf('jobs', 0))
  const [member, limit] = [{ groupId: 'jobs', memberId: 'java' }, { timeoutMs: 30_000 }]
  const metadata = await run(peer.request(apis.metadata, 12, { topics: [{ name: 'jobs' }], allowAutoTopicCreation: false }, limit))
  const topicId = metadata.topics[0]?.topicId ?? assert.fail('no topic')
  await run(peer.request(apis.shareGroupHeartbeat, 1, { ...member, memberEpoch: 0, subscribedTopicNames: ['jobs'] }, limit))
  await world.clock.advance(1_000)
  const startedAt = world.clock.mono()
  const deliveries: unknown[] = []
  let held: readonly { firstOffset: number; lastOffset: number; deliveryCount: number }[] = []
  for (let shareSessionEpoch = 0; world.clock.mono() < startedAt + 65_000; shareSessionEpoch += 1) {
    const acknowledgementBatches = held.map((it) => ({ ...it, acknowledgeTypes: [AcknowledgeType.RELEASE] }))
    const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    const body = {
      ...member,
      shareSessionEpoch,
      topics,
      maxWaitMs: 5_000,
      minBytes: 1,
      maxRecords: 9,
      batchSize: 9,
      forgottenTopicsData: [],
    }
    held = (await run(peer.request(apis.shareFetch, 2, body, limit))).responses[0]?.partitions[0]?.acquiredRecords ?? []
    deliveries.push(...held.map((it) => [it.firstOffset, it.deliveryCount, world.clock.mono() - startedAt >= 61_000]))
  }
  assert.deepEqual(deliveries, [
    [0, 1, false],
    [1, 2, true],
  ])
  const letters: unknown[] = []
  const names = ['__dlq.errors.delivery.count', '__dlq.errors.message', '__job.attempts']
  client.consume({ topics: ['dlq.jobs'], from: 'start' }, ({ headers }) => void letters.push(names.map((it) => headers[it]?.toString())))
  await until(() => letters.length > 0)
  assert.deepEqual(letters, [['2', 'Offset delivery count exceeded the threshold.', undefined]])
  const { totals } = await describe()
  assert.deepEqual([totals?.added, totals?.finished], [1, 1])
})

test("RetryJob does not wait for the queue's delay again", async () => {
  const { until, send, retryOnce, runs } = await start({ config: new Map([[deliveryDelayKey, '6000']]), jobDelays: true })
  await send('a')
  retryOnce(1_000)
  await until(() => runs.length === 2)
  const gapMs = (runs[1]?.at ?? NaN) - (runs[0]?.at ?? NaN)
  assert.ok(gapMs >= 1_000 && gapMs < 2_000, `${gapMs} ms`)
})

test('a copy whose responses are lost is stored once', async (t) => {
  const { world, send, retryOnce, names, confirmations } = await start({ jobDelays: true })
  const { produce } = Object.getOwnPropertyDescriptors(DeadLetterProducer.prototype)
  t.mock.method(
    DeadLetterProducer.prototype,
    'produce',
    async function (this: DeadLetterProducer, ...args: Parameters<DeadLetterProducer['produce']>) {
      return (await produce.value?.apply(this, args)) ?? lostResponse
    },
    { times: 3 },
  )
  await send('a')
  retryOnce(1_000)
  await world.clock.advance(8_000)
  assert.deepEqual(
    [names(), confirmations()],
    [
      ['a 0', 'a 1'],
      [true, true],
    ],
  )
})

test('a copy is not taken for the duplicate of an abandoned batch', async (t) => {
  const { world, send, retryOnce, names } = await start({ jobDelays: true })
  const { produce } = Object.getOwnPropertyDescriptors(DeadLetterProducer.prototype)
  t.mock.method(
    DeadLetterProducer.prototype,
    'produce',
    async function (this: DeadLetterProducer, ...args: Parameters<DeadLetterProducer['produce']>) {
      return (await produce.value?.apply(this, args)) ?? { kind: 'MESSAGE_TOO_LARGE', text: 'The limit has changed' }
    },
    { times: 1 },
  )
  retryOnce(0)
  for (const key of ['a', 'b']) {
    await send(key)
    await world.clock.advance(4_000)
  }
  assert.ok(names().includes('b 1'), names().join())
})

test('while the timers are paused, RetryJob is unconfirmed and waits in memory, and the copy follows later', async () => {
  const { until, configure, send, retryOnce, runs, names, confirmations } = await start({ jobDelays: true })
  await configure('group', 'jobs:timers', { [pausedKey]: 'true' })
  await send('a')
  retryOnce(12_000)
  await until(() => confirmations().length > 0)
  assert.deepEqual(confirmations(), [false])
  await configure('group', 'jobs:timers', { [pausedKey]: 'false' })
  await until(() => runs.length === 2)
  const gapMs = (runs[1]?.at ?? NaN) - (runs[0]?.at ?? NaN)
  assert.deepEqual([names(), gapMs >= 12_000 && gapMs < 13_000], [['a 0', 'a 1'], true])
})

test('a purge ends jobs that loop with RetryJob', async () => {
  const { world, admin, run, until, send, work, runs, describe } = await start()
  await send(...Array.from({ length: 40 }, (_, at) => String(at)))
  work((job) => Promise.reject(new RetryJob({ after: Number(job.key) * 5 })))
  await until(() => runs.length > 100)
  await run(purgeQueue(admin, 'jobs'))
  await world.clock.advance(1_000)
  const count = runs.length
  await world.clock.advance(12_000)
  const { waiting, delayed, running } = await describe()
  assert.deepEqual([runs.length - count, waiting, delayed, running], [0, 0, 0, 0])
})

test('a job that fits only when it is compressed gets its copy', async () => {
  const { world, until, retryOnce, confirmations } = await start({ jobDelays: true })
  const batch = buildBatch({ codec: 'gzip', timestamp: Math.floor(world.clock.wall()) }, [{ value: Buffer.alloc(2_000_000) }])
  await produceRaw(world, world.leaderOf('jobs', 0), { topic: 'jobs', partition: 0 }, batch)
  retryOnce(60_000)
  await until(() => confirmations().length > 0)
  assert.deepEqual(confirmations(), [true])
})

test('jobs at the size limit get their copies, on this broker and on others', async () => {
  const { run, until, configure, client, work, confirmations } = await start({ jobDelays: true }, 3)
  await configure('topic', 'jobs', { 'max.message.bytes': '2000' })
  const prng = new Prng(1)
  const value = Buffer.from(Array.from({ length: 1_920 }, () => prng.below(256)))
  for (let key = 0; key < 6; key += 1) await run(client.send('jobs', { key: String(key), value }))
  work((job) => Promise.reject(new RetryJob({ after: 60_000 * 2 ** Number(job.key) })))
  await until(() => confirmations().length === 6)
  assert.deepEqual(confirmations(), Array(6).fill(true))
})

test('the back-offs of a compacted queue stay in memory', async () => {
  const { world, admin, run, configure, send, work } = await start({ backoffMs: 300_000, jobDelays: true })
  await configure('topic', 'jobs', { 'cleanup.policy': 'compact' })
  await send('a')
  work(() => Promise.reject(new Error('down')))
  await world.clock.advance(4_000)
  assert.equal((await run(describeSharePartitions(admin, 'jobs', 'jobs')))[0]?.delayed, 1)
})

test('a controlled shutdown during copies neither repeats a job nor starts one early', async (t) => {
  const { world, until, send, work, names } = await start({ jobDelays: true, replicationFactor: 3 }, 3)
  const { produce } = Object.getOwnPropertyDescriptors(DeadLetterProducer.prototype)
  const copies = t.mock.method(
    DeadLetterProducer.prototype,
    'produce',
    async function (this: DeadLetterProducer, ...args: Parameters<DeadLetterProducer['produce']>) {
      return produce.value?.apply(this, args).then((it) => sleep(world.clock, 300).then(() => it))
    },
  )
  await send('a', 'b')
  work(async (job) => {
    if (String(job.key) === 'b') await sleep(world.clock, 150)
    if (job.retries === 0) throw new RetryJob({ after: 1_000 })
  })
  await until(() => copies.mock.callCount() > 0)
  await world.stop(world.leaderOf('jobs', 0))
  await world.clock.advance(5_000)
  assert.deepEqual(names().sort(), ['a 0', 'a 1', 'b 0', 'b 1'])
})

test('a copy that is being resent does not outlive a purge', async (t) => {
  const { world, admin, run, until, send, retryOnce, names } = await start({ jobDelays: true })
  const { mock } = t.mock.method(DeadLetterProducer.prototype, 'produce', () => Promise.resolve(lostResponse))
  await send('a')
  retryOnce(0)
  await until(() => mock.callCount() > 0)
  await run(purgeQueue(admin, 'jobs'))
  mock.restore()
  await world.clock.advance(4_000)
  assert.deepEqual(names(), ['a 0'])
})

test('outcomes and errors appear with the first failure, and survive a leader change', async () => {
  const { world, run, until, send, work, confirmations, describe } = await start(
    { backoffMs: 120_000, jobDelays: true, replicationFactor: 3 },
    3,
  )
  await send('good', 'later', 'bad', 'bad', 'bad')
  const worker = work(({ key }) => {
    if (String(key) === 'later') throw new RetryJob({ after: '1h' })
    if (String(key) === 'bad') throw new Error('x'.repeat(2_000))
  })
  await until(() => confirmations().length === 5)
  await world.clock.advance(500)
  const check = async () => {
    const queue = await describe()
    assert.deepEqual([queue.completed, queue.failed, queue.retrying, queue.delayed, queue.totals?.finished], [1, 3, 3, 4, 1])
    assert.deepEqual(
      queue.recentErrors?.map((it) => [it.message, it.count]),
      [[`${'x'.repeat(253)}…`, 3]],
    )
    return queue
  }
  const { failureRate, recentErrors } = await check()
  assert.equal(failureRate, 0.75)
  assert.match(recentErrors?.[0]?.stack ?? '', /job-copies\.test/)

  await run(worker.close())
  await world.stop(world.leaderOf('jobs', 0))
  await world.clock.advance(1_000)
  assert.equal((await check()).failureRate, null)
  await send('good')
  work(() => {})
  await until(() => confirmations().length === 6)
  assert.equal((await describe()).completed, 2)
})

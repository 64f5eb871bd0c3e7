// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { countTopicLoss } from '../../../admin/loss/topic-loss.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { PageBudget, scannedRecordsMax } from '../../../admin/queues/job-page.ts'
import { listJobs } from '../../../admin/queues/list-jobs.ts'
import { purgeQueue } from '../../../admin/queues/purge-queue.ts'
import { deliveryDelayKey, type NewQueue } from '../../../admin/queues/queue.ts'
import { describeTopic } from '../../../admin/topics.ts'
import { startCluster } from '../../../client/fixture.test.ts'
import { RejectJob } from '../../../client/worker/reject-job.ts'
import { RetryJob } from '../../../client/worker/retry-job.ts'
import { jobRangesField, type JobState } from '../../../protocol/queues/job-ranges.ts'
import { TimerProgress } from '../../share/unfinished/timer-progress.ts'
import { TimerIndex } from '../../share/unfinished/timer-index.ts'

const name = 'jobs'
type Options = Omit<Parameters<typeof listJobs>[2], 'state'>
const numbers = (length: number) => Array.from({ length }, (_, at) => String(at))

async function start(queue: Partial<NewQueue> = {}, brokers = 1) {
  const cluster = await startCluster({ brokers })
  const { admin, run } = cluster
  await run(createQueue(admin, { name, ...queue }))
  const { client } = await cluster.open()
  const list = (state: JobState, options: Options = {}) => run(listJobs(admin, name, { state, ...options }))
  const values = async (state: JobState, options: Options = {}): Promise<unknown[]> => {
    const { jobs, cursor, warnings } = await list(state, options)
    assert.deepEqual(warnings, [])
    return [...jobs.map((it) => it.value), ...(cursor === null ? [] : await values(state, { ...options, cursor }))]
  }
  const send = (all: string[], fields = {}, topic = name) =>
    run(
      client.send(
        topic,
        all.map((value) => ({ value, ...fields })),
      ),
    )
  return { ...cluster, client, list, values, send }
}

for (const [topic, backoffMs] of [
  [name, 30_000],
  ['jobs.timers', 600_000],
] as const)
  test(`each job is listed in one state, with a back-off in ${topic}`, async () => {
    const { world, admin, run, client, configure, list, values, send } = await start({ backoffMs, jobDelays: true })
    const sentAt = world.clock.wall()
    await send(['runs', 'done', 'fails', 'dies', 'asks'], { headers: { trace: '1' } })
    await send(['later'], { delay: '1d' })
    client.work(name, { concurrency: 9 }, async ({ value }) => {
      if (String(value) === 'runs') await new Promise(() => {})
      if (String(value) === 'fails') throw new Error('HTTP 503')
      if (String(value) === 'dies') throw new RejectJob('invalid')
      if (String(value) === 'asks') throw new RetryJob({ after: '1h' })
    })
    await world.clock.advance(8_000)
    await configure('group', name, { 'odradek.share.paused': 'true' })
    await send(['waits'])
    const rows = async (state: JobState) =>
      (await list(state)).jobs.map((it) => [it.value, it.topic, it.attempts, it.error, it.worker !== null])
    assert.deepEqual(await rows('waiting'), [['waits', name, 0, null, false]])
    assert.deepEqual(await rows('running'), [['runs', name, 1, null, true]])
    assert.deepEqual(await rows('retrying'), [['fails', topic, 1, 'HTTP 503', false]])
    assert.deepEqual(await rows('dead'), [['dies', 'dlq.jobs', 1, 'invalid', false]])
    assert.deepEqual(await values('delayed', { limit: 1 }), ['asks', 'later'])
    assert.deepEqual(
      (await list('delayed')).jobs.map((it) => Math.round((Number(it.dueAt) - sentAt) / 60_000)),
      [60, 1_440],
    )
    const [failed] = (await list('retrying', { search: { match: '503' } })).jobs
    assert.deepEqual([failed?.headers, Math.round((Number(failed?.dueAt) - sentAt) / backoffMs)], [[{ key: 'trace', value: '1' }], 1])
    assert.deepEqual(await values('retrying', { search: { match: '404' } }), [])
    const { message } = await run(countTopicLoss(admin, [await run(describeTopic(admin, 'jobs.timers'))]))
    assert.match(message, new RegExp(`Queue jobs loses up to ${topic === name ? 2 : 3} delayed or retrying jobs`))
    await run(purgeQueue(admin, name))
    for (const state of ['waiting', 'delayed', 'retrying'] as const) assert.deepEqual(await values(state), [])
  })

test("a job is listed once while it moves, and is delayed during the queue's delay", async () => {
  const { world, values, send } = await start({ config: new Map([[deliveryDelayKey, '5000']]), partitions: 2 })
  await send(['own delay'], { delay: '14s', partition: 1 })
  for (const partition of [0, 1]) await send([`${partition}a`, `${partition}b`], { partition })
  assert.deepEqual([await values('waiting'), await values('delayed', { limit: 3 })], [[], ['0a', '0b', '1a', '1b', 'own delay']])
  await world.clock.advance(10_000)
  assert.deepEqual([await values('waiting', { limit: 1 }), await values('delayed')], [['0a', '0b', '1a', '1b'], ['own delay']])
  await world.clock.advance(15_000)
  assert.deepEqual([(await values('waiting')).length, await values('delayed')], [5, []])
})

test('a page spans more ranges than one response has, and released jobs keep their attempts', async () => {
  const { world, run, client, list, values, send } = await start({ backoffMs: 20_000 })
  await send(numbers(300))
  const worker = client.work(name, { concurrency: 100 }, ({ value }) => assert.ok(Number(value) % 2 === 0))
  await world.clock.advance(8_000)
  await run(worker.close())
  const odd = numbers(300).filter((_, at) => at % 2 === 1)
  assert.deepEqual(await values('retrying', { limit: 140 }), odd)
  await world.clock.advance(30_000)
  assert.deepEqual(
    (await list('waiting', { limit: 200 })).jobs.map((it) => [it.value, it.attempts]),
    odd.map((it) => [it, 1]),
  )
})

test('the index skips delayed jobs and counts from any offset, and a list is complete without it', async (t) => {
  const { world, client, values, send } = await start({ backoffMs: 3_000_000, maxBackoffMs: 3_000_000 })
  await send(numbers(3_000), { delay: 3_000_000 })
  await send(['a', 'b', 'c'])
  client.work(name, () => Promise.reject(new Error('down')))
  await world.clock.advance(8_000)
  const unbuilt = t.mock.method(TimerIndex.prototype, 'extend', () => Promise.resolve(false))
  assert.deepEqual(await values('retrying'), ['a', 'b', 'c'])
  unbuilt.mock.restore()
  const [scans, lookups] = [t.mock.method(PageBudget.prototype, 'onScanned'), t.mock.method(TimerProgress.prototype, 'indexAt')]
  assert.deepEqual(await values('retrying'), ['a', 'b', 'c'])
  assert.equal(scans.mock.calls.flatMap((it) => it.arguments[0]).length, 3)
  const { index } = (await lookups.mock.calls.find((it) => it.arguments[0].hosted.log.logEndOffset > 0)?.result) ?? assert.fail('no index')
  assert.deepEqual(
    [0, 3_001, 3_003].map((it) => index.retryingFrom(it).count),
    [3, 2, 0],
  )
  assert.deepEqual(
    index.retryingFrom(3_001).errors.map((it) => [it.message, it.count, it.offset]),
    [['down', 2, 3_002]],
  )
})

test('a long search returns a cursor, and continues from it', async () => {
  const { list, values, send } = await start()
  const search = { match: 'rare' }
  for (const [state, topic] of [
    ['waiting', name],
    ['dead', 'dlq.jobs'],
  ] as const) {
    await send(numbers(scannedRecordsMax + 1_000), {}, topic)
    await send(['rare'], { headers: { '__dlq.errors.topic': name, '__dlq.errors.group': name } }, topic)
    const { jobs, cursor } = await list(state, { search })
    assert.deepEqual([jobs, await values(state, { search, cursor: cursor ?? '' })], [[], ['rare']])
  }
})

test('an offline partition, a leader without the list and a wrong cursor do not look like an empty queue', async (t) => {
  const { world, list, send } = await start({ partitions: 3, replicationFactor: 1 }, 3)
  for (const partition of [0, 1, 2]) await send([String(partition)], { partition })
  await assert.rejects(list('waiting', { cursor: 't' }), { code: 'INVALID_REQUEST' })
  world.kill(world.leaderOf(name, 1))
  await world.clock.advance(15_000)
  const { jobs, warnings } = await list('waiting')
  assert.deepEqual([jobs.map((it) => it.value), warnings], [['0', '2'], ['The list may lack jobs of jobs-1 (LEADER_NOT_AVAILABLE).']])
  t.mock.method(jobRangesField, 'write', () => ({}))
  await assert.rejects(list('waiting'), /does not list jobs/)
})

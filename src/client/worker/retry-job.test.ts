// @tier integration
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createQueue } from '../../admin/queues/create-queue.ts'
import type { NewQueue } from '../../admin/queues/queue.ts'
import { sleep } from '../../base/time-slices.ts'
import { startCluster } from '../fixture.test.ts'
import type { Job, WorkerOptions } from '../types.ts'
import { RetryJob } from './retry-job.ts'

const headers = { traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01' }

async function start(queue: Partial<NewQueue>, jobs = 1) {
  const cluster = await startCluster()
  const { world, admin, run } = cluster
  await run(createQueue(admin, { name: 'jobs', attempts: 2, backoffMs: 10, ...queue }))
  const [outcomes, starts]: [string[], number[]] = [[], []]
  const { client, host, codes } = await cluster.open({
    emit: (it) => it.type === 'job-settled' && it.confirmed && outcomes.push(`${it.attempt} ${it.outcome}`),
  })
  await world.run(
    client.send(
      'jobs',
      Array.from({ length: jobs }, () => ({ key: 'key', value: 'job', headers })),
    ),
  )
  /** Runs a worker until `count` outcomes are confirmed, and for 2 s more. */
  const work = async (count: number, options: WorkerOptions, handle: (job: Job) => unknown): Promise<void> => {
    const worker = client.work('jobs', options, (job) => {
      starts.push(host.mono())
      return handle(job)
    })
    await world.until(() => outcomes.length >= count, 90_000)
    await world.run(sleep(host, 2_000))
    await world.run(worker.close())
  }
  const assertGap = (from: number, to: number, minMs: number, maxMs: number): void => {
    const gapMs = (starts[to] ?? NaN) - (starts[from] ?? NaN)
    assert.ok(gapMs >= minMs && gapMs <= maxMs, `${gapMs} ms from start ${from} to start ${to}`)
  }
  return { ...cluster, clock: host, work, outcomes, errors: codes, assertGap }
}

test('RetryJob uses no attempt, and the job returns on time with its original bytes and trace context', async () => {
  const { work, outcomes, errors, assertGap } = await start({})
  const seen: unknown[] = []
  await work(4, {}, (job) => {
    seen.push([String(job.key), String(job.value), Object.keys(job.headers), String(job.headers['traceparent'])])
    job.value?.fill(0)
    if (seen.length < 4) throw new RetryJob({ after: '2s' })
  })
  assert.deepEqual([outcomes, errors], [['1 delayed', '1 delayed', '1 delayed', '1 completed'], []])
  for (const it of seen) assert.deepEqual(it, ['key', 'job', ['traceparent'], headers.traceparent])
  for (const at of [0, 1, 2]) assertGap(at, at + 1, 2_000, 3_000)
})

test('attempts and back-offs count across the copies of a job', async () => {
  const { work, outcomes, errors, assertGap } = await start({ attempts: 3, backoffMs: 1_000 })
  await work(4, {}, () => Promise.reject(outcomes.length === 1 ? new RetryJob({ after: 0 }) : new Error('down')))
  assert.deepEqual(outcomes, ['1 retried', '2 delayed', '2 delayed', '3 rejected'])
  assert.deepEqual(errors, ['HANDLER_FAILED', 'HANDLER_FAILED', 'HANDLER_FAILED', 'JOB_DEAD'])
  assertGap(2, 3, 2_000, 3_400)
})

test('a back-off of over a minute waits in the timer topic', async () => {
  const { work, outcomes, assertGap } = await start({ backoffMs: 61_000 })
  await work(2, {}, ({ attempt }) => assert.equal(attempt, 2))
  assert.deepEqual(outcomes, ['1 delayed', '2 completed'])
  assertGap(0, 1, 61_000, 75_000)
})

test('a queue with its own delay leaves a long back-off to the broker', async () => {
  const { work, outcomes } = await start({ backoffMs: 61_000, delayMs: 100 })
  await work(1, {}, () => Promise.reject(new Error('down')))
  assert.deepEqual(outcomes, ['1 retried'])
})

for (const [code, jobDelays] of [
  ['DELAY_UNSUPPORTED', false],
  ['DELAY_FAILED', true],
] as const) {
  test(`RetryJob is a failed attempt after ${code}`, async () => {
    const { configure, work, outcomes, errors } = await start({ jobDelays })
    if (jobDelays) await configure('topic', 'jobs.timers', { 'max.message.bytes': '80' })
    await work(2, {}, ({ attempt }) => attempt === 2 || Promise.reject(new RetryJob({ after: '1h' })))
    assert.deepEqual(outcomes, ['1 retried', '2 completed'])
    assert.deepEqual(errors, [code, 'HANDLER_FAILED'])
  })
}

test('a worker with moveTimers: false leaves delayed jobs to another worker', async () => {
  const { work, outcomes } = await start({})
  await work(1, { moveTimers: false }, () => Promise.reject(new RetryJob({ after: 0 })))
  assert.deepEqual(outcomes, ['1 delayed'])
  await work(2, {}, () => {})
  assert.deepEqual(outcomes, ['1 delayed', '1 completed'])
})

test('RetryJob takes a time in the past, but no invalid duration', () => {
  assert.equal(new RetryJob({ after: -5 }).afterMs, 0)
  for (const after of [NaN, '367d', '120' as never] as const) assert.throws(() => new RetryJob({ after }), { code: 'INVALID_ARGUMENT' })
  assert.throws(() => new RetryJob({ after: '120' as never }), /Retry-After header has seconds/)
})

for (const jobMs of [0, 2_500]) {
  test(`jobs of ${jobMs} ms start at the rate limit, and none uses an attempt or goes back`, async () => {
    const { clock, work, outcomes, assertGap } = await start({ jobDelays: false }, 20)
    await work(20, { concurrency: 20, rateLimit: { max: 5, per: 1_000 } }, () => sleep(clock, jobMs))
    assert.deepEqual(outcomes, Array(20).fill('1 completed'))
    for (let at = 0; at < 15; at += 1) assertGap(at, at + 5, 1_000, 1_100)
  })
}

test('timeout fails the attempt, and overrides handlerTimeout', async () => {
  const { work, outcomes, assertGap } = await start({ jobDelays: false })
  let reason: unknown
  await work(
    2,
    { timeout: 500, handlerTimeout: 50 },
    ({ attempt, signal }) =>
      attempt === 2 || new Promise((resolve) => signal.addEventListener('abort', () => resolve((reason = signal.reason)))),
  )
  assert.deepEqual(outcomes, ['1 retried', '2 completed'])
  assertGap(0, 1, 500, 700)
  assert.match(String(reason), /exceeded the timeout of 500 ms/)
})

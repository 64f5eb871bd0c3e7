// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createQueue } from '../../admin/queues/create-queue.ts'
import { deliveryDelayKey, type NewQueue } from '../../admin/queues/queue.ts'
import { sleep } from '../../base/time-slices.ts'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { jobHeader } from '../../protocol/queues/job-headers.ts'
import { leaderWaitsField } from '../../protocol/queues/queue-fields.ts'
import { createQueueWithoutTimers, startCluster } from '../fixture.test.ts'
import { Producer } from '../records/producer.ts'
import type { Job, WorkerOptions } from '../types.ts'
import { RetryJob } from './retry-job.ts'

const headers = { traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01' }

async function start(queue: Partial<NewQueue>, jobs = 1, create: typeof createQueueWithoutTimers | typeof createQueue = createQueue) {
  const cluster = await startCluster()
  const { world, admin, run } = cluster
  await run<unknown>(create(admin, { name: 'jobs', attempts: 2, backoffMs: 10, ...queue }))
  const [outcomes, starts]: [string[], number[]] = [[], []]
  const { client, host, codes } = await cluster.open({
    place: 'app',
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
  return { ...cluster, client, clock: host, work, outcomes, errors: codes, assertGap }
}

test('RetryJob uses no attempt, and the job returns on time with its bytes, trace context and age', async () => {
  const { clock, work, outcomes, errors, assertGap } = await start({})
  const seen: unknown[] = []
  let sentAt: number | undefined
  let dueAt: number | undefined
  await work(4, {}, (job) => {
    const isDue = job.dueAt >= (dueAt ?? job.timestamp) && job.dueAt <= clock.wall()
    seen.push([String(job.key), String(job.value), Object.keys(job.headers), String(job.headers['traceparent']), job.timestamp, isDue])
    sentAt ??= job.timestamp
    dueAt = clock.wall() + 2_000
    job.value?.fill(0)
    if (job.retries < 3) throw new RetryJob({ after: '2s' })
  })
  assert.deepEqual([outcomes, errors], [['1 delayed', '1 delayed', '1 delayed', '1 completed'], []])
  for (const it of seen) assert.deepEqual(it, ['key', 'job', ['traceparent'], headers.traceparent, sentAt, true])
  for (const at of [0, 1, 2]) assertGap(at, at + 1, 2_000, 3_000)
})

test('attempts and back-offs count across the copies of a job', async () => {
  const { work, outcomes, errors, assertGap } = await start({ attempts: 3, backoffMs: 1_000 })
  await work(4, {}, () => Promise.reject(outcomes.length === 1 ? new RetryJob({ after: 0 }) : new Error('down')))
  assert.deepEqual(outcomes, ['1 retried', '2 delayed', '2 retried', '3 retried'])
  assert.deepEqual(errors, ['HANDLER_FAILED', 'HANDLER_FAILED', 'HANDLER_FAILED', 'JOB_DEAD'])
  assertGap(2, 3, 2_000, 3_400)
})

test('a back-off of over a minute waits in the timer topic, also after a timeout', async () => {
  const { clock, work, outcomes, assertGap } = await start({ backoffMs: 61_000 })
  const runs: Job[] = []
  await work(2, { timeout: 100 }, (job) => runs.push(job) > 1 || sleep(clock, 200))
  assert.deepEqual(outcomes, ['1 retried', '2 completed'])
  assert.deepEqual([runs[1]?.offset, runs[1]?.timestamp, runs[1]?.retries], [1, runs[0]?.timestamp, 0])
  assertGap(0, 1, 61_000, 75_000)
})

test('RetryJob is a failed attempt without a timer topic', async () => {
  const { work, outcomes, errors } = await start({}, 1, createQueueWithoutTimers)
  await work(2, {}, ({ attempt }) => attempt === 2 || Promise.reject(new RetryJob({ after: '1h' })))
  assert.deepEqual(
    [outcomes, errors],
    [
      ['1 retried', '2 completed'],
      ['DELAY_UNSUPPORTED', 'HANDLER_FAILED'],
    ],
  )
})

test('dueAt is the end of the delays, of a back-off and of RetryJob', async () => {
  const { client, clock, run, work } = await start({ config: new Map([[deliveryDelayKey, '2000']]), backoffMs: 1_000 }, 0)
  await run(client.send('jobs', [{ value: 'plain' }, { value: 'delayed', delay: 3_000 }]))
  const lateness: number[] = []
  await work(6, {}, ({ attempt, retries, dueAt }) => {
    lateness.push(clock.wall() - dueAt)
    if (retries === 0) throw attempt === 1 ? new Error('down') : new RetryJob({ after: 1_000 })
  })
  assert.ok(
    lateness.every((it) => it >= 0 && it < 700),
    lateness.join(),
  )
})

test('a job that has used attempts dies at the limit also if no mover has written it', async () => {
  const { admin, run, work, outcomes } = await start({}, 0)
  const copy = { key: null, value: Buffer.from('job'), headers: [jobHeader('attempts', 1)] }
  await run(new Producer(new ClusterView(admin), {}).send('jobs', copy))
  await work(1, {}, () => Promise.reject(new Error('down')))
  assert.deepEqual(outcomes, ['2 rejected'])
})

test('a RetryJob that reaches a leader without job delays after its handler has ended is a failed attempt', async (t) => {
  const { world, work, outcomes, errors } = await start({}, 1, createQueueWithoutTimers)
  const formerLeader = t.mock.method(leaderWaitsField, 'read', () => ({ takesNotBefore: true, needsMover: false }))
  await work(2, {}, ({ attempt }) => {
    if (attempt === 2) return
    formerLeader.mock.restore()
    world.network.reset('app', world.placeOf(1), () => true)
    throw new RetryJob({ after: '3s' })
  })
  assert.deepEqual(outcomes, ['1 retried', '2 completed'])
  assert.deepEqual(errors, ['DELAY_UNSUPPORTED', 'HANDLER_FAILED'])
})

test('a copy that the leader cannot store uses no attempt, and leaves other outcomes confirmed', async () => {
  const { client, run, configure, work, outcomes, errors, assertGap } = await start({ jobDelays: true }, 0)
  // A compacted topic refuses a record without a key.
  await configure('topic', 'jobs.timers', { 'cleanup.policy': 'compact' })
  await run(client.send('jobs', [{ value: 'retried' }, { value: 'other' }]))
  let runs = 0
  await work(2, { concurrency: 2 }, () => runs++ > 0 || Promise.reject(new RetryJob({ after: '8s' })))
  assert.deepEqual([outcomes, errors], [['1 completed', '1 completed'], ['OUTCOME_UNCONFIRMED']])
  // The job stays with the leader until its next try of the copy.
  assertGap(0, 2, 8_000, 13_000)
})

test('RetryJob takes a time in the past, but no invalid duration', () => {
  assert.equal(new RetryJob({ after: -5 }).afterMs, 0)
  for (const after of [NaN, '367d', '120' as never] as const) assert.throws(() => new RetryJob({ after }), { code: 'INVALID_ARGUMENT' })
  assert.throws(() => new RetryJob({ after: '120' as never }), /Retry-After header has seconds/)
})

for (const jobMs of [0, 2_500]) {
  test(`jobs of ${jobMs} ms start at the rate limit, and none uses an attempt or goes back`, async () => {
    const { clock, work, outcomes, assertGap } = await start({}, 20)
    await work(20, { concurrency: 20, rateLimit: { max: 5, per: 1_000 } }, () => sleep(clock, jobMs))
    assert.deepEqual(outcomes, Array(20).fill('1 completed'))
    for (let at = 0; at < 15; at += 1) assertGap(at, at + 5, 1_000, 1_100)
  })
}

test('timeout fails the attempt', async () => {
  const { work, outcomes, assertGap } = await start({})
  let reason: unknown
  await work(
    2,
    { timeout: 500 },
    ({ attempt, signal }) =>
      attempt === 2 || new Promise((resolve) => signal.addEventListener('abort', () => resolve((reason = signal.reason)))),
  )
  assert.deepEqual(outcomes, ['1 retried', '2 completed'])
  assertGap(0, 1, 500, 700)
  assert.match(String(reason), /exceeded the timeout of 500 ms/)
})

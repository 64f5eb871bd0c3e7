// @tier integration
// @needs only-cpu
// A job that repeats through the timer topic is reported, and keeps its idempotency key.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createQueue } from '../../admin/queues/create-queue.ts'
import { BrokerGroupsContext } from '../../broker/coordinators/groups-context.ts'
import { startCluster } from '../fixture.test.ts'
import type { Job } from '../types.ts'
import { RetryJob } from './retry-job.ts'

async function start() {
  const failures: string[] = []
  const { world, admin, run, open, configure } = await startCluster({
    onLine: (it) => {
      if (it.event === 'queue-mover-failed') failures.push(it.message)
    },
    properties: { 'offsets.retention.check.interval.ms': '1000', 'offsets.retention.minutes': '10080' },
  })
  await run(createQueue(admin, { name: 'jobs', backoffMs: 61_000, jobDelays: true }))
  const { client } = await open({ place: 'app' })
  const work = async (): Promise<Job[]> => {
    const jobs: Job[] = []
    const worker = client.work('jobs', {}, (it) => jobs.push(it))
    await world.clock.advance(6_000)
    await world.run(worker.close())
    return jobs
  }
  return { world, client, configure, failures, work }
}

function keysOf(jobs: readonly Job[]): Set<string> {
  return new Set(jobs.map((it) => it.idempotencyKey))
}

test('after a coordinator on Kafka has expired the offsets, a mover reports the repeats and skips no job', async (t) => {
  const { world, client, configure, failures, work } = await start()
  const moved = { value: 'moved', delay: 3_000 }
  await world.run(client.send('jobs', [moved, moved, { value: 'waiting', delay: '1d' }]))
  const first = await work()
  assert.deepEqual([first.length, failures], [2, []])
  // The pause ends the mover's membership.
  await configure('group', 'jobs:timers', { 'odradek.share.paused': 'true' })
  await world.clock.advance(3_000)
  const expiring = t.mock.method(BrokerGroupsContext.prototype, 'keepsOffsets', () => false)
  world.node(1).clock.skip(8 * 86_400_000)
  await world.clock.advance(3_000)
  expiring.mock.restore()
  await configure('group', 'jobs:timers', { 'odradek.share.paused': 'false' })
  // A broker that has seen the creation of the timer topic knows that no offset can have expired yet.
  await world.stop(1)
  await world.startAll()
  const later = await work()
  const repeats = later.filter((it) => String(it.value) === 'moved')
  assert.deepEqual([repeats.length, later.length - repeats.length], [4, 1])
  assert.match(failures.join(), /JOBS_MAY_REPEAT/)
  assert.equal(keysOf(first).size, 2)
  assert.deepEqual(keysOf(repeats), keysOf(first))
  assert.deepEqual([await work(), failures.length], [[], 1])
})

test("resets during the leader's copies repeat no job, and start none early", async () => {
  const { world, client } = await start()
  const count = 100
  await world.run(
    client.send(
      'jobs',
      Array.from({ length: count }, () => ({ value: 'job' })),
    ),
  )
  const runs: Job[] = []
  client.work('jobs', { concurrency: 3 }, (job) => {
    runs.push(job)
    if (job.retries === 0) throw new RetryJob({ after: '10s' })
  })
  for (let reset = 0; reset < 10; reset++) {
    await world.until(() => runs.length > reset * 10, 3_000)
    await world.clock.advance(reset % 5)
    world.network.reset('app', world.placeOf(1), () => true)
  }
  await world.clock.advance(3_000)
  assert.equal(runs.length, count)
  await world.clock.advance(12_000)
  assert.deepEqual([runs.length, keysOf(runs.slice(count)).size], [2 * count, count])
})

test('equal jobs have different keys, and so have different jobs with a forwarded header', async () => {
  const { world, client, work } = await start()
  const headers = { '__job.origin': '0-0-1' }
  await world.run(client.send('jobs', [{ value: 'a' }, { value: 'a' }, { value: 'a', headers }, { value: 'b', headers }]))
  assert.equal(keysOf(await work()).size, 4)
})

test('a delayed send is a new job, even with the headers and the value of an earlier one', async () => {
  const { world, client, work } = await start()
  const job = { value: 'tick', headers: { '__job.origin': 't0-0-1' }, delay: 100 }
  await world.run(client.send('jobs', [job, job]))
  assert.equal(keysOf(await work()).size, 2)
})

test('a job keeps its key when the handler spreads or clones it', async () => {
  const { world, client, work } = await start()
  await world.run(client.send('jobs', { value: 'a' }))
  const jobs = await work()
  assert.equal(jobs.length, 1)
  assert.deepEqual(keysOf(jobs.flatMap((it) => [{ ...it }, structuredClone(it)])), keysOf(jobs))
})

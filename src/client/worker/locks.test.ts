// The rules that keep a job from running twice, or without its lock.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createQueue } from '../../admin/queues/create-queue.ts'
import { sleep } from '../../base/time-slices.ts'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { shareAcknowledgeRequest, shareAcknowledgeResponse } from '../../protocol/messages/share-acknowledge.ts'
import type { ShareFetchResponse } from '../../protocol/messages/share-fetch.ts'
import { jobHeader } from '../../protocol/queues/job-headers.ts'
import type { Message } from '../../protocol/schema.ts'
import { startCluster } from '../fixture.test.ts'
import { Producer } from '../records/producer.ts'
import type { Job } from '../types.ts'
import { RetryJob } from './retry-job.ts'

const lockMs = 2_000
const never = new Promise<void>(() => {})

/** A queue with one job. */
async function start() {
  const { world, admin, run, until, configure, open } = await startCluster({
    properties: { 'group.share.min.record.lock.duration.ms': String(lockMs) },
    limitMs: 10_000,
  })
  await run(createQueue(admin, { name: 'jobs', backoffMs: 61_000, jobDelays: true }))
  await configure('group', 'jobs', { 'share.record.lock.duration.ms': String(lockMs) })
  const app = await open({ place: 'app' })
  await run(app.client.send('jobs', { value: 'job' }))
  const outcomes = () => app.events.flatMap((it) => (it.type === 'job-settled' ? it.outcome : []))
  const disconnect = () => world.network.addRule({ from: 'app', action: 'reject' })
  return { ...app, open, world, until, configure, outcomes, disconnect }
}

test('a job without a session is aborted when its lock expires', async () => {
  const { client, until, disconnect } = await start()
  let signal: AbortSignal | undefined
  client.work('jobs', (job) => ((signal = job.signal), never))
  await until(() => signal !== undefined)
  disconnect()
  assert.ok((await until(() => signal?.aborted === true, lockMs)) > lockMs / 2)
})

test('a renewed lock counts from the request, however late the response is', async () => {
  const { world, client, host, codes, until } = await start()
  let isRunning = false
  client.work('jobs', () => ((isRunning = true), never))
  await until(() => isRunning)
  // The next renewal is sent within 250 ms, and is the last one with a response.
  world.network.change(world.placeOf(1), 'app', { delayMs: 1_000 })
  host.after(500, () => world.freeze(1))
  assert.ok((await until(() => codes.includes('LOCK_LOST'))) < lockMs + 300)
})

test('a handler does not start after its codec has blocked beyond the lock', async () => {
  const { world, client, host, until } = await start()
  const calls: string[] = []
  const decode = async (bytes: Buffer): Promise<Buffer> => {
    calls.push('decode')
    // After this pause, the time slice has ended, so no timer runs between the codec and the handler.
    await sleep(host, 50)
    world.freeze(1)
    host.compute(lockMs)
    return bytes
  }
  const codec = { encode: () => Buffer.alloc(0), decode }
  client.work({ group: 'jobs', topics: [{ name: 'jobs', key: codec, value: codec, tombstones: false }] }, () => calls.push('handle'))
  await until(() => calls.length > 0)
  await world.clock.advance(lockMs + 100)
  assert.deepEqual(calls, ['decode'])
})

test('the copy of a job does not start beside its call that has timed out, but another job with its origin does', async () => {
  const { world, client, until, outcomes } = await start()
  const runs: Job[] = []
  client.work('jobs', { timeout: 100 }, (job) => runs.push(job) > 1 || never)
  await until(() => outcomes().length === 1)
  const headers = [jobHeader('origin', `0-0-${runs[0]?.timestamp}`)]
  const producer = new Producer(new ClusterView(world.admin()), {})
  for (const value of ['job', 'other']) await world.run(producer.send('jobs', { key: null, value: Buffer.from(value), headers }))
  await until(() => outcomes().length === 3)
  assert.deepEqual(
    runs.map((it) => String(it.value)),
    ['job', 'other'],
  )
})

test('a handler that changes its buffers does not change the next attempt', async () => {
  const { client, until, configure } = await start()
  await configure('group', 'jobs', { 'odradek.share.retry.backoff.ms': '0' })
  const values: string[] = []
  client.work('jobs', ({ value, attempt }) => {
    values.push(String(value))
    value?.fill('x')
    assert.equal(attempt, 3)
  })
  await until(() => values.length === 3)
  assert.deepEqual(values, ['job', 'job', 'job'])
})

test('a job does not run again if a fetch that began before its confirmation delivers it', async (t) => {
  const { world, client, host, outcomes } = await start()
  const toLeader = Reflect.get(ClusterView.prototype, 'toLeader') as (...args: unknown[]) => Promise<unknown>
  let delivery: unknown
  let [runs, repeats] = [0, 0]
  t.mock.method(ClusterView.prototype, 'toLeader', async function (this: ClusterView, ...args: unknown[]) {
    const wasOpen = outcomes().length === 0
    const response = await toLeader.apply(this, args)
    if (!args.includes(clientApis.shareFetch)) return response
    if (runs === 0) delivery = response
    if (!wasOpen || outcomes().length === 0) return response
    repeats += 1
    return delivery
  })
  client.work('jobs', { concurrency: 2 }, () => ((runs += 1), sleep(host, 50)))
  await world.clock.advance(2_000)
  assert.deepEqual([repeats, runs, outcomes()], [1, 1, ['completed']])
})

test('a job that a response lists twice runs once, and is not acknowledged as a gap', async (t) => {
  const { world, client, until, outcomes } = await start()
  await world.run(client.send('jobs', { value: 'second batch' }))
  const toLeader = Reflect.get(ClusterView.prototype, 'toLeader') as (...args: unknown[]) => Promise<unknown>
  t.mock.method(ClusterView.prototype, 'toLeader', async function (this: ClusterView, ...args: unknown[]) {
    const response = await toLeader.apply(this, args)
    if (!args.includes(clientApis.shareFetch)) return response
    for (const fetched of (response as ShareFetchResponse).responses.flatMap((it) => it.partitions)) {
      const repeated = fetched.acquiredRecords.map((it) => ({ ...it, lastOffset: it.firstOffset }))
      Object.assign(fetched, { acquiredRecords: [...fetched.acquiredRecords, ...repeated] })
    }
    return response
  })
  const offsets: number[] = []
  client.work('jobs', { concurrency: 4 }, (job) => offsets.push(job.offset))
  await until(() => outcomes().length > 0)
  await world.clock.advance(500)
  assert.deepEqual(offsets, [0, 1])
})

test('a late completion is not confirmed after another worker has put the job off', async (t) => {
  const { client, host, events, open, until, outcomes } = await start()
  const other = await open({ place: 'other' })
  const toLeader = Reflect.get(ClusterView.prototype, 'toLeader') as (...args: unknown[]) => Promise<unknown>
  let hasRun = false
  let isDelayed = false
  t.mock.method(ClusterView.prototype, 'toLeader', async function (this: ClusterView, ...args: unknown[]) {
    if (!isDelayed && args.includes(clientApis.shareAcknowledge)) {
      isDelayed = true
      await sleep(host, 2 * lockMs)
    }
    return toLeader.apply(this, args)
  })
  client.work('jobs', () => (hasRun = true))
  await until(() => hasRun)
  other.client.work('jobs', () => {
    throw new RetryJob({ after: '1h' })
  })
  await until(() => outcomes().length > 0)
  const settled = [...other.events, ...events].flatMap((it) => (it.type === 'job-settled' ? `${it.outcome} ${it.confirmed}` : []))
  assert.deepEqual(settled, ['delayed true', 'completed false'])
})

test('an offset below the start offset does not repeat the jobs that share its request', async (t) => {
  const { world, client, events, until, outcomes } = await start()
  const offsets: number[] = []
  client.work('jobs', { concurrency: 4 }, (job) => offsets.push(job.offset))
  await until(() => outcomes().length === 1)
  const toLeader = Reflect.get(ClusterView.prototype, 'toLeader') as (...args: unknown[]) => Promise<unknown>
  const errorCodes: number[] = []
  t.mock.method(ClusterView.prototype, 'toLeader', async function (this: ClusterView, ...args: unknown[]) {
    if (!args.includes(clientApis.shareAcknowledge)) return toLeader.apply(this, args)
    const { topics } = args[args.indexOf(clientApis.shareAcknowledge) + 1] as Message<typeof shareAcknowledgeRequest>
    const [batch] = topics[0]?.partitions[0]?.acknowledgementBatches ?? []
    if (batch !== undefined && batch.lastOffset > batch.firstOffset) Object.assign(batch, { firstOffset: 0 })
    const response = (await toLeader.apply(this, args)) as Message<typeof shareAcknowledgeResponse>
    errorCodes.push(...response.responses.flatMap((it) => it.partitions).map((it) => it.errorCode))
    return response
  })
  await world.run(Promise.all(['a', 'b', 'c'].map((value) => client.send('jobs', { value }))))
  await world.clock.advance(2 * lockMs)
  const confirmed = events.flatMap((it) => (it.type === 'job-settled' && it.confirmed ? it.offset : []))
  assert.ok(errorCodes.includes(ErrorCode.INVALID_RECORD_STATE))
  assert.deepEqual(offsets, [0, 1, 2, 3])
  assert.deepEqual(confirmed, offsets)
})

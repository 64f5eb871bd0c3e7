// @tier integration, full
// @needs npm-registry
// Tests the script of docs/build/move-from-bullmq.md against BullMQ and Redis. The full tier also checks what the page says about BullMQ.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectAdmin } from 'odradek'
import { connect } from 'odradek/client'
import { startCluster } from 'odradek/testing'
import { DevProcess } from '../../cli/dev-process.mjs'
import { startRedis } from '../../rig/databases.mjs'
import { blocksOf } from '../../rig/doc-samples.mjs'
import { without } from '../../rig/peers.mjs'
import { until } from '../../rig/processes.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { saveSamples } from './follow-guide.mjs'

const dayMs = 24 * 3600_000
let cluster, redis, project, bullmq

function openQueue(t, name) {
  const queue = new bullmq.Queue(name, { connection: { url: redis.env.REDIS_URL } })
  t.after(() => queue.close())
  return queue
}

function startWorker(t, { name }, handler, options = {}) {
  const worker = new bullmq.Worker(name, handler, { connection: { url: redis.env.REDIS_URL }, ...options })
  t.after(() => worker.close())
  return worker
}

const waitForCount = (queue, state, count) =>
  until(`${count} jobs are ${state}`, async () => (await queue.getJobCountByTypes(state)) === count)

async function moveDelayed({ name }) {
  const script = new DevProcess([process.execPath, join(project, 'move-delayed.mjs'), name], { env: redis.env })
  await until('the script has ended', () => script.hasEnded, { timeoutMs: 120_000 })
  return { ...(await script.ended), errors: script.errors }
}

describe('the guide to moving from BullMQ', { skip: without('redis') }, () => {
  before(async () => {
    const queues = { moved: {}, refused: {}, retried: { attempts: 2, backoff: '10ms' } }
    await Promise.all([startCluster({ queues }).then((it) => (cluster = it)), startRedis().then((it) => (redis = it))])
    project = saveSamples(blocksOf('docs/build/move-from-bullmq.md'), cluster.bootstrapServers)
    bullmq = createRequire(join(project, 'main.js'))('bullmq')
  })
  after(() => Promise.all([cluster?.stop(), redis?.stop()]))

  test('moved jobs keep their ids, names, data and due times, also after a back-off', async (t) => {
    const queue = openQueue(t, 'moved')
    await queue.add('retry', { n: 1 }, { jobId: 'backed-off', timestamp: Date.now() - dayMs, attempts: 2, backoff: 2 * dayMs })
    const startedAt = Date.now()
    const worker = startWorker(t, queue, () => Promise.reject(new Error('busy')))
    await waitForCount(queue, 'delayed', 1)
    await worker.close()
    const failedBy = Date.now()
    const distant = await queue.add('remind', [2], { delay: 300 * dayMs })
    await queue.add('remind', 3, { jobId: 'overdue', timestamp: Date.now() - dayMs, delay: 1000 })

    assert.deepEqual(await moveDelayed(queue), { code: 0, signal: null, errors: '' })
    assert.equal(await queue.count(), 0)
    const [overdue] = await cluster.waitForRecords('moved', 1)
    assert.deepEqual(JSON.parse(overdue.value), { id: 'overdue', name: 'remind', data: 3 })

    const admin = await connectAdmin({ bootstrapServers: cluster.bootstrapServers })
    t.after(() => admin.close())
    // A list can miss or repeat a job that moves between timer partitions.
    const jobs = await until('both delayed jobs are listed', async () => {
      const { jobs } = await admin.listJobs('moved', { state: 'delayed' })
      return jobs.length === 2 && new Set(jobs.map((it) => String(it.value))).size === 2 && jobs
    })
    const [first, second] = jobs.map((it) => ({ value: JSON.parse(it.value), dueAt: Number(it.dueAt) })).sort((a, b) => a.dueAt - b.dueAt)
    assert.deepEqual(first.value, { id: 'backed-off', name: 'retry', data: { n: 1 } })
    assert.ok(first.dueAt >= startedAt + 2 * dayMs && first.dueAt <= failedBy + 2 * dayMs, `due at ${first.dueAt}`)
    assert.deepEqual(second, { value: { id: distant.id, name: 'remind', data: [2] }, dueAt: distant.timestamp + 300 * dayMs })
  })

  test('the script refuses a queue with a scheduler, and leaves a job that it cannot send', async (t) => {
    const queue = openQueue(t, 'refused')
    await queue.add('near', {}, { delay: dayMs })
    await queue.add('far', {}, { delay: 400 * dayMs })
    await queue.upsertJobScheduler('yearly', { pattern: '0 0 1 1 *' })
    assert.match((await moveDelayed(queue)).errors, /Error: Remove the job schedulers of refused first/)
    assert.equal(await queue.getDelayedCount(), 3)

    await queue.removeJobScheduler('yearly')
    const { code, errors } = await moveDelayed(queue)
    assert.equal(code, 1)
    assert.match(errors, /366 days/)
    assert.deepEqual(
      (await queue.getDelayed()).map((it) => it.name),
      ['far'],
    )
  })

  if (!runsAllVariants) return

  test('BullMQ runs jobs in order, once for each jobId, without retries, and counts attempts from 0', async (t) => {
    const [queue, runs] = [openQueue(t, 'defaults'), []]
    for (const jobId of ['c', 'a', 'c', 'b']) await queue.add('job', {}, { jobId })
    const worker = startWorker(t, queue, async ({ id, attemptsMade }) => {
      runs.push(`${id}${attemptsMade}`)
      throw new Error('failed')
    })
    await waitForCount(queue, 'failed', 3)
    assert.deepEqual(runs, ['c0', 'a0', 'b0'])
    assert.equal(worker.opts.lockDuration, 30_000)
  })

  test('UnrecoverableError ends the retries in BullMQ, but not in Odradek', async (t) => {
    const [queue, attempts] = [openQueue(t, 'retried'), []]
    async function handler(job) {
      attempts.push(job.attempt ?? 'BullMQ')
      throw new bullmq.UnrecoverableError('failed')
    }
    await queue.add('job', {}, { attempts: 2 })
    startWorker(t, queue, handler)
    await waitForCount(queue, 'failed', 1)

    const client = await connect({ bootstrapServers: cluster.bootstrapServers, onError() {} })
    t.after(() => client.close())
    client.work('retried', handler)
    await client.send('retried', { value: 'job' })
    await cluster.waitForRecords('dlq.retried', 1)
    assert.deepEqual(attempts, ['BullMQ', 1, 2])
  })

  test("BullMQ's workers share a limiter, and drain() deletes the waiting jobs", async (t) => {
    const queue = openQueue(t, 'limited')
    await queue.addBulk(Array.from({ length: 4 }, () => ({ name: 'job', data: {} })))
    const workers = [1, 2].map(() => startWorker(t, queue, async () => {}, { limiter: { max: 1, duration: dayMs } }))
    await Promise.all(workers.map((it) => it.waitUntilReady()))
    await waitForCount(queue, 'completed', 1)
    await sleep(1000)
    assert.deepEqual(await queue.getJobCounts('completed', 'waiting'), { completed: 1, waiting: 3 })
    await queue.drain()
    assert.deepEqual(await queue.getJobCounts('completed', 'waiting'), { completed: 1, waiting: 0 })
  })

  test("BullMQ's close() waits longer than Odradek's 10 s", async (t) => {
    const queue = openQueue(t, 'closed')
    await queue.add('job', {})
    let worker
    await new Promise((onStart) => (worker = startWorker(t, queue, () => sleep(12_000, onStart()))))
    await worker.close()
    assert.equal(await queue.getCompletedCount(), 1)
  })
})

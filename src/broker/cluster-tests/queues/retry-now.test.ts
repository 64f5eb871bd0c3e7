// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { changeConfigs } from '../../../admin/propagation.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { listJobs } from '../../../admin/queues/list-jobs.ts'
import { setQueuePaused } from '../../../admin/queues/pause-queue.ts'
import { previewRetryNow, retryNow } from '../../../admin/queues/retry-now.ts'
import { sleep } from '../../../base/time-slices.ts'
import { startCluster } from '../../../client/fixture.test.ts'
import { RetryJob } from '../../../client/worker/retry-job.ts'
import { retryNowKey } from '../../../protocol/queues/retry-now.ts'
import { moverHostOf } from '../../metadata/mover-placement.ts'

const backoffs = { memory: 55_000, 'the timer topic': 62_000 }

async function start(backoffMs: number, brokers = 1) {
  const cluster = await startCluster({ brokers })
  const { admin, run, world } = cluster
  await run(createQueue(admin, { name: 'jobs', backoffMs, maxBackoffMs: backoffMs, jobDelays: true, replicationFactor: brokers }))
  const { client } = await cluster.open()
  const runs: string[] = []
  client.work('jobs', { concurrency: 10, onError() {} }, ({ value, attempt, retries }) => {
    const name = String(value)
    runs.push(`${name} ${attempt}`)
    if (name === 'postponed' && retries === 0) throw new RetryJob({ after: 60_000 })
    if (name === 'broken' || (name === 'fixed' && attempt === 1)) throw new Error('refused')
  })
  const runsWithin = (ms: number) => world.clock.advance(ms).then(() => runs.splice(0).sort())
  const send = (...values: string[]) =>
    run(
      client.send(
        'jobs',
        values.map((value) => ({ value })),
      ),
    )
  const set = (type: 'group' | 'broker', name: string, value: string) =>
    run(changeConfigs(admin, { type, name: type === 'group' ? 'jobs' : '', changes: [{ name, value, operation: 'set' }] }))
  return { ...cluster, client, runsWithin, send, set }
}

for (const [place, backoffMs] of Object.entries(backoffs)) {
  test(`jobs that retry in ${place} run once, and all other jobs keep their time`, async () => {
    const { admin, run, client, runsWithin, send } = await start(backoffMs)
    await run(client.send('jobs', { value: 'delayed', delay: 60_000 }))
    await send('postponed', 'fixed', 'broken')
    assert.deepEqual(await runsWithin(4_000), ['broken 1', 'fixed 1', 'postponed 1'])
    assert.deepEqual(await run(retryNow(admin, 'jobs')), { retrying: 2, warnings: [] })
    assert.deepEqual(await runsWithin(3_000), ['broken 2', 'fixed 2'])
    assert.deepEqual(await runsWithin(20_000), [])
    await run(retryNow(admin, 'jobs'))
    assert.deepEqual(await runsWithin(27_000), ['broken 3'])
    assert.deepEqual(await runsWithin(8_000), ['delayed 1', 'postponed 1'])
  })

  test(`the request outlasts the broker that holds the jobs in ${place}`, async () => {
    const { admin, run, world, client, runsWithin, send } = await start(backoffMs, 3)
    await run(client.send('jobs', { value: 'delayed', delay: 60_000 }))
    await send('fixed')
    assert.deepEqual(await runsWithin(4_000), ['fixed 1'])
    await run(setQueuePaused(admin, 'jobs', true))
    assert.match((await run(retryNow(admin, 'jobs'))).warnings.join(), /paused/)
    world.kill(place === 'memory' ? world.leaderOf('jobs', 0) : moverHostOf(world.image(), 'jobs'))
    await run(setQueuePaused(admin, 'jobs', false))
    assert.deepEqual(await runsWithin(10_000), ['fixed 2'])
  })

  test(`a time in the future leaves later failures their back-off in ${place}`, async () => {
    const { world, runsWithin, send, set } = await start(backoffMs)
    await set('group', retryNowKey, String(Math.floor(world.clock.wall()) + 3_600_000))
    await runsWithin(3_000)
    await send('broken')
    assert.deepEqual(await runsWithin(10_000), ['broken 1'])
  })
}

test('a long backlog of delayed jobs behind the retrying ones is not rewritten', async () => {
  const { admin, run, client, runsWithin, send } = await start(3_000_000)
  await send('fixed')
  assert.deepEqual(await runsWithin(4_000), ['fixed 1'])
  // A leader counts only 4 MiB of compressed batches exactly.
  for (let count = 0; count < 12; count += 1) await run(client.send('jobs', { value: randomBytes(500_000), delay: 3_000_000 }))
  const first = async () => (await run(listJobs(admin, 'jobs', { state: 'delayed', limit: 1 }))).jobs.map((it) => [it.partition, it.offset])
  const before = await first()
  for (const expected of [['fixed 2'], []]) {
    await run(retryNow(admin, 'jobs'))
    assert.deepEqual([await runsWithin(3_000), await first()], [expected, before])
  }
})

test('a retrying job behind an open transaction runs when that ends, and an aborted copy does not count', async () => {
  const { admin, run, world, client, open, runsWithin, send } = await start(3_000_000)
  await run(client.send('jobs', { value: 'delayed', delay: 3_000_000 }))
  const [{ topic, partition } = assert.fail()] = (await run(listJobs(admin, 'jobs', { state: 'delayed' }))).jobs
  const abortCopyAfter = async (ms: number) => {
    const aborted = sender.transaction(async (it) => {
      await it.send(topic, { value: 'aborted', partition, headers: { '__job.origin': '0:0:0', '__job.failed': '1' } })
      await sleep(world.clock, ms)
      throw new Error('abort')
    })
    await assert.rejects(aborted, /^Error: abort$/)
  }
  const { client: sender } = await open()
  await run(abortCopyAfter(500))
  await runsWithin(1_000)
  assert.equal((await run(previewRetryNow(admin, 'jobs'))).retrying, 0)
  const transaction = abortCopyAfter(10_000)
  await runsWithin(1_000)
  await send('fixed')
  assert.deepEqual(await runsWithin(4_000), ['fixed 1'])
  await run(retryNow(admin, 'jobs'))
  await run(transaction)
  assert.deepEqual(await runsWithin(4_000), ['fixed 2'])
})

test('one fast clock among two does not postpone the request', async () => {
  const { admin, run, world, runsWithin, send } = await start(3_000_000, 2)
  await send('broken')
  assert.deepEqual(await runsWithin(4_000), ['broken 1'])
  world.node(2).clock.wallShiftMs = 600_000
  await runsWithin(3_000)
  await run(retryNow(admin, 'jobs'))
  assert.deepEqual(await runsWithin(5_000), ['broken 2'])
})

test('the request is refused if it is invalid', async () => {
  const { set } = await start(1_000)
  await assert.rejects(set('group', retryNowKey, 'true'), /invalid value/)
})

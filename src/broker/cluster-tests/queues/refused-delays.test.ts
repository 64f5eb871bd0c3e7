// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { listDeadJobs } from '../../../admin/queues/list-dead-jobs.ts'
import { retryQueue } from '../../../admin/queues/retry-queue.ts'
import { RetryTransactions } from '../../../admin/queues/retry-transactions.ts'
import { startCluster } from '../../../client/fixture.test.ts'
import { errorName } from '../../../protocol/errors.ts'
import { jobHeader } from '../../../protocol/queues/job-headers.ts'
import { retryIdOf } from '../../../protocol/queues/layout.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { originHeader } from '../../../protocol/set-aside-headers.ts'
import { produceRaw } from '../../../sim/cluster-requests.ts'

const delay = '__job.delay.ms'

async function start() {
  const cluster = await startCluster()
  const { world, admin, run } = cluster
  await run(createQueue(admin, { name: 'jobs', partitions: 1, jobDelays: true }))
  const { client } = await cluster.open()
  const ran: string[] = []
  await run(client.work('jobs', (job) => void ran.push(String(job.value))).ready)
  /** Sends one batch as another client would. A job's value is its delay header. */
  const send = (topic: string, partition: number, ...jobs: Record<string, string>[]) => {
    const records = jobs.map((it) => ({
      value: Buffer.from(it[delay] ?? 'plain'),
      headers: Object.entries(it).map(([key, value]) => ({ key, value: Buffer.from(value) })),
    }))
    return produceRaw(world, 1, { topic, partition }, buildBatch({ timestamp: Math.floor(world.clock.wall()) }, records))
  }
  return { ...cluster, client, ran, send }
}

test('a delay that cannot be honoured fails its batch, and the response and the log say how to send it', async () => {
  const { world, ran, send, createTopic } = await start()
  const manyHeaders = Object.fromEntries(Array.from({ length: 2_000 }, (_, at) => [`__header${at}`, '']))
  for (const [response, reason] of [
    [await send('jobs.timers', 22, { [delay]: '2592000000' }, { [delay]: '2000' }), /Timer partition 22/],
    [await send('jobs.timers', 0, { [delay]: '1' }, { trace: 't', [delay]: '1500.5' }), /1 to 15 digits/],
    [await send('jobs', 0, {}, { ...manyHeaders, [delay]: '2000' }), /would start early/],
  ] as const) {
    assert.deepEqual([errorName(response.errorCode), response.recordErrors.map((it) => it.batchIndex)], ['INVALID_RECORD', [1]])
    assert.match(response.errorMessage ?? '', reason)
    assert.match(response.errorMessage ?? '', /send it to partition 0 of jobs\.timers/)
  }
  const lines = world.lines.filter((it) => /Refused a job for topic \S+ from client '.*partition 0 of jobs\.timers/.test(it))
  assert.equal(lines.length, 2, 'one line for each topic')

  await createTopic('events')
  const accepted = [
    await send('jobs', 0, manyHeaders),
    await send('jobs.timers', 0, { [delay]: '2000' }),
    await send('events', 0, { [delay]: 'soon' }),
  ]
  for (const it of accepted) assert.equal(errorName(it.errorCode), 'NONE')
  await world.clock.advance(6_000)
  assert.deepEqual(ran, ['plain', '2000'])
})

test('a stored job with an unreadable time becomes a dead job, and runs after a retry', async () => {
  const { world, admin, run, ran, send } = await start()
  // The origin exempts the record from the check, as if an earlier release had stored it.
  await send('jobs.timers', 0, { [delay]: '1' }, { [delay]: 'tomorrow', '__job.origin': '0-0-1' }, { [delay]: '2' })
  await world.clock.advance(8_000)
  assert.deepEqual(ran, ['1', '2'])
  const { jobs } = await run(listDeadJobs(admin, 'jobs'))
  assert.equal(jobs.length, 1)
  assert.match(jobs[0]?.error ?? '', /__job.delay.ms must be milliseconds/)
  await run(retryQueue(admin, 'jobs'))
  await world.clock.advance(5_000)
  assert.deepEqual(ran, ['1', '2', 'tomorrow'])
})

test('a dead letter and a recovered record are stored, whatever their time headers', async () => {
  const { send } = await start()
  for (const mark of ['__dlq.errors.topic', originHeader])
    for (const topic of ['jobs', 'jobs.timers'])
      assert.equal(errorName((await send(topic, 0, { [delay]: 'tomorrow', [mark]: 'mail' })).errorCode), 'NONE')
})

test('a retry may send stored time headers back', async () => {
  const { admin, run } = await start()
  const transactions = new RetryTransactions(admin, retryIdOf('jobs'))
  const job = { key: null, value: null, partition: 0, headers: [jobHeader('delay', 'tomorrow')] }
  await run(transactions.fenceEarlierRuns())
  const isCommitted = transactions.commit(1, undefined, async (producer) => {
    for (const topic of ['jobs', 'jobs.timers']) await producer.sendAll(topic, [job])
  })
  assert.equal(await run(isCommitted), true)
  transactions.close()
})

test("the Node client removes the time of a forwarded job, and the queue refuses the sender's own", async () => {
  const { world, client, ran, run } = await start()
  const due = String(Math.floor(world.clock.wall()) + 60_000)
  for (const headers of [{ [delay]: '60000' }, { '__job.due': due }])
    await assert.rejects(run(client.send('jobs', { value: 'early', headers })), { code: 'INVALID_RECORD', message: /would start early/ })
  await run(client.send('jobs', { value: 'forwarded', headers: { '__job.due': due, '__job.origin': 'other-0@7' } }))
  await world.clock.advance(2_000)
  assert.deepEqual(ran, ['forwarded'])
})

// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createQueue } from '../../admin/queues/create-queue.ts'
import { createTopic } from '../../admin/topic-changes.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import { startCluster } from '../../client/fixture.test.ts'
import { SendError } from '../../client/records/send-error.ts'
import type { IncomingRecord } from '../../client/types.ts'
import { TransactionalProducer } from '../../client/records/transactional-producer.ts'
import { pausedKey } from '../../protocol/queues/job-timers.ts'

/** The mover waits for `startMover`. `codes` has the errors of the mover and the client. */
async function start() {
  const cluster = await startCluster({
    properties: { 'num.partitions': '3' },
    onLine: ({ event, message }) => {
      if (event === 'queue-mover-failed') codes.push(/reports (\w+)/.exec(message)?.[1] ?? message)
    },
  })
  const { world, admin, run, configure } = cluster
  const { client, codes } = await cluster.open()
  await run(createQueue(admin, { name: 'jobs' }))
  const stopMover = () => configure('group', 'jobs:timers', { [pausedKey]: 'true' })
  const startMover = () => configure('group', 'jobs:timers', { [pausedKey]: 'false' })
  await stopMover()
  const arrived: (IncomingRecord & { readonly at: number })[] = []
  await run(client.consume({ topics: ['jobs', 'dlq.jobs'] }, (it) => arrived.push({ ...it, at: world.clock.wall() })).ready)
  const wait = (ms: number) => world.run(admin.sleep(ms), 2 * ms)
  const values = (): string[] => arrived.map((it) => String(it.value))
  return { ...cluster, client, codes, arrived, startMover, stopMover, wait, values }
}

test('each job arrives once, never early and within a second, also across a change of movers', async () => {
  const { world, client, run, codes, arrived, startMover, stopMover, wait, values } = await start()
  await startMover()
  await run(client.send('jobs', { value: 'next year', delay: '366d' }))
  await wait(2_000)
  const sentAt = Math.floor(world.clock.wall())
  const delays = Array.from({ length: 40 }, (_, at) => (39 - at) * 517)
  const jobs = delays.map((ms) => ({ value: String(ms), ...(ms % 2 === 0 ? { delay: ms } : { at: new Date(sentAt + ms) }) }))
  await run(client.send('jobs', jobs))
  await wait(5_000)
  await stopMover()
  await wait(100)
  await startMover()
  await wait(20_000)
  assert.deepEqual(values().sort(), delays.map(String).sort())
  for (const { value, at } of arrived) {
    const lateMs = at - sentAt - Number(String(value))
    assert.ok(lateMs >= 0 && lateMs < 1_000, `job ${String(value)} is ${lateMs} ms late`)
  }
  assert.deepEqual(codes, [])
})

test('under a new mover, a record from the future holds up later jobs for one delay of its timer partition', async () => {
  const { world, client, run, startMover, wait, values } = await start()
  await run(client.send('jobs', { value: 'creates the timer topic', delay: '366d' }))
  // Both jobs go to the timer partition with a delay of 8 s.
  world.node(1).clock.wallShiftMs = 1_800_000
  await run(client.send('jobs', { value: 'from the future', delay: 16_000 }))
  world.node(1).clock.wallShiftMs = 0
  await run(client.send('jobs', { value: 'behind it', delay: 9_000 }))
  await wait(9_000)
  await startMover()
  await wait(9_000)
  assert.deepEqual(values(), ['behind it'])
  await wait(9_000)
  assert.deepEqual(values(), ['behind it', 'from the future'])
})

test('a job waits for a mover, and keeps its bytes and its partition', async () => {
  const { client, run, arrived, startMover, wait, values } = await start()
  const value = Buffer.from('later')
  const later = { key: 'k', value, headers: { trace: 't', '__job.due': '999999999999999' }, partition: 2, delay: 1_000 }
  const sent = client.send('jobs', [later, { value: 'now', partition: 0 }])
  value.fill(0)
  assert.deepEqual(
    (await run(sent)).map((it) => it.partition),
    [1, 0],
  )
  await wait(3_000)
  assert.deepEqual(values(), ['now'])
  await startMover()
  await wait(3_000)
  assert.deepEqual(values(), ['now', 'later'])
  const { '__job.origin': origin, '__job.due': due, ...headers } = arrived[1]?.headers ?? {}
  assert.equal(Number(String(due)), Number(String(origin).split('-')[2]) + 1_001)
  assert.match(String(origin), /^t1-0-\d+$/)
  assert.deepEqual([String(arrived[1]?.key), arrived[1]?.partition, headers], ['k', 2, { trace: Buffer.from('t') }])
})

test('transactions, handlers and other producers can delay jobs', async () => {
  const { client, admin, run, startMover, wait, values } = await start()
  await startMover()
  await run(createTopic(admin, { name: 'orders' }))
  await run(client.send('orders', { value: 'order' }))
  client.consume({ group: 'g', topics: ['orders'], exactlyOnce: true }, (_, { send }) =>
    send('jobs', [{ value: 'output', delay: 900 }, { value: 'plain' }]),
  )
  await run(client.transaction(({ send }) => send('jobs', { value: 'committed', delay: '1s' })))
  const aborted = client.transaction(({ send }) => send('jobs', { value: 'aborted', delay: '1s' }).then(() => assert.fail('abort')))
  await assert.rejects(run(aborted), /abort/)
  for (const value of ['2000', '60000'])
    await run(client.send('jobs.timers', { value, partition: 0, headers: { '__job.delay.ms': value } }))
  await run(client.send('jobs', { value: 'past', delay: -1 }))
  await wait(5_000)
  assert.deepEqual(values().sort(), ['2000', 'committed', 'output', 'past', 'plain'])
})

test('a call with an invalid time, or for a topic that is no queue, stores nothing', async () => {
  const { world, client, run, wait, values } = await start()
  const at = new Date(world.clock.wall())
  const times: object[] = [
    { delay: NaN },
    { delay: -Infinity },
    { delay: '367d' },
    { delay: 'soon' },
    { delay: 1, at },
    { at, timestamp: 1 },
    { at: 5 },
  ]
  for (const time of [...times, { at: new Date(NaN) }, { at: new Date(at.getTime() + 367 * 86_400_000) }])
    await assert.rejects(run(client.send('jobs', [{ value: 'a' }, { value: 'b', ...time }])), { code: 'INVALID_ARGUMENT', stored: 'no' })
  for (const topic of ['dlq.jobs', 'missing'])
    await assert.rejects(run(client.send(topic, [{ value: 'a' }, { value: 'b', delay: 1 }])), { code: 'DELAY_UNSUPPORTED', stored: 'no' })
  await wait(1_000)
  assert.deepEqual(values(), [])
})

test('a job that the queue refuses becomes a dead letter, without its neighbours', async () => {
  const { admin, client, run, configure, codes, arrived, startMover, wait } = await start()
  await run(createQueue(admin, { name: 'jobs', jobDelays: true }))
  // A compacted topic refuses a record without a key.
  await configure('topic', 'jobs', { 'cleanup.policy': 'compact' })
  const jobs = ['a', null, 'c'].map((key) => ({ key, value: 'job', delay: 100 }))
  const error = await run(client.send('jobs', [...jobs, { value: 'job' }]).catch((it: unknown) => it))
  assert.ok(error instanceof SendError)
  assert.deepEqual(
    error.results?.map((it) => it instanceof SendError),
    [false, false, false, true],
  )
  assert.match(error.message, /3 of 4 records were stored/)
  await startMover()
  await wait(6_000)
  assert.deepEqual(arrived.map((it) => `${String(it.key)} ${it.topic}`).sort(), ['a jobs', 'c jobs', 'null dlq.jobs'])
  assert.deepEqual(codes, ['JOB_DEAD'])
})

test('a mover without a right warns once, and moves the job when it has the right', async (t) => {
  const { client, run, codes, arrived, startMover, wait } = await start()
  const refuse = () => Promise.reject(new OdradekError('GROUP_AUTHORIZATION_FAILED', 'refused'))
  const refusal = t.mock.method(TransactionalProducer.prototype, 'sendOffsets', refuse)
  await run(client.send('jobs', { value: 'a', delay: 100 }))
  await startMover()
  await wait(70_000)
  assert.equal(arrived.length, 0)
  refusal.mock.restore()
  await wait(60_000)
  assert.deepEqual([arrived.map((it) => it.topic), codes], [['jobs'], ['TIMERS_FORBIDDEN']])
})

test('a refusal that is not about the job creates no dead letter', async (t) => {
  const { client, run, codes, arrived, startMover, wait, until } = await start()
  const refuse = () => Promise.reject(new OdradekError('POLICY_VIOLATION', 'refused'))
  const refusal = t.mock.method(TransactionalProducer.prototype, 'sendOffsets', refuse)
  await run(client.send('jobs', { value: 'a', delay: 100 }))
  await startMover()
  await wait(6_000)
  assert.deepEqual([arrived, codes[0]], [[], 'POLICY_VIOLATION'])
  refusal.mock.restore()
  await until(() => arrived.length > 0)
  assert.equal(arrived[0]?.topic, 'jobs')
})

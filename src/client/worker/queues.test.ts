import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAcls } from '../../admin/acls.ts'
import { createQueue } from '../../admin/queues/create-queue.ts'
import { retryQueue } from '../../admin/queues/retry-queue.ts'
import { createTopic } from '../../admin/topic-changes.ts'
import type { OdradekError } from '../../base/odradek-error.ts'
import type { Network } from '../../base/ports.ts'
import { queueQueryField } from '../../protocol/queues/queue-fields.ts'
import { singleBrokerProperties } from '../../sim/single-broker.ts'
import { Sites } from '../../sim/scenario/sites.ts'
import { openClient } from '../client.ts'
import { authorizerProperties, startCluster } from '../fixture.test.ts'
import { createReporter } from '../node/reporter.ts'
import { jobErrorOf } from './job-errors.ts'
import { RejectJob } from './reject-job.ts'

const deadLetterKey = 'errors.deadletterqueue.topic.name'

const properties = { ...singleBrokerProperties, ...authorizerProperties }

async function start() {
  const cluster = await startCluster({ properties, limitMs: 30_000 })
  const { admin, run } = cluster
  const { client, errors } = await cluster.open()
  const entry = { principal: 'User:ANONYMOUS', host: '*', permission: 'ALLOW', resourceType: 'GROUP', patternType: 'LITERAL' } as const
  return {
    ...cluster,
    client,
    errors,
    codes: () => errors.map((it) => it.code),
    create: () => run(createQueue(admin, { name: 'jobs', attempts: 2, backoffMs: 10 })),
    allow: (operation: 'READ' | 'ALL') => run(createAcls(admin, [{ ...entry, operation, resourceName: 'jobs' }])),
  }
}

for (const isEarlier of [false, true]) {
  const broker = isEarlier ? 'a broker without QueueStatus' : 'a current broker'

  for (const right of ['ALL', 'READ'] as const) {
    test(`a worker with ${right} waits for its queue on ${broker}, and then runs the earlier jobs`, async (t) => {
      if (isEarlier) t.mock.method(queueQueryField, 'read', () => null)
      const { world, client, run, codes, configure, until, create, allow } = await start()
      // Such a broker has Kafka's default, which `queue create` replaces.
      if (isEarlier) await configure('group', 'jobs', { 'share.auto.offset.reset': 'latest' })
      await allow(right)
      await run(client.send('jobs', { value: 'early' }))
      const values: string[] = []
      client.work('jobs', (job) => values.push(String(job.value)))
      await world.clock.advance(13_000)
      assert.deepEqual([values, codes()], [[], ['QUEUE_NOT_FOUND', 'QUEUE_NOT_FOUND']])
      await allow('ALL')
      await configure('topic', 'jobs', { 'retention.ms': '-1', 'odradek.share.finished.retention.ms': '0' })
      await world.clock.advance(1_000)
      if (isEarlier) await configure('group', 'jobs', { 'share.auto.offset.reset': 'earliest' })
      await create()
      await until(() => values.includes('early'))
      assert.equal(codes().includes('QUEUE_UNVERIFIED'), isEarlier && right === 'READ')
    })
  }

  test(`a worker drops no job while its queue is gone from ${broker}`, async (t) => {
    if (isEarlier) t.mock.method(queueQueryField, 'read', () => null)
    const { world, client, run, codes, configure, until, create } = await start()
    await create()
    const runs: string[] = []
    let reject: (error: Error) => void = () => {}
    client.work('jobs', { concurrency: 2 }, ({ value, attempt }) =>
      runs.push(`${String(value)} ${attempt}`) === 1 ? new Promise((_, it) => (reject = it)) : null,
    )
    await run(client.send('jobs', { value: 'running' }))
    await until(() => runs.length === 1)
    await configure('group', 'jobs', { [deadLetterKey]: '' })
    await until(() => codes().includes('QUEUE_NOT_FOUND'))
    reject(new RejectJob())
    await run(client.send('jobs', { value: 'later' }))
    await world.clock.advance(2_000)
    assert.equal(runs.length, 1)
    await configure('group', 'jobs', { [deadLetterKey]: 'dlq.jobs' })
    await until(() => runs.length === 3)
    assert.deepEqual(runs.toSorted(), ['later 1', 'running 1', 'running 1'])
  })

  test(`another group on a queue warns once on ${broker}, and reports the job that its limit drops`, async (t) => {
    if (isEarlier) t.mock.method(queueQueryField, 'read', () => null)
    const { client, run, errors, codes, configure, until, create } = await start()
    await configure('group', 'other', { 'share.delivery.count.limit': '5' })
    await create()
    await run(client.send('jobs', { value: 'a' }))
    client.work({ group: 'other', topics: ['jobs'] }, () => Promise.reject(new Error('SMTP is down')))
    await until(() => codes().includes('JOB_DEAD'))
    assert.deepEqual(
      codes().filter((it) => it !== 'HANDLER_FAILED'),
      ['QUEUE_GROUP_MISMATCH', 'JOB_DEAD'],
    )
    assert.match(String(errors.at(-1)), /after attempt 5: SMTP is down\. The job is dropped/)
  })
}

test('a worker that moves to a site without its queue waits there', async () => {
  const sites = new Sites()
  const [east, west] = [sites.add('east', { nodes: 1, properties }), sites.add('west', { nodes: 1, properties })]
  for (const it of [east, west]) await it.startAll()
  await east.run(createQueue(east.admin(), { name: 'jobs' }))
  const configs = ['retention.ms', 'odradek.share.finished.retention.ms'].map((name) => ({ name, value: '-1' }))
  await west.run(createTopic(west.admin(), { name: 'jobs', configs }))
  const ports = east.clientPorts('app')
  let target = east.endpoint(1)
  const dial: Network['dial'] = (_host, _port, options) => ports.network.dial(target.host, target.port, options)
  const [codes, values]: [string[], string[]] = [[], []]
  const reporter = { emit() {}, onError: (it: OdradekError) => codes.push(it.code) }
  const client = await east.run(
    openClient({ ...ports, network: { ...ports.network, dial } }, { bootstrap: [{ host: 'gateway', port: 1 }], reporter }),
  )
  await east.run(client.work('jobs', (job) => values.push(String(job.value))).ready)
  await east.clock.advance(1_000)
  target = west.endpoint(1)
  east.kill(1)
  await west.run(client.send('jobs', { value: 'a' }))
  await west.clock.advance(8_000)
  assert.deepEqual([codes, values], [['CLUSTER_CHANGED', 'QUEUE_NOT_FOUND'], []])
  await west.run(createQueue(west.admin(), { name: 'jobs' }))
  await west.clock.advance(1_000)
  assert.deepEqual(values, ['a'])
})

test('each dead job is printed and has its own last error, which a retry removes', async (t) => {
  const { admin, client, run, errors, until, create } = await start()
  await create()
  const count = 300
  await run(
    client.send(
      'jobs',
      Array.from({ length: count }, (_, at) => ({ value: String(at), headers: { own: 'a' } })),
    ),
  )
  const retried: string[] = []
  client.work('jobs', { concurrency: count }, function sendMail({ offset, attempt, headers }) {
    if (offset < count) throw new (offset < 3 ? Error : RejectJob)(`job ${offset}, attempt ${attempt}`)
    retried.push(Object.keys(headers).join())
  })
  const letters = new Map<number, string[]>()
  client.consume({ topics: ['dlq.jobs'] }, ({ value, headers }) =>
    letters.set(
      Number(value),
      ['message', 'stacktrace'].map((it) => String(headers[`__dlq.errors.exception.${it}`])),
    ),
  )
  const dead = () => errors.filter((it) => it.code === 'JOB_DEAD')
  await until(() => letters.size === count && dead().length === count)
  for (const [offset, [message, stack]] of letters) {
    assert.equal(message, `job ${offset}, attempt ${offset < 3 ? 2 : 1}`)
    assert.match(String(stack), /at .*sendMail/)
  }
  const print = t.mock.method(console, 'error', () => {})
  dead().forEach(createReporter('app', undefined).onError)
  assert.equal(print.mock.callCount(), count)
  await run(retryQueue(admin, 'jobs'))
  await until(() => retried.length === count)
  assert.deepEqual(new Set(retried), new Set(['own']))
})

test('any thrown value gives a bounded error, with its frames and causes', () => {
  const long = jobErrorOf(new Error('😀'.repeat(5_000)))
  assert.equal(long.message, `${'😀'.repeat(255)}…`)
  assert.match(long.stack, /…\n +at /)
  assert.match(jobErrorOf(new Error('fetch failed', { cause: new Error('refused') })).stack, /\nCaused by: Error: refused/)
  assert.match(jobErrorOf(new Error('fetch failed', { cause: new AggregateError([new Error('refused')]) })).stack, /Caused by: refused/)
  const cyclic = new Error('x'.repeat(2_000))
  cyclic.cause = cyclic
  assert.equal(Buffer.byteLength(jobErrorOf(cyclic).stack), 3_072)
  const unreadable = new Proxy({}, { get: () => assert.fail() })
  assert.deepEqual(
    ['text', undefined, null, { message: 'plain' }, new TypeError(), unreadable].map((it) => jobErrorOf(it).message),
    ['text', 'undefined', 'null', 'plain', 'TypeError', 'The handler threw a value that cannot be read.'],
  )
})

test('a worker reports an error whose message is not a string', async () => {
  const { client, run, errors, codes, until, create } = await start()
  await create()
  await run(client.send('jobs', { value: 'a' }))
  client.work('jobs', () => Promise.reject(Object.assign(new Error(), { message: ['no name', 'no address'] })))
  await until(() => codes().includes('JOB_DEAD'))
  assert.deepEqual(codes(), ['HANDLER_FAILED', 'HANDLER_FAILED', 'JOB_DEAD'])
  for (const { message } of errors) assert.match(message, /: no name; no address\.$/)
})

// @tier integration
// @needs only-cpu
// @seconds 7
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAcls } from '../../admin/acls.ts'
import { sleep } from '../../base/time-slices.ts'
import { CoordinatorPersister } from '../../broker/share/coordinator-persister.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { queueFeaturesField } from '../../protocol/share-returns.ts'
import { type Settings, startCluster } from '../fixture.test.ts'
import { callTracker } from '../node/call-tracker.ts'
import type { Consumer, Job, TopicRef, Worker, WorkOptions } from '../types.ts'
import { RejectJob } from './reject-job.ts'

const limitMs = 120_000
const numbers = (count: number, from = 0): string[] => Array.from({ length: count }, (_, at) => String(from + at))
const sorted = (values: readonly string[]): string[] => values.toSorted((a, b) => Number(a) - Number(b))

/** Each broker leads one partition. */
async function start(partitions: 1 | 3, settings: Settings = {}, properties: Settings = {}) {
  const cluster = await startCluster({
    brokers: partitions,
    properties: { 'errors.deadletterqueue.auto.create.topics.enable': 'true', ...properties },
    limitMs,
  })
  const { run, open } = cluster
  const create = () => cluster.createTopic('jobs', partitions)
  await cluster.configure('group', 'g', { 'errors.deadletterqueue.topic.name': 'dlq.g', ...settings })
  await create()
  const { client } = await open()
  const send = (values: readonly string[], partition = 0) =>
    run(
      client.send(
        'jobs',
        values.map((value) => ({ value, partition })),
      ),
    )
  const work = async (options: Partial<WorkOptions<TopicRef>>, handle?: (job: Job) => unknown) => {
    // Most tests leave their workers open, and the tracker would then slow down all later ones.
    const own = await open({ tracker: options.onError && callTracker })
    const started: Job[] = []
    const worker = own.client.work({ group: 'g', topics: ['jobs'], ...options }, (job) => {
      started.push(job as Job)
      return handle?.(job as Job)
    })
    const settled = (outcome: string, confirmed = true) =>
      own.events.filter((it) => it.type === 'job-settled' && it.outcome === outcome && it.confirmed === confirmed)
    return { ...own, errors: own.codes, worker, started, settled, values: () => started.map((it) => String(it.value)) }
  }
  return { ...cluster, client, create, send, work }
}

test('two workers of a new group get the earlier jobs within a second, each job once', async () => {
  const { send, work, until } = await start(3)
  for (const partition of [0, 1, 2]) await send(numbers(300, 300 * partition), partition)
  const workers = [await work({ concurrency: 5 }), await work({ concurrency: 5 })]
  await until(() => workers.some((it) => it.started.length > 0), 1_000)
  await until(() => workers.flatMap((it) => it.settled('completed')).length === 900)
  assert.deepEqual(sorted(workers.flatMap((it) => it.values())), numbers(900))
  assert.deepEqual(
    workers.flatMap((it) => it.errors),
    [],
  )
})

test('an explicit share.auto.offset.reset is kept', async () => {
  const { world, send, work, until } = await start(1, { 'share.auto.offset.reset': 'latest' })
  await send(['old'])
  const worker = await work({})
  await world.clock.advance(3_000)
  await send(['new'])
  await until(() => worker.started.length > 0, 100)
  assert.deepEqual(worker.values(), ['new'])
})

async function startWithOnlyRead(settings: Settings) {
  const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
  const started = await start(1, settings, { 'authorizer.class.name': authorizer, 'allow.everyone.if.no.acl.found': 'true' })
  const entry = { principal: 'User:ANONYMOUS', host: '*', permission: 'ALLOW', operation: 'READ' } as const
  await started.run(createAcls(started.admin, [{ ...entry, resourceType: 'GROUP', patternType: 'LITERAL', resourceName: 'g' }]))
  return started
}

test('a worker with only READ does not warn if the group starts at the earliest offset', async () => {
  const { send, work, until } = await startWithOnlyRead({})
  await send(['old'])
  const worker = await work({})
  await until(() => worker.settled('completed').length === 1)
  assert.deepEqual(worker.errors, [])
})

test('a worker with only READ warns that a new group may skip jobs, and not once the group has started', async () => {
  const { world, run, send, work, until } = await startWithOnlyRead({ 'share.auto.offset.reset': 'latest' })
  await send(['old'])
  const first = await work({})
  await world.clock.advance(1_000)
  await run(first.worker.close())
  await send(['new'])
  const second = await work({})
  await until(() => second.started.length > 0)
  assert.deepEqual([first.errors, second.errors, second.values()], [['JOBS_MAY_BE_SKIPPED'], [], ['new']])
})

test('a group that forbids renewals gets one warning, and its jobs complete', async () => {
  const { world, send, work, until } = await start(1, { 'share.renew.acknowledge.enable': 'false' })
  await send(['0', '1'])
  const worker = await work({ concurrency: 2 }, () => sleep(world.clock, 3_000))
  await until(() => worker.settled('completed').length === 2, 5_000)
  assert.deepEqual(worker.errors, ['RENEWAL_DISABLED'])
})

test('a failed job is retried, a rejected one is not, and an undecodable one uses up its attempts', async () => {
  const { world, send, work } = await start(1, { 'share.delivery.count.limit': '3' })
  await send(['fail', 'reject', 'undecodable', 'fine'])
  const codec = {
    encode: () => Buffer.alloc(0),
    decode: (bytes: Buffer) => (String(bytes) === 'undecodable' ? assert.fail('bad value') : String(bytes)),
  }
  const worker = await work({ topics: [{ name: 'jobs', key: codec, value: codec, tombstones: false }] }, ({ value, attempt }) => {
    if (String(value) === 'reject') throw new RejectJob('no')
    if (String(value) === 'fail' && attempt === 1) throw new Error('not yet')
  })
  await world.clock.advance(5_000)
  assert.deepEqual(worker.started.map((it) => `${String(it.value)} ${it.attempt}`).sort(), ['fail 1', 'fail 2', 'fine 1', 'reject 1'])
  assert.deepEqual(
    ['completed', 'retried', 'rejected'].map((it) => worker.settled(it).length),
    [2, 4, 1],
  )
})

test('a slow handler and a slow codec keep their locks, and a busy worker leaves the other jobs', async () => {
  const { world, send, work, until } = await start(3, { 'share.record.lock.duration.ms': '15000' })
  for (const partition of [0, 1, 2]) await send(numbers(10, 10 * partition), partition)
  const codec = { encode: () => Buffer.alloc(0), decode: (bytes: Buffer) => sleep(world.clock, 4_000).then(() => bytes) }
  const topics = [{ name: 'jobs', key: codec, value: codec, tombstones: false }]
  const slow = await work({ concurrency: 2, topics }, () => sleep(world.clock, 16_000))
  await world.clock.advance(2_000)
  const quick = await work({})
  await until(() => quick.started.length === 28, 1_000)
  await until(() => slow.settled('completed').length === 2)
  assert.deepEqual(sorted([...slow.values(), ...quick.values()]), numbers(30))
  assert.ok([...slow.started, ...quick.started].every((it) => it.attempt === 1 && !it.signal.aborted))
})

test('one slot serves every broker, and an idle poll delays neither a job nor its confirmation', async () => {
  const { world, send, work, until } = await start(3)
  await send(numbers(40), 0)
  const worker = await work({}, () => sleep(world.clock, 50))
  await until(() => worker.started.length === 3)
  for (const partition of [1, 2]) await send(['x'], partition)
  await until(() => new Set(worker.started.map((it) => it.partition)).size === 3, 400)
  await until(() => worker.settled('completed').length === 42)
  for (const partition of [0, 1, 2]) {
    await world.clock.advance(730)
    await send(['y'], partition)
    await until(() => worker.settled('completed').length === 43 + partition, 120)
  }
})

test('close finishes the running job, and returns the others without using an attempt', async () => {
  const { world, run, client, work, until } = await start(3)
  const first = await work({}, () => sleep(world.clock, 400))
  await world.clock.advance(2_100)
  // The first job ends the idle polls of the other brokers, so the jobs must arrive together.
  await run(
    client.send(
      'jobs',
      [0, 1, 2].map((partition) => ({ value: String(partition), partition })),
    ),
  )
  await until(() => first.started.length === 1)
  await run(first.worker.close())
  assert.deepEqual([first.started.length, first.settled('completed').length, first.errors], [1, 1, []])
  assert.ok(first.settled('returned').length > 0)
  const second = await work({})
  await until(() => second.started.length === 2, 1_000)
  assert.deepEqual(
    second.started.map((it) => it.attempt),
    [1, 1],
  )
})

test('a job without a slot goes back also if the end of its wait is rounded down', async (t) => {
  const { world, send, work, until } = await start(1)
  await send(numbers(100))
  // Times from 4096 on are too coarse for this fraction, so (time + 500) - 500 is less than time.
  await world.clock.advance(3_700 - world.clock.mono())
  const mono = world.clock.mono.bind(world.clock)
  t.mock.method(world.clock, 'mono', () => Math.floor(mono()) + 2 ** -41)
  const worker = await work({}, ({ offset }) => (offset < 20 ? undefined : new Promise(() => {})))
  await until(() => worker.settled('returned').length > 0, 2_000)
})

test('a confirmed job does not run again if the coordinator repeats the initialization of its partition', async (t) => {
  const { world, send, work, until } = await start(1)
  await send(['0'])
  // The state is stored, but the group coordinator does not learn that.
  const initialize: (...args: Parameters<CoordinatorPersister['initialize']>) => Promise<unknown> = Reflect.get(
    CoordinatorPersister.prototype,
    'initialize',
  )
  const lost = t.mock.method(
    CoordinatorPersister.prototype,
    'initialize',
    async function (this: CoordinatorPersister, ...args: Parameters<typeof initialize>) {
      await initialize.apply(this, args)
      await sleep(world.clock, 500)
      return { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, errorMessage: null }
    },
  )
  const worker = await work({})
  await until(() => lost.mock.callCount() > 0)
  lost.mock.restore()
  await world.clock.advance(7_000)
  await send(['1'])
  await until(() => worker.values().includes('1'))
  await world.clock.advance(1_000)
  assert.deepEqual(worker.values(), ['0', '1'])
})

test('a worker with quick handlers takes no job in advance behind a retried one', async () => {
  const { world, send, work, until } = await start(1, { 'share.delivery.count.limit': '3' })
  await send(['a', 'b'])
  const first = await work({}, ({ attempt }) => (attempt < 3 ? assert.fail('not yet') : new Promise(() => {})))
  await until(() => first.started.at(-1)?.attempt === 3)
  await world.clock.advance(1_000)
  assert.deepEqual(first.settled('returned'), [])
})

test('handlers that start to block the event loop lose no outcome, and the jobs in advance go back', async (t) => {
  const { world, send, work, until } = await start(1, { 'share.record.lock.duration.ms': '15000' })
  await send(numbers(200))
  let hasYielded = true
  let isStarved = false
  const worker = await work({}, ({ offset }) => {
    if (offset < 100 || offset > 102) return
    isStarved ||= !hasYielded
    hasYielded = false
    world.clock.after(0, () => (hasYielded = true))
    blockedMs += 600
  })
  let blockedMs = 0
  const mono = world.clock.mono.bind(world.clock)
  t.mock.method(world.clock, 'mono', () => mono() + blockedMs)
  await until(() => worker.settled('completed').length === 200)
  assert.deepEqual([isStarved, worker.settled('returned').length > 0, sorted(worker.values())], [false, true, numbers(200)])
})

test('without queue features, a worker warns once, retries, and runs the jobs that it holds when it closes', async (t) => {
  t.mock.method(queueFeaturesField, 'read', () => null)
  const { world, run, send, work, until } = await start(1)
  await send(numbers(30))
  const first = await work({ concurrency: 3 }, async ({ offset, attempt }) => {
    if (offset === 0 && attempt === 1) throw new Error('not yet')
    if (offset >= 10) await sleep(world.clock, 1_500)
  })
  await until(() => first.started.some((it) => it.offset === 12))
  await run(first.worker.close())
  const second = await work({})
  await until(() => first.settled('completed').length + second.settled('completed').length === 30)
  const retried = [...first.started, ...second.started].filter((it) => it.attempt > 1).map((it) => it.offset)
  assert.deepEqual([retried, first.settled('returned'), first.errors], [[0], [], ['BACKOFF_UNSUPPORTED', 'HANDLER_FAILED']])
})

test('a close in onError waits for the running handlers', async () => {
  const { world, send, work, until } = await start(1)
  await send(['slow', 'fail'])
  let completedAtClose: number | null = null
  const onError = (): void => void own.worker.close().then(() => (completedAtClose ??= own.settled('completed').length))
  const own = await work({ concurrency: 2, onError }, async ({ offset }) => {
    await sleep(world.clock, offset === 0 ? 2_000 : 1_000)
    assert.equal(offset, 0)
  })
  await until(() => completedAtClose !== null)
  assert.equal(completedAtClose, 1)
})

test('close gives up on a hung handler, whose job runs again', async () => {
  const { run, send, work, until } = await start(1)
  await send(['hang'])
  const first = await work({}, () => new Promise(() => {}))
  await until(() => first.started.length === 1)
  await run(first.worker.close({ timeoutMs: 500 }))
  assert.deepEqual([first.started[0]?.signal.aborted, first.errors], [true, ['HANDLER_TIMED_OUT']])
  const second = await work({})
  await until(() => second.started[0]?.attempt === 1, 1_000)
})

for (const fault of ['kill', 'freeze'] as const) {
  test(`after a leader's ${fault}, a long job runs on, every job completes, and no confirmed one runs again`, async () => {
    const { world, send, work, until } = await start(3)
    await send(['long'])
    const repeated: string[] = []
    const confirmed = () => new Set(worker.settled('completed').map((it) => ('offset' in it ? `${it.partition} ${it.offset}` : '')))
    const worker = await work({ concurrency: 5 }, async ({ value, partition, offset }) => {
      if (confirmed().has(`${partition} ${offset}`)) repeated.push(String(value))
      if (String(value) === 'long' && worker.started.length === 1) await sleep(world.clock, 3_000)
      else await sleep(world.clock, 30)
    })
    await until(() => worker.started.length === 1)
    for (const partition of [0, 1, 2]) await send(numbers(40), partition)
    await until(() => worker.started.length > 30)
    world[fault](world.leaderOf('jobs', 0))
    await until(() => confirmed().has('0 0'), 5_000)
    await until(() => new Set(worker.started.map((it) => `${it.partition} ${it.offset}`)).size === 121, 5_000)
    await world.clock.advance(2_000)
    assert.deepEqual([repeated, worker.errors], [[], worker.settled('completed', false).map(() => 'OUTCOME_UNCONFIRMED')])
    assert.deepEqual([worker.started[0]?.signal.aborted, worker.values().lastIndexOf('long')], [false, 0])
  })
}

test('a worker that is cut off aborts its job when the lock expires by its own clock', async () => {
  const { world, send, work, until } = await start(1, { 'share.record.lock.duration.ms': '15000' })
  await send(['long'])
  const worker = await work({}, ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve)))
  await until(() => worker.started.length === 1)
  for (const id of world.brokerIds) world.freeze(id)
  await world.clock.advance(13_000)
  assert.equal(worker.started[0]?.signal.aborted, false)
  await until(() => worker.started[0]?.signal.aborted === true, 2_000)
  await world.clock.advance(100)
  assert.ok(worker.events.every((it) => it.type !== 'job-settled'))
})

test('added partitions and a recreated topic are run from their start', async () => {
  const { admin, run, create, open, send, work, until } = await start(1)
  await send(['0'])
  const worker = await work({})
  await until(() => worker.settled('completed').length === 1)
  const sendAnew = async (value: string, partition: number) => run((await open()).client.send('jobs', { value, partition }))
  await run(
    admin.toController(apis.createPartitions, {
      topics: [{ name: 'jobs', count: 2, assignments: null }],
      timeoutMs: 5_000,
      validateOnly: false,
    }),
  )
  await sendAnew('1', 1)
  await until(() => worker.settled('completed').length === 2, 3_000)
  await run(admin.toController(apis.deleteTopics, { topics: [{ name: 'jobs' }], timeoutMs: 5_000 }))
  await create()
  await sendAnew('2', 0)
  await until(() => worker.settled('completed').length === 3, 3_000)
  assert.deepEqual(worker.values(), numbers(3))
})

test('aborted jobs and transaction markers do not run, and do not hold up the start offset', async () => {
  const { world, admin, client, run, work, until } = await start(1)
  const transact = (value: string) =>
    client.transaction(async (tx) => {
      await tx.send('jobs', { value })
      assert.notEqual(value, 'aborted')
    })
  for (const value of ['0', 'aborted', '1']) await run(transact(value).catch(() => {}))
  const worker = await work({})
  await until(() => worker.started.length === 2)
  await world.clock.advance(500)
  const { groups } = await run(admin.toCoordinator('g', apis.describeShareGroupOffsets, { groups: [{ groupId: 'g', topics: null }] }))
  assert.deepEqual([worker.values(), groups[0]?.topics[0]?.partitions[0]?.startOffset], [['0', '1'], 6])
})

for (const kind of ['consume', 'work'] as const) {
  for (const target of ['itself', 'the client'] as const) {
    test(`an async handler of ${kind} can await the close of ${target}`, async () => {
      const { world, run, open, send, until } = await start(1)
      await send(['a'])
      const { client, codes: errors, events } = await open({ tracker: callTracker })
      let hasEnded = false
      const handler = async (): Promise<void> => {
        await sleep(world.clock, 10)
        await (target === 'itself' ? subscriber : client).close()
        await sleep(world.clock, 10)
        hasEnded = true
      }
      const options = { group: 'g', topics: ['jobs'] }
      const subscriber: Consumer | Worker = kind === 'work' ? client.work(options, handler) : client.consume(options, handler)
      await until(() => hasEnded, 3_000)
      await run(client.close())
      assert.deepEqual(errors, [])
      assert.ok(
        events.some((it) => (it.type === 'job-settled' && it.confirmed) || (it.type === 'committed' && it.offsets[0]?.offset === 1)),
      )
    })
  }
}

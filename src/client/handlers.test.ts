// @tier integration
// @needs only-cpu
// @seconds 12
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import type { SimulatedProcess } from '../base/simulated-process.ts'
import { sleep } from '../base/time-slices.ts'
import { startCluster } from './fixture.test.ts'
import { Fetcher } from './records/fetcher.ts'
import { callTracker } from './node/call-tracker.ts'
import type { ClientError, HandlerContext, IncomingRecord, Worker, WorkOptions } from './types.ts'

type Call = Pick<HandlerContext, 'signal' | 'attempt'>
/** A dead letter that is too large is sent again with gzip. */
const incompressible = (bytes: number): Buffer => createHash('shake256', { outputLength: bytes }).update(String(bytes)).digest()
const never = (): Promise<void> => new Promise(() => {})

/** The topic `in` gets `count` records in each partition. */
async function start(partitions: number, count: number) {
  const cluster = await startCluster()
  const { run, configure } = cluster
  await cluster.createTopic('in', partitions)
  await cluster.createTopic('out')
  for (const group of ['g', 'work', 'jobs']) await configure('group', group, { 'errors.deadletterqueue.topic.name': 'dlq.in' })
  const { client, host, errors, events } = await cluster.open({ codec: 'none', tracker: callTracker })
  await run(
    client.send(
      'in',
      Array.from({ length: partitions * count }, (_, at) => ({ value: 'secret', partition: at % partitions })),
    ),
  )
  const subscribe = (kind: 'consume' | 'work', options: Partial<WorkOptions>, handler: (call: Call) => unknown): Worker => {
    const all = { group: 'g', topics: ['in'], ...options }
    return kind === 'work' ? client.work(all, handler) : client.consume(all, (_, context) => handler(context))
  }
  /** The records that are committed or confirmed. */
  const finished = (): number => {
    const offsets = new Map(events.flatMap((it) => (it.type === 'committed' ? it.offsets : [])).map((it) => [it.partition, it.offset]))
    const jobs = events.filter((it) => it.type === 'job-settled' && it.outcome === 'completed' && it.confirmed)
    return [...offsets.values()].reduce((sum, it) => sum + it, jobs.length)
  }
  const close = () => run(client.close({ timeoutMs: 0 }))
  return { ...cluster, host, client, errors, subscribe, finished, close }
}

test('a handler that blocks beyond the session timeout reports the lost membership once', async () => {
  const { host, errors, until, subscribe, finished, close } = await start(1, 1)
  let calls = 0
  subscribe('consume', {}, () => calls++ === 0 && host.compute(50_000))
  await until(() => finished() === 1, 120_000)
  assert.equal(calls, 2)
  assert.deepEqual(
    errors.map((it) => it.code),
    ['MEMBERSHIP_LOST'],
  )
  assert.match(errors[0]?.message ?? '', /group g .* 5\d s ago.*handled again.*blocks the event loop/)
  await close()
})

const waits = {
  'at once': () => null,
  'after a promise': () => Promise.resolve(),
  'after a timer': (host: SimulatedProcess) => sleep(host, 5),
}

for (const [when, wait] of Object.entries(waits)) {
  test(`exactlyOnce commits steadily while its handlers compute ${when}`, async () => {
    const { host, client, errors, until, finished, close } = await start(12, 4)
    const order: number[] = []
    let uncommittedMax = 0
    client.consume({ group: 'g', topics: ['in'], exactlyOnce: true }, async ({ partition, value }, { send }) => {
      const waiting = wait(host)
      if (waiting !== null) await waiting
      host.compute(1_000)
      uncommittedMax = Math.max(uncommittedMax, order.push(partition) - finished())
      await send('out', { value })
    })
    await until(() => finished() === 48)
    assert.deepEqual([order.length, new Set(order.slice(0, 24)).size, errors], [48, 12, []])
    assert.ok(uncommittedMax <= 10, `${uncommittedMax} records awaited their commit`)
    await close()
  })

  test(`twenty jobs that compute ${when} keep their locks`, async () => {
    const { host, until, configure, subscribe, finished, close } = await start(1, 20)
    await configure('group', 'g', { 'share.record.lock.duration.ms': '15000' })
    const attempts: number[] = []
    subscribe('work', { concurrency: 20 }, async ({ attempt }) => {
      const waiting = wait(host)
      if (waiting !== null) await waiting
      host.compute(1_000)
      attempts.push(attempt)
    })
    await until(() => finished() === 20, 30_000)
    assert.deepEqual(attempts, Array(20).fill(1))
    await close()
  })
}

test('consumers and workers take turns, whatever their number of partitions and slots', async () => {
  const { host, client, run, until, subscribe, close } = await start(12, 30)
  await run(
    client.send(
      'out',
      Array.from({ length: 100 }, () => ({ value: 'a' })),
    ),
  )
  const order: string[] = []
  const computing = (name: string) => (): void => {
    host.compute(50)
    order.push(name)
  }
  subscribe('consume', {}, computing('wide'))
  subscribe('consume', { group: 'narrow', topics: ['out'] }, computing('narrow'))
  subscribe('work', { group: 'jobs', concurrency: 50 }, computing('jobs'))
  await until(() => new Set(order).size === 3)
  order.length = 0
  await until(() => order.length >= 30)
  assert.deepEqual(
    ['wide', 'narrow', 'jobs'].map((name) => order.slice(0, 30).filter((it) => it === name).length),
    [10, 10, 10],
  )
  await close()
})

test('handlers that only wait reach their full concurrency within a second', async () => {
  const { until, subscribe, close } = await start(1, 1_000)
  let running = 0
  subscribe('work', { concurrency: 1_000 }, () => {
    running += 1
    return never()
  })
  await until(() => running > 0)
  await until(() => running === 1_000, 1_000)
  await close()
})

test('a hung handler of a consumer or a worker is reported after two minutes', async () => {
  const { world, errors, subscribe, close } = await start(1, 1)
  for (const kind of ['consume', 'work'] as const) subscribe(kind, { group: kind }, never)
  await world.clock.advance(119_000)
  assert.equal(errors.length, 0)
  await world.clock.advance(25_000)
  assert.deepEqual(
    errors.map((it) => it.code),
    ['HANDLER_SLOW', 'HANDLER_SLOW'],
  )
  for (const { message } of errors) assert.match(message, /in-0.* running for 1\d\d s/)
  await close()
})

for (const kind of ['consume', 'work'] as const) {
  test(`timeout of ${kind} fails one attempt, and excludes the codec's time`, async () => {
    const { host, errors, until, subscribe, finished, close } = await start(1, 1)
    const codec = { encode: () => Buffer.alloc(0), decode: () => sleep(host, 1_000) }
    const calls: Call[] = []
    subscribe(kind, { topics: [{ name: 'in', key: codec, value: codec, tombstones: false }], timeout: 500 }, (call) =>
      calls.push(call) > 1 ? sleep(host, 400) : kind === 'work' ? sleep(host, 700) : never(),
    )
    await until(() => finished() === 1)
    assert.deepEqual(
      calls.map((it) => `${it.attempt} ${it.signal.aborted}`),
      ['1 true', '2 false'],
    )
    assert.deepEqual(
      errors.map((it) => [it.code, (it.cause as ClientError).code]),
      [['HANDLER_FAILED', 'HANDLER_TIMED_OUT']],
    )
    await close()
  })

  test(`a wrapped handler of ${kind} can await close, while code that an earlier call left behind waits`, async () => {
    const { host, client, errors, until, subscribe, finished } = await start(1, 2)
    let finishedAtClose: number | null = null
    let calls = 0
    const closeLater = async (): Promise<void> => {
      await sleep(host, 500)
      await client.close()
      finishedAtClose = finished()
    }
    const handler = async (): Promise<void> => {
      if (++calls === 1) return void closeLater()
      await sleep(host, 10)
      await subscriber.close()
      await client.close()
      await sleep(host, 1_000)
    }
    const subscriber = subscribe(kind, {}, () => {
      const result = handler()
      result.catch(() => {})
      return result
    })
    await until(() => finishedAtClose !== null, 5_000)
    assert.deepEqual([finishedAtClose, errors], [2, []])
  })
}

test('a short pause keeps the fetched records, and a long one releases them', async (t) => {
  const { world, client, until, close } = await start(1, 10)
  const follow = t.mock.method(Fetcher.prototype, 'follow')
  const offsets: number[] = []
  const consumer = client.consume({ topics: ['in'] }, ({ offset }) => {
    offsets.push(offset)
    consumer.pause()
  })
  await until(() => offsets.length === 1)
  const feeds: number[] = []
  for (const pauseMs of [50, 4_000, 4_000, 6_000]) {
    await world.clock.advance(pauseMs)
    consumer.resume()
    await world.clock.advance(100)
    feeds.push(follow.mock.callCount())
  }
  assert.deepEqual(offsets, [0, 1, 2, 3, 4])
  assert.deepEqual(feeds, [1, 1, 1, 2])
  await close()
})

for (const attempts of [1, 3]) {
  test(`a handler that changes its bytes changes no retry and no dead letter (attempts: ${attempts})`, async () => {
    const { client, until, close } = await start(1, 2)
    const values: string[] = []
    client.consume({ topics: ['in'], deadLetterTopic: 'out', attempts }, ({ value }) => {
      values.push(String(value))
      value?.fill('*')
      throw new Error('down')
    })
    client.consume({ topics: ['out'] }, ({ value }) => values.push(String(value)))
    await until(() => values.length === 2 * (attempts + 1))
    assert.deepEqual([...new Set(values)], ['secret'])
    await close()
  })
}

for (const exactlyOnce of [false, true]) {
  test(`a dead letter keeps the added headers that fit (exactlyOnce ${exactlyOnce})`, async () => {
    const { client, run, until, configure, close } = await start(1, 1)
    await configure('topic', 'out', { 'max.message.bytes': '2000' })
    await run(
      client.send(
        'in',
        [1_500, 1_900].map((it) => ({ value: incompressible(it) })),
      ),
    )
    const letters: IncomingRecord[] = []
    const message = incompressible(675).toString('base64')
    client.consume({ group: 'g', topics: ['in'], deadLetterTopic: 'out', attempts: 1, exactlyOnce }, () => assert.fail(message))
    client.consume({ topics: ['out'] }, (it) => letters.push(it))
    await until(() => letters.length === 3)
    assert.deepEqual(
      letters.map((it) => `${it.value?.length} ${it.rawHeaders.length}`),
      ['6 6', '1500 5', '1900 0'],
    )
    await close()
  })
}

for (const action of ['pause', 'close'] as const) {
  test(`${action} starts no handler whose decoded record waits for the time budget`, async () => {
    const { world, host, client, errors, until, subscribe, finished, close } = await start(12, 1)
    const codec = { encode: () => Buffer.alloc(0), decode: () => sleep(host, 100) }
    let calls = 0
    const consumer = client.consume({ group: 'g', topics: [{ name: 'in', key: codec, value: codec, tombstones: false }] }, () => {
      host.compute(1_000)
      if (++calls === 2) void consumer[action]()
    })
    await world.clock.advance(20_000)
    assert.deepEqual([calls, finished()], [2, 2])
    if (action === 'pause') consumer.resume()
    else
      subscribe('consume', {}, () => {
        calls += 1
      })
    await until(() => finished() === 12)
    assert.deepEqual([calls, errors], [12, []])
    await close()
  })
}

test('with exactlyOnce, a send after the timeout is dropped, and is no unhandled rejection', async () => {
  const { world, host, client, close } = await start(1, 1)
  const outputs: string[] = []
  client.consume({ topics: ['out'] }, ({ value }) => void outputs.push(String(value)))
  client.consume({ group: 'g', topics: ['in'], exactlyOnce: true, timeout: 500 }, async (_, { attempt, send }) => {
    if (attempt === 1) await sleep(host, 550)
    void send('out', { value: `attempt ${attempt}` })
  })
  await world.clock.advance(5_000)
  assert.deepEqual(outputs, ['attempt 2'])
  await close()
})

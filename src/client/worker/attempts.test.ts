// @tier integration
// @needs only-cpu
// @seconds 8
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import type { SimulatedProcess } from '../../base/simulated-process.ts'
import { sleep } from '../../base/time-slices.ts'
import { apis } from '../../protocol/apis.ts'
import type { Tagged } from '../../protocol/schema.ts'
import { claimResultsField, workerClaimsField } from '../../protocol/share-claims.ts'
import { startCluster } from '../fixture.test.ts'
import type { CallTracker } from '../handler-scope.ts'
import { callTracker } from '../node/call-tracker.ts'
import type { ClientEvent, Job } from '../types.ts'

const never = new Promise<void>(() => {})

/** One partition with `jobs` jobs. Runs and outcomes are recorded as "offset/attempt". */
async function start({ brokers = 1, jobs = 1, attempts = 2, timeout = undefined as number | undefined } = {}) {
  const cluster = await startCluster({ brokers, properties: { 'share.coordinator.state.topic.min.isr': '1' } })
  const { world } = cluster
  await cluster.configure('group', 'g', { 'share.delivery.count.limit': String(attempts), 'share.record.lock.duration.ms': '15000' })
  await cluster.createTopic('jobs')
  const [runs, completed, errors]: [string[], string[], string[]] = [[], [], []]
  const retries: string[] = []
  const reporter = {
    emit: (it: ClientEvent) => {
      if (it.type === 'retry') retries.push(it.error.code)
      if (it.type === 'job-settled' && it.confirmed && it.outcome === 'completed') completed.push(`${it.offset}/${it.attempt}`)
    },
    onError: ({ code }: { code: string }) => {
      errors.push(code)
    },
  }
  const open = (tracker?: CallTracker) => cluster.open({ place: 'app', tracker, ...reporter })
  const send = async (count: number): Promise<void> => {
    const records = Array.from({ length: count }, () => ({ value: 'job' }))
    await world.run((await open()).client.send('jobs', records))
  }
  const recreate = async (): Promise<void> => {
    await cluster.deleteTopic('jobs')
    await cluster.createTopic('jobs')
  }
  await send(jobs)
  const work = async (concurrency: number, handle: (job: Job, host: SimulatedProcess) => unknown, tracker?: CallTracker) => {
    const { host, client } = await open(tracker)
    return client.work({ group: 'g', topics: ['jobs'], concurrency, timeout }, (job) => {
      runs.push(`${job.offset}/${job.attempt}`)
      return handle(job, host)
    })
  }
  const reset = (): void => assert.ok(world.network.reset('app', world.placeOf(world.leaderOf('jobs', 0)), () => true) > 0)
  return { ...cluster, work, send, recreate, reset, runs, completed, errors, retries }
}

test('a job that crashes its workers dies at its limit, and its neighbours use no attempt', async () => {
  const { world, work, runs, completed, errors } = await start({ jobs: 4 })
  let crashes = 0
  const handle = async ({ offset }: Job, host: SimulatedProcess): Promise<void> => {
    await sleep(host, offset === 1 ? 30 : 100)
    if (offset !== 1) return
    crashes += 1
    host.kill()
    await never
  }
  for (const count of [1, 2, 3, 4, 5, 6]) {
    await work(4, handle)
    await world.until(() => crashes === count, 125_000)
    await world.clock.advance(2_100)
  }
  await work(4, handle)
  await world.clock.advance(1_000)
  assert.deepEqual(
    runs.filter((it) => it.startsWith('1/')),
    ['1/1', '1/1', '1/1', '1/1', '1/1', '1/2'],
  )
  assert.deepEqual([completed.toSorted(), [...new Set(errors)]], [['0/1', '2/1', '3/1'], ['JOB_RUNS_ALONE']])
})

test('a job dies at its limit also if the application closes after its uncaught exception', async () => {
  const { world, work, runs } = await start()
  const handle = (): Promise<void> => {
    EventEmitter.prototype.emit.call(process, 'uncaughtExceptionMonitor', new Error('in a callback'), 'uncaughtException')
    return never
  }
  for (let restart = 0; restart < 7; restart++) {
    const worker = await work(1, handle, callTracker)
    await world.clock.advance(300)
    await world.run(worker.close({ timeoutMs: 10 }))
    await world.clock.advance(restart < 2 ? 2_100 : 123_000)
  }
  assert.deepEqual(runs, ['0/1', '0/1', '0/1', '0/1', '0/1', '0/2'])
})

const untilClosing = ({ closing }: Job): Promise<void> =>
  new Promise((resolve) => closing.addEventListener('abort', resolve)).then(() => closing.throwIfAborted())

for (const [behaviour, handle] of Object.entries({ hangs: () => never, 'ends on job.closing': untilClosing })) {
  test(`a job that ${behaviour} and always causes a close dies, and its neighbour uses no attempt`, async () => {
    const { world, work, runs, completed } = await start({ jobs: 2 })
    for (let restart = 0; restart < 13; restart++) {
      const worker = await work(2, (job, host) => {
        if (job.offset === 1) return sleep(host, 200)
        host.after(50, () => void worker.close({ timeoutMs: 10 }))
        return handle(job)
      })
      await world.clock.advance(3_000)
    }
    assert.deepEqual(
      runs.filter((it) => it.startsWith('0/')),
      [...Array<string>(11).fill('0/1'), '0/2'],
    )
    assert.deepEqual(completed, ['1/1'])
  })
}

test('a job dies also if its codec hangs and causes the close', async () => {
  const { world, open } = await start()
  const { client } = await open()
  let calls = 0
  const codec = { encode: () => Buffer.alloc(0), decode: () => ((calls += 1), never) }
  for (let restart = 0; restart < 14; restart++) {
    const worker = client.work({ group: 'g', topics: [{ name: 'jobs', key: codec, value: codec, tombstones: false }] }, () => {})
    await world.clock.advance(3_000)
    await world.run(worker.close())
  }
  assert.equal(calls, 12)
})

test('ten deploys use no attempt of a job, nor does a further one after it has run for minutes', async () => {
  const { world, work, runs } = await start()
  for (const runMs of [...Array<number>(10).fill(500), 302_000, 500]) {
    const worker = await work(1, untilClosing)
    await world.clock.advance(runMs)
    await world.run(worker.close())
  }
  assert.deepEqual(runs, Array(12).fill('0/1'))
})

test('a busy worker keeps its job through a reset and a planned leader move, beside an idle worker', async () => {
  const { world, work, reset, runs, completed, errors } = await start({ brokers: 3 })
  let finish = (): void => {}
  await work(1, () => new Promise<void>((resolve) => (finish = resolve)))
  await world.until(() => runs.length === 1, 5_000)
  await work(1, () => {})
  reset()
  await world.clock.advance(2_500)
  await world.stop(world.leaderOf('jobs', 0))
  await world.clock.advance(1_000)
  finish()
  await world.until(() => completed.length === 1, 5_000)
  assert.deepEqual([runs, completed, errors], [['0/1'], ['0/1'], []])
})

test('a worker that has missed two leader changes claims its running job before it gets further jobs', async () => {
  const { world, admin, work, send, runs, completed, errors, retries } = await start({ brokers: 3 })
  const hosts: SimulatedProcess[] = []
  await work(2, ({ offset }, host) => {
    hosts.push(host)
    return sleep(host, offset === 0 ? 4_000 : 0)
  })
  await world.until(() => runs.length === 1, 5_000)
  hosts[0]?.freeze()
  await world.clock.advance(600)
  const original = world.partition('jobs', 0)?.replicas ?? []
  for (const replicas of [original.toReversed(), original]) {
    const topics = [{ name: 'jobs', partitions: [{ partitionIndex: 0, replicas }] }]
    await world.run(admin.toController(apis.alterPartitionReassignments, { topics, timeoutMs: 5_000 }))
    await world.run(admin.toController(apis.electLeaders, { electionType: 0, topicPartitions: null, timeoutMs: 5_000 }))
    await world.clock.advance(200)
  }
  await send(1)
  hosts[0]?.thaw()
  await world.until(() => runs.length === 2, 1_000)
  assert.equal(retries.filter((it) => it === 'FENCED_LEADER_EPOCH').length, 1)
  await world.until(() => completed.length === 2, 5_000)
  assert.deepEqual([runs, completed, errors], [['0/1', '1/1'], ['1/1', '0/1'], []])
})

test('resets under load repeat no job and use no attempt', async () => {
  const { world, work, reset, runs } = await start({ jobs: 200 })
  await work(5, ({ offset }, host) => sleep(host, offset % 7))
  for (const count of [20, 70, 120, 170]) {
    await world.until(() => runs.length >= count, 1_000)
    reset()
  }
  await world.clock.advance(2_500)
  assert.deepEqual(runs.toSorted(), Array.from({ length: 200 }, (_, at) => `${at}/1`).toSorted())
})

test('a closing worker claims its running job after a reset', async () => {
  const { world, work, reset, runs, completed } = await start()
  const worker = await work(1, (_, host) => sleep(host, 500))
  await world.until(() => runs.length === 1, 1_000)
  const closed = worker.close()
  reset()
  await world.run(closed)
  assert.deepEqual(completed, ['0/1'])
})

test('a claim for a record of another leader epoch is refused, and does not complete the record at its offset', async (t) => {
  const read = workerClaimsField.read.bind(workerClaimsField)
  t.mock.method(workerClaimsField, 'read', (request: Tagged) => {
    const field = read(request)
    return field && { ...field, claims: field.claims.map((it) => ({ ...it, leaderEpoch: it.leaderEpoch + 1 })) }
  })
  const { world, work, reset, runs, completed, errors } = await start()
  const signals: AbortSignal[] = []
  await work(2, ({ signal }, host) => {
    signals.push(signal)
    return sleep(host, 500)
  })
  await world.until(() => runs.length === 1, 1_000)
  reset()
  await world.until(() => completed.length === 1, 2_000)
  assert.deepEqual([runs, signals.map((it) => it.aborted), errors], [['0/1', '0/1'], [true, false], ['LOCK_LOST']])
})

test('without claims, a lost lock is reported, and the job starts again only after its first call', async (t) => {
  for (const field of [workerClaimsField, claimResultsField]) t.mock.method(field, 'read', () => null)
  const { world, work, reset, runs, completed, errors } = await start()
  await work(5, ({ attempt }, host) => sleep(host, attempt === 1 ? 2_000 : 0))
  await world.until(() => runs.length === 1, 1_000)
  reset()
  await world.clock.advance(1_900)
  assert.deepEqual([runs, errors], [['0/1'], ['LOCK_LOST']])
  await world.until(() => completed.includes('0/2'), 1_000)
})

test('an outcome that no broker confirms is reported', async () => {
  const { world, work, completed, errors } = await start()
  await work(1, () => world.kill(1))
  await world.until(() => errors.length > 0, 17_000)
  assert.deepEqual([completed, errors], [[], ['OUTCOME_UNCONFIRMED']])
})

test('close aborts only job.closing, and only a job that fails by itself uses an attempt', async () => {
  const { world, work, runs, completed } = await start({ jobs: 5 })
  const worker = await work(5, async ({ offset, closing, signal }) => {
    await new Promise((resolve) => closing.addEventListener('abort', resolve))
    signal.throwIfAborted()
    if (offset === 1) closing.throwIfAborted()
    if (offset === 2) throw new Error('aborted', { cause: closing.reason })
    if (offset === 3) await never
    if (offset === 4) throw new Error('failed')
  })
  await world.until(() => runs.length === 5, 1_000)
  await world.run(worker.close({ timeoutMs: 100 }))
  assert.deepEqual([...completed], ['0/1'])
  await work(5, () => {})
  await world.until(() => completed.length === 5, 1_000)
  assert.deepEqual(completed.toSorted(), ['0/1', '1/1', '2/1', '3/1', '4/2'])
})

test('last attempts after reported failures share their fetches', async () => {
  const { world, work, runs, completed } = await start({ jobs: 200, attempts: 3 })
  const outage = new Error('the outage lasts')
  await work(100, ({ attempt }) => (attempt < 3 ? Promise.reject(outage) : undefined))
  await world.until(() => runs.length > 0, 1_000)
  await world.until(() => completed.length === 200, 100)
  assert.equal(runs.length, 600)
})

test('handlers that together compute for longer than the lock run once each', async () => {
  const { world, work, runs, completed, errors } = await start({ jobs: 20 })
  await work(20, (_, host) => host.compute(1_000))
  await world.until(() => completed.length === 20, 25_000)
  assert.deepEqual([runs.length, errors], [20, []])
})

test('a retry waits for the call that has timed out, and then gets the whole timeout', async () => {
  const { world, work, runs, completed } = await start({ timeout: 500 })
  await work(2, async ({ attempt }, host) => {
    await sleep(host, attempt === 1 ? 900 : 400)
    runs.push('end')
    if (attempt === 1) throw new Error('late')
  })
  await world.until(() => completed.length === 1, 3_000)
  assert.deepEqual([runs, completed], [['0/1', 'end', '0/2', 'end'], ['0/2']])
})

test('a job whose call never ends dies without a second call, and later jobs run', async () => {
  const { world, work, runs, completed, errors } = await start({ jobs: 2, attempts: 3, timeout: 500 })
  await work(1, ({ offset }) => (offset === 0 ? never : undefined))
  await world.until(() => errors.includes('JOB_DEAD') && completed.length === 1, 3_000)
  assert.deepEqual(runs, ['0/1', '1/1'])
})

test('close at once returns a retry that waits for an earlier call', async () => {
  const { world, work, completed, errors } = await start({ timeout: 3_000 })
  const worker = await work(1, () => never)
  await world.until(() => errors.length > 0, 4_000)
  await world.clock.advance(600)
  void worker.close()
  await work(1, () => {})
  await world.until(() => completed.includes('0/2'), 1_000)
})

for (const timeout of [undefined, 100]) {
  test(`a hung call does not block its offset in a recreated topic (timeout ${timeout})`, async () => {
    const { world, work, send, recreate, runs, completed } = await start({ timeout })
    await work(2, () => (runs.length === 1 ? never : undefined))
    await world.clock.advance(1_000)
    await recreate()
    await send(1)
    await world.until(() => completed.includes('0/1'), 10_000)
  })
}

test('a job that waits for its call with a lost lock leaves the free slot to other jobs', async (t) => {
  for (const field of [workerClaimsField, claimResultsField]) t.mock.method(field, 'read', () => null)
  const { world, work, send, reset, runs, completed } = await start({ attempts: 5 })
  await work(2, ({ offset }, host) => (offset === 0 ? never : sleep(host, 30)))
  await world.until(() => runs.length === 1, 1_000)
  reset()
  await world.clock.advance(500)
  await send(20)
  await world.until(() => completed.length === 20, 1_500)
})

test('a job dies also if its error has no string as its message', async () => {
  const values: unknown[] = [null, Object.create(null), Object.assign(new Error(), { message: { status: 500 } })]
  const { world, work, errors } = await start({ jobs: values.length })
  await work(1, ({ offset }) => {
    throw values[offset]
  })
  await world.until(() => errors.filter((it) => it === 'JOB_DEAD').length === values.length, 3_000)
})

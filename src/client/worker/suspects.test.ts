// @tier integration
// @needs only-cpu
// @seconds 20
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createQueue } from '../../admin/queues/create-queue.ts'
import type { SimulatedProcess } from '../../base/simulated-process.ts'
import { sleep } from '../../base/time-slices.ts'
import { startCluster } from '../fixture.test.ts'
import type { Job } from '../types.ts'
import { SuspectPermit } from './suspect-permit.ts'

const never = new Promise<void>(() => {})
const queues = ['a', 'b']
const repeat = (value: string, count: number): string[] => Array<string>(count).fill(value)

interface Process {
  readonly host: SimulatedProcess
  readonly kill: () => void
  readonly close: () => void
  /** The number of jobs of queue `a` that went back unstarted. */
  readonly returned: () => number
}
type Handler = (job: Job, process: Process) => unknown

/** Two queues with the fewest attempts. A process has a client for each. */
async function start({ concurrency = 10, partitions = 1, timeout = undefined as number | undefined } = {}) {
  const { world, admin, run, until, open } = await startCluster({ limitMs: 1_000_000 })
  for (const name of queues) await run(createQueue(admin, { name, attempts: 2, partitions }))
  const { client } = await open()
  const [started, completed, dead]: [string[], string[], string[]] = [[], [], []]
  const reasons: string[] = []
  client.consume({ topics: queues.map((it) => `dlq.${it}`) }, ({ value, headers }) => {
    dead.push(String(value))
    reasons.push(Object.values(headers).join())
  })
  const send = (queue: string, values: readonly string[]) =>
    run(
      client.send(
        queue,
        values.map((value, at) => ({ value, partition: at % partitions })),
      ),
    )
  const spawn = async (handle: Handler, onExit = (): void => {}): Promise<Process> => {
    const suspectPermit = new SuspectPermit()
    const [first, second] = [await open({ place: 'app', suspectPermit }), await open({ place: 'app', suspectPermit })]
    let isAlive = true
    const kill = (): void => {
      for (const it of [first, second]) it.host.kill()
      if (isAlive) onExit()
      isAlive = false
    }
    const close = (): void => void Promise.all([first, second].map((it) => it.client.close({ timeoutMs: 10 }))).then(kill)
    const returned = (): number => first.events.filter((it) => it.type === 'job-settled' && it.outcome === 'returned').length
    const process = { host: first.host, kill, close, returned }
    for (const [queue, { client }] of [
      ['a', first],
      ['b', second],
    ] as const) {
      client.work(queue, { concurrency, timeout }, async (job) => {
        started.push(String(job.value))
        await handle(job, process)
        completed.push(job.attempt === 1 ? String(job.value) : `${String(job.value)} in attempt ${job.attempt}`)
      })
    }
    return process
  }
  return {
    world,
    until,
    send,
    spawn,
    started,
    completed,
    dead,
    reasons,
    /** Kills two processes that hold all `count` jobs. */
    async makeSuspects(count: number): Promise<void> {
      for (let round = 0; round < 2; round++) {
        const process = await spawn(() => never)
        await until(() => started.length === count, 10_000)
        started.length = 0
        process.kill()
      }
      await world.clock.advance(2_100)
    },
    /** Restarts the process after each exit. Returns the number of exits. */
    async supervise(handle: Handler, isDone: () => boolean): Promise<number> {
      for (let exits = 0; ; exits++) {
        let hasExited = false
        await spawn(handle, () => (hasExited = true))
        await until(() => hasExited || isDone())
        if (isDone()) return exits
      }
    },
  }
}

test('a process runs one suspect at a time over all its queues, while other jobs continue', async () => {
  const { world, until, send, spawn, makeSuspects, started, completed } = await start({ concurrency: 4 })
  for (const queue of queues) await send(queue, repeat(queue, 4))
  await makeSuspects(8)
  let [running, runningMax] = [0, 0]
  await spawn(async ({ value }, { host }) => {
    if (String(value) === 'quick') return
    runningMax = Math.max(runningMax, (running += 1))
    await sleep(host, 3_000)
    running -= 1
  })
  await world.clock.advance(1_000)
  for (const queue of queues) await send(queue, repeat('quick', 10))
  await until(() => completed.length === 20, 1_000)
  assert.deepEqual(completed, repeat('quick', 20))
  await until(() => completed.length === 28, 26_000)
  assert.equal(runningMax, 1)
  assert.match(started.filter((it) => it !== 'quick').join(''), /^(abababab|babababa)$/)
})

for (const [end, count, exits, reason] of [
  ['kill', 1, 6, /may have crashed/],
  ['kill', 2, 10, /may have crashed/],
  ['kill', 20, 82, /may have crashed/],
  ['close', 1, 12, /The job may have caused that/],
] as const) {
  test(`${count} poison jobs that ${end} their process die, and the running suspect of another queue survives`, async () => {
    const { until, send, spawn, supervise, makeSuspects, started, completed, dead, reasons } = await start({ concurrency: 20 })
    await send('a', ['healthy'])
    await makeSuspects(1)
    const poisoned = new Set<Process>()
    const handle: Handler = ({ value }, process) => {
      if (String(value) !== 'poison') return sleep(process.host, 20_000)
      poisoned.add(process)
      process.host.after(50, process[end])
      return never
    }
    let hasExited = false
    await spawn(handle, () => (hasExited = true))
    await until(() => started.length === 1)
    await send('b', repeat('poison', count))
    await until(() => hasExited)
    await supervise(handle, () => dead.length + completed.length === count + 1)
    assert.deepEqual([completed, dead, poisoned.size], [['healthy'], repeat('poison', count), exits])
    assert.match(reasons[0] ?? '', reason)
  })
}

for (const [count, outcome] of [
  [2, 'completed'],
  [3, 'dead'],
] as const) {
  test(`a long job with two attempts is ${outcome} after ${count} poison jobs in a row have each crashed its process twice`, async () => {
    const cluster = await start()
    const { until, send, spawn, supervise, started, completed, dead } = cluster
    await send('a', ['healthy'])
    // The worst case: a poison job crashes the process only while the healthy job runs, and ends in its first run as a suspect.
    for (let crash = 0; crash < 2 * count; crash++) {
      const poison = `poison ${Math.floor(crash / 2)}`
      started.length = 0
      const { kill } = await spawn(({ value }) => (['healthy', poison].includes(String(value)) ? never : undefined))
      await until(() => started.includes('healthy'))
      if (crash % 2 === 0) await send('b', [poison])
      await until(() => started.includes(poison))
      kill()
    }
    await supervise(
      () => {},
      () => [...completed, ...dead].includes('healthy'),
    )
    assert.ok(cluster[outcome].includes('healthy'))
  })
}

test('a fetch gets one suspect over all partitions, so the worker returns none', async () => {
  const { until, send, spawn, makeSuspects, completed } = await start({ partitions: 4 })
  await send('a', repeat('a', 4))
  await makeSuspects(4)
  const { returned } = await spawn((_, { host }) => sleep(host, 1_000))
  await until(() => completed.length === 4, 10_000)
  assert.equal(returned(), 0)
})

test('a suspect that has lost its lock keeps the permit until its handler ends', async () => {
  const { world, until, send, spawn, makeSuspects, started } = await start()
  await send('a', ['first', 'second'])
  await makeSuspects(2)
  const signals: AbortSignal[] = []
  await spawn(({ signal }, { host }) => (signals.push(signal), sleep(host, 55_000)))
  await until(() => started.length === 1)
  const reconnect = world.network.addRule({ from: 'app', action: 'reject' })
  await until(() => signals[0]?.aborted === true, 35_000)
  reconnect()
  await world.clock.advance(15_000)
  assert.deepEqual(started, ['first'])
  await until(() => started.length === 2, 20_000)
})

test('a suspect keeps the permit through a reset connection, and its crashes still count', async () => {
  const { world, send, supervise, makeSuspects, dead } = await start()
  await send('a', ['poison'])
  await makeSuspects(1)
  const handle: Handler = async (_, { host, kill }) => {
    await sleep(host, 300)
    assert.ok(world.network.reset('app', world.placeOf(1), () => true) > 0)
    await sleep(host, 1_500)
    kill()
    await never
  }
  assert.equal(await supervise(handle, () => dead.length === 1), 4)
})

test('a timeout frees the permit of a suspect that hangs', async () => {
  const { until, send, spawn, makeSuspects, started } = await start({ timeout: 5_000 })
  await send('a', ['hangs', 'hangs'])
  await makeSuspects(2)
  await spawn(() => never)
  await until(() => started.length === 2, 6_000)
  assert.deepEqual(started, ['hangs', 'hangs'])
})

// @tier integration
// @needs only-cpu
// @seconds 10
// Idle polls and spare connections must save requests without delaying anything.
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { createQueue } from '../../admin/queues/create-queue.ts'
import { setQueuePaused } from '../../admin/queues/pause-queue.ts'
import type { Network } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis } from '../../base/units.ts'
import { HostedSharePartition } from '../../broker/share/hosted-share-partition.ts'
import { RemoteUnreadableError } from '../../log/outcomes.ts'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { idlePollsField } from '../../protocol/share-polls.ts'
import { queueFeaturesField } from '../../protocol/share-returns.ts'
import { type Settings, startCluster } from '../fixture.test.ts'

/** Far below the rest of an idle poll. */
const promptMs: Millis = 50
const never = new Promise<void>(() => {})

/** One queue with a partition on each broker. */
async function start({ brokers = 1, settings }: { brokers?: number; settings?: Settings } = {}) {
  const cluster = await startCluster({ brokers, properties: { 'group.share.min.record.lock.duration.ms': '1000' } })
  const { world, admin, run, until, open, configure } = cluster
  await run(createQueue(admin, { name: 'jobs', partitions: brokers, replicationFactor: brokers, backoffMs: 2_000 }))
  if (settings !== undefined) await configure('group', 'jobs', settings)
  const sender = await open()
  const app = await open({ place: 'app' })
  const startedAt: Millis[] = []
  const wait = (ms: Millis) => world.clock.advance(ms)
  const send = () => run(sender.client.send('jobs', { partition: 0, value: 'job' }))
  return {
    ...cluster,
    ...app,
    startedAt,
    wait,
    send,
    confirmed: () => app.events.filter((it) => it.type === 'job-settled' && it.confirmed).length,
    /** Resolves about 1 s into an idle poll. */
    async work(handle: () => unknown = () => {}) {
      const worker = app.client.work('jobs', { concurrency: 3 }, () => (startedAt.push(world.clock.mono()), handle()))
      await run(worker.ready)
      await wait(11_500)
      return worker
    },
    untilStarted: (count: number, withinMs = promptMs) => until(() => startedAt.length >= count, withinMs),
  }
}

/** Returns the `maxWaitMs` of each ShareFetch from now on. */
function recordPolls(t: TestContext): () => Millis[] {
  const { mock } = t.mock.method(ClusterView.prototype, 'toLeader')
  const fetches = () => mock.calls.filter((it) => it.arguments[2] === clientApis.shareFetch)
  return () => fetches().map((it) => (it.arguments[3] as { maxWaitMs: Millis }).maxWaitMs)
}

/** Puts later clients behind a load balancer that forgets a connection after `idleMs` without a write. Returns the open connections. */
function useLoadBalancer(t: TestContext, { world }: Awaited<ReturnType<typeof start>>, idleMs: Millis): ReadonlySet<unknown> {
  const ports = world.clientPorts('app')
  const connections = new Set<unknown>()
  const dial: Network['dial'] = async (host, port, options) => {
    const connection = await ports.network.dial(host, port, options)
    const [write, destroy] = [connection.write.bind(connection), connection.destroy.bind(connection)]
    let usedAt = world.clock.mono()
    connection.write = (pieces) => {
      if (world.clock.mono() - usedAt > idleMs) return true
      usedAt = world.clock.mono()
      return write(pieces)
    }
    connection.destroy = () => (connections.delete(connection), destroy())
    connections.add(connection)
    return connection
  }
  t.mock.method(world, 'clientPorts', () => ({ ...ports, network: { ...ports.network, dial } }))
  return connections
}

test('an idle worker polls and sends a heartbeat every 5 s, and starts a job at once', async (t) => {
  const { work, wait, send, untilStarted, codes } = await start()
  await work()
  const polls = recordPolls(t)
  const { mock } = t.mock.method(ClusterView.prototype, 'toCoordinator')
  await wait(20_000)
  assert.deepEqual([polls(), mock.callCount()], [[5_000, 5_000, 5_000, 5_000], 4])
  await send()
  await untilStarted(1)
  assert.deepEqual(codes, [])
})

for (const [name, field] of Object.entries({ 'a broker that promises no idle polls': idlePollsField, Kafka: queueFeaturesField })) {
  test(`${name} gets only short polls`, async (t) => {
    for (const it of new Set([idlePollsField, field])) t.mock.method(it, 'read', () => null)
    const { work, wait } = await start()
    await work()
    const polls = recordPolls(t)
    await wait(10_000)
    assert.deepEqual(new Set(polls()), new Set([500]))
  })
}

test('a job that arrives late in a poll runs once, even if locks are shorter than 5 s', async () => {
  const { work, wait, send, host, startedAt, confirmed, codes } = await start({ settings: { 'share.record.lock.duration.ms': '2000' } })
  await work(() => sleep(host, 100))
  await wait(2_500)
  await send()
  await wait(300)
  assert.deepEqual([startedAt.length, confirmed(), codes], [1, 1, []])
})

for (const pauseMs of [0, 1, 300]) {
  test(`close does not wait for an idle poll that is ${pauseMs} ms old`, async (t) => {
    const { work, wait, run, until, world, codes } = await start()
    const worker = await work()
    const polls = recordPolls(t)
    await until(() => polls().length > 0)
    await wait(pauseMs)
    const closedFrom = world.clock.mono()
    await run(worker.close())
    assert.ok(world.clock.mono() - closedFrom < promptMs)
    assert.deepEqual([polls(), codes], [[5_000], []])
  })
}

test("a job starts at once after another worker's close has returned it", async () => {
  const { work, open, run, until, send, untilStarted } = await start()
  const other = await open()
  let isRunning = false
  other.client.work('jobs', () => ((isRunning = true), never))
  await send()
  await until(() => isRunning)
  await work()
  await run(other.client.close({ timeoutMs: 1 }))
  await untilStarted(1)
})

test('a job starts at once when its lock expires', async () => {
  const { work, open, until, send, untilStarted } = await start()
  const other = await open()
  let isRunning = false
  other.client.work('jobs', { concurrency: 1 }, () => ((isRunning = true), never))
  await send()
  await until(() => isRunning)
  other.host.freeze()
  await work()
  assert.ok((await untilStarted(1, 18_500 + promptMs)) > 18_000)
})

test('a job starts at once when its back-off ends', async () => {
  const { work, send, startedAt, untilStarted } = await start()
  await work(() => assert.notEqual(startedAt.length, 1))
  await send()
  await untilStarted(1)
  await untilStarted(2, 3_000)
})

test('a delayed job starts at once when it is due', async () => {
  const { work, client, run, untilStarted } = await start()
  await work()
  await run(client.send('jobs', { value: 'job', delay: 2_200 }))
  assert.ok((await untilStarted(1, 2_500)) > 2_000)
})

test('a job starts at once when its transaction commits', async () => {
  const { work, client, host, run, untilStarted } = await start()
  await work()
  await run(client.transaction((it) => it.send('jobs', { value: 'job' }).then(() => sleep(host, 700))))
  await untilStarted(1)
})

test('a suspect does not wait for the end of an idle poll', async () => {
  const { work, open, until, send, wait, untilStarted, codes } = await start()
  await send()
  const takeJob = async () => {
    const other = await open()
    let isRunning = false
    other.client.work('jobs', () => ((isRunning = true), never))
    await until(() => isRunning)
    return other.host
  }
  const first = await takeJob()
  first.kill()
  const second = await takeJob()
  await work()
  await wait(100)
  second.kill()
  // The leader first waits 2 s for the lost worker's claim.
  await untilStarted(1, 2_500)
  assert.deepEqual(codes, ['JOB_RUNS_ALONE'])
})

test("a job starts at once when the queue's rate limit allows it", async () => {
  const { work, configure, send, untilStarted } = await start()
  await configure('group', 'jobs', { 'odradek.share.rate.limit': '1/2s' })
  await work()
  for (const _ of [1, 2]) await send()
  await untilStarted(2, 2_200)
})

for (const brokers of [1, 3])
  for (const state of ['idle', 'busy'])
    test(`a job in an added partition does not wait for a poll or a heartbeat (${state} worker, ${brokers} brokers)`, async () => {
      const { work, send, growTopic, open, run, startedAt, untilStarted } = await start({ brokers })
      await work(() => never)
      if (state === 'busy') await send().then(() => untilStarted(1))
      const count = startedAt.length + 1
      await growTopic('jobs', brokers + 1)
      await run((await open()).client.send('jobs', { partition: brokers, value: 'job' }))
      await untilStarted(count, 1_000)
    })

test("a partition's error shortens an idle poll, because nothing reports its end", async (t) => {
  const { work, growTopic, wait, send, untilStarted } = await start()
  await growTopic('jobs', 2)
  await work()
  await wait(100)
  const { mock } = t.mock.method(HostedSharePartition.prototype, 'deliver')
  mock.mockImplementationOnce(() => {
    throw new RemoteUnreadableError(0, 'the store is down')
  })
  await send()
  await untilStarted(1, 700)
})

test('a job starts at once when its queue resumes', async () => {
  const { work, admin, run, wait, send, startedAt, untilStarted } = await start()
  await run(setQueuePaused(admin, 'jobs', true))
  await send()
  await work()
  for (const pauseMs of [0, 7_000]) {
    await wait(pauseMs)
    const count = startedAt.length
    await run(setQueuePaused(admin, 'jobs', false))
    await untilStarted(count + 1)
    await run(setQueuePaused(admin, 'jobs', true))
    await wait(200)
    await send()
  }
})

test('a pause ends the idle poll, and a job starts at once when the worker resumes', async () => {
  const { work, wait, send, events, untilStarted } = await start()
  const worker = await work()
  worker.pause()
  await wait(promptMs)
  await send()
  await wait(1_000)
  assert.deepEqual(
    events.filter((it) => it.type === 'job-settled'),
    [],
  )
  worker.resume()
  await untilStarted(1)
})

for (const fault of ['stop', 'kill', 'freeze'] as const) {
  test(`after a leader's ${fault}, a job starts as soon as with short polls`, async (t) => {
    const measure = async (): Promise<Millis> => {
      const { world, work, until, open, run, untilStarted } = await start({ brokers: 3 })
      await work()
      const leader = world.leaderOf('jobs', 0)
      void world[fault](leader)
      const bootstrap = [...world.nodes.keys()].filter((it) => it !== leader).map((it) => world.endpoint(it))
      await until(() => ![leader, -1].includes(world.leaderOf('jobs', 0)))
      const { client } = await open({ bootstrap })
      await run(client.send('jobs', { partition: 0, value: 'job' }))
      return untilStarted(1, 10_000)
    }
    const withIdlePollsMs = await measure()
    t.mock.method(idlePollsField, 'read', () => null)
    const withShortPollsMs = await measure()
    assert.ok(withIdlePollsMs < withShortPollsMs + promptMs)
  })
}

test("a running job moves to a leader that was in the worker's idle poll", async () => {
  const { world, work, host, wait, send, run, startedAt, untilStarted, confirmed, codes } = await start({ brokers: 3 })
  await work(() => sleep(host, 3_000))
  await send()
  await untilStarted(1)
  await run(world.stop(world.leaderOf('jobs', 0)))
  await wait(4_000)
  assert.deepEqual([startedAt.length, confirmed(), codes], [1, 1, []])
})

test("the queues of a client share their outcome connections, which survive a load balancer's idle timeout", async (t) => {
  const fixture = await start()
  const { admin, run, open, until, wait } = fixture
  const names = Array.from({ length: 10 }, (_, at) => `queue-${at}`)
  for (const name of names) await run(createQueue(admin, { name, partitions: 1 }))
  const connections = useLoadBalancer(t, fixture, 60_000)
  const { client, events, codes } = await open()
  const workers = names.map((it) => client.work(it, () => {}))
  await run(Promise.all(workers.map((it) => it.ready)))
  for (const round of [1, 2]) {
    await wait(round === 1 ? 210_000 : 70_000)
    if (round === 1) assert.ok(connections.size <= names.length + 4, `${connections.size} connections`)
    for (const sent of names.map((it) => fixture.client.send(it, { value: 'job' }))) await run(sent)
    await until(() => events.filter((it) => it.type === 'job-settled' && it.confirmed).length === round * names.length, 1_000)
  }
  assert.deepEqual(codes, [])
  await run(client.close())
  assert.equal(connections.size, 0)
})

// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { createAcls } from '../../admin/acls.ts'
import { createQueue } from '../../admin/queues/create-queue.ts'
import { authorizerProperties, startCluster } from '../../client/fixture.test.ts'
import { Fetcher } from '../../client/records/fetcher.ts'
import { Producer } from '../../client/records/producer.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { ReadEpochs } from '../../network/client/read-epochs.ts'
import { apis } from '../../protocol/apis.ts'
import type { FetchRequestDraft, FetchResponse } from '../../protocol/messages/fetch.ts'
import { timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { FetchSessions } from '../replication/fetch-sessions.ts'
import { SessionWatcher } from './session-watcher.ts'

const partitions = [...Array(12).keys()]
const suspendMs = 5_000
/** Far below a long poll. */
const promptMs = 100

async function start(t: TestContext, options: Parameters<typeof startCluster>[0] = {}) {
  const cluster = await startCluster(options)
  const { world, run } = cluster
  await cluster.createTopic('in', partitions.length)
  const view = new ClusterView(world.admin(), ['in'])
  await run(view.refresh())
  const failures: unknown[] = []
  t.after(() => assert.deepEqual(failures, []))
  const watcher = new SessionWatcher(view, (error) => failures.push(error))
  const retries: AdminError[] = []
  const onRetry = (error: AdminError): void => void retries.push(error)
  const fetcher = new Fetcher(view.client, [], { toEnd: false, readCommitted: true, view, idleWatcher: watcher, onRetry })
  const producer = new Producer(new ClusterView(cluster.admin), {})
  const opens = t.mock.method(FetchSessions.prototype, 'open').mock
  const faults = { losesResponse: false, omitsRecords: false }
  let listed: number[] = []
  const toLeader = view.toLeader.bind(view)
  t.mock.method(view, 'toLeader', async (...request: Parameters<typeof toLeader>) => {
    const [, , , body, attempt] = request
    const { topics } = (typeof body === 'function' ? body(apis.fetch.versionMax) : body) as FetchRequestDraft
    listed.push(...topics.flatMap((it) => it.partitions.map((own) => own.partition)))
    const response = await toLeader(...request)
    if (attempt?.connection === 'watch' && faults.losesResponse) throw new AdminError('UNREACHABLE', 'The response was lost.')
    if (attempt?.connection !== 'watch' && faults.omitsRecords) {
      for (const topic of (response as FetchResponse).responses) for (const it of topic.partitions) Object.assign(it, { records: null })
      await view.client.sleep(promptMs / 2)
    }
    return response
  })
  const read: string[] = []
  const follow = (partition: number, offset = 0, onPage = async (): Promise<void> => {}) => {
    const feed = fetcher.follow({ topic: 'in', partition, topicId: view.topic('in')?.id ?? '', offset, epochs: new ReadEpochs() })
    const consume = async (): Promise<void> => {
      for await (const { records } of feed.pages) {
        read.push(...records.map((it) => String(it.value)))
        await onPage()
      }
    }
    return { close: feed.close, ended: consume().catch((error: unknown) => void failures.push(error)) }
  }
  const feeds = partitions.map((it) => follow(it))
  await world.clock.advance(suspendMs)
  const send = (value: string, partition: number) =>
    run(producer.sendAll('in', [{ key: null, value: Buffer.from(value), headers: [], partition }]))
  const readAfter = (ms: number) => world.clock.advance(ms).then(() => read.splice(0).join(''))
  return {
    ...cluster,
    view,
    watcher,
    failures,
    faults,
    retries,
    feeds,
    follow,
    send,
    readAfter,
    expectPrompt: async (partition: number): Promise<void> => {
      await send('x', partition)
      assert.equal(await readAfter(promptMs), 'x')
    },
    /** The partitions that any request lists during the work. */
    listedDuring: async (work: () => Promise<unknown> = () => world.clock.advance(2_000)): Promise<number[]> => {
      listed = []
      await work()
      return [...new Set(listed)].sort((a, b) => a - b)
    },
    /** The sessions of the broker that got the latest fetch. */
    cache: () => opens.calls.at(-1)?.this as FetchSessions,
  }
}

test('requests list only the partitions with recent records', async (t) => {
  const { world, listedDuring, expectPrompt } = await start(t)
  assert.deepEqual(await listedDuring(), [])
  const load = async (): Promise<void> => {
    for (let count = 0; count < 30; count += 1) await expectPrompt(3 + (count % 2))
  }
  assert.deepEqual(await listedDuring(load), [3, 4])
  await world.clock.advance(suspendMs)
  assert.deepEqual(await listedDuring(), [])
})

test('a record comes once and promptly, at any moment of a suspension', async (t) => {
  const { world, expectPrompt } = await start(t)
  for (let pauseMs = 1_900; pauseMs < suspendMs; pauseMs += 70) {
    await expectPrompt(0)
    await world.clock.advance(pauseMs)
  }
})

test('records in all partitions at once resume all feeds', async (t) => {
  const { send, readAfter } = await start(t)
  await Promise.all(partitions.map((it) => send('x', it)))
  assert.equal(await readAfter(promptMs), 'x'.repeat(partitions.length))
})

test('a feed with an undecoded result is not suspended', async (t) => {
  const { feeds, follow, send, readAfter, listedDuring } = await start(t)
  feeds[0]?.close()
  follow(0, 0, () => new Promise(() => {}))
  await send('a', 0)
  assert.equal(await readAfter(suspendMs), 'a')
  assert.deepEqual(await listedDuring(), [0])
})

test('a suspended feed that is closed ends and leaves the session, and the next feed starts at its own offset', async (t) => {
  const { world, run, feeds, follow, expectPrompt, readAfter, cache, listedDuring } = await start(t)
  await expectPrompt(0)
  await world.clock.advance(suspendMs)
  feeds[0]?.close()
  await run(feeds[0]?.ended ?? assert.fail())
  assert.deepEqual([await listedDuring(), cache().partitions], [[], partitions.length - 1])
  follow(0)
  assert.equal(await readAfter(promptMs), 'x')
})

test('a lost response resumes the feeds without an error, and a new session replaces the old one', async (t) => {
  const { world, faults, retries, expectPrompt, listedDuring, cache } = await start(t)
  faults.losesResponse = true
  await expectPrompt(0)
  faults.losesResponse = false
  assert.deepEqual([await listedDuring(), cache().size, retries], [partitions, 0, []])
  await world.clock.advance(10_000 + suspendMs)
  assert.deepEqual([await listedDuring(), cache().size], [[], 1])
})

test('without a slot in the cache, the feeds fetch as usual', async (t) => {
  const { world, retries, expectPrompt, listedDuring } = await start(t, {
    properties: { 'max.incremental.fetch.session.cache.slots': '0' },
  })
  assert.deepEqual(await listedDuring(), partitions)
  for (let count = 0; count < 50; count += 1) await expectPrompt(count % partitions.length).then(() => world.clock.advance(230))
  assert.deepEqual(retries, [])
})

test('after a restart of the leader, the feeds continue and are suspended again', async (t) => {
  const { world, send, readAfter, listedDuring } = await start(t)
  await world.stop(1)
  await world.startAll()
  await send('a', 0)
  assert.equal(await readAfter(1_000), 'a')
  await world.clock.advance(10_000 + suspendMs)
  assert.deepEqual(await listedDuring(), [])
})

test('suspended feeds leave a leader that hangs as soon as it has a successor', async (t) => {
  const { world, send, readAfter } = await start(t, { brokers: 3 })
  const leader = world.brokerIds.find((it) => it !== world.activeController()) ?? assert.fail()
  const partition = partitions.find((it) => world.leaderOf('in', it) === leader) ?? assert.fail()
  world.freeze(leader)
  await send('a', partition)
  assert.equal(await readAfter(1_000), 'a')
})

test('the metadata resumes the feeds of a leader that still responds without changes', async (t) => {
  const { run, view, listedDuring } = await start(t)
  const { id, epoch } = view.leaderOf({ topic: 'in', partition: 2 })
  const onHint = () => {
    view.onLeaderHint({ topic: 'in', partition: 2 }, { leaderId: id, leaderEpoch: epoch + 1 })
    return run(view.client.sleep(1))
  }
  assert.deepEqual(await listedDuring(onHint), [2])
})

test('the metadata resumes the feeds of a recreated topic whose old leader still responds without changes', async (t) => {
  const { world, run, view, cache } = await start(t)
  const sessions = cache()
  const recreated = { ...(view.topic('in') ?? assert.fail()), id: 'other' }
  t.mock.method(view, 'topic', () => recreated)
  await run(view.refresh())
  await world.clock.advance(1_000)
  assert.equal(sessions.size, 0)
})

test('a feed whose records did not fit into the response is not offered to the watcher', async (t) => {
  const { watcher, faults, send, readAfter } = await start(t)
  faults.omitsRecords = true
  await send('a', 0)
  const offers = t.mock.method(watcher, 'maybeWatch').mock
  assert.deepEqual([await readAfter(suspendMs), offers.callCount()], ['', 0])
  faults.omitsRecords = false
  assert.equal(await readAfter(promptMs), 'a')
})

test('closing frees the slot', async (t) => {
  const { run, view, watcher, feeds, cache } = await start(t)
  assert.equal(cache().size, 1)
  for (const feed of feeds) feed.close()
  await run(watcher.close())
  view.client.close()
  assert.equal(cache().size, 0)
})

test('closing does not wait for a leader that hangs', async (t) => {
  const { world, view, watcher, feeds } = await start(t)
  world.freeze(1)
  for (const feed of feeds) feed.close()
  await world.run(watcher.close(), 300)
  view.client.close()
  await world.clock.advance(promptMs)
})

test("a broker's idle movers list no partition, and start a job on time", async (t) => {
  const { world, admin, run, open } = await startCluster()
  await run(createQueue(admin, { name: 'jobs', jobDelays: true }))
  await world.clock.advance(2 * suspendMs)
  const { mock } = t.mock.method(FetchSessions.prototype, 'open')
  await world.clock.advance(2_000)
  assert.deepEqual(new Set(mock.calls.map((it) => it.arguments[0].topics.length)), new Set([0]))
  const { client } = await open()
  const [delay, commitMs] = [200, 100]
  await run(client.send('jobs', [{ value: 'job', delay }]))
  await world.clock.advance(delay + commitMs + promptMs)
  assert.equal(world.recordsOf(1, 'jobs', 0).filter((it) => String(it.value) === 'job').length, 1)
})

test("a broker's idle movers start a job on time after its queue was recreated", async () => {
  const { world, admin, run, open, deleteTopic } = await startCluster({ brokers: 3 })
  for (let round = 0; round < 2; round += 1) {
    await run(createQueue(admin, { name: 'jobs', jobDelays: true, partitions: 1 }))
    await world.clock.advance(2 * suspendMs)
    const { client } = await open()
    await run(client.send('jobs', [{ value: `job ${round}`, delay: 3_000 }]))
    const leader = world.leaderOf('jobs', 0)
    const count = () => world.recordsOf(leader, 'jobs', 0).filter((it) => String(it.value) === `job ${round}`).length
    await world.until(() => count() === 1, 3_500)
    await world.clock.advance(2 * suspendMs)
    assert.equal(count(), 1)
    for (const topic of [timerTopicOf('jobs'), 'jobs']) await deleteTopic(topic)
  }
})

test("a broker's idle movers start a job on time while each broker in turn is away", async () => {
  const { world, admin, run, open } = await startCluster({ brokers: 3, properties: { 'default.replication.factor': '3' } })
  await run(createQueue(admin, { name: 'jobs', jobDelays: true, partitions: 1 }))
  const { client } = await open()
  for (const away of world.brokerIds) {
    await world.clock.advance(4 * suspendMs)
    await world.stop(away)
    await world.clock.advance(2 * suspendMs)
    const value = `job ${away}`
    await run(client.send('jobs', [{ value, delay: 3_000 }]))
    const count = () => world.recordsOf(world.leaderOf('jobs', 0), 'jobs', 0).filter((it) => String(it.value) === value).length
    await world.until(() => count() === 1, 3_500)
    world.start(away)
  }
})

test('a suspended feed gets the records of a transaction when it commits', async (t) => {
  const { world, run, open, readAfter } = await start(t)
  const { client } = await open()
  const transaction = client.transaction(async ({ send }) => {
    await send('in', [{ value: 'a', partition: 0 }])
    await new Promise<void>((resolve) => world.clock.after(suspendMs, resolve))
  })
  assert.equal(await readAfter(suspendMs - promptMs), '')
  await run(transaction)
  assert.equal(await readAfter(promptMs), 'a')
})

test('suspended feeds fail when they lose the right to read', async (t) => {
  const { world, run, admin, failures } = await start(t, { properties: authorizerProperties })
  const entry = { principal: 'User:ANONYMOUS', host: '*', permission: 'DENY', operation: 'READ' } as const
  await run(createAcls(admin, [{ ...entry, resourceType: 'TOPIC', patternType: 'LITERAL', resourceName: 'in' }]))
  await world.clock.advance(2_000)
  const codes = failures.splice(0).map((it) => (it as AdminError).code)
  assert.deepEqual(codes, Array(partitions.length).fill('TOPIC_AUTHORIZATION_FAILED'))
})

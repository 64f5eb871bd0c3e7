// @tier integration
// @needs only-cpu
// @seconds 4
// Listing, retrying and discarding single dead jobs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { listDeadJobs, previewDeadJobs } from '../../../admin/queues/list-dead-jobs.ts'
import { discardDeadJobs, retryQueue } from '../../../admin/queues/retry-queue.ts'
import { RetryTransactions } from '../../../admin/queues/retry-transactions.ts'
import { readRecords } from '../../../admin/records/read-records.ts'
import { CodecWorker } from '../../../admin/schema-registry/codec-worker.ts'
import { SchemaRegistry } from '../../../admin/schema-registry/schema-registry.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { apis } from '../../../protocol/apis.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { keepsHandledField } from '../../../protocol/share-status-fields.ts'
import { produceRaw, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { withoutMovers } from './moved-job-fixture.test.ts'

const name = 'jobs'

function letter(offset: number, context: object = {}, own: object = {}) {
  const error = offset % 2 === 0 ? 'even' : 'odd'
  const fields = { topic: name, group: name, partition: 0, offset, 'delivery.count': 2, 'exception.message': error, ...context }
  const entries = [...Object.entries(own), ...Object.entries(fields).map(([key, value]) => [`__dlq.errors.${key}`, value] as const)]
  return { value: Buffer.from(`v${offset}`), headers: entries.map(([key, value]) => ({ key, value: Buffer.from(String(value)) })) }
}

async function start(letters: Parameters<typeof buildBatch>[1], properties: Readonly<Record<string, string>> = {}) {
  const internal = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].flatMap((it) => [
    [`${it}.num.partitions`, '1'] as const,
    [`${it}.replication.factor`, '1'] as const,
  ])
  const world = new ClusterWorld(1, 1, { ...Object.fromEntries(internal), 'transaction.state.log.min.isr': '1', ...properties })
  await world.startAll()
  const admin = world.admin()
  await world.run(createQueue(admin, { name, jobDelays: true }))
  await produceRaw(world, 1, { topic: 'dlq.jobs', partition: 0 }, buildBatch({ timestamp: 7 }, letters))
  const read = async (topic: string) => {
    await admin.sleep(1_000)
    const records = []
    for await (const page of readRecords(admin, { topic, from: { type: 'start' }, toEnd: true, readCommitted: true }))
      records.push(...page.records)
    return records
  }
  const dead = async () => (await world.run(listDeadJobs(admin, name))).jobs.map(({ deadLetter: _place, ...job }) => job)
  return { world, admin, dead, stored: (topic: string) => world.run(read(topic)) }
}

const lettersUpTo = (length: number) => Array.from({ length }, (_, offset) => letter(offset))
const valuesOf = (items: readonly { value: Buffer | string | null }[]): string => items.map((it) => String(it.value)).join(' ')

test('the jobs outside a selection keep their ids, errors, times and order', async () => {
  const withoutCopy = { ...letter(5), value: null }
  const { world, admin, dead, stored } = await start([
    letter(0),
    letter(1, {}, { '__job.attempts': 3, '__job.origin': 7, '__job.retries': 2, '__job.due': 9 }),
    letter(2),
    letter(3),
    withoutCopy,
  ])
  const before = await dead()
  const { id, attempts, error, diedAt } = before[1] ?? assert.fail('no job')
  assert.deepEqual([attempts, error, diedAt], [5, 'odd', 7])
  await assert.rejects(world.run(discardDeadJobs(admin, name, { ids: [id, '0-9-0'] })), { message: /has no dead job 0-9-0\./ })
  assert.equal((await world.run(retryQueue(admin, name, { selection: { ids: [id] } }))).retried, 1)
  assert.deepEqual(await dead(), before.toSpliced(1, 1))
  assert.equal((await world.run(discardDeadJobs(admin, name, { match: 'even' }))).discarded, 2)
  assert.deepEqual(await dead(), before.slice(3))
  assert.equal((await world.run(describeQueue(admin, name))).dead, 2)
  assert.equal((await world.run(discardDeadJobs(admin, name, 'all'))).discarded, 2)
  assert.deepEqual(await stored('dlq.jobs'), [])
  const jobs = await stored(name)
  assert.deepEqual([valuesOf(jobs), jobs[0]?.headers], ['v1', []])
})

test('pages omit duplicates and the records of other groups, which a discard keeps', async () => {
  const { world, admin, dead, stored } = await start([letter(0), letter(0), letter(9, { group: 'other' }), letter(1), letter(2)])
  const first = await world.run(listDeadJobs(admin, name, { limit: 2 }))
  const second = await world.run(listDeadJobs(admin, name, { limit: 2, cursor: first.cursor ?? '' }))
  assert.deepEqual([valuesOf(first.jobs), valuesOf(second.jobs), second.cursor], ['v0 v1', 'v2', null])
  await assert.rejects(world.run(listDeadJobs(admin, name, { cursor: 'x' })), { code: 'INVALID_REQUEST' })
  assert.equal((await world.run(discardDeadJobs(admin, name, 'all'))).discarded, 3)
  assert.deepEqual(await dead(), [])
  assert.match(valuesOf(await stored('dlq.jobs')), /^v9/)
})

for (const compact of [false, true])
  test(`a ${compact ? 'compacting' : 'selective'} retry that is cancelled after each transaction loses and repeats no job`, async () => {
    const { world, admin, dead, stored } = await start(lettersUpTo(6))
    for (let run = 0; run < 3; run += 1) {
      const client = new AdminClient(world.clientPorts(), { bootstrap: world.endpoints, timeoutMs: requestMs })
      const options = { selection: { match: 'odd' }, compact, onProgress: () => client.close(), transactionJobsMax: compact ? 2 : 1 }
      const retry = world.run(retryQueue(client, name, options))
      // Without a deletion, the last transaction completes the run.
      await (compact || run < 2 ? assert.rejects(retry, { code: 'CANCELLED' }) : retry)
    }
    assert.deepEqual([valuesOf(await stored(name)), valuesOf(await dead())], ['v1 v3 v5', 'v0 v2 v4'])
    await world.run(retryQueue(admin, name))
    assert.equal(valuesOf(await stored(name)), 'v1 v3 v5 v0 v2 v4')
  })

test('a job stays dead once if a failover has kept its moved letter but not the committed offset', async () => {
  const moved = letter(1, { 'moved.from.offset': 1 })
  const { world, admin, dead } = await start([letter(9, { group: 'other' }), letter(1), letter(2), moved])
  assert.equal(valuesOf(await dead()), 'v1 v2')
  await world.run(discardDeadJobs(admin, name, { match: 'v2' }))
  assert.equal(valuesOf(await dead()), 'v1')
})

test('a job that died in the timer topic returns there', async (t) => {
  withoutMovers(t)
  const timer = letter(0, { topic: 'jobs.timers', group: 'jobs:timers', partition: 9 }, { '__job.due': 5, '__job.retries': 1 })
  const { world, admin, stored } = await start([timer, letter(1)])
  assert.equal((await world.run(retryQueue(admin, name))).retried, 2)
  const timers = (await stored('jobs.timers')).map((it) => [it.partition, valuesOf(it.headers)])
  assert.deepEqual([timers, valuesOf(await stored(name))], [[[0, '5']], 'v1'])
})

test('concurrent retries and discards all succeed, and write no dead letter', async () => {
  const { world, admin, dead, stored } = await start(lettersUpTo(10))
  const before = await stored('dlq.jobs')
  const runs = (await dead()).slice(1, 9).map(async ({ id }, index) => {
    const [client, selection] = [admin.fork(), { ids: [id] }]
    await client.sleep(index ** 2)
    return index < 4 ? (await retryQueue(client, name, { selection })).retried : (await discardDeadJobs(client, name, selection)).discarded
  })
  assert.deepEqual(await world.run(Promise.all(runs)), Array(8).fill(1))
  assert.deepEqual(
    valuesOf(await stored(name))
      .split(' ')
      .sort(),
    ['v1', 'v2', 'v3', 'v4'],
  )
  assert.deepEqual(await stored('dlq.jobs'), before)
  assert.deepEqual([valuesOf(await dead()), (await world.run(describeQueue(admin, name))).dead], ['v0 v9', 2])
})

test('a retry that continues after another run leaves the jobs that have died since its start', async () => {
  const { world, admin, dead } = await start(lettersUpTo(4))
  let retried = 0
  const retry = retryQueue(admin.fork(), name, { transactionJobsMax: 1, onProgress: (count) => (retried = count) })
  await world.until(() => retried > 0, 10_000)
  await world.run(new RetryTransactions(admin, 'jobs:retry').fenceEarlierRuns())
  await produceRaw(world, 1, { topic: 'dlq.jobs', partition: 0 }, buildBatch({ timestamp: 7 }, [letter(9)]))
  assert.ok(retried < 4)
  assert.deepEqual([(await world.run(retry)).retried, valuesOf(await dead())], [4, 'v9'])
})

test('the duplicate of a discarded job stays hidden after the deletion of its first letter', async () => {
  const { world, admin, dead, stored } = await start([letter(0), letter(1), letter(0)])
  await world.run(discardDeadJobs(admin, name, { match: 'v0' }))
  assert.deepEqual([valuesOf(await stored('dlq.jobs')), valuesOf(await dead())], ['v1 v0', 'v1'])
})

test("another group's records in between need no ranges", async () => {
  const letters = Array.from({ length: 60 }, (_, at) => letter(at, at % 2 === 1 ? { group: 'other' } : { 'exception.message': at >= 30 }))
  const { world, admin, dead, stored } = await start(letters, { 'offset.metadata.max.bytes': '40' })
  await world.run(discardDeadJobs(admin, name, { match: 'true' }))
  assert.deepEqual([(await dead()).length, (await stored('dlq.jobs')).length], [15, 60])
})

for (const [reason, count, metadataBytesMax] of [
  ['the ranges would not fit a copy', 3_400, 30_000],
  ['the coordinator has a lower limit', 30, 40],
  ['a broker is older', 6, 4_096],
] as const)
  test(`a retry compacts the dead letters if ${reason}`, async (t) => {
    const { world, admin, dead, stored } = await start(lettersUpTo(count), { 'offset.metadata.max.bytes': String(metadataBytesMax) })
    await world.run(discardDeadJobs(admin, name, { ids: (await dead()).slice(2, 4).map((it) => it.id) }))
    if (reason === 'a broker is older') t.mock.method(keepsHandledField, 'write', () => ({}))
    const { retried } = await world.run(retryQueue(admin, name, { selection: { match: 'odd' }, transactionJobsMax: count / 6 }))
    assert.deepEqual([retried, (await world.run(describeQueue(admin, name))).dead], [count / 2 - 1, count / 2 - 1])
    const rest = lettersUpTo(count).toSpliced(2, 2)
    for (const [parity, topic] of ['dlq.jobs', name].entries())
      assert.equal(valuesOf(await stored(topic)), valuesOf(rest.filter((_, at) => at % 2 === parity)))
  })

test('the retry of release 0.6.0 cannot commit until a compaction has removed the discarded jobs', async () => {
  const { world, admin, stored } = await start(lettersUpTo(3))
  const position = { topic: 'dlq.jobs', partition: 0, offset: 3, metadata: 'epoch 0 from 0' }
  const member = { groupId: 'jobs:retry', memberId: '', memberEpoch: -1 }
  const commit = () =>
    world.run(new RetryTransactions(admin, 'jobs:retry').commit(0, undefined, (it) => it.sendOffsets(member, [position])))
  await world.run(discardDeadJobs(admin, name, { match: 'v1' }))
  await assert.rejects(commit(), { code: 'UNSUPPORTED_VERSION' })
  await world.run(discardDeadJobs(admin, name, { ids: [] }, { compact: true }))
  assert.deepEqual([valuesOf(await stored('dlq.jobs')), await commit()], ['v0 v2', true])
})

test('the offset of a retry does not expire, even without the retention time that a mirror or restore drops', async () => {
  const { world, admin, dead } = await start(lettersUpTo(3), {
    'offsets.retention.minutes': '1',
    'offsets.retention.check.interval.ms': '10000',
  })
  await world.run(discardDeadJobs(admin, name, { match: 'v1' }))
  await world.run(admin.toCoordinator('jobs:retried', apis.deleteGroups, { groupsNames: ['jobs:retried'] }))
  await world.clock.advance(90_000)
  assert.equal(valuesOf(await dead()), 'v0 v2')
})

test('a discard follows the previewed jobs through a compaction, and spares a later one that has moved too', async () => {
  const { world, admin, dead } = await start(lettersUpTo(3))
  const { jobs, bound } = await world.run(previewDeadJobs(admin, { name, deadLetterTopic: 'dlq.jobs' }, 'all'))
  await produceRaw(world, 1, { topic: 'dlq.jobs', partition: 0 }, buildBatch({ timestamp: 7 }, [letter(3), letter(4)]))
  await world.run(discardDeadJobs(admin, name, { match: 'v4' }, { compact: true }))
  assert.deepEqual([jobs, (await world.run(discardDeadJobs(admin, name, 'all', { bound }))).discarded], [3, 3])
  assert.equal((await world.run(discardDeadJobs(admin, name, 'all', { bound }))).discarded, 0)
  assert.equal(valuesOf(await dead()), 'v3')
})

test('a search finds a job that a concurrent compaction moves', async () => {
  const { world, admin } = await start(lettersUpTo(2))
  const client = admin.fork()
  const toBroker = client.toBroker.bind(client)
  let compaction: Promise<unknown> | undefined
  client.toBroker = async (broker, api, ...rest) => {
    const response = await toBroker(broker, api, ...rest)
    if (api.key === apis.listOffsets.key) await (compaction ??= discardDeadJobs(admin, name, { match: 'v1' }, { compact: true }))
    return response
  }
  assert.equal((await world.run(discardDeadJobs(client, name, { match: 'v0' }))).discarded, 1)
})

test('a match finds escaped text, and changes nothing while the registry withholds a schema', async () => {
  const values = ['"Jos\\u00e9"', '"JOS\\u00c9"', '\0\0\0\0\x01T']
  const { world, admin, dead } = await start(values.map((it, at) => ({ ...letter(at), value: Buffer.from(it) })))
  const { clock } = admin.ports
  const selectionAt = (status: number) => {
    const transport = async () => ({ status, body: JSON.stringify({ error_code: status * 100 + 3, message: 'No schema' }) })
    return { match: 'José', decoder: new SchemaRegistry(clock, transport, new CodecWorker(clock, new AbortController().signal)) }
  }
  for (const selection of [403, 503].map(selectionAt)) {
    const { jobs, warning } = await world.run(listDeadJobs(admin, name, { selection }))
    assert.equal(valuesOf(jobs), values[0])
    assert.match(warning ?? '', /^Cannot search the jobs that need a schema/)
    await assert.rejects(world.run(discardDeadJobs(admin, name, selection)), { code: 'SCHEMA_NOT_AVAILABLE' })
    await assert.rejects(world.run(retryQueue(admin, name, { selection })), { code: 'SCHEMA_NOT_AVAILABLE' })
  }
  assert.equal((await world.run(discardDeadJobs(admin, name, selectionAt(404)))).discarded, 1)
  assert.equal(valuesOf(await dead()), values.slice(1).join(' '))
})

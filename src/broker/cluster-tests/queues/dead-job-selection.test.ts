// @tier integration
// @seconds 2
// Listing, retrying and discarding single dead jobs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { listDeadJobs } from '../../../admin/queues/list-dead-jobs.ts'
import { discardDeadJobs, retryQueue } from '../../../admin/queues/retry-queue.ts'
import { readRecords } from '../../../admin/records/read-records.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { produceRaw, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const name = 'jobs'

function letter(offset: number, context: object = {}, own: object = {}) {
  const error = offset % 2 === 0 ? 'even' : 'odd'
  const fields = { topic: name, group: name, partition: 0, offset, 'delivery.count': 2, 'exception.message': error, ...context }
  const entries = [...Object.entries(own), ...Object.entries(fields).map(([key, value]) => [`__dlq.errors.${key}`, value] as const)]
  return { value: Buffer.from(`v${offset}`), headers: entries.map(([key, value]) => ({ key, value: Buffer.from(String(value)) })) }
}

async function start(letters: Parameters<typeof buildBatch>[1]) {
  const internal = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].flatMap((it) => [
    [`${it}.num.partitions`, '1'] as const,
    [`${it}.replication.factor`, '1'] as const,
  ])
  const world = new ClusterWorld(1, 1, { ...Object.fromEntries(internal), 'transaction.state.log.min.isr': '1' })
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

const valuesOf = (items: readonly { value: Buffer | string | null }[]): string => items.map((it) => String(it.value)).join(' ')

test('the jobs outside a selection keep their ids, errors, times and order', async () => {
  const withoutCopy = { ...letter(5), value: null }
  const { world, admin, dead, stored } = await start([
    letter(0),
    letter(1, {}, { '__job.attempts': 3, '__job.origin': 7 }),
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

test('a selective retry that is cancelled after each transaction loses and repeats no job', async () => {
  const { world, admin, dead, stored } = await start([0, 1, 2, 3, 4, 5].map((it) => letter(it)))
  for (let run = 0; run < 3; run += 1) {
    const client = new AdminClient(world.clientPorts(), { bootstrap: world.endpoints, timeoutMs: requestMs })
    const options = { selection: { match: 'odd' }, onProgress: () => client.close(), transactionJobsMax: 2 }
    await assert.rejects(world.run(retryQueue(client, name, options)), { code: 'CANCELLED' })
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

test('a job that died in the timer topic returns there', async () => {
  const timer = letter(0, { topic: 'jobs.timers', group: 'jobs:timers', partition: 9 }, { '__job.due': 5 })
  const { world, admin, stored } = await start([timer, letter(1)])
  assert.equal((await world.run(retryQueue(admin, name))).retried, 2)
  const timers = (await stored('jobs.timers')).map((it) => [it.partition, valuesOf(it.headers)])
  assert.deepEqual([timers, valuesOf(await stored(name))], [[[0, '5']], 'v1'])
})

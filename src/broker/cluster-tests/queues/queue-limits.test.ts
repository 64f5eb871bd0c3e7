// @tier integration
// @needs only-cpu
// @seconds 4
// The defaults of a new queue, and retries against the limits of a cluster.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { changeConfigs } from '../../../admin/propagation.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { queueKeys } from '../../../admin/queues/queue.ts'
import { retryQueue } from '../../../admin/queues/retry-queue.ts'
import { alterQuotas } from '../../../admin/quotas.ts'
import { deleteRecords, planDeletion } from '../../../admin/records/delete-records.ts'
import { readRecords } from '../../../admin/records/read-records.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { produceRaw } from '../../../sim/cluster-requests.ts'
import { Sites } from '../../../sim/scenario/sites.ts'

const name = 'jobs'
const hourMs = 3_600_000

async function start(properties: Readonly<Record<string, string>> = {}) {
  const shareState = { 'share.coordinator.state.topic.num.partitions': '1', 'share.coordinator.state.topic.replication.factor': '1' }
  const world = new Sites().add('east', { properties: { ...shareState, ...properties } })
  await world.startAll()
  const admin = world.admin()
  await world.run(createQueue(admin, { name }))
  const readAll = async (topic: string) => {
    // The markers follow the response to a commit.
    await admin.sleep(1_000)
    const values = []
    for await (const page of readRecords(admin, { topic, from: { type: 'start' }, toEnd: true, readCommitted: true }))
      values.push(...page.records.map((it) => it.value))
    return values
  }
  return {
    world,
    admin,
    read: (topic: string) => world.run(readAll(topic), hourMs),
    retry: () => world.run(retryQueue(admin, name), hourMs),
    describe: () => world.run(describeQueue(admin, name)),
    limitJobs: (bytes: number) =>
      world.run(
        changeConfigs(admin, { type: 'topic', name, changes: [{ name: 'max.message.bytes', operation: 'set', value: String(bytes) }] }),
      ),
    addDeadLetters: async (values: readonly (Buffer | null)[], group = name) => {
      const letters = values.map((value, offset) => {
        const context = Object.entries({ topic: name, group, partition: 0, offset })
        return { value, headers: context.map(([key, it]) => ({ key: `__dlq.errors.${key}`, value: Buffer.from(String(it)) })) }
      })
      assert.equal((await produceRaw(world, 1, { topic: 'dlq.jobs', partition: 0 }, buildBatch({ timestamp: 1 }, letters))).errorCode, 0)
    },
  }
}

function noise(bytes: number, seed = 0): Buffer {
  return createHash('shake128', { outputLength: bytes }).update(String(seed)).digest()
}

test('a new queue retries for an hour, and an existing one keeps its settings', async () => {
  const { world, admin, describe } = await start()
  const { attempts, backoffMs, maxBackoffMs } = (await describe()).settings
  // Jitter lengthens a wait, except at the maximum, where it takes off up to a sixth.
  const waits = Array.from({ length: Number(attempts) - 1 }, (_, at) => Math.min(Number(backoffMs) * 2 ** at, Number(maxBackoffMs) / 1.2))
  assert.ok(waits.reduce((sum, it) => sum + it) >= hourMs)
  const changes = [
    { name: queueKeys.attempts, operation: 'delete' },
    { name: queueKeys.backoffMs, operation: 'set', value: '1000' },
  ] as const
  await world.run(changeConfigs(admin, { type: 'group', name, changes }))
  assert.equal((await world.run(createQueue(admin, { name }))).created, false)
  const { settings } = await describe()
  assert.deepEqual([settings.attempts, settings.backoffMs], [5, 1_000])
})

test("the default attempts stay within the brokers' maximum", async () => {
  const { describe } = await start({ 'group.share.max.delivery.count.limit': '7' })
  assert.equal((await describe()).settings.attempts, 7)
})

for (const isShared of [false, true])
  test(`a retry compresses a large job, and keeps an oversized one in a ${isShared ? 'shared' : 'private'} dead-letter topic`, async () => {
    const { read, retry, describe, limitJobs, addDeadLetters } = await start()
    const [first, needsGzip, oversized, last] = [noise(1), Buffer.from(noise(3_000).toString('hex')), noise(5_000), noise(2)]
    await limitJobs(4_000)
    if (isShared) await addDeadLetters([first], 'other')
    await addDeadLetters([first, needsGzip, oversized, last])
    for (const message of [/^Retried 3 dead jobs .* left 1 oversized job/, /^Retried 0 dead jobs .* left 1 oversized job/]) {
      await assert.rejects(retry(), { code: 'MESSAGE_TOO_LARGE', message })
      assert.deepEqual(await read(name), [first, needsGzip, last])
    }
    await limitJobs(8_000)
    assert.equal((await retry()).retried, 1)
    assert.deepEqual(await read(name), [first, needsGzip, last, oversized])
    assert.equal((await describe()).dead, 0)
  })

test('a dead letter without a copy stays only as long as its job', async () => {
  const { world, admin, read, retry, addDeadLetters } = await start()
  await addDeadLetters([null, noise(1)])
  assert.equal((await retry()).retried, 1)
  assert.equal((await read('dlq.jobs')).length, 2)
  await world.run(deleteRecords(admin, await world.run(planDeletion(admin, { topic: name }, { type: 'offset', offset: 1 }))))
  const { retried, withoutCopy } = await retry()
  assert.deepEqual([retried, withoutCopy, await read('dlq.jobs')], [0, 1, []])
})

test('a retry sends each job once under a quota that its first transaction exceeds', async () => {
  const { world, admin, read, retry, addDeadLetters } = await start()
  const jobs = Array.from({ length: 70 }, (_, seed) => noise(1_000, seed))
  await addDeadLetters(jobs)
  await world.run(alterQuotas(admin, { 'client-id': null }, new Map([['producer_byte_rate', 1_000]])))
  assert.equal((await retry()).retried, jobs.length)
  assert.deepEqual(await read(name), jobs)
})

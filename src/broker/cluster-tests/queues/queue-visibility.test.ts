// @tier integration
// @needs only-cpu
// @seconds 3
// A queue's counts and stalls, as `queue describe`, `health` and the metrics report them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { listDeadJobs } from '../../../admin/queues/list-dead-jobs.ts'
import { deliveryDelayKey, type NewQueue } from '../../../admin/queues/queue.ts'
import { discardDeadJobs, retryQueue } from '../../../admin/queues/retry-queue.ts'
import { deleteRecords } from '../../../admin/records/delete-records.ts'
import { MetricWriter } from '../../../base/metrics/writer.ts'
import { sleep } from '../../../base/time-slices.ts'
import { openClient } from '../../../client/client.ts'
import { AcknowledgeType } from '../../../coordinators/share/partition/types.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { CoordinatorPersister } from '../../share/coordinator-persister.ts'
import { createQueueWithoutTimers } from '../../../client/fixture.test.ts'

const { ACCEPT, RELEASE, REJECT } = AcknowledgeType
const name = 'jobs'
const limit = { timeoutMs: 30_000 }

async function start(options: Partial<NewQueue> = {}) {
  const internal = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].flatMap((it) => [
    [`${it}.num.partitions`, '1'] as const,
    [`${it}.replication.factor`, '1'] as const,
  ])
  const minIsr = { 'transaction.state.log.min.isr': '1', 'share.coordinator.state.topic.min.isr': '1' }
  const world = new ClusterWorld(1, 1, { ...Object.fromEntries(internal), ...minIsr })
  await world.startAll()
  const admin = world.admin()
  await world.run(createQueueWithoutTimers(admin, { name, partitions: 1, backoffMs: 300_000, lockDurationMs: 60_000, ...options }))
  const node = world.leaderOf(name, 0)
  const topicId = (await world.run(admin.metadata([name]))).topics[0]?.topicId ?? ''
  const reporter = { emit: () => {}, onError: () => {} }
  const open = () => world.run(openClient(world.clientPorts(), { bootstrap: world.endpoints, reporter }))
  const client = await open()
  const send = (count: number) =>
    world.run(
      client.send(
        name,
        Array.from({ length: count }, () => ({ value: 'x' })),
      ),
    )
  const describe = () => world.run(describeQueue(admin, name))
  const scrape = async (pattern: RegExp) => {
    const writer = new MetricWriter()
    await world.run(world.node(node).incarnation?.broker?.collectMetrics(writer) ?? assert.fail('the broker is down'))
    return [...writer.finish().matchAll(pattern)]
  }
  const metrics = async () =>
    (await scrape(/^odradek_queue_(?:jobs|attempts)_([a-z]+)(?:_total)?\{group="jobs".* (\d+)$/gm))
      .map((it) => `${it[2]} ${it[1]}`)
      .join(', ')
  const warnings = async () =>
    evaluateHealth(await world.run(readHealthState(admin)))
      .warnings.map((it) => it.message)
      .join('\n')
  const assertStall = async (reasons: readonly string[], text = /^$/) => {
    assert.deepEqual(
      (await scrape(/^odradek_share_partition_stalled.*reason="(.*)"\} 1$/gm)).map((it) => it[1]),
      reasons,
    )
    assert.match(await warnings(), text)
    assert.deepEqual(
      (await describe()).stalls.map((it) => it.reason),
      reasons,
    )
  }
  const join = async (memberId: string) => {
    const member = { groupId: name, memberId }
    await describe()
    const peer = world.peer(node)
    await world.run(peer.request(apis.shareGroupHeartbeat, 1, { ...member, memberEpoch: 0, subscribedTopicNames: [name] }, limit))
    await world.clock.advance(1_000)
    let epoch = 0
    const next = (...acknowledgementBatches: { firstOffset: number; lastOffset: number; acknowledgeTypes: number[] }[]) => ({
      ...member,
      shareSessionEpoch: epoch++,
      topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
    })
    const bounds = { maxWaitMs: 500, minBytes: 1, shareAcquireMode: 1, forgottenTopicsData: [] }
    return {
      kill: () => peer.close(),
      fetch: (maxRecords: number) =>
        world.run(peer.request(apis.shareFetch, 2, { ...next(), ...bounds, maxRecords, batchSize: maxRecords }, limit)),
      acknowledge: (firstOffset: number, lastOffset: number, ...acknowledgeTypes: number[]) =>
        world.run(peer.request(apis.shareAcknowledge, 2, next({ firstOffset, lastOffset, acknowledgeTypes }), limit)),
    }
  }
  return { world, admin, node, client, open, send, describe, metrics, warnings, assertStall, join }
}

test('the counts are metrics without a worker too, and a retry ends the dead jobs, also those that stay in the topic', async () => {
  const { world, admin, client, send, metrics, describe, join } = await start({ config: new Map([[deliveryDelayKey, '1000']]) })
  await send(10)
  assert.equal(await metrics(), '0 completed, 0 failed, 0 waiting, 10 delayed, 0 retrying, 0 running, 0 dead')
  await world.run(client.transaction((it) => it.send('dlq.jobs', { value: 'foreign' })))
  const worker = await join('a')
  assert.equal((await describe()).dead, 1, 'a marker is no dead job')
  await worker.fetch(6)
  await worker.acknowledge(0, 2, ACCEPT, RELEASE, REJECT)
  await world.clock.advance(500)
  assert.equal(await metrics(), '1 completed, 2 failed, 4 waiting, 1 delayed, 1 retrying, 3 running, 2 dead')
  await world.run(retryQueue(admin, name))
  await world.clock.advance(2_000)
  assert.equal(await metrics(), '1 completed, 2 failed, 5 waiting, 1 delayed, 1 retrying, 3 running, 0 dead')
})

test('the metric of dead jobs leaves out a discarded one between others', async () => {
  const { world, admin, send, metrics, join } = await start()
  await send(3)
  const worker = await join('a')
  await worker.fetch(3)
  await worker.acknowledge(0, 2, REJECT)
  await world.clock.advance(500)
  assert.match(await metrics(), / 3 dead/)
  const { jobs } = await world.run(listDeadJobs(admin, name))
  await world.run(discardDeadJobs(admin, name, { ids: jobs.slice(1, 2).map((it) => it.id) }))
  assert.match(await metrics(), / 2 dead/)
})

test('an open transaction is named, and is a warning once it has held back other jobs for long', async () => {
  const { world, open, send, describe, warnings, assertStall } = await start()
  const transaction = (await open()).transaction(async (it) => {
    for (let step = 0; step < 4; step += 1) await it.send(name, { value: 'open' }).then(() => sleep(world.clock, 10_000))
  })
  await world.clock.advance(5_000)
  await assertStall([])
  await send(3)
  const { waiting, blocked, stalls } = await describe()
  assert.deepEqual([waiting, blocked, typeof stalls[0]?.transactionalId, await warnings()], [3, 3, 'string', ''])
  await world.clock.advance(28_000)
  await assertStall(['open-transaction'], /^Share group "jobs" is stalled in jobs-0: jobs wait behind the open transaction of producer \d/)
  await world.run(transaction, 30_000)
  await world.clock.advance(500)
  await assertStall([])
})

test('exhausted locks are a stall if they last, and the limit of back-offs is one at once', async () => {
  const { world, send, assertStall, join } = await start()
  await send(20_000)
  await send(1)
  const worker = await join('a')
  await worker.fetch(2_000)
  await assertStall([])
  await world.clock.advance(30_000)
  await assertStall(['record-locks'], /share\.partition\.max\.record\.locks/)
  for (let offset = 0; offset < 20_000; offset += 2_000) {
    await worker.acknowledge(offset, offset + 1_999, RELEASE)
    await worker.fetch(2_000)
  }
  await assertStall(['incomplete-records'], /limit of jobs in a back-off.*"odradek queue create NAME"/)
})

test('failing state writes are a stall, even if the state cannot be read', async (t) => {
  const { world, send, assertStall, join } = await start()
  await send(1)
  const worker = await join('a')
  await worker.fetch(1)
  for (const method of ['read', 'write'] as const)
    t.mock.method(CoordinatorPersister.prototype, method, () =>
      Promise.resolve({ errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, errorMessage: null }),
    )
  await worker.acknowledge(0, 0, ACCEPT)
  await world.clock.advance(11_000)
  await assertStall(['state-writes'], /cannot store the outcomes/)
  t.mock.restoreAll()
  await world.clock.advance(5_000)
  await assertStall([])
})

test('a killed worker does not count, and a purge is no loss, also after a restart', async () => {
  const { world, admin, node, client, send, describe, warnings, join } = await start()
  const purge = async (offset: number): Promise<void> => {
    await send(5)
    await world.run(deleteRecords(admin, [{ topic: name, partition: 0, offset, logStartOffset: offset - 5, endOffset: offset }]))
    await world.clock.advance(500)
    assert.deepEqual([(await describe()).lost, await warnings()], [0, ''])
  }
  await purge(5)
  const worker = await join('a')
  await worker.fetch(1)
  await purge(10)
  assert.equal((await describe()).workers, 1)
  worker.kill()
  await purge(15)
  assert.equal((await describe()).workers, 0)
  const next = client.work(name, () => {})
  await world.run(next.ready, 30_000)
  assert.equal((await describe()).workers, 1)
  await world.run(next.close())
  await purge(20)
  world.kill(node)
  world.start(node)
  await world.untilAllServe(30_000)
  const { waiting, lost } = await describe()
  assert.deepEqual([waiting, lost], [0, 0])
})

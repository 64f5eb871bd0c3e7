// @tier integration
// @needs only-cpu
// @seconds 5
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changeConfigs } from '../../../admin/propagation.ts'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { sleep } from '../../../base/time-slices.ts'
import type { Millis } from '../../../base/units.ts'
import { openClient } from '../../../client/client.ts'
import { parseRateLimit, rateLimitKey } from '../../../config/queue-rate-limit.ts'
import { SHARE_STATE_TOPIC } from '../../../protocol/internal-topics.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { createQueueWithoutTimers } from '../../../client/fixture.test.ts'

const name = 'jobs'
const dayMs = 86_400_000

async function start(limit: string, { nodes = 3, partitions = 3, stateReplicas = nodes }: Record<string, number> = {}) {
  const world = new ClusterWorld(nodes, 1, {
    'default.replication.factor': String(nodes),
    'offsets.topic.num.partitions': '1',
    'offsets.topic.replication.factor': String(nodes),
    'share.coordinator.state.topic.num.partitions': '1',
    'share.coordinator.state.topic.replication.factor': String(stateReplicas),
    'share.coordinator.state.topic.min.isr': '1',
  })
  await world.startAll()
  const admin = world.admin()
  const rateLimit = parseRateLimit(limit) ?? assert.fail()
  await world.run(createQueueWithoutTimers(admin, { name, partitions, rateLimit }))
  const client = await world.run(openClient(world.clientPorts(), { bootstrap: world.endpoints, reporter: { emit() {}, onError() {} } }))
  const starts: { at: Millis; partition: number }[] = []
  return {
    world,
    starts,
    describe: () => world.run(describeQueue(admin, name)),
    send(count: number, onlyTo?: number) {
      const jobs = Array.from({ length: count }, (_, at) => ({ value: 'job', partition: onlyTo ?? at % partitions }))
      return world.run(client.send(name, jobs))
    },
    work: (concurrency: number, handle?: (closing: AbortSignal) => Promise<void>) =>
      client.work(name, { concurrency }, (job) => {
        starts.push({ at: world.clock.mono(), partition: job.partition })
        return handle?.(job.closing)
      }),
    setLimit(value?: string) {
      const change = value === undefined ? ({ operation: 'delete' } as const) : ({ operation: 'set', value } as const)
      return world.run(changeConfigs(admin, { type: 'group', name, changes: [{ name: rateLimitKey, ...change }] }))
    },
    async countAfter(ms: Millis): Promise<number> {
      await world.clock.advance(ms)
      return starts.length
    },
    assertWithinLimit(): void {
      const networkJitterMs = 5
      const isEarly = (it: { at: Millis }, index: number): boolean =>
        it.at - (starts[index - rateLimit.max]?.at ?? -Infinity) < rateLimit.perMs - networkJitterMs
      assert.equal(starts.findIndex(isEarly), -1)
    },
  }
}

test('10 a minute holds through a deploy, clock steps and the failure of every broker', async () => {
  const { world, starts, send, work, countAfter, describe, assertWithinLimit } = await start('10/1m')
  await send(90)
  const workers = [work(5), work(5)]
  assert.equal(await countAfter(7_000), 10)
  await world.run(Promise.all(workers.map((it) => it.close())))
  for (const concurrency of [1, 5]) work(concurrency)
  for (const id of world.brokerIds) {
    for (const it of world.brokerIds) world.node(it).clock.wallShiftMs = (it === id ? -1 : 1) * id * 1_800_000
    world.kill(id)
    await world.clock.advance(5_000)
    world.start(id)
    assert.equal(await countAfter(5_000), 10)
  }
  const { stalls, rateLimit } = await describe()
  assert.deepEqual([stalls, rateLimit], [[], { max: 10, perMs: 60_000 }])
  assert.equal(await countAfter(35_000), 20)
  assertWithinLimit()
  assert.equal(new Set(starts.slice(10).map((it) => it.partition)).size, 3)
})

test('a coordinator that stalls and returns adds no permits', async () => {
  const { world, send, work, countAfter, assertWithinLimit } = await start('20/1s')
  await send(600)
  work(30)
  await countAfter(2_000)
  const coordinator = world.leaderOf(SHARE_STATE_TOPIC, 0)
  world.freeze(coordinator)
  await countAfter(5_000)
  assert.notEqual(world.leaderOf(SHARE_STATE_TOPIC, 0), coordinator)
  world.thaw(coordinator)
  const before = await countAfter(3_000)
  assert.ok((await countAfter(3_200)) - before >= 60)
  assertWithinLimit()
})

test('one busy partition gets all of 5,000 a second', async () => {
  const { world, starts, send, work, countAfter, assertWithinLimit } = await start('5000/1s')
  await send(16_000, 1)
  work(100)
  await world.until(() => starts.length > 0, 10_000)
  assert.equal(await countAfter(2_900), 15_000)
  assertWithinLimit()
})

test('1,000 a day survives a restart, follows a test clock, and changes at once', async () => {
  const { world, send, work, countAfter, setLimit } = await start('1000/1d', { nodes: 1 })
  const skip = (ms: Millis) => world.run(world.node(1).incarnation?.broker.skipTime(ms) ?? assert.fail())
  work(50)
  await countAfter(3_000)
  await send(2_400)
  assert.equal(await countAfter(3_000), 1_000)
  await skip(dayMs - 60_000)
  await countAfter(100)
  await world.stop(1)
  world.start(1)
  assert.equal(await countAfter(8_000), 1_000)
  await skip(60_000)
  assert.equal(await countAfter(8_000), 2_000)
  await setLimit('1100/1d')
  assert.equal(await countAfter(1_500), 2_100)
  await setLimit('50/1s')
  assert.equal(await countAfter(500), 2_150)
  await setLimit()
  assert.equal(await countAfter(200), 2_400)
})

test('a job that finds no free slot returns its permit', async () => {
  const { world, send, work, countAfter } = await start('6/1d')
  // The long polls at three brokers bring three jobs for one slot.
  work(1, () => sleep(world.clock, 700))
  await countAfter(6_000)
  await send(30)
  assert.equal(await countAfter(8_000), 6)
})

test('a job that a close interrupts has used its permit', async () => {
  const { world, send, work, countAfter } = await start('3/1d', { nodes: 1 })
  await send(10)
  const first = work(2, (closing) => new Promise((_, reject) => closing.addEventListener('abort', () => reject(closing.reason as Error))))
  assert.equal(await countAfter(6_000), 2)
  await world.run(first.close())
  work(5)
  assert.equal(await countAfter(6_000), 3)
})

test('without the coordinator, delivery stops and the queue reports a stall', async () => {
  const { world, send, work, countAfter, describe } = await start('1/2s', { stateReplicas: 1 })
  await send(30)
  work(5)
  const before = await countAfter(7_000)
  world.kill(world.leaderOf(SHARE_STATE_TOPIC, 0))
  assert.equal(await countAfter(12_000), before)
  assert.equal((await describe()).stalls[0]?.reason, 'state-writes')
  assert.ok(world.lines.some((it) => it.includes('rate limit needs permits')))
})

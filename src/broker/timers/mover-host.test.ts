// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createQueue } from '../../admin/queues/create-queue.ts'
import { startCluster } from '../../client/fixture.test.ts'

async function start(options: Parameters<typeof startCluster>[0] = {}) {
  const cluster = await startCluster(options)
  const { world, admin, run } = cluster
  const { client } = await cluster.open()
  await run(createQueue(admin, { name: 'jobs', jobDelays: true }))
  const arrived: { readonly key: string; readonly at: number; readonly due: number }[] = []
  const consumer = client.consume({ topics: ['jobs'] }, ({ key, headers }) => {
    arrived.push({ key: String(key), at: world.clock.wall(), due: Number(String(headers['__job.due'])) })
  })
  await run(consumer.ready)
  const dueTimes = new Map<string, number>()
  const send = (...delays: number[]) => {
    const jobs = delays.map((delay, at) => ({ key: String(dueTimes.size + at), value: 'job', delay }))
    for (const { key, delay } of jobs) dueTimes.set(key, Math.floor(world.clock.wall()) + delay)
    return run(client.send('jobs', jobs))
  }
  const expectAll = async (lateMsMax: number): Promise<void> => {
    await world.clock.advance(Math.max(0, Math.max(...dueTimes.values()) + lateMsMax - world.clock.wall()))
    assert.deepEqual(arrived.map((it) => it.key).sort(), [...dueTimes.keys()].sort())
    for (const { key, at } of arrived) {
      const lateMs = at - (dueTimes.get(key) ?? NaN)
      assert.ok(lateMs >= 0 && lateMs <= lateMsMax, `job ${key} is ${lateMs} ms late`)
    }
  }
  return { ...cluster, client, consumer, arrived, dueTimes, send, expectAll }
}

test('jobs come due without a worker, and carry their due time', async () => {
  const { arrived, dueTimes, send, expectAll } = await start()
  await send(900, 3_000, 7_000)
  await expectAll(700)
  for (const { key, due } of arrived) assert.ok(Math.abs(due - (dueTimes.get(key) ?? NaN)) < 200)
})

// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { batchOf, produceRaw, textsOf } from '../../../sim/cluster-requests.ts'
import { durableCluster, produceToAll, untilInSync, watchSyncs } from './durable-fixture.test.ts'

const partitions = 12
const ofTopic = (paths: readonly string[]): string[] => paths.filter((it) => it.includes('/t-'))

test('a failover fsyncs no file of a partition, not even after the next checkpoint', async () => {
  const { world } = await durableCluster(3, partitions)
  const [victim = 0, ...others] = [1, 2, 3].sort((a, b) => Number(a === world.activeController()) - Number(b === world.activeController()))
  const syncs = others.map((id) => watchSyncs(world, id))
  world.kill(victim)
  await produceToAll(world, 'after the failover')
  await world.clock.advance(6_000)
  await produceToAll(world, 'after the checkpoint')
  for (const { pooled, blocking } of syncs) {
    assert.deepEqual([ofTopic(pooled), blocking], [[], []])
    assert.ok(pooled.some((it) => it.endsWith('journal')))
  }
})

test('a deposed leader truncates its durable, uncommitted records without an fsync on the event loop', async () => {
  const { world } = await durableCluster(3, partitions, { 'replica.high.watermark.checkpoint.interval.ms': '50' })
  const deposed = world.leaderOf('t', 0)
  const others = [1, 2, 3].filter((it) => it !== deposed)
  for (const id of others) world.kill(id)
  for (let i = 0; i < 3; i++) await produceRaw(world, deposed, { topic: 't', partition: 0 }, batchOf('uncommitted'), { timeoutMs: 1 })
  await world.clock.advance(150)
  assert.equal(world.recordsOf(deposed, 't', 0).length, 6)
  world.kill(deposed)
  for (const id of others) world.start(id)
  await world.until(() => world.activeController() !== null && others.includes(world.leaderOf('t', 0)), 30_000)
  await produceToAll(world, 'new')
  const { blocking } = watchSyncs(world, deposed)
  world.start(deposed)
  await untilInSync(world, 3)
  assert.deepEqual(textsOf(world.recordsOf(deposed, 't', 0)), ['first', 'second', 'third', 'new'])
  assert.deepEqual(blocking, [])
})

test('the return of a killed broker fsyncs each segment once', async () => {
  const { world } = await durableCluster(1, partitions)
  world.kill(1)
  const { pooled } = watchSyncs(world, 1)
  world.start(1)
  await untilInSync(world, 1)
  await produceToAll(world, 'after the restart')
  assert.equal(ofTopic(pooled).filter((it) => it.endsWith('.log')).length, partitions)
  assert.ok(ofTopic(pooled).length <= 3 * partitions, pooled.join())
})

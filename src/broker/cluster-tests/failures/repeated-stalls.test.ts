// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readTimeline } from '../../../admin/incidents/timeline.ts'
import { sleep } from '../../../base/time-slices.ts'
import { createTopic, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

/** Pauses one follower five times for 2 s, and times a write during each pause. */
async function withStallingFollower() {
  const world = new ClusterWorld(3, 1)
  await world.startAll()
  await createTopic(world, 't', 3, { 'min.insync.replicas': '2' })
  const controller = world.activeController()
  const stalling = [1, 2, 3].find((id) => id !== controller && id !== world.leaderOf('t', 0))
  const other = [1, 2, 3].find((id) => id !== controller && id !== stalling)
  assert.ok(stalling !== undefined && other !== undefined)
  const client = world.client()
  const timeWrite = async (): Promise<number> => {
    const begin = world.clock.mono()
    await world.run(client.produce({ topic: 't', partition: 0 }, [{ value: Buffer.from('a') }], { timeoutMs: requestMs }))
    return world.clock.mono() - begin
  }
  await timeWrite()
  const writeMs: number[] = []
  for (let round = 0; round < 5; round += 1) {
    world.freeze(stalling)
    const pause = sleep(world.clock, 2_000)
    writeMs.push(await timeWrite())
    await world.run(pause)
    world.thaw(stalling)
    await world.clock.advance(3_000)
  }
  return { world, stalling, other, writeMs, timeWrite }
}

test('a follower that keeps stalling stops delaying writes, and rejoins an idle partition after its exclusion', async () => {
  const { world, stalling, other, writeMs } = await withStallingFollower()
  assert.deepEqual(
    writeMs.map((ms) => ms > 100),
    [true, true, true, false, false],
  )
  assert.ok(world.lines.some((line) => line.includes(`broker-excluded: Broker ${stalling} `)))
  await world.clock.advance(15_000)
  assert.equal(world.partition('t', 0)?.isr.length, 2)
  await world.until(() => world.partition('t', 0)?.isr.length === 3, 4_000)
  const history = world.nodes.get(other)?.incarnation?.broker?.recentChanges
  assert.ok(history !== undefined)
  const { incidents } = await world.run(readTimeline(history, world.clock))
  assert.equal(incidents[0]?.events.filter((it) => it.type === 'excluded').length, 1)
})

test('an excluded follower joins at once when min.insync.replicas needs it', async () => {
  const { world, stalling, other, timeWrite } = await withStallingFollower()
  world.kill(other)
  assert.ok((await timeWrite()) < 1_000)
  assert.deepEqual(world.partition('t', 0)?.isr, [world.activeController(), stalling])
})

// @tier integration
// @needs only-cpu
// @seconds 8
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ErrorCode } from '../../protocol/errors.ts'
import { batchOf, createTopic, produceRaw } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'

/** Starts three nodes with an idle single-partition topic, and picks one follower. */
async function idle(seed: number) {
  const world = new ClusterWorld(3, seed)
  await world.startAll()
  await createTopic(world, 't', 3)
  await produceRaw(world, world.leaderOf('t', 0), { topic: 't', partition: 0 }, batchOf('a'), { acks: -1 })
  const follower = [1, 2, 3].find((id) => id !== world.leaderOf('t', 0)) ?? 0
  const { disk } = world.node(follower)
  const isr = () => world.partition('t', 0)?.isr ?? []
  const lines = (event: string) => world.lines.filter((line) => line.includes(`node ${follower}`) && line.includes(event)).length
  return { world, follower, disk, isr, lines }
}

describe('disk space monitoring', () => {
  test('an idle replica on a full disk leaves the ISR once, without flapping', async () => {
    const { world, follower, disk, isr, lines } = await idle(1)
    disk.spaceBytes = disk.usedSpace() + 10_000
    await world.clock.advance(20_000)
    assert.equal(isr().includes(follower), false)
    assert.equal(lines('replicas-left'), 1)
    assert.equal(lines('log-directory-full'), 1)
    assert.equal(lines('append-failed'), 0)
  })

  test('an idle replica is back in the ISR after its disk was briefly full', async () => {
    for (const fullMs of [500, 1_000, 1_003, 1_010, 1_500, 2_000, 2_010]) {
      const { world, disk, isr } = await idle(fullMs)
      disk.spaceBytes = disk.usedSpace() + 10_000
      await world.clock.advance(fullMs)
      disk.spaceBytes = Infinity
      await world.clock.advance(8_000)
      assert.equal(isr().length, 3, `full for ${fullMs} ms`)
    }
  })

  test('after a quota error, the directory is probed again with a temporary file', async () => {
    const { world, follower, disk, isr, lines } = await idle(3)
    const leader = world.leaderOf('t', 0)
    let refuses = true
    world.node(leader).disk.fault = (action, path) =>
      refuses && action === 'write' && path.endsWith('.log') && path.includes('/t-0/') ? 'EDQUOT' : null
    const { errorCode } = await produceRaw(world, leader, { topic: 't', partition: 0 }, batchOf('b'), { acks: -1 })
    assert.equal(errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
    await world.clock.advance(1_000)
    assert.notEqual(world.leaderOf('t', 0), leader)
    refuses = false
    await world.clock.advance(8_000)
    assert.equal(isr().length, 3)
    assert.equal(lines('log-directory-full'), 0)
    assert.deepEqual(
      disk.list(`/data/${follower}`).filter((name) => name.includes('trial')),
      [],
    )
    assert.equal(world.node(leader).disk.exists(`/data/${leader}/.odradek-trial`), false)
  })

  test('a replica that could not be created on a full disk is created once space is freed', async () => {
    const { world, follower, disk } = await idle(4)
    disk.fault = (action, path) => (path.includes('/u-0') && action !== 'remove' ? 'ENOSPC' : null)
    await createTopic(world, 'u', 3)
    await world.clock.advance(2_000)
    assert.equal(disk.exists(`/data/${follower}/u-0`), false)
    disk.fault = () => null
    await world.until(() => world.partition('u', 0)?.isr.includes(follower) === true && disk.exists(`/data/${follower}/u-0`), 15_000)
    await produceRaw(world, world.leaderOf('u', 0), { topic: 'u', partition: 0 }, batchOf('b'), { acks: -1 })
    assert.equal(world.recordsOf(follower, 'u', 0).length, 1)
  })
})

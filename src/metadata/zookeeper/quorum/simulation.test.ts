// @tier integration, full
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { World } from './quorum-world.test.ts'

/**
 * Randomized runs of three controllers over one ensemble. They append records while connections break or stall, sessions expire, processes
 * restart, the ports of running controllers refuse connections and the ensemble goes down.
 *
 * Every step checks that an epoch has one owner, only the owner of the latest epoch writes, leaders overlap only after a takeover, and
 * every listener receives the accepted records in order. At the end, all nodes have all records, and the znodes equal the replayed log.
 */
const seeds = Number(process.env['ODRADEK_SEEDS'] ?? 10)
const steps = 60

/** The latest `replacedLeadsUntil` of any process, including those that have been killed. */
interface Overlap {
  until: number
}

async function step(world: World, overlap: Overlap): Promise<void> {
  const { prng } = world
  const members = [...world.members.values()]
  for (const member of members) if (prng.chance(0.7)) member.host.write(prng.below(6))
  overlap.until = Math.max(overlap.until, ...members.map((it) => it.quorum.brokerSessions.replacedLeadsUntil()))
  assert.ok(world.leaders().length <= 1 || world.clock.mono() < overlap.until, 'leaders overlap only after a takeover')
  const victim = prng.pick(members)
  const what = prng.below(20)
  if (what < 4) victim.client?.disconnect(prng.below(200))
  else if (what === 4) victim.client?.disconnect(prng.between(2_500, 4_000))
  else if (what === 5) victim.client?.stall()
  else if (what === 6) victim.client?.stall(prng.below(5_000))
  else if (what === 7) victim.quorum.resign(victim.host.leading)
  else if (what === 8) await restart(world, victim.id, prng.chance(0.5))
  else if (what === 9) victim.host.writeTopic(prng.pick([1, 10, 900]))
  else if (what === 10 && prng.chance(0.3)) await outage(world)
  else if (what === 11 || what === 12) refuse(world)
  await world.run(prng.pick([1, 5, 20, 100, 700]))
}

/** Half of the refusing leaders also lose ZooKeeper with writes in flight, so that they learn of the takeover late. */
function refuse(world: World): void {
  const { prng } = world
  for (const leader of world.leaders()) {
    const from = [...world.members.keys()].filter((id) => id !== leader.id && prng.chance(0.7))
    world.clock.after(prng.below(3_000), world.reject(leader.id, from))
    if (prng.chance(0.5)) leader.client?.disconnect(prng.below(1_500))
    leader.host.write(5)
  }
}

async function restart(world: World, id: number, kill: boolean): Promise<void> {
  if (!kill) await world.members.get(id)?.quorum.stop()
  world.kill(id)
  await world.run(world.prng.below(300))
  await world.start(id)
}

async function outage(world: World): Promise<void> {
  world.ensemble.up = false
  for (const client of world.ensemble.clients) client.stall()
  await world.run(world.prng.below(6_000))
  world.ensemble.up = true
}

test(`${seeds} randomized runs of controllers over ZooKeeper violate no invariant`, async () => {
  let records = 0
  let epochs = 0
  let takeovers = 0
  for (let seed = 1; seed <= seeds; seed += 1) {
    const world = new World(seed * 31)
    try {
      for (let id = 1; id <= 3; id += 1) await world.start(id)
      const overlap = { until: -Infinity }
      for (let at = 0; at < steps; at += 1) await step(world, overlap)
      await world.until('a leader with caught-up followers', () => world.leaders().length === 1 && world.isCaughtUp())
      await world.run(300)
      world.checkZnodes()
    } catch (error) {
      throw new Error(`seed ${seed}: ${String(error)}\n${world.lines.slice(-20).join('\n')}`, { cause: error })
    }
    records += world.history.records.length
    epochs += world.owners.size
    takeovers += world.lines.filter((it) => it.includes('controller-takeover')).length
  }
  assert.ok(records > seeds * 20 && epochs > seeds * 2 && takeovers > seeds, `${records} records, ${epochs} epochs, ${takeovers} takeovers`)
})

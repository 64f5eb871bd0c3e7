import { assert } from '../base/assert.ts'
import { Prng } from '../base/prng.ts'
import type { Millis, NodeId } from '../base/units.ts'
import { defaultLink } from './network-links.ts'
import { type QuorumMember, QuorumWorld } from './quorum-world.ts'
import { slowSyncs, starve } from './slowness.ts'

/**
 * Replaces the leader of a quorum on slow hardware (RAFT-19). While the fault lasts, a new leader must commit in time and then keep its
 * epoch. After the fault, a failover must be as quick as before.
 */

export interface SlowQuorumOptions {
  readonly seed: number
  readonly voters: number
  readonly fault: 'disk' | 'cpu' | 'link'
  /** The longest fsync, pause or one-way latency. */
  readonly delayMs: Millis
  /** The slow voters as a bit mask, in which bit 0 is the first leader. A link fault affects all. */
  readonly slow: number
  readonly leaderEnds: 'kill' | 'freeze' | 'resign'
}

/** An election may take 10 s plus this many delays. A link or a CPU delays every message, and a disk only the writes. */
const delaysPerElection = { disk: 12, cpu: 40, link: 40 } as const
const stableMs: Millis = 60_000
const recoveryMsMax: Millis = 100_000
const quickFailoverMs: Millis = 2_500
const stepMs: Millis = 100

/** Returns the time from the end of the first leader until its successor has committed a record. */
export async function simulateSlowQuorum(options: SlowQuorumOptions): Promise<Millis> {
  const world = new QuorumWorld(options.voters, options.seed, { fetchTimeoutMs: 700 })
  const ids = Array.from({ length: options.voters + 1 }, (_unused, at) => at + 1)
  for (const id of ids) await world.start(id)
  const check = (holds: boolean, rule: string): void => {
    if (!holds) assert(false, `RAFT-19: ${rule}\n${JSON.stringify(options)}\n${world.describe()}`)
  }
  const leaderAfter = async (epoch: number, limitMs: Millis): Promise<QuorumMember> => {
    for (let waitedMs = 0; ; waitedMs += stepMs) {
      const leader = [...world.members.values()].find((it) => it.listener.leading > epoch && !it.process.isStopped)
      if (leader !== undefined) return leader
      check(waitedMs < limitMs, `a leader is elected within ${limitMs} ms`)
      await world.clock.advance(stepMs)
    }
  }
  const first = await leaderAfter(0, quickFailoverMs)
  await world.clock.advance(500)
  const heal = slowDown(world, options, first.id)
  const [firstEpoch, endedAt] = [first.node.epoch, world.clock.mono()]
  endLeader(world, first, options.leaderEnds)
  const limitMs = 10_000 + delaysPerElection[options.fault] * options.delayMs
  await leaderAfter(firstEpoch, limitMs)
  const electionMs = world.clock.mono() - endedAt

  // A slow winner may still be replaced by a faster voter.
  await world.clock.advance(limitMs - electionMs)
  const leader = await leaderAfter(firstEpoch, 0)
  const { epoch } = leader.node
  for (const value of ['a', 'b', 'c']) {
    leader.process.dispatch(() => leader.node.append(epoch, [Buffer.from(value)]))
    await world.clock.advance(stableMs / 3)
  }
  check(leader.node.leads(epoch), 'the leader keeps its epoch')
  check(world.member(ids.length).listener.values.join('') === 'abc', 'the observer receives the records')

  heal()
  if (options.leaderEnds === 'kill') await world.start(first.id)
  else first.process.thaw()
  await world.clock.advance(Math.min(recoveryMsMax, 25_000 + 40 * options.delayMs))
  leader.process.freeze()
  await leaderAfter(epoch, quickFailoverMs)
  return electionMs
}

function endLeader(world: QuorumWorld, { id, node, process }: QuorumMember, how: SlowQuorumOptions['leaderEnds']): void {
  if (how === 'kill') world.kill(id)
  else if (how === 'freeze') process.freeze()
  else node.resign(node.epoch)
}

/** Returns a function that ends the fault. */
function slowDown(world: QuorumWorld, { seed, voters, fault, delayMs, slow }: SlowQuorumOptions, leaderId: NodeId): () => void {
  const { links } = world.network
  if (fault === 'link') {
    links.defaultState = { ...defaultLink, delayMs: delayMs / 2, jitterMs: delayMs / 2 }
    return () => (links.defaultState = defaultLink)
  }
  const random = new Prng(seed)
  const shortestMs = random.pick([delayMs, delayMs / 2])
  const members = [...world.members.values()].filter(({ id }) => id <= voters && (slow >> ((id - leaderId + voters) % voters)) % 2 === 1)
  const heals = members.map(({ disk, process }) => {
    if (fault === 'cpu') return starve(world.clock, random, () => [process], delayMs)
    disk.slowSyncs = slowSyncs(
      () => process,
      () => random.between(shortestMs, delayMs),
    )
    return () => void (disk.slowSyncs = null)
  })
  return () => heals.forEach((heal) => heal())
}

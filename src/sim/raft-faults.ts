import type { SimulatedNode, Snapshot } from './raft-simulated-node.ts'
import type { RaftWorld } from './raft-world.ts'

/** Followers are not isolated before this time, so that the first leader can establish itself. */
export const startupMs = 2000

/** The workload and the faults of the Raft simulation. */
export class RaftFaults {
  private readonly world: RaftWorld
  /** When false, no more records are proposed. */
  proposing = true

  constructor(world: RaftWorld) {
    this.world = world
  }

  propose(): void {
    if (!this.proposing) return
    const leaders = this.world.controllers.filter((node) => node.machine?.role === 'leader' && node.pausedUntil <= this.world.now)
    for (const node of leaders) {
      const epoch = node.machine?.leaderEpoch() ?? null
      if (epoch !== null) this.world.step(node, { kind: 'propose', epoch, count: this.world.random.between(1, 3) })
    }
  }

  crashOne(): void {
    if (!this.world.faulty) return
    const leader = this.world.controllers.find((node) => node.machine?.role === 'leader')
    this.world.crash(leader !== undefined && this.world.random.chance(0.5) ? leader : this.world.random.pick(this.world.nodes))
  }

  /** Corrupts one voter at a time, so the others still have the records that it acknowledged. */
  corruptOne(): void {
    if (!this.world.faulty || this.world.controllers.some((voter) => voter.loss !== null)) return
    const node = this.world.random.pick(this.world.controllers)
    if (this.world.options.quorum !== 'static' && !this.world.survivesLossOf(node)) return
    this.world.crash(node)
    if (node.machine !== null) return
    node.corrupt()
    this.world.record(`the log of ${node.name} is corrupted; it ended at ${node.loss?.endOffset}`)
  }

  pauseOne(): void {
    if (!this.world.faulty) return
    const node = this.world.random.pick(this.world.nodes)
    const forMs = this.world.random.chance(0.5) ? this.world.random.below(500) : this.world.random.between(500, 4000)
    node.pausedUntil = Math.max(node.pausedUntil, this.world.now + forMs)
    this.world.record(`${node.name} pauses until ${node.pausedUntil.toFixed(0)}`)
  }

  /** Blocks random directed links, isolates a node, or creates a bridge: two sides that only one node connects. */
  partition(): void {
    this.world.blockedLinks.clear()
    if (!this.world.faulty || this.world.random.chance(0.4)) return
    const shape = this.world.random.pick(['links', 'isolate', 'oneWay', 'bridge'] as const)
    const chosen = this.world.random.pick(this.world.nodes)
    for (const a of this.world.nodes) {
      for (const b of this.world.nodes) {
        if (a !== b && this.isBlocked(shape, chosen, a, b)) this.world.blockedLinks.add(`${a.id}>${b.id}`)
      }
    }
    this.world.record(`partition ${shape} around ${chosen.name}: ${[...this.world.blockedLinks].join(' ')}`)
  }

  isolateFollower(): void {
    this.world.blockedLinks.clear()
    const leader = this.world.controllers.find((node) => node.machine?.role === 'leader')
    if (!this.world.faulty || leader === undefined || this.world.now < startupMs || this.world.random.chance(0.3)) return
    const follower = this.world.random.pick(this.world.controllers.filter((node) => node !== leader))
    const others = this.world.random.chance(0.5) ? [leader] : this.world.nodes
    for (const other of others) {
      this.world.blockedLinks.add(`${follower.id}>${other.id}`)
      this.world.blockedLinks.add(`${other.id}>${follower.id}`)
    }
    this.world.record(`${follower.name} is isolated from ${others.length === 1 ? 'the leader' : 'all nodes'}`)
  }

  private isBlocked(shape: 'links' | 'isolate' | 'oneWay' | 'bridge', chosen: SimulatedNode, a: SimulatedNode, b: SimulatedNode): boolean {
    if (shape === 'links') return this.world.random.chance(0.3)
    if (shape === 'isolate') return a === chosen || b === chosen
    if (shape === 'oneWay') return a === chosen
    return a !== chosen && b !== chosen && a.id % 2 !== b.id % 2
  }

  snapshotOne(): void {
    const node = this.world.random.pick(this.world.controllers)
    const { machine, applied } = node
    if (machine === null || applied.offset === 0 || applied.offset <= (node.written.snapshots.at(-1)?.id.offset ?? 0)) return
    if (applied.offset > node.durable.endOffset) return
    const id = { offset: applied.offset, epoch: machine.epochBefore(applied.offset) }
    const snapshot: Snapshot = { id, hash: applied.hash, voters: machine.votersAt(applied.offset) }
    for (const store of [node.written, node.durable]) store.snapshots.push(snapshot)
    this.world.record(`${node.name} creates a snapshot at ${applied.offset}`)
    this.world.step(node, { kind: 'snapshotCreated', snapshotId: snapshot.id })
  }

  resignOne(): void {
    if (!this.world.faulty) return
    const leader = this.world.controllers.find((node) => node.machine?.role === 'leader' && node.pausedUntil <= this.world.now)
    const epoch = leader?.machine?.leaderEpoch() ?? null
    if (leader === undefined || epoch === null) return
    const leaves = this.world.random.chance(0.5)
    this.world.record(`${leader.name} is asked to ${leaves ? 'leave' : 'resign'}`)
    this.world.step(leader, leaves ? { kind: 'shutdown' } : { kind: 'resign', epoch })
  }

  heal(): void {
    this.world.faulty = false
    this.world.blockedLinks.clear()
    this.world.record('all faults end')
    for (const node of this.world.nodes) {
      node.pausedUntil = Math.min(node.pausedUntil, this.world.now)
      this.world.start(node)
      this.world.afterEvent(node)
    }
  }
}

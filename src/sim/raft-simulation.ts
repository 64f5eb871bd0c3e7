import { assert } from '../base/assert.ts'
import { RaftFaults, startupMs } from './raft-faults.ts'
import type { SimulatedNode } from './raft-simulated-node.ts'
import { drawOptions, type SimulationOptions } from './raft-simulation-options.ts'
import { RaftOperator } from './raft-operator.ts'
import { RaftWorld } from './raft-world.ts'

/**
 * Simulates a quorum of Raft state machines under faults on one seeded scheduler, and checks the oracle's invariants after every event.
 * After the faults end, a leader must be elected and the logs must converge (RAFT-15). The seed determines every option.
 */

export interface SimulationResult {
  readonly options: SimulationOptions
  readonly events: number
  readonly elections: number
  /** Elections after the initial start-up period. */
  readonly lateElections: number
  readonly committed: number
  /** Committed VotersRecords. */
  readonly voterSets: number
  readonly wipedDisks: number
  /** Time from the end of the faults until a leader has committed a record in its epoch. */
  readonly healedLeaderMs: number
  /** Same seed, same digest. */
  readonly digest: number
}

export class SimulationFailure extends Error {
  override readonly name = 'SimulationFailure'
}

/** @throws SimulationFailure with the seed's trace */
export function simulate(seed: number, changes: Partial<SimulationOptions> = {}): SimulationResult {
  const world = new RaftWorld({ ...drawOptions(seed), ...changes })
  try {
    return new Simulation(world).run()
  } catch (error) {
    const why = error instanceof Error ? (error.stack ?? error.message) : String(error)
    throw new SimulationFailure(`seed ${seed} at ${world.now.toFixed(1)} ms: ${why}\n${JSON.stringify(world.options)}\n${world.trace()}`)
  }
}

const firstStartMaxMs = 200
const healMaxMs = 60_000
const convergeMaxMs = 20_000

class Simulation {
  private readonly world: RaftWorld
  private readonly faults: RaftFaults

  constructor(world: RaftWorld) {
    this.world = world
    this.faults = new RaftFaults(world)
  }

  run(): SimulationResult {
    const { options } = this.world
    for (const node of this.world.nodes) this.world.after(this.world.random.below(firstStartMaxMs), () => this.world.start(node))
    this.world.every(options.proposeEveryMs, () => this.faults.propose())
    this.world.every(options.crashEveryMs, () => this.faults.crashOne())
    this.world.every(options.corruptEveryMs, () => this.faults.corruptOne())
    this.world.every(options.pauseEveryMs, () => this.faults.pauseOne())
    this.world.every(options.partitionEveryMs, () => this.faults.partition())
    this.world.every(options.isolateFollowerEveryMs, () => this.faults.isolateFollower())
    this.world.every(options.snapshotEveryMs, () => this.faults.snapshotOne())
    this.world.every(options.resignEveryMs, () => this.faults.resignOne())
    const operator = new RaftOperator(this.world)
    this.world.every(options.changeVotersEveryMs, () => operator.changeVoters())
    this.world.every(options.wipeEveryMs, () => operator.wipeOne())
    this.world.every(options.moveEveryMs, () => operator.moveOne())
    this.world.every(options.moveEveryMs, () => operator.updateLeaderAddresses())
    this.world.runUntil(startupMs, () => false)
    const early = this.world.oracle.elections
    this.world.runUntil(options.faultsMs, () => false)
    this.faults.heal()
    const healedAt = this.world.now
    const hasLeader = this.world.runUntil(healedAt + healMaxMs, () => this.establishedLeader() !== null)
    assert(hasLeader, `RAFT-15: no leader ${healMaxMs} ms after the faults ended`)
    const healedLeaderMs = this.world.now - healedAt
    this.converge()
    return {
      options,
      events: this.world.queue.eventsRun,
      elections: this.world.oracle.elections,
      lateElections: this.world.oracle.elections - early,
      committed: this.world.oracle.committed.length,
      voterSets: this.world.oracle.committed.filter((entry) => entry.voters !== undefined).length,
      wipedDisks: this.world.controllers.reduce((sum, node) => sum + node.formerDirectories.size, 0),
      healedLeaderMs,
      digest: this.world.digest,
    }
  }

  /** After the faults, a few more records must commit and reach every node. */
  private converge(): void {
    const target = this.world.oracle.committed.length + 5
    const done = this.world.runUntil(this.world.now + convergeMaxMs, () => this.world.oracle.committed.length >= target)
    assert(done, 'RAFT-15: nothing was committed after the faults ended')
    this.faults.proposing = false
    const converged = this.world.runUntil(this.world.now + convergeMaxMs, () => this.world.nodes.every((node) => this.isConverged(node)))
    assert(converged, 'RAFT-15: the nodes do not converge')
    this.world.oracle.checkConverged(this.world.nodes)
  }

  private isConverged(node: SimulatedNode): boolean {
    const { machine } = node
    const listed = this.world.oracle.committedVoters?.voters.get(node.id)
    if (listed?.directoryId === node.directoryId && listed.endpoints[0]?.port !== node.port) return false
    return (
      machine !== null && machine.highWatermark === this.world.oracle.committed.length && machine.logEndOffset === machine.highWatermark
    )
  }

  private establishedLeader(): SimulatedNode | null {
    const leaders = this.world.controllers.filter((node) => node.machine?.role === 'leader')
    const newest = leaders.sort((a, b) => (b.machine?.epoch ?? 0) - (a.machine?.epoch ?? 0))[0]
    return newest !== undefined && newest.machine?.epochBefore(newest.machine.highWatermark) === newest.machine?.epoch ? newest : null
  }
}

import type { VoterChange } from '../metadata/raft/messages.ts'
import { keyOf, supportedKraftVersions } from '../metadata/raft/voters.ts'
import type { SimulatedNode } from './raft-simulated-node.ts'
import type { RaftWorld } from './raft-world.ts'

/** The operator of a dynamic quorum: upgrades it, adds and removes voters, and replaces disks, all while other faults continue. */
export class RaftOperator {
  private readonly world: RaftWorld

  constructor(world: RaftWorld) {
    this.world = world
  }

  /** Sends a request to every node that acts as a leader, so that stale leaders make competing changes. */
  changeVoters(): void {
    const { world } = this
    if (!world.faulty) return
    for (const leader of world.controllers) {
      if (leader.machine?.role !== 'leader' || leader.pausedUntil > world.now) continue
      // A second request in the same instant must be rejected.
      const requests = world.random.chance(0.3) ? 2 : 1
      for (let sent = 0; sent < requests; sent += 1) world.changeVoters(leader, this.drawChange(leader), () => undefined)
    }
  }

  /** A leader that has moved requests its own update, as its driver does. */
  updateLeaderAddresses(): void {
    const { world } = this
    for (const node of world.controllers) {
      const { machine } = node
      if (machine?.role !== 'leader' || machine.kraftVersion === 0 || node.pausedUntil > world.now) continue
      if (node.voters?.get(node.id)?.endpoints[0]?.port === node.port) continue
      const voter = { ...node.key, endpoints: node.endpoints, kraftVersions: supportedKraftVersions }
      world.changeVoters(node, { kind: 'updateVoter', epoch: machine.epoch, voter }, () => undefined)
    }
  }

  private drawChange(leader: SimulatedNode): VoterChange {
    const { random, controllers } = this.world
    if (leader.machine?.kraftVersion === 0 && random.chance(0.8)) return { kind: 'upgrade', kraftVersion: 1, validateOnly: false }
    const node = random.pick(controllers)
    const listed = leader.voters?.get(node.id) ?? null
    if (listed !== null) return { kind: 'removeVoter', voter: keyOf(listed) }
    return { kind: 'addVoter', voter: node.key, endpoints: node.endpoints, timeoutMs: 1000, ackWhenCommitted: random.chance(0.8) }
  }

  /** Replaces the disk of a controller, which restarts empty with a new directory id. A static quorum does not survive that. */
  wipeOne(): void {
    const { world } = this
    const node = world.random.pick(world.controllers)
    if (!world.faulty || world.oracle.committedVoters === null || !world.survivesLossOf(node)) return
    world.crash(node)
    node.wipe()
    world.record(`the disk of ${node.name} is replaced`)
  }

  /** Restarts a controller on another port, which it must report with UpdateRaftVoter. */
  moveOne(): void {
    if (!this.world.faulty) return
    const node = this.world.random.pick(this.world.controllers)
    this.world.crash(node)
    node.port += 1
  }
}

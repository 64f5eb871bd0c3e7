import type { Ports } from '../base/ports.ts'
import { type Epoch, type Millis, NEVER, type NodeId } from '../base/units.ts'
import type { ControllerQuorum } from '../metadata/quorum/metadata-log-server.ts'
import { type Degradation, isSlowness } from '../protocol/degradations.ts'

/** Time for the demotion to commit, and for the brokers to learn the finding that they pass on to the successor. */
const delayMs: Millis = 1_500
const intervalMs: Millis = 30_000

/** The active controller resigns if the broker on its node is slow. It shares the fault, and could miss the heartbeats of sound brokers. */
export class SlowNodeResignation {
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly nodeId: NodeId
  private readonly quorum: ControllerQuorum
  private slowSince: Millis = NEVER
  private notBefore: Millis = -Infinity

  constructor(ports: Pick<Ports, 'clock' | 'log'>, nodeId: NodeId, quorum: ControllerQuorum) {
    this.ports = ports
    this.nodeId = nodeId
    this.quorum = quorum
  }

  onHeartbeat(epoch: Epoch, degradations: readonly Degradation[]): void {
    const { clock, log } = this.ports
    const now = clock.mono()
    // A majority commits without the leader's disk, so a slow disk is no reason for an election.
    const own = degradations.find((it) => it.broker === this.nodeId && isSlowness(it) && it.cause !== 'slow-disk')
    this.slowSince = own === undefined ? NEVER : Math.min(this.slowSince, now)
    if (now < Math.max(this.slowSince + delayMs, this.notBefore) || (this.quorum.usesVoting && this.quorum.voters.length < 2)) return
    this.notBefore = now + intervalMs
    log.write('warn', 'controller-degraded', `Resigning as the active controller, because this node is degraded (${own?.cause})`, { epoch })
    clock.endOfIteration(() => this.quorum.resign(epoch))
  }
}

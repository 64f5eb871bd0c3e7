import { type Millis, NEVER, type NodeId } from '../../../base/units.ts'
import { brokersInMaintenance } from '../../../metadata/maintenance.ts'
import type { PartitionImage } from '../../../metadata/partition-image.ts'
import { electionsPerRoundMax } from '../settings.ts'
import { changeContext, type ControllerState, partitionsAt, type RecordBatch } from '../state.ts'
import { type ChangeContext, partitionChange } from './partition-change.ts'

const roundIntervalMs: Millis = 500

/**
 * Moves leadership off the brokers in maintenance. Invariants:
 *
 *  1. A round changes only leaders. The new leader is an active ISR member that is not in maintenance.
 *  2. Rounds run only while a broker in maintenance is a leader.
 *  3. A broker of release 0.8.0 keeps its leaderships while it reports that a transfer could lose records with acks=1. Only a heartbeat
 *     shows whether a broker is one.
 */
export class MaintenanceDrain {
  nextRoundAt: Millis = NEVER
  private readonly state: ControllerState
  private lastRoundAt: Millis = -Infinity

  constructor(state: ControllerState) {
    this.state = state
  }

  /** Called for every request. Heartbeats therefore keep the rounds going, whatever made the broker a leader. */
  maybeSchedule(now: Millis): void {
    if (this.nextRoundAt === NEVER && this.readyBrokers().some((id) => this.state.index.leaderships(id) > 0))
      this.nextRoundAt = Math.max(now, this.lastRoundAt + roundIntervalMs)
  }

  runRound(now: Millis, out: RecordBatch): void {
    this.transferLeaders(out)
    this.lastRoundAt = now
    this.nextRoundAt = out.size >= electionsPerRoundMax ? now : NEVER
  }

  private transferLeaders(out: RecordBatch): void {
    const { index } = this.state
    const counts = new Map<NodeId, number>()
    const leaderships = (id: NodeId): number => counts.get(id) ?? index.leaderships(id)
    for (const { topic, partition } of [...new Set(this.readyBrokers())].flatMap((id) => this.leaderPartitions(id))) {
      if (out.size >= electionsPerRoundMax) return
      const context = changeContext(this.state, topic, partition)
      const successor = successorOf(partition, context, leaderships)
      if (successor === undefined || context.isInMaintenance(successor)) continue
      const draft = partitionChange(partition, {}, { ...context, isActive: (id) => id === successor })
      if (draft?.leader !== successor) continue
      out.add('partitionChange', draft)
      counts.set(successor, leaderships(successor) + 1)
    }
  }

  private readyBrokers(): readonly NodeId[] {
    const { image, sessions, transferReadiness } = this.state
    return brokersInMaintenance(image).filter((id) => transferReadiness.get(id) ?? sessions.metadataOffset(id) >= 0)
  }

  /** Omits partitions without an in-sync follower. */
  private leaderPartitions(broker: NodeId) {
    const inIsr = [...partitionsAt(this.state, this.state.index.inIsrOf(broker))]
    return inIsr.filter(({ partition }) => partition.leader === broker && partition.isr.length > 1)
  }
}

/** Ranks the preferred replica first, which saves a later election, and then the brokers with the fewest leaderships. */
export function successorOf(
  { isr, replicas }: PartitionImage,
  context: ChangeContext,
  leaderships: (id: NodeId) => number,
): NodeId | undefined {
  const order = (a: NodeId, b: NodeId): number =>
    Number(context.isExcluded(a)) - Number(context.isExcluded(b)) ||
    Number(b === replicas[0]) - Number(a === replicas[0]) ||
    leaderships(a) - leaderships(b)
  return context.chooseLeader(isr.filter((id) => context.isActive(id) && context.hasReplica(id)).sort(order))
}

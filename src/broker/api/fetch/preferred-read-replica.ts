import { NO_NODE, type NodeId, type Offset } from '../../../base/units.ts'
import { type BrokerImage, isActive } from '../../../metadata/brokers-image.ts'
import type { FollowerProgress } from '../../replication/follower-progress.ts'

export interface ConsumerLocation {
  /** `client.rack`; not empty. */
  readonly rack: string
  /** The listener that the consumer is connected to. It can reach only brokers that have the same one. */
  readonly listenerName: string
}

export type ReadableFollower = Pick<FollowerProgress, 'brokerId' | 'inIsr' | 'logStartOffset' | 'logEndOffset' | 'lastCaughtUpTime'>

/**
 * The follower that a consumer should fetch from, or -1 for the leader (KIP-392, RackAwareReplicaSelector). A leader in the consumer's rack
 * serves it. Otherwise the choice is the most caught-up ISR member in that rack whose log contains the fetch offset.
 */
export function preferredReadReplica(
  brokers: { byId(id: NodeId): BrokerImage | undefined },
  replica: { readonly leader: NodeId; readonly followers: readonly ReadableFollower[] },
  consumer: ConsumerLocation,
  fetchOffset: Offset,
): NodeId {
  if (brokers.byId(replica.leader)?.rack === consumer.rack) return NO_NODE
  let best: ReadableFollower | null = null
  for (const follower of replica.followers) {
    if (!follower.inIsr || fetchOffset < follower.logStartOffset || fetchOffset > follower.logEndOffset) continue
    if (isNear(brokers.byId(follower.brokerId), consumer) && (best === null || compareProgress(follower, best) > 0)) best = follower
  }
  return best?.brokerId ?? NO_NODE
}

function isNear(broker: BrokerImage | undefined, { rack, listenerName }: ConsumerLocation): boolean {
  return broker?.rack === rack && isActive(broker) && broker.endpoints.some(({ name }) => name === listenerName)
}

/** The order of ReplicaView.comparator. */
function compareProgress(a: ReadableFollower, b: ReadableFollower): number {
  return a.logEndOffset - b.logEndOffset || a.lastCaughtUpTime - b.lastCaughtUpTime || a.brokerId - b.brokerId
}

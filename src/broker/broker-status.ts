import { type Millis, NO_NODE, type NodeId, partitionName } from '../base/units.ts'
import type { ClusterImage } from '../metadata/image.ts'
import type { LifecycleState } from './lifecycle/lifecycle.ts'

/** A status names at most this many partitions. */
export const namedPartitionsMax = 10

/** A snapshot of one broker, for health checks. */
export interface BrokerStatus {
  readonly state: LifecycleState
  /** Whether the controller has confirmed the broker's session recently. Otherwise its metadata may be stale. */
  readonly hasSession: boolean
  /** The broker is cut off from the cluster, and refuses clients. */
  readonly isIsolated: boolean
  /** The broker serves no partitions, because of a conflict about the timeline of the metadata. */
  readonly isBlocked: boolean
  /** The replicas that have to rejoin their ISR. */
  readonly outOfSync: { readonly count: number; readonly partitions: readonly string[] }
  readonly offlineDirectories: number
}

export interface BrokerStatusSource {
  readonly nodeId: NodeId
  readonly image: ClusterImage
  readonly lifecycle: { readonly state: LifecycleState; readonly brokerEpoch: number }
  readonly isIsolated: boolean
  readonly isBlocked?: boolean
  readonly leaseLeftMs: Millis
  readonly offlineDirectories: number
}

export function brokerStatus({
  nodeId,
  image,
  lifecycle,
  isIsolated,
  isBlocked = false,
  leaseLeftMs,
  offlineDirectories,
}: BrokerStatusSource): BrokerStatus {
  const registration = image.brokers.byId(nodeId)
  // The heartbeat response can arrive before the records that unfence the broker and change the ISRs.
  const isUnfenced = registration?.epoch === lifecycle.brokerEpoch && !registration.fenced
  return {
    state: lifecycle.state === 'running' && !isUnfenced ? 'fenced' : lifecycle.state,
    hasSession: leaseLeftMs > 0,
    isIsolated,
    isBlocked,
    outOfSync: outOfSyncReplicas(image, nodeId),
    offlineDirectories,
  }
}

/**
 * Two kinds of replica do not count. A partition without a leader has no ISR to join, and would keep the survivors of an outage unready. A
 * replica that a reassignment is adding was never in the ISR, and a rebalance adds replicas to all brokers at once.
 */
function outOfSyncReplicas(image: ClusterImage, nodeId: NodeId): BrokerStatus['outOfSync'] {
  const partitions: string[] = []
  let count = 0
  for (const topic of image.topics.all()) {
    for (const it of topic.partitions) {
      if (it === undefined || it.leader === NO_NODE || it.isr.includes(nodeId)) continue
      if (!it.replicas.includes(nodeId) || it.addingReplicas.includes(nodeId)) continue
      count += 1
      if (count <= namedPartitionsMax) partitions.push(partitionName(topic.name, it.partition))
    }
  }
  return { count, partitions }
}

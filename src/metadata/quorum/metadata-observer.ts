import type { Millis, NodeId } from '../../base/units.ts'
import type { Tagged } from '../../protocol/schema.ts'
import type { ClusterImage } from '../image.ts'
import type { AliveBroker } from '../zookeeper/znodes/registration.ts'
import type { QuorumLeader, QuorumListener } from './metadata-quorum.ts'

/** The broker's view of its cluster, as its metadata observer needs it. */
export interface ObservedCluster {
  readonly clusterId: string
  /** The broker's current image. A snapshot replaces the object. */
  readonly image: () => ClusterImage
  /** The tagged fields of a fetch, with which the controller checks that its log continues that image. */
  readonly fetchFields?: () => Tagged
}

/** How a broker follows the metadata and finds the active controller. */
export interface MetadataObserver {
  readonly leader: QuorumLeader
  /** The committed level of kraft.version; 0 in ZooKeeper mode. */
  readonly kraftVersion: number
  /**
   * The monotonic time until which this broker's ZooKeeper session cannot have expired. Infinity with KRaft, where only missed heartbeats
   * fence a broker.
   */
  readonly sessionUntil: Millis
  /** The latest known voters. Only KRaft has them. */
  voters?(): readonly NodeId[]
  /** Rejects when a service that is needed at startup is unreachable. The error message names the remedy. */
  start(listener: QuorumListener): Promise<void>
  stop(): Promise<void>
  /**
   * Forgets the controller's epoch and the fetch offset, delivers an empty snapshot at once, and then all metadata again. The observer also
   * does this by itself when the quorum has gone back in time.
   */
  reload(): void
  /** Called when the controller has accepted this broker's registration. */
  onRegistered(broker: AliveBroker): void
}

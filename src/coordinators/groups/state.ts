import type { Deadlines } from '../../base/deadlines.ts'
import type { Entropy } from '../../base/ports.ts'
import type { Timestamp, Uuid } from '../../base/units.ts'
import type { ClassicGroup } from './classic/classic-group.ts'
import type { ConsumerGroup } from './consumer/consumer-group.ts'
import type { GroupDeadline } from './group-deadline.ts'
import type { OffsetStore } from './offsets/offset-store.ts'
import type { ConsumerGroupConfig, GroupSettings, ShareGroupConfig, StreamsGroupConfig } from './settings.ts'
import type { ShareGroup } from './share/share-group.ts'
import type { StreamsGroup } from './streams/streams-group.ts'

/** The topic metadata that groups need. */
export interface GroupTopic {
  readonly name: string
  readonly id: Uuid
  readonly partitionCount: number
  /** The racks of a partition's replicas, sorted and without duplicates. Empty if no broker has a rack. */
  racks(partition: number): readonly string[]
}

/** This broker's current view of the cluster's topics. */
export interface GroupTopics {
  byName(name: string): GroupTopic | undefined
  byId(id: Uuid): GroupTopic | undefined
  names(): Iterable<string>
}

/** The broker's knowledge of groups that move here from another site. */
export interface MovedGroups {
  /** Whether a promotion or failover has switched the topic to this cluster. */
  isSwitchedTopic(name: string): boolean
  onArrival(groupId: string): void
  /** The group has expired, or an operator deletes it. */
  onDeletion(groupId: string): void
  /**
   * A group subscribes to the topic, and lacks an offset. It gets the first record (`start`) if it may have begun to read on the other site
   * after the last copy of offsets. Otherwise its own `reset` policy applies.
   */
  onMissingOffset(groupId: string, topic: string): 'start' | 'reset'
}

/** The coordinator's dependencies. Values are read on every use, because configuration and topics change. */
export interface GroupsDeps {
  readonly settings: GroupSettings
  consumerConfig(groupId: string): ConsumerGroupConfig
  shareConfig(groupId: string): ShareGroupConfig
  streamsConfig(groupId: string): StreamsGroupConfig
  /** True if these offsets never expire. A queue would repeat jobs without its offsets in the timer and dead-letter topics. */
  keepsOffsets?(groupId: string, topic: string): boolean
  readonly topics: GroupTopics
  readonly movedGroups?: MovedGroups
  readonly entropy: Entropy
  /** Wall-clock time, for timestamps in records. Sessions use the monotonic `ResultBuilder.now`. */
  wallTime(): Timestamp
  /** Reports a decision for the log. It must not change any state. */
  onEvent?(event: GroupEvent): void
}

/** The member left, lost its connections, read a truncated topic, or missed the named deadline. */
export type RemovalReason = 'left' | 'disconnected' | 'truncated' | 'replaced' | 'session' | 'join' | 'sync' | 'revocation'

export type GroupEvent = { readonly groupId: string } & (
  | { readonly kind: 'preparingRebalance'; readonly state: string; readonly generation: number }
  | { readonly kind: 'evicted' }
  | { readonly kind: 'stabilized'; readonly generation: number; readonly members: number }
  | { readonly kind: 'memberRemoved'; readonly memberId: string; readonly reason: RemovalReason }
)

export function reportRemoval({ deps }: GroupsState, groupId: string, memberId: string, reason: RemovalReason): void {
  deps.onEvent?.({ kind: 'memberRemoved', groupId, memberId, reason })
}

export type Group = ClassicGroup | ConsumerGroup | ShareGroup | StreamsGroup

/**
 * The state shared by all group handlers. `groups` and `offsets` are built from the log, and only `replay` changes their persisted parts.
 * Group objects also hold in-memory state, such as rebalance progress and pending responses. `deadlines` is in memory only.
 */
export interface GroupsState {
  readonly deps: GroupsDeps
  readonly groups: Map<string, Group>
  readonly offsets: OffsetStore
  readonly deadlines: Deadlines<GroupDeadline>
}

import type { Timestamp } from '../../base/units.ts'
import type { ErrorCode } from '../../protocol/errors.ts'
import type { GroupRecord } from './records/group-record.ts'

/** The sender of an offset commit or fetch, as given in the request. */
export interface OffsetsCaller {
  readonly memberId: string
  readonly groupInstanceId: string | null
  /** The generation in the classic protocol, or the member epoch in the consumer protocol. Negative for a non-member. */
  readonly generationIdOrMemberEpoch: number
  /** The request's API version. */
  readonly version: number
  /** Set for TxnOffsetCommit. */
  readonly isTransactional?: boolean
}

/** One partition of a commit. KIP-1251 lets an older epoch commit the partitions that it already owned. */
export interface OffsetsTarget {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

/**
 * The read-only interface common to all group types (org.apache.kafka.coordinator.group.Group). Returned error codes go into the response.
 */
export interface AnyGroup {
  readonly groupId: string
  readonly type: 'classic' | 'consumer' | 'share' | 'streams'
  /** The state in ListGroups: 'Stable', 'Empty', 'PreparingRebalance', 'CompletingRebalance', 'Dead', 'Assigning' or 'Reconciling'. */
  readonly stateName: string
  readonly protocolType: string
  readonly isEmpty: boolean
  /**
   * NONE if the caller may commit; classic groups also check their state. A null `target` runs only the checks common to all partitions.
   */
  commitError(caller: OffsetsCaller, target: OffsetsTarget | null): ErrorCode
  fetchError(memberId: string | null, memberEpoch: number): ErrorCode
  /** NONE if the group allows OffsetDelete. The caller still rejects the partitions of subscribed topics individually. */
  offsetDeleteError(): ErrorCode
  isSubscribedTo(topic: string): boolean
  /** NONE if the group may be deleted, otherwise NON_EMPTY_GROUP or GROUP_ID_NOT_FOUND. */
  deleteError(): ErrorCode
  /** Tombstones for the group's own records, excluding offsets. */
  tombstones(): readonly GroupRecord[]
  /** When the retention of the group's offsets starts (KIP-211). See `offsets/expiry.ts`. */
  readonly expiryBasis: ExpiryBasis
}

/**
 * The start of an offset's retention (OffsetExpirationCondition): its commit time ('commit'), or the later of that and the time the group
 * became empty ('emptySince'). With 'never', offsets do not expire.
 */
export type ExpiryBasis = { readonly kind: 'commit' } | { readonly kind: 'emptySince'; readonly at: Timestamp } | { readonly kind: 'never' }

import type { Millis, Timestamp } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { MemberAssignment } from '../assignors/assignment.ts'
import { initialEpoch } from '../consumer/consumer-group.ts'
import type { AnyGroup, ExpiryBasis } from '../group.ts'
import type { GroupRecord } from '../records/group-record.ts'
import { groupTombstones } from './records.ts'
import type { ShareMember } from './share-member.ts'
import { noStatePartitions, type ShareStateChange, type StatePartitions } from './state-partitions.ts'

/**
 * A share group (KIP-932). Members share partitions, so nothing is revoked: a member moves to its target with its next heartbeat, and
 * member epoch <= assignment epoch <= group epoch. The group is Empty or Stable. It has no committed offsets and never expires.
 */
export class ShareGroup implements AnyGroup {
  readonly groupId: string
  readonly type = 'share'
  readonly protocolType = 'share'
  readonly expiryBasis: ExpiryBasis = { kind: 'never' }

  // Persisted: only `replay.ts` changes these fields.
  groupEpoch = initialEpoch
  metadataHash = 0
  assignmentEpoch = initialEpoch
  assignmentTimestamp: Timestamp = 0
  readonly members = new Map<string, ShareMember>()
  readonly targets = new Map<string, MemberAssignment>()
  statePartitions: StatePartitions = noStatePartitions

  /** In memory: the last heartbeat found no work for the group, and neither the group nor any topic has changed since. */
  isUpToDate = false
  /** In memory: since when an initialization or an assignment has been pending. */
  incompleteSince: Millis | null = null
  /** In memory: the one state change that is running. It counts as lost from `expiresAt` on. */
  running: { readonly change: ShareStateChange; readonly expiresAt: Millis } | null = null

  constructor(groupId: string) {
    this.groupId = groupId
  }

  get isEmpty(): boolean {
    return this.members.size === 0
  }

  get stateName(): 'Empty' | 'Stable' {
    return this.isEmpty ? 'Empty' : 'Stable'
  }

  isChangingState(now: Millis): boolean {
    return this.running !== null && now < this.running.expiresAt
  }

  commitError(): ErrorCode {
    return ErrorCode.GROUP_ID_NOT_FOUND
  }

  fetchError(): ErrorCode {
    return ErrorCode.GROUP_ID_NOT_FOUND
  }

  offsetDeleteError(): ErrorCode {
    return ErrorCode.GROUP_ID_NOT_FOUND
  }

  isSubscribedTo(topic: string): boolean {
    return [...this.members.values()].some((member) => member.subscribedTopicNames.includes(topic))
  }

  deleteError(): ErrorCode {
    return this.isEmpty ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP
  }

  tombstones(): readonly GroupRecord[] {
    return groupTombstones(this.groupId, [...new Set([...this.members.keys(), ...this.targets.keys()])])
  }
}

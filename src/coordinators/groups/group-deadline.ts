import type { Timestamp } from '../../base/units.ts'
import type { ExpiryCheck } from './commands.ts'

/** The deadlines of a classic group. */
export type ClassicDeadline =
  | { readonly kind: 'classicSession'; readonly groupId: string; readonly memberId: string }
  | { readonly kind: 'classicPendingJoin'; readonly groupId: string; readonly memberId: string }
  | { readonly kind: 'classicInitialJoin'; readonly groupId: string }
  | { readonly kind: 'classicRebalance'; readonly groupId: string }
  | { readonly kind: 'classicPendingSync'; readonly groupId: string }

/** The deadlines of a consumer group. */
export type ConsumerDeadline =
  | { readonly kind: 'consumerSession'; readonly groupId: string; readonly memberId: string }
  | { readonly kind: 'consumerRebalance'; readonly groupId: string; readonly memberId: string; readonly memberEpoch: number }
  | { readonly kind: 'consumerClassicJoin'; readonly groupId: string; readonly memberId: string }
  | { readonly kind: 'consumerClassicSync'; readonly groupId: string; readonly memberId: string }

export type ShareDeadline =
  | { readonly kind: 'shareSession'; readonly groupId: string; readonly memberId: string }
  | { readonly kind: 'shareDeletedTopics'; readonly groupId: string }

/** The deadlines of a streams group. They are not persisted: a new coordinator restarts those of the members. */
export type StreamsDeadline =
  | { readonly kind: 'streamsSession'; readonly groupId: string; readonly memberId: string }
  | { readonly kind: 'streamsRevocation'; readonly groupId: string; readonly memberId: string }
  | { readonly kind: 'streamsInitialRebalance'; readonly groupId: string }

/** Cleanup work that did not fit in one batch and continues at a deadline. */
export type OffsetsDeadline =
  | { readonly kind: 'offsetsExpiry'; readonly groupIds: readonly string[]; readonly check: ExpiryCheck }
  | { readonly kind: 'offsetsOfDeletedTopics' }
  | { readonly kind: 'keptOffsetsExpiry'; readonly wallTime: Timestamp }

export type GroupDeadline = ClassicDeadline | ConsumerDeadline | ShareDeadline | OffsetsDeadline | StreamsDeadline

/** Ids can contain any character. The length prefix keeps the keys of different pairs distinct. */
export function deadlineKey(kind: GroupDeadline['kind'], groupId: string, memberId = ''): string {
  return `${kind}:${groupId.length}:${groupId}:${memberId}`
}

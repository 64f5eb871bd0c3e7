import type { Uuid } from '../../../base/units.ts'

/** One member's partitions by topic, ascending and without duplicates. Topics without partitions are omitted. */
export type MemberAssignment = ReadonlyMap<Uuid, readonly number[]>

export interface AssignmentMember {
  /** `group.instance.id`. */
  readonly instanceId: string | null
  /** The topics subscribed to by name or regex. Members with equal subscriptions may share one set, which is then compared by identity. */
  readonly topicIds: ReadonlySet<Uuid>
  /** The member's current target assignment; empty for a new member. */
  readonly assigned: MemberAssignment
}

/** org.apache.kafka.coordinator.group.api.assignor.GroupSpec and SubscribedTopicDescriber. */
export interface AssignmentInput {
  /** By member id. */
  readonly members: ReadonlyMap<string, AssignmentMember>
  /** Partition counts of the subscribed topics. A topic that is missing here does not exist and is not assigned. */
  readonly partitionCounts: ReadonlyMap<Uuid, number>
}

export type GroupAssignment = ReadonlyMap<string, MemberAssignment>

import { assert } from '../../../base/assert.ts'
import type { Uuid } from '../../../base/units.ts'
import type { AssignmentInput, AssignmentMember, GroupAssignment, MemberAssignment } from './assignment.ts'

/** Owners are indexes into the sorted member list; this value marks an unassigned partition. */
export const noOwner = -1

export interface IndexedMember {
  readonly memberId: string
  readonly member: AssignmentMember
}

/** A subscribed topic and the owners of its partitions. */
export interface OwnedTopic {
  readonly topicId: Uuid
  /** Member indexes, ascending. */
  readonly subscribers: number[]
  /** The owner's member index by partition, or `noOwner`. */
  readonly owners: Int32Array
}

/**
 * Partition ownership while an assignment is being computed.
 *
 *  1. A partition has at most one owner, and the owner subscribes to its topic.
 *  2. `sizes` holds the number of partitions that each member owns.
 *  3. Members and topics are sorted by id, so the order of the input does not matter.
 */
export class PartitionOwners {
  readonly members: readonly IndexedMember[]
  readonly topics: readonly OwnedTopic[]
  readonly sizes: Int32Array
  private readonly byId = new Map<Uuid, OwnedTopic>()

  constructor({ members, partitionCounts }: AssignmentInput) {
    this.members = [...members].map(([memberId, member]) => ({ memberId, member })).sort(byMemberId)
    this.sizes = new Int32Array(this.members.length)
    for (const [index, { member }] of this.members.entries()) this.subscribe(index, member, partitionCounts)
    this.topics = [...this.byId.values()].sort((a, b) => (a.topicId < b.topicId ? -1 : 1))
  }

  private subscribe(index: number, { topicIds }: AssignmentMember, partitionCounts: ReadonlyMap<Uuid, number>): void {
    for (const topicId of topicIds) {
      const topic = this.byId.get(topicId)
      if (topic !== undefined) {
        topic.subscribers.push(index)
        continue
      }
      const partitions = partitionCounts.get(topicId) ?? 0
      if (partitions > 0) this.byId.set(topicId, { topicId, subscribers: [index], owners: new Int32Array(partitions).fill(noOwner) })
    }
  }

  /**
   * Gives each member its current partitions of the topics it still subscribes to. If two members claim a partition, which a valid target
   * rules out, the first keeps it.
   */
  keepAssigned(): void {
    for (const [index, { member }] of this.members.entries()) {
      for (const [topicId, partitions] of member.assigned) {
        const topic = member.topicIds.has(topicId) ? this.byId.get(topicId) : undefined
        if (topic === undefined) continue
        for (const partition of partitions) if (topic.owners[partition] === noOwner) this.assignTo(topic, partition, index)
      }
    }
  }

  size(index: number): number {
    return this.sizes[index] ?? 0
  }

  /** Moves the partition to member `to` from its current owner, if any. */
  assignTo(topic: OwnedTopic, partition: number, to: number): void {
    this.unassign(topic, partition)
    topic.owners[partition] = to
    this.sizes[to] = this.size(to) + 1
  }

  unassign(topic: OwnedTopic, partition: number): void {
    const owner = topic.owners[partition]
    assert(owner !== undefined, `partition ${partition} is out of range for a topic with ${topic.owners.length} partitions`)
    if (owner === noOwner) return
    topic.owners[partition] = noOwner
    this.sizes[owner] = this.size(owner) - 1
  }

  toAssignment(): GroupAssignment {
    const assignments = this.members.map(() => new Map<Uuid, number[]>())
    for (const topic of this.topics) {
      for (const [partition, owner] of topic.owners.entries()) {
        if (owner === noOwner) continue
        const of = assignments[owner]
        assert(of !== undefined, 'partition owner is not a member')
        of.getOrInsert(topic.topicId, []).push(partition)
      }
    }
    return new Map(this.members.map(({ memberId, member }, index) => [memberId, reuseIfUnchanged(member.assigned, assignments[index])]))
  }
}

/** The topic's unassigned partitions. */
export function unowned(topic: OwnedTopic): number[] {
  return [...topic.owners.keys()].filter((partition) => topic.owners[partition] === noOwner)
}

/** Returns `before` if the assignment is unchanged, because callers detect changes by identity. */
export function reuseIfUnchanged(before: MemberAssignment, after: MemberAssignment = new Map()): MemberAssignment {
  return isSame(before, after) ? before : after
}

function isSame(before: MemberAssignment, after: MemberAssignment): boolean {
  if (before.size !== after.size) return false
  for (const [topicId, partitions] of after) {
    const had = before.get(topicId)
    if (had === undefined || had.length !== partitions.length) return false
    if (!partitions.every((partition, at) => had[at] === partition)) return false
  }
  return true
}

function byMemberId(a: IndexedMember, b: IndexedMember): number {
  return a.memberId < b.memberId ? -1 : 1
}

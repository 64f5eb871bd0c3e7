import { countBy } from '../../../base/grouped.ts'
import type { Uuid } from '../../../base/units.ts'
import type { AssignmentInput, AssignmentMember, GroupAssignment, MemberAssignment } from './assignment.ts'
import { reuseIfUnchanged } from './partition-owners.ts'

/** Progress of dividing one topic into ranges. */
interface Ranges {
  readonly topicId: Uuid
  readonly partitions: number
  subscribers: number
  next: number
  /** The number of subscribers that have received their range. */
  served: number
}

/**
 * Divides each topic into one range per subscriber; the first ranges take the remainder (RangeAssignor). All topics use the same member
 * order, with static members first. So members with equal subscriptions get the same partitions of equally sized topics, and a static
 * member's assignment does not depend on its current member id.
 */
export function assignRanges(input: AssignmentInput): GroupAssignment {
  const bySubscription = rangesBySubscription(input)
  const sorted = [...input.members].sort(inOrder)
  return new Map(
    sorted.map(([memberId, { topicIds, assigned }]) => [memberId, reuseIfUnchanged(assigned, nextOf(bySubscription.get(topicIds) ?? []))]),
  )
}

/** Keyed by the identity of the topic set: members that share a set also share the list. */
function rangesBySubscription({ members, partitionCounts }: AssignmentInput): Map<ReadonlySet<Uuid>, Ranges[]> {
  const membersOf = countBy(members.values(), (it) => it.topicIds)
  const topics = new Map<Uuid, Ranges>()
  const bySubscription = new Map<ReadonlySet<Uuid>, Ranges[]>()
  for (const [topicIds, count] of membersOf) {
    const list = [...topicIds].map((topicId) => rangesOf(topics, topicId, partitionCounts))
    for (const ranges of list) ranges.subscribers += count
    bySubscription.set(topicIds, list)
  }
  return bySubscription
}

function rangesOf(topics: Map<Uuid, Ranges>, topicId: Uuid, partitionCounts: ReadonlyMap<Uuid, number>): Ranges {
  const known = topics.get(topicId)
  if (known !== undefined) return known
  const ranges = { topicId, partitions: partitionCounts.get(topicId) ?? 0, subscribers: 0, next: 0, served: 0 }
  topics.set(topicId, ranges)
  return ranges
}

/** Takes the next member's ranges, and removes fully assigned topics from `list`. */
function nextOf(list: Ranges[]): MemberAssignment {
  const assigned = new Map<Uuid, readonly number[]>()
  let left = 0
  for (const ranges of list) {
    const range = nextRange(ranges)
    if (range.length > 0) assigned.set(ranges.topicId, range)
    if (ranges.next < ranges.partitions) list[left++] = ranges
  }
  list.length = left
  return assigned
}

function nextRange(ranges: Ranges): number[] {
  const { partitions, subscribers, next, served } = ranges
  const length = Math.floor(partitions / subscribers) + (served < partitions % subscribers ? 1 : 0)
  ranges.next += length
  ranges.served += 1
  return Array.from({ length }, (_, at) => next + at)
}

type Entry = readonly [memberId: string, member: AssignmentMember]

function inOrder([memberIdA, { instanceId: a }]: Entry, [memberIdB, { instanceId: b }]: Entry): number {
  if (a !== null && b !== null && a !== b) return a < b ? -1 : 1
  if ((a === null) !== (b === null)) return a === null ? 1 : -1
  return memberIdA < memberIdB ? -1 : 1
}

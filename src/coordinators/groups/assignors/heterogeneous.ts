import { assert } from '../../../base/assert.ts'
import { Heap } from '../../../base/heap.ts'
import { noOwner, type OwnedTopic, type PartitionOwners, unowned } from './partition-owners.ts'

/** Maximum number of balancing passes over all topics (UniformHeterogeneousAssignmentBuilder.MAX_ITERATION_COUNT). */
const roundsMax = 16

/** The smallest difference in assignment size at which moving one partition improves the balance. */
const differenceMin = 2

/**
 * Balances a group whose members subscribe to different topics. First, each unassigned partition goes to the least loaded subscriber,
 * starting with the topics that have the most partitions per subscriber. Then the topics are balanced one by one until no partition moves:
 * no owner has two partitions more than another subscriber of the same topic.
 */
export function balanceHeterogeneous(owners: PartitionOwners): void {
  const topics = owners.topics.toSorted(byPartitionsPerSubscriber)
  const before = new Map(topics.map((topic) => [topic, topic.owners.slice()]))
  for (const topic of topics) assignUnowned(owners, topic)
  const shared = topics.filter(({ subscribers }) => subscribers.length > 1)
  for (let round = 0; round < roundsMax; round++) {
    let moved = 0
    for (const topic of shared) moved += balanceTopic(owners, topic, before.get(topic) ?? topic.owners)
    if (moved === 0) return
  }
}

function byPartitionsPerSubscriber(a: OwnedTopic, b: OwnedTopic): number {
  const byShare = b.owners.length / b.subscribers.length - a.owners.length / a.subscribers.length
  return byShare || a.subscribers.length - b.subscribers.length || (a.topicId < b.topicId ? -1 : 1)
}

/** A member and its assignment size when the entry was pushed. Moves between other members do not affect it. */
interface Entry {
  readonly member: number
  readonly size: number
}

function leastFirst(owners: PartitionOwners, members: Iterable<number>): Heap<Entry> {
  const heap = new Heap<Entry>((a, b) => a.size - b.size || a.member - b.member)
  for (const member of members) heap.push({ member, size: owners.size(member) })
  return heap
}

function mostFirst(owners: PartitionOwners, members: Iterable<number>): Heap<Entry> {
  const heap = new Heap<Entry>((a, b) => b.size - a.size || b.member - a.member)
  for (const member of members) heap.push({ member, size: owners.size(member) })
  return heap
}

function assignUnowned(owners: PartitionOwners, topic: OwnedTopic): void {
  const partitions = unowned(topic)
  if (partitions.length === 0) return
  const least = leastFirst(owners, topic.subscribers)
  for (const partition of partitions) {
    const next = least.pop()
    assert(next !== undefined, 'topic has no subscriber')
    owners.assignTo(topic, partition, next.member)
    least.push({ member: next.member, size: next.size + 1 })
  }
}

/**
 * Moves partitions from the most loaded owners to the least loaded subscribers. No member both gives and receives: after a move the giver
 * still has at least as many as the receiver, the minimum only grows and the maximum only shrinks. So the two heaps need not be kept in
 * sync.
 */
function balanceTopic(owners: PartitionOwners, topic: OwnedTopic, before: Int32Array): number {
  if (isEven(owners, topic)) return 0
  const held = heldBy(topic, before)
  const most = mostFirst(owners, held.keys())
  const least = leastFirst(owners, topic.subscribers)
  for (let moved = 0; ; moved++) {
    const giver = most.pop()
    const taker = least.pop()
    if (giver === undefined || taker === undefined || giver.size - taker.size < differenceMin) return moved
    const partitions = held.get(giver.member)
    const partition = partitions?.pop()
    assert(partitions !== undefined && partition !== undefined, 'the most loaded owner has no partition of this topic')
    owners.assignTo(topic, partition, taker.member)
    least.push({ member: taker.member, size: taker.size + 1 })
    if (partitions.length > 0) most.push({ member: giver.member, size: giver.size - 1 })
  }
}

function isEven(owners: PartitionOwners, topic: OwnedTopic): boolean {
  let most = 0
  for (const owner of topic.owners) most = Math.max(most, owners.size(owner))
  return topic.subscribers.every((member) => most - owners.size(member) < differenceMin)
}

/** Each owner's partitions of the topic. Those it owned before this assignment come first, so they are moved last. */
function heldBy(topic: OwnedTopic, before: Int32Array): Map<number, number[]> {
  const held = new Map<number, number[]>()
  for (const kept of [true, false]) {
    for (const [partition, owner] of topic.owners.entries()) {
      assert(owner !== noOwner, 'partition has no owner')
      if ((before[partition] === owner) !== kept) continue
      held.getOrInsert(owner, []).push(partition)
    }
  }
  return held
}

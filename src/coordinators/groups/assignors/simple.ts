import { assert } from '../../../base/assert.ts'
import type { Uuid } from '../../../base/units.ts'
import type { GroupAssignment, MemberAssignment } from './assignment.ts'

export interface SimpleMember {
  readonly topicIds: ReadonlySet<Uuid>
  /** The member's current target assignment. */
  readonly assigned: MemberAssignment
}

interface Partition {
  readonly topicId: Uuid
  readonly index: number
  holders: number
}

interface Member extends SimpleMember {
  readonly result: Partition[]
}

interface Holder {
  readonly member: Member
  readonly held: Set<Partition>
  quota: number
}

/**
 * The `simple` assignor of share groups (SimpleAssignor). If all members have the same subscription, all partitions form one pool;
 * otherwise each topic is a pool of its subscribers. In a pool of P partitions and M members, each partition goes to ceil(M / P) members,
 * so no member is idle, and the members' counts differ by at most one. Within these rules, members keep their partitions. The result does
 * not depend on the order of the input.
 */
export function assignSimply(input: ReadonlyMap<string, SimpleMember>, assignable: MemberAssignment): GroupAssignment {
  const byId = new Map([...input].sort(byKey).map(([id, member]): [string, Member] => [id, { ...member, result: [] }]))
  const members = [...byId.values()]
  const pools = [...assignable].sort(byKey).map(([topicId, indexes]) => ({
    subscribers: members.filter((member) => member.topicIds.has(topicId)),
    partitions: indexes.map((index) => ({ topicId, index, holders: 0 })),
  }))
  const subscribed = pools.filter((pool) => pool.subscribers.length > 0)
  const isHomogeneous = subscribed.every((pool) => pool.subscribers.length === members.length)
  const used = isHomogeneous ? [{ subscribers: members, partitions: subscribed.flatMap((pool) => pool.partitions) }] : subscribed
  for (const { subscribers, partitions } of used) if (partitions.length > 0) spread(subscribers, partitions)
  return new Map([...byId].map(([id, member]) => [id, assignmentOf(member.result)]))
}

function spread(members: readonly Member[], partitions: readonly Partition[]): void {
  const sharing = Math.ceil(members.length / partitions.length)
  const holders = keepCurrent(members, partitions, sharing)
  let open = holders.filter(hasFreeQuota)
  for (const partition of partitions) {
    for (; partition.holders < sharing; partition.holders += 1) {
      const taker = open.find((holder) => !holder.held.has(partition))
      taker?.held.add(partition)
      if (!hasFreeQuota(taker ?? swap(holders, open, partition))) open = open.filter(hasFreeQuota)
    }
  }
  for (const { member, held } of holders) for (const partition of held) member.result.push(partition)
}

/** Sets the quotas, and keeps the current partitions that fit. The larger quotas go to the members that have the most to keep. */
function keepCurrent(members: readonly Member[], partitions: readonly Partition[], sharing: number): Holder[] {
  const pool = new Map<Uuid, Map<number, Partition>>()
  for (const it of partitions) pool.set(it.topicId, (pool.get(it.topicId) ?? new Map<number, Partition>()).set(it.index, it))
  const candidates = members.map((member) => ({ member, current: currentIn(pool, member.assigned) }))
  candidates.sort((a, b) => b.current.length - a.current.length || a.member.result.length - b.member.result.length)
  const total = sharing * partitions.length
  return candidates.map(({ member, current }, rank) => {
    const quota = Math.floor(total / members.length) + (rank < total % members.length ? 1 : 0)
    const held = new Set(current.filter((partition) => partition.holders < sharing).slice(0, quota))
    for (const partition of held) partition.holders += 1
    return { member, held, quota }
  })
}

function currentIn(pool: ReadonlyMap<Uuid, ReadonlyMap<number, Partition>>, assigned: MemberAssignment): Partition[] {
  return [...pool].flatMap(([topicId, byIndex]) => (assigned.get(topicId) ?? []).flatMap((index) => byIndex.get(index) ?? []))
}

/** Every member with free quota already holds `partition`. Another member takes it, and passes on one of its own. Returns the receiver. */
function swap(holders: readonly Holder[], [receiver]: readonly Holder[], partition: Partition): Holder {
  const giver = holders.find((holder) => !holder.held.has(partition))
  assert(receiver !== undefined && giver !== undefined, 'the quotas do not cover the partitions')
  const passed = [...giver.held].find((it) => !receiver.held.has(it))
  assert(passed !== undefined, 'a member has no partition to pass on')
  giver.held.delete(passed)
  giver.held.add(partition)
  receiver.held.add(passed)
  return receiver
}

function hasFreeQuota({ held, quota }: Holder): boolean {
  return held.size < quota
}

function assignmentOf(partitions: readonly Partition[]): MemberAssignment {
  const byTopic = new Map<Uuid, number[]>()
  for (const { topicId, index } of partitions) byTopic.getOrInsert(topicId, []).push(index)
  for (const indexes of byTopic.values()) indexes.sort((a, b) => a - b)
  return byTopic
}

function byKey([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number {
  return a < b ? -1 : 1
}

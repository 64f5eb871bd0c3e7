import { assert } from '../../../base/assert.ts'
import { noOwner, type PartitionOwners, unowned } from './partition-owners.ts'

/**
 * Balances a group whose members all subscribe to the same topics: each gets the floor or the ceiling of the mean. Members that already
 * have more than the floor get the ceiling first, which minimizes movement. Unassigned partitions are dealt round-robin to the members
 * below their quota, which spreads each topic.
 */
export function balanceHomogeneous(owners: PartitionOwners): void {
  if (owners.members.length === 0) return
  const quotas = quotasOf(owners)
  takeExcess(owners, quotas)
  assignUnowned(owners, quotas)
}

/** Each member's quota, by member index: the floor of the mean, or one more. */
function quotasOf(owners: PartitionOwners): Int32Array {
  const total = owners.topics.reduce((sum, topic) => sum + topic.owners.length, 0)
  const memberCount = owners.members.length
  const floor = Math.floor(total / memberCount)
  const quotas = new Int32Array(memberCount).fill(floor)
  let larger = total % memberCount
  for (const hasMore of [true, false]) {
    for (let index = 0; index < memberCount && larger > 0; index++) {
      if (owners.size(index) > floor !== hasMore) continue
      quotas[index] = floor + 1
      larger -= 1
    }
  }
  return quotas
}

function takeExcess(owners: PartitionOwners, quotas: Int32Array): void {
  for (const topic of owners.topics.toReversed()) {
    for (let partition = topic.owners.length - 1; partition >= 0; partition--) {
      const owner = topic.owners[partition] ?? noOwner
      if (owner !== noOwner && owners.size(owner) > (quotas[owner] ?? 0)) owners.unassign(topic, partition)
    }
  }
}

function assignUnowned(owners: PartitionOwners, quotas: Int32Array): void {
  const belowQuota = [...quotas.keys()].filter((index) => owners.size(index) < (quotas[index] ?? 0))
  let cursor = 0
  for (const topic of owners.topics) {
    for (const partition of unowned(topic)) {
      const at = cursor % belowQuota.length
      const member = belowQuota[at]
      assert(member !== undefined, 'a partition is unassigned although every member has reached its quota')
      owners.assignTo(topic, partition, member)
      if (owners.size(member) < (quotas[member] ?? 0)) cursor = at + 1
      else {
        belowQuota.splice(at, 1)
        cursor = at
      }
    }
  }
}

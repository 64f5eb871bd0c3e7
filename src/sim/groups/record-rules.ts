import type { Millis, Timestamp } from '../../base/units.ts'
import type { GroupCommand } from '../../coordinators/groups/commands.ts'
import type { GroupLogRecord, GroupRecordOf } from '../../coordinators/groups/records/group-record.ts'
import { checkRule } from '../violation.ts'
import type { SimulatedBroker } from './broker.ts'
import type { LogCopy } from './replicated-log.ts'
import { type PartitionKey, partitionKey, type Shadow, type ShadowConsumer } from './shadow.ts'

/** One append: its records, its cause and the broker that wrote it. */
export interface Append {
  readonly copy: LogCopy
  readonly broker: SimulatedBroker
  readonly records: readonly GroupLogRecord[]
  /** Null if a deadline caused the append. */
  readonly cause: GroupCommand | null
  readonly now: Millis
}

/** G-1: a commit in a consumer group carries the member's epoch, or an older epoch in which it already owned the partition (KIP-1251). */
export function checkConsumerCommit(group: ShadowConsumer, memberId: string, epoch: number, key: PartitionKey, description: string): void {
  const member = group.members.get(memberId)
  checkRule(member?.isMember === true, 'G-1', () => `${description}: accepted from a non-member`)
  const since = member.assigned.get(key) ?? member.revoking.get(key)
  const isOld = epoch < member.epoch && since !== undefined && since <= epoch
  checkRule(
    epoch === member.epoch || isOld,
    'G-1',
    () => `${description}: the member has epoch ${member.epoch}, and the partition's assignment epoch is ${since ?? 'none'}`,
  )
}

/** G-8: offsets expire only under Kafka's conditions (KIP-211). */
export function checkDeletion(
  { copy: { shadow }, cause, broker }: Append,
  retentionMs: Millis,
  { key }: GroupRecordOf<'offsetCommit'>,
): void {
  const what = `the offset of ${key.group} for ${key.topic}-${key.partition}`
  if (cause?.api === 'offsetDelete' || cause?.api === 'deleteGroups') return
  const offset = shadow.offsets.get(key.group)?.get(partitionKey(key.topic, key.partition))
  if (offset === undefined || broker.topics.byName(key.topic) === undefined) return
  if (broker.topics.byName(key.topic)?.id !== offset.topicId) return
  checkRule(
    cause === null || cause.api === 'expire',
    'G-8',
    () => `${what} was deleted without a valid reason, by ${cause?.api ?? 'a deadline'}`,
  )
  const age = broker.wall() - offset.commitTimestamp
  checkRule(age >= retentionMs, 'G-8', () => `${what} expired only ${age} ms after its commit`)
  checkExpiry(shadow, retentionMs, key.group, key.topic, broker.wall())
}

function checkExpiry(shadow: Shadow, retentionMs: Millis, groupId: string, topic: string, wall: Timestamp): void {
  const classic = shadow.classic.get(groupId)
  for (const { memberId, topics } of classic?.members.values() ?? [])
    checkRule(!topics.includes(topic), 'G-8', () => `an offset of ${groupId} for ${topic} expired while '${memberId}' was subscribed`)
  if (classic !== undefined && classic.members.size === 0 && classic.generation > 0)
    checkRule(
      wall - classic.stateSince >= retentionMs,
      'G-8',
      () => `an offset of ${groupId} expired too early; the group became empty at ${classic.stateSince}`,
    )
  for (const { memberId, isMember, topics } of shadow.consumer.get(groupId)?.members.values() ?? [])
    checkRule(
      !isMember || !topics.includes(topic),
      'G-8',
      () => `an offset of ${groupId} for ${topic} expired while '${memberId}' was subscribed`,
    )
}

/** Checks G-4 and G-5 for one generation of a classic group. */
export function checkGeneration(shadow: Shadow, { key, value }: GroupRecordOf<'groupMetadata'>): void {
  const before = shadow.classic.get(key.group)
  if (value === null) return
  const after = shadow.classicOf(value)
  const what = `generation ${after.generation} of ${key.group}`
  if (before !== undefined) {
    checkRule(after.generation >= before.generation, 'G-4', () => `${what} follows generation ${before.generation}`)
    if (after.generation === before.generation && before.leader !== null && after.leader !== null) {
      const was = new Map([...before.members.values()].map((member) => [member.instanceId ?? member.memberId, member.assigned]))
      for (const { instanceId, memberId, assigned } of after.members.values())
        checkRule(
          [...assigned].every((one) => was.get(instanceId ?? memberId)?.has(one)),
          'G-4',
          () => `${what} changes the assignment of '${memberId}' to: ${[...assigned].join(' ')}`,
        )
    }
  }
  const holders = new Map<PartitionKey, string>()
  for (const { memberId, assigned } of after.members.values()) {
    for (const one of assigned) {
      const other = holders.get(one)
      checkRule(other === undefined, 'G-5', () => `${what} assigns ${one} to both '${other}' and '${memberId}'`)
      holders.set(one, memberId)
    }
  }
}

import { byTopicAndPartition, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Message } from '../../protocol/schema.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, check } from '../../network/client/admin-error.ts'
import { type Position, resolvePosition, selectPartitions } from '../../client/records/positions.ts'
import { switchOffsets } from '../mirrors/switch-offsets.ts'
import { firstRecords } from '../records/read-records.ts'
import { nameOf } from '../topics.ts'
import { findGroup } from './describe-group.ts'
import { committedOffsets, describeGroupWithLag } from './group-lag.ts'
import { alterShareOffsets } from './share-offsets.ts'

/** `switch` lowers an offset to the end of the records that a link copied. A partition without a commit gets its log start offset. */
export type ResetTarget = Position | { readonly type: 'shift'; readonly by: number } | { readonly type: 'switch' }

export interface TopicSelection {
  readonly topic: string
  /** Default: all. */
  readonly partitions?: readonly number[] | undefined
}

export interface OffsetChange extends TopicPartition {
  readonly committedOffset: Offset | null
  readonly newOffset: Offset
  readonly logStartOffset: Offset
  /** The high watermark. */
  readonly endOffset: Offset
}

export interface ResetPlan {
  readonly groupId: string
  /** Set if the offsets are a share group's start offsets. */
  readonly isShare?: true
  readonly changes: readonly OffsetChange[]
}

export const offsetCommitOptions = {
  /** Version 10 identifies topics only by id. */
  versionMax: 9,
  errorCodes: ({ topics }: Message<typeof apis.offsetCommit.response>): number[] =>
    topics.flatMap(({ partitions }) => partitions.map((it) => it.errorCode)),
}

/**
 * Computes the new offsets, within each log, and changes nothing. Without `topics`, it covers the partitions that have a committed offset.
 * As in Kafka, the group need not exist; `share` then makes it a share group. Rejects with NON_EMPTY_GROUP if it has members.
 */
export async function planReset(
  client: AdminClient,
  groupId: string,
  target: ResetTarget,
  topics: readonly TopicSelection[] = [],
  { share = false } = {},
): Promise<ResetPlan> {
  const group = await findGroup(client, groupId)
  if (group !== null && group.members.length > 0) throw activeGroupError(groupId)
  if (share && group !== null && group.type !== 'share')
    throw new AdminError('INVALID_ARGUMENT', `Group ${groupId} is a ${group.type} group, not a share group.`)
  const committed = group === null ? [] : await committedOffsets(client, group)
  const chosen = await Promise.all(topics.map((it) => selectPartitions(client, it.topic, it.partitions)))
  const partitions = [...new Map((topics.length === 0 ? committed : chosen.flat()).map((it) => [nameOf(it), it])).values()]
  if (partitions.length === 0) {
    const reason = group === null ? 'it does not exist' : 'it has no committed offsets'
    throw new AdminError('GROUP_ID_NOT_FOUND', `Cannot reset group ${groupId}: ${reason}. Name a topic to set its first offsets.`)
  }
  const offsets = new Map(committed.map((it) => [nameOf(it), it.offset]))
  const limits = target.type === 'switch' ? await switchOffsets(client, partitions) : null
  const affected = partitions.filter((it) => limits?.has(nameOf(it)) ?? true).sort(byTopicAndPartition)
  const resolved = await resolvePosition(client, affected, target.type === 'shift' || target.type === 'switch' ? { type: 'end' } : target)
  const changes = resolved.map((it): OffsetChange => {
    const { topic, partition, logStartOffset, endOffset } = it
    const committedOffset = offsets.get(nameOf(it)) ?? null
    const changeTo = (offset: Offset): OffsetChange => {
      const newOffset = Math.max(logStartOffset, Math.min(endOffset, offset))
      return { topic, partition, committedOffset, newOffset, logStartOffset, endOffset }
    }
    const limit = limits?.get(nameOf(it))
    if (limit !== undefined) return changeTo(Math.min(committedOffset ?? logStartOffset, limit))
    if (target.type !== 'shift') return changeTo(it.offset)
    if (committedOffset === null)
      throw new AdminError('INVALID_REQUEST', `Cannot shift ${nameOf(it)}: group ${groupId} has no committed offset for it.`)
    return changeTo(committedOffset + target.by)
  })
  return { groupId, ...(share || group?.type === 'share' ? { isShare: true } : {}), changes }
}

/** Limits a new plan to its preview: no partition skips more records than that showed, and no further partition changes. */
export function withinPreview(
  plan: ResetPlan,
  previewed: readonly (TopicPartition & { readonly newOffset: Offset })[] | undefined,
): ResetPlan {
  if (previewed === undefined) return plan
  const limits = new Map(previewed.map((it) => [nameOf(it), it.newOffset]))
  const changes = plan.changes.flatMap((it) => {
    const limit = limits.get(nameOf(it))
    return limit === undefined ? [] : { ...it, newOffset: Math.max(it.logStartOffset, Math.min(it.newOffset, limit)) }
  })
  return { ...plan, changes }
}

/** Plans to skip the group's next record in one partition, which must be at `offset`. The plan is empty if the group is past that record. */
export async function planSkip(
  client: AdminClient,
  groupId: string,
  offset: Offset,
  topics: readonly TopicSelection[],
): Promise<ResetPlan> {
  const plan = await planReset(client, groupId, { type: 'start' }, topics)
  const refusal = (reason: string) => new AdminError('INVALID_ARGUMENT', `Cannot skip offset ${offset} in group ${groupId}: ${reason}.`)
  const [change, ...others] = plan.changes
  if (plan.isShare) throw refusal('it is a share group, which would repeat the finished records after that offset')
  if (change === undefined || others.length > 0) throw refusal('name exactly one partition, such as orders:0')
  if ((change.committedOffset ?? 0) > offset) return { ...plan, changes: [] }
  const row = (await describeGroupWithLag(client, groupId)).partitions.find((it) => nameOf(it) === nameOf(change))
  // An empty group has no lag in a topic without commits.
  const next =
    row === undefined ? (await firstRecords(client, [{ ...change, offset: change.newOffset }])).get(nameOf(change))?.offset : row.nextOffset
  if (next !== offset)
    throw refusal(
      typeof next === 'number'
        ? `its next record in ${nameOf(change)} is at offset ${next}`
        : `it has no readable record in ${nameOf(change)}`,
    )
  return { ...plan, changes: [{ ...change, newOffset: offset + 1 }] }
}

/** Commits the plan's offsets. The coordinator refuses them if a member has joined since the plan. */
export async function applyReset(
  client: AdminClient,
  {
    groupId,
    isShare,
    changes,
  }: Omit<ResetPlan, 'changes'> & { readonly changes: readonly (TopicPartition & { readonly newOffset: Offset })[] },
): Promise<void> {
  if (isShare) {
    if (!(await alterShareOffsets(client, groupId, changes))) throw activeGroupError(groupId)
    return
  }
  const topics = [...Map.groupBy(changes, (it) => it.topic)].map(([name, own]) => ({
    name,
    partitions: own.map((it) => ({ partitionIndex: it.partition, committedOffset: it.newOffset, committedMetadata: '' })),
  }))
  const response = await client.toCoordinator(groupId, apis.offsetCommit, { groupId, topics }, offsetCommitOptions)
  const results = response.topics.flatMap(({ name, partitions }) => partitions.map((it) => ({ name, ...it })))
  const committedCount = results.filter((it) => it.errorCode === ErrorCode.NONE).length
  const others = committedCount === 0 ? '' : ` (${committedCount} of ${results.length} offsets were reset)`
  for (const { name, partitionIndex, errorCode } of results) {
    if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID || errorCode === ErrorCode.REBALANCE_IN_PROGRESS) throw activeGroupError(groupId)
    check(errorCode, `reset the offset of group ${groupId} for ${partitionName(name, partitionIndex)}${others}`)
  }
}

function activeGroupError(groupId: string): AdminError {
  return new AdminError('NON_EMPTY_GROUP', `Cannot reset group ${groupId}: it has active members. Stop its consumers first.`)
}

import { byTopicAndPartition, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import type { ErrorName } from '../../protocol/errors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check, onlyResult } from '../../network/client/admin-error.ts'
import { briefWait } from '../brief-wait.ts'
import { latestTimestamp, listOffsets } from '../../network/client/offsets.ts'
import { firstTimestamps } from '../records/read-records.ts'
import { describeGroup, type GroupDescription, groupErrorCodes } from './describe-group.ts'
import { shareOffsets } from './share-offsets.ts'

/** For a share group, the start offset. */
export interface CommittedOffset extends TopicPartition {
  readonly offset: Offset
  /** Only a share group's coordinator reports the lag. */
  readonly lag?: number | null
}

export interface PartitionLag extends TopicPartition {
  readonly committedOffset: Offset | null
  /** The high watermark. Null if `error` is set. */
  readonly endOffset: Offset | null
  readonly lag: number | null
  /** The age of the first record at or after the committed offset. Null if that record cannot be read or has no timestamp. */
  readonly lagSeconds: number | null
  /** Null in a share group, whose members read the same partitions. */
  readonly memberId: string | null
  readonly error: ErrorName | null
}

/** Version 10 identifies topics only by id. */
export const offsetFetchByNameMax = 9

export function lagBehind(endOffset: Offset | null, committed: CommittedOffset | undefined): number | null {
  if (committed === undefined || endOffset === null) return null
  return committed.lag ?? Math.max(0, endOffset - committed.offset)
}

export async function committedOffsets(client: AdminClient, { groupId, type }: GroupDescription): Promise<CommittedOffset[]> {
  if (type === 'share') return shareOffsets(client, groupId)
  const action = `fetch the offsets of group ${groupId}`
  const options = { versionMax: offsetFetchByNameMax, errorCodes: groupErrorCodes }
  const response = await client.toCoordinator(groupId, apis.offsetFetch, { groups: [{ groupId, topics: null }] }, options)
  const group = onlyResult(response.groups, action)
  check(group.errorCode, action)
  return group.topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ partitionIndex: partition, committedOffset: offset, errorCode }) => {
      check(errorCode, action)
      return offset < 0 ? [] : [{ topic, partition, offset }]
    }),
  )
}

/** Covers the partitions that are assigned or have a committed offset. `seconds` costs a small fetch from each lagging partition. */
export async function groupLag(client: AdminClient, group: GroupDescription, { seconds = true } = {}): Promise<PartitionLag[]> {
  const known = new Map<string, TopicPartition & { readonly committed?: CommittedOffset; readonly memberId?: string }>()
  for (const it of await committedOffsets(client, group)) known.set(partitionName(it.topic, it.partition), { ...it, committed: it })
  for (const { memberId, assignment } of group.members) {
    for (const { topic, partitions } of assignment) {
      for (const partition of partitions) {
        const name = partitionName(topic, partition)
        known.set(name, { ...known.get(name), topic, partition, ...(group.type === 'share' ? {} : { memberId }) })
      }
    }
  }
  const partitions = [...known.values()].sort(byTopicAndPartition)
  const ends = await listOffsets(client, partitions, latestTimestamp, { ...briefWait(client), waitForLeaders: false })
  const rows = partitions.map(({ topic, partition, committed, memberId = null }, at) => {
    const { offset: endOffset = null, error = null } = ends[at] ?? {}
    return {
      topic,
      partition,
      committedOffset: committed?.offset ?? null,
      endOffset,
      lag: lagBehind(endOffset, committed),
      memberId,
      error,
    }
  })
  const lagging = rows.flatMap(({ topic, partition, committedOffset: offset, endOffset }) =>
    seconds && offset !== null && endOffset !== null ? [{ topic, partition, offset, endOffset }] : [],
  )
  const timestamps = await firstTimestamps(client, lagging)
  const now = client.ports.clock.wall()
  return rows.map((row) => {
    const name = partitionName(row.topic, row.partition)
    // A lag that consists only of transaction markers has no age.
    const timestamp = row.lag === 0 || timestamps.get(name) === null ? now : Number(timestamps.get(name) ?? -1)
    return { ...row, lagSeconds: timestamp < 0 ? null : Math.round(Math.max(0, now - timestamp)) / 1000 }
  })
}

/** The group's `lag` is the sum over the partitions whose lag is known. */
export async function describeGroupWithLag(client: AdminClient, groupId: string) {
  const group = await describeGroup(client, groupId)
  const partitions = await groupLag(client, group)
  return { ...group, lag: partitions.reduce((sum, it) => sum + (it.lag ?? 0), 0), partitions }
}

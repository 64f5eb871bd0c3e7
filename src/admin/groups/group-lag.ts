import { apis } from '../../protocol/apis.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check, onlyResult } from '../../network/client/admin-error.ts'
import { briefWait } from '../brief-wait.ts'
import { firstTimestamps } from '../records/read-records.ts'
import { describeGroup, type GroupDescription } from './describe-group.ts'
import { shareOffsets } from './share-offsets.ts'
import { nameOf, partitionsIn } from '../topics.ts'
import { type CommittedOffset, lagTotals, type MeasuredLag, measureLag } from './measure-lag.ts'

export interface PartitionLag extends Omit<MeasuredLag, 'position'> {
  /** The age of the first record that counts as lag. Null if that record cannot be read or has no timestamp. */
  readonly lagSeconds: number | null
  /** Null in a share group, whose members read the same partitions. */
  readonly memberId: string | null
}

/** Version 10 identifies topics only by id. */
export const offsetFetchByNameMax = 9

export async function committedOffsets(client: AdminClient, { groupId, type }: GroupDescription): Promise<CommittedOffset[]> {
  if (type === 'share') return shareOffsets(client, groupId)
  return (await fetchOffsets(client, groupId)).map(({ metadata: _metadata, ...it }) => it)
}

/** `requireStable` waits for the offsets of transactions that have not completed. */
export async function fetchOffsets(
  client: AdminClient,
  groupId: string,
  {
    requireStable = false,
    topics = null,
  }: { requireStable?: boolean; topics?: { name: string; partitionIndexes: number[] }[] | null } = {},
): Promise<(CommittedOffset & { readonly metadata: string })[]> {
  const action = `fetch the offsets of group ${groupId}`
  const response = await client.toCoordinator(
    groupId,
    apis.offsetFetch,
    { groups: [{ groupId, topics }], requireStable },
    {
      versionMax: offsetFetchByNameMax,
      errorCodes: ({ groups }) => groups.flatMap((it) => [it, ...it.topics.flatMap((topic) => topic.partitions)]).map((it) => it.errorCode),
    },
  )
  const group = onlyResult(response.groups, action)
  check(group.errorCode, action)
  return group.topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ partitionIndex: partition, committedOffset: offset, metadata, errorCode }) => {
      check(errorCode, action)
      return offset < 0 ? [] : [{ topic, partition, offset, metadata: metadata ?? '' }]
    }),
  )
}

/** The lag in seconds costs a small fetch from each lagging partition. */
async function groupLag(client: AdminClient, group: GroupDescription): Promise<PartitionLag[]> {
  const assigned = group.members.flatMap(({ memberId, assignment }) => partitionsIn(assignment).map((it) => ({ ...it, memberId })))
  const owners = new Map(group.type === 'share' ? [] : assigned.map((it) => [nameOf(it), it.memberId]))
  const progress = { protocolType: group.protocolType, committed: await committedOffsets(client, group), assigned }
  const [rows = []] = await measureLag(client, [progress], { ...briefWait(client), waitForLeaders: false })
  const lagging = rows.flatMap(({ topic, partition, position: offset, endOffset }) =>
    offset !== null && endOffset !== null ? [{ topic, partition, offset, endOffset }] : [],
  )
  const timestamps = await firstTimestamps(client, lagging)
  const now = client.ports.clock.wall()
  return rows.map(({ position: _position, ...row }) => {
    const name = nameOf(row)
    // A lag that consists only of transaction markers has no age.
    const timestamp = row.lag === 0 || timestamps.get(name) === null ? now : Number(timestamps.get(name) ?? -1)
    return {
      ...row,
      memberId: owners.get(name) ?? null,
      lagSeconds: timestamp < 0 ? null : Math.round(Math.max(0, now - timestamp)) / 1000,
    }
  })
}

export async function describeGroupWithLag(client: AdminClient, groupId: string) {
  const group = await describeGroup(client, groupId)
  const partitions = await groupLag(client, group)
  return { ...group, ...lagTotals(partitions), partitions }
}

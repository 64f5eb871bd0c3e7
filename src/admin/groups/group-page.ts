// The lag of many groups at once: the requests for offsets and assignments are batched per coordinator.
import { chunked } from '../../base/grouped.ts'
import type { NodeId, TopicPartition } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { fetchAssignments } from '../../network/client/group-assignments.ts'
import { fetchOffsetsFrom, offsetsIn } from '../../network/client/group-offsets.ts'
import { briefWait, isUnavailable } from '../brief-wait.ts'
import { matching, pageOf, type PageQuery } from '../paging.ts'
import { partitionsIn } from '../topics.ts'
import { type GroupListing, listAvailableGroups } from './list-groups.ts'
import { type CommittedOffset, type GroupProgress, lagTotals, measureLag } from './measure-lag.ts'
import { progressReports } from './progress-reports.ts'
import { shareOffsetsIn } from './share-offsets.ts'

export const groupSortKeys = ['groupId', 'state', 'type', 'lag', 'blockedPartitions'] as const
/** Bounds the size of one response. */
const groupsPerRequestMax = 100

export interface GroupRow extends GroupListing {
  /** The topics that are assigned or have committed offsets. */
  readonly topics: readonly string[]
  /** In records. Null if no partition has a known lag, or if a coordinator or leader does not respond. */
  readonly lag: number | null
  readonly uncommittedLag: number
  readonly unknownLagPartitions: number
  readonly blockedPartitions: number
  readonly stoppedPartitions: number
}

export interface GroupPage {
  readonly groups: readonly GroupRow[]
  /** The groups that match, on all pages. */
  readonly total: number
  /** The groups that these brokers coordinate may be missing. */
  readonly unavailableBrokers: readonly NodeId[]
}

/** With `topic`, covers only the groups that read it, and only their lag on it. */
export async function listGroupPage(
  client: AdminClient,
  query: PageQuery<(typeof groupSortKeys)[number]> & { readonly topic?: string | undefined; readonly includeQueueParts?: boolean },
): Promise<GroupPage> {
  const { sort, topic, includeQueueParts = true } = query
  const { groups, unavailableBrokers } = await listAvailableGroups(client)
  const found = matching(groups, query.search, (it) => it.groupId).filter((it) => includeQueueParts || it.queue === undefined)
  const needsAllOffsets = sort === 'lag' || sort === 'blockedPartitions' || topic !== undefined
  const candidates = needsAllOffsets ? found : pageOf(found, query, (it) => it[sort])
  const { offsets, failedBrokers } = await fetchOffsets(client, candidates, topic)
  const rows = await withLag(client, candidates, offsets)
  const missing = { unavailableBrokers: [...new Set([...unavailableBrokers, ...failedBrokers])].sort((a, b) => a - b) }
  if (!needsAllOffsets) return { groups: rows, total: found.length, ...missing }
  const shown = rows.filter((it) => topic === undefined || it.topics.length > 0)
  return { groups: pageOf(shown, query, (it) => it[sort]), total: shown.length, ...missing }
}

async function fetchOffsets(client: AdminClient, groups: readonly GroupListing[], onlyTopic: string | undefined) {
  const offsets = new Map<string, GroupPartitions>()
  const isWanted = ({ topic }: TopicPartition): boolean => topic === (onlyTopic ?? topic)
  const failedBrokers: NodeId[] = []
  const fetchFrom = async (broker: NodeId, own: readonly GroupListing[]): Promise<void> => {
    for (const [type, ofType] of Map.groupBy(own, (it) => it.type)) {
      const fetch = type === 'share' ? fetchShareOffsets : fetchCommittedOffsets
      for (const batch of chunked(ofType, groupsPerRequestMax)) {
        const active = batch.filter((it) => it.state !== 'Empty').map((it) => it.groupId)
        const assignments = await fetchAssignments(client, broker, type, active, briefAttempt(client))
        const groupIds = batch.map((it) => it.groupId)
        const fetched = await fetch(client, broker, groupIds)
        const reports = type === 'share' ? null : await progressReports(client, broker, groupIds)
        for (const [groupId, all] of fetched)
          offsets.set(groupId, {
            committed: all.filter(isWanted),
            assigned: partitionsIn(assignments.get(groupId) ?? []).filter(isWanted),
            report: reports?.get(groupId),
          })
      }
    }
  }
  await Promise.all(
    [...Map.groupBy(groups, (it) => it.coordinator)].map(([broker, own]) =>
      fetchFrom(broker, own).catch((error: unknown) => {
        if (!isUnavailable(error)) throw error
        failedBrokers.push(broker)
      }),
    ),
  )
  return { offsets, failedBrokers }
}

type GroupPartitions = Omit<GroupProgress, 'protocolType'>
type OffsetsByGroup = (readonly [groupId: string, offsets: readonly CommittedOffset[]])[]

function briefAttempt(client: AdminClient) {
  return { ...briefWait(client), retry: false }
}

async function fetchCommittedOffsets(client: AdminClient, broker: NodeId, groupIds: readonly string[]): Promise<OffsetsByGroup> {
  const groups = await fetchOffsetsFrom(client, broker, groupIds, briefAttempt(client))
  return groups.filter((it) => it.errorCode === ErrorCode.NONE).map((it) => [it.groupId, offsetsIn(it)])
}

async function fetchShareOffsets(client: AdminClient, broker: NodeId, groupIds: readonly string[]): Promise<OffsetsByGroup> {
  const body = { groups: groupIds.map((groupId) => ({ groupId, topics: null })) }
  const { groups } = await client.toBroker(broker, apis.describeShareGroupOffsets, body, briefAttempt(client))
  return groups.map((it) => [it.groupId, shareOffsetsIn(it)])
}

async function withLag(
  client: AdminClient,
  groups: readonly GroupListing[],
  offsets: ReadonlyMap<string, GroupPartitions>,
): Promise<GroupRow[]> {
  const progress = groups.map(({ groupId, protocolType }) => ({ protocolType, committed: [], assigned: [], ...offsets.get(groupId) }))
  const measured = await measureLag(client, progress, briefAttempt(client))
  return groups.map((group, at) => {
    const own = measured[at] ?? []
    const totals = lagTotals(own)
    const isKnown = totals.unknownLagPartitions < own.length && own.every((it) => it.error === null)
    return { ...group, topics: [...new Set(own.map((it) => it.topic))], ...totals, lag: isKnown ? totals.lag : null }
  })
}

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
import { type GroupListing, listAvailableGroups, seesAllGroups } from './list-groups.ts'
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
  /** Partitions with lag whose coordinator cannot tell yet whether they are blocked or stopped. */
  readonly unknownProgressPartitions: number
}

export interface GroupPage {
  readonly groups: readonly GroupRow[]
  /** The groups that match, on all pages. */
  readonly total: number
  /** The groups that these brokers coordinate may be missing. */
  readonly unavailableBrokers: readonly NodeId[]
  /** The user's rights may hide further groups, or the topics and lag of listed ones. */
  readonly mayHideGroups: boolean
}

/** With `topic`, covers only the groups that read it, and only their lag on it. */
export async function listGroupPage(
  client: AdminClient,
  query: PageQuery<(typeof groupSortKeys)[number]> & { readonly topic?: string | undefined; readonly includeQueueParts?: boolean },
): Promise<GroupPage> {
  const { sort, topic, includeQueueParts = true } = query
  const [{ groups, unavailableBrokers }, seesAll] = await Promise.all([listAvailableGroups(client), seesAllGroups(client)])
  const found = matching(groups, query.search, (it) => it.groupId).filter((it) => includeQueueParts || it.queue === undefined)
  const needsAllOffsets = sort === 'lag' || sort === 'blockedPartitions' || topic !== undefined
  const candidates = needsAllOffsets ? found : pageOf(found, query, (it) => it[sort])
  const { offsets, failedBrokers, isDenied } = await fetchOffsets(client, candidates, topic)
  const rows = await withLag(client, candidates, offsets)
  const missing = {
    unavailableBrokers: [...new Set([...unavailableBrokers, ...failedBrokers])].sort((a, b) => a - b),
    mayHideGroups: !seesAll || isDenied,
  }
  if (!needsAllOffsets) return { groups: rows, total: found.length, ...missing }
  const shown = rows.filter((it) => topic === undefined || it.topics.length > 0)
  return {
    groups: pageOf(shown, query, (it) => (sort === 'blockedPartitions' ? urgencyOf(it) : it[sort])),
    total: shown.length,
    ...missing,
  }
}

/** Stopped groups and those in an unknown state rank between blocked and healthy ones, so that the first page has them. */
function urgencyOf({ blockedPartitions, stoppedPartitions, unknownProgressPartitions, unknownLagPartitions }: GroupRow): number {
  if (blockedPartitions > 0) return blockedPartitions + 1
  return stoppedPartitions + unknownProgressPartitions + unknownLagPartitions > 0 ? 1 : 0
}

async function fetchOffsets(client: AdminClient, groups: readonly GroupListing[], onlyTopic: string | undefined) {
  const offsets = new Map<string, GroupPartitions>()
  const isWanted = ({ topic }: TopicPartition): boolean => topic === (onlyTopic ?? topic)
  const failedBrokers: NodeId[] = []
  let isDenied = false
  const fetchFrom = async (broker: NodeId, own: readonly GroupListing[]): Promise<void> => {
    for (const [type, ofType] of Map.groupBy(own, (it) => it.type)) {
      const fetch = type === 'share' ? fetchShareOffsets : fetchCommittedOffsets
      for (const batch of chunked(ofType, groupsPerRequestMax)) {
        const active = batch.filter((it) => it.state !== 'Empty').map((it) => it.groupId)
        const assignments = await fetchAssignments(client, broker, type, active, briefAttempt(client))
        const groupIds = batch.map((it) => it.groupId)
        const fetched = await fetch(client, broker, groupIds)
        const reports = type === 'share' ? null : await progressReports(client, broker, groupIds)
        for (const { groupId, errorCode, committed } of fetched) {
          // Describe on the cluster lists every group, but does not reveal its offsets.
          if (errorCode === ErrorCode.GROUP_AUTHORIZATION_FAILED) isDenied = true
          else if (errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.GROUP_ID_NOT_FOUND) failedBrokers.push(broker)
          else
            offsets.set(groupId, {
              committed: committed.filter(isWanted),
              assigned: partitionsIn(assignments.get(groupId) ?? []).filter(isWanted),
              report: reports?.get(groupId),
            })
        }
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
  return { offsets, failedBrokers, isDenied }
}

type GroupPartitions = Omit<GroupProgress, 'protocolType'>
type OffsetsByGroup = { readonly groupId: string; readonly errorCode: number; readonly committed: readonly CommittedOffset[] }[]

function briefAttempt(client: AdminClient) {
  return { ...briefWait(client), retry: false }
}

async function fetchCommittedOffsets(client: AdminClient, broker: NodeId, groupIds: readonly string[]): Promise<OffsetsByGroup> {
  const groups = await fetchOffsetsFrom(client, broker, groupIds, briefAttempt(client))
  return groups.map((it) => ({ groupId: it.groupId, errorCode: it.errorCode, committed: offsetsIn(it) }))
}

async function fetchShareOffsets(client: AdminClient, broker: NodeId, groupIds: readonly string[]): Promise<OffsetsByGroup> {
  const body = { groups: groupIds.map((groupId) => ({ groupId, topics: null })) }
  const { groups } = await client.toBroker(broker, apis.describeShareGroupOffsets, body, briefAttempt(client))
  return groups.map((it) => ({ groupId: it.groupId, errorCode: it.errorCode, committed: shareOffsetsIn(it) }))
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
    const unknownProgressPartitions = group.type === 'share' ? 0 : own.filter((it) => it.progress === null && (it.lag ?? 0) > 0).length
    const topics = [...new Set(own.map((it) => it.topic))]
    return { ...group, topics, ...totals, unknownProgressPartitions, lag: isKnown ? totals.lag : null }
  })
}

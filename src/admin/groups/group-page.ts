// The lag of many groups at once: one request for offsets per coordinator and batch, and one ListOffsets per leader.
import { grouped } from '../../base/grouped.ts'
import type { NodeId } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { briefWait, isUnavailable } from '../brief-wait.ts'
import { latestTimestamp, listOffsets } from '../../network/client/offsets.ts'
import { matching, pageOf, type PageQuery, totalOf } from '../paging.ts'
import { nameOf } from '../topics.ts'
import { type CommittedOffset, lagBehind, offsetFetchByNameMax } from './group-lag.ts'
import { type GroupListing, listAvailableGroups } from './list-groups.ts'
import { shareOffsetsIn } from './share-offsets.ts'

export const groupSortKeys = ['groupId', 'state', 'type', 'lag'] as const
/** Bounds the size of one response. */
const groupsPerRequestMax = 100

export interface GroupRow extends GroupListing {
  /** The topics with committed offsets. */
  readonly topics: readonly string[]
  /** In records. Null without committed offsets, or if a coordinator or leader does not respond. */
  readonly lag: number | null
}

export interface GroupPage {
  readonly groups: readonly GroupRow[]
  /** The groups that match, on all pages. */
  readonly total: number
  /** The groups that these brokers coordinate may be missing. */
  readonly unavailableBrokers: readonly NodeId[]
}

/** With `topic`, covers only the groups that have committed offsets for it, and only their lag on it. */
export async function listGroupPage(
  client: AdminClient,
  query: PageQuery<(typeof groupSortKeys)[number]> & { readonly topic?: string | undefined },
): Promise<GroupPage> {
  const { sort, topic } = query
  const { groups, unavailableBrokers } = await listAvailableGroups(client)
  const found = matching(groups, query.search, (it) => it.groupId)
  const needsAllOffsets = sort === 'lag' || topic !== undefined
  const candidates = needsAllOffsets ? found : pageOf(found, query, (it) => it[sort])
  const { offsets, failedBrokers } = await fetchOffsets(client, candidates, topic)
  const rows = await withLag(client, candidates, offsets)
  const missing = { unavailableBrokers: [...new Set([...unavailableBrokers, ...failedBrokers])].sort((a, b) => a - b) }
  if (!needsAllOffsets) return { groups: rows, total: found.length, ...missing }
  const shown = rows.filter((it) => topic === undefined || it.topics.length > 0)
  return { groups: pageOf(shown, query, (it) => it[sort]), total: shown.length, ...missing }
}

async function fetchOffsets(client: AdminClient, groups: readonly GroupListing[], onlyTopic: string | undefined) {
  const offsets = new Map<string, CommittedOffset[]>()
  const failedBrokers: NodeId[] = []
  const fetchFrom = async (broker: NodeId, own: readonly GroupListing[]): Promise<void> => {
    for (const [fetch, ofType] of grouped(own, (it) => (it.type === 'share' ? fetchShareOffsets : fetchCommittedOffsets))) {
      for (let at = 0; at < ofType.length; at += groupsPerRequestMax) {
        const body = { groups: ofType.slice(at, at + groupsPerRequestMax).map(({ groupId }) => ({ groupId, topics: null })) }
        for (const [groupId, all] of await fetch(client, broker, body)) {
          offsets.set(
            groupId,
            all.filter((it) => it.topic === (onlyTopic ?? it.topic)),
          )
        }
      }
    }
  }
  await Promise.all(
    [...grouped(groups, (it) => it.coordinator)].map(([broker, own]) =>
      fetchFrom(broker, own).catch((error: unknown) => {
        if (!isUnavailable(error)) throw error
        failedBrokers.push(broker)
      }),
    ),
  )
  return { offsets, failedBrokers }
}

type AllOffsetsRequest = { readonly groups: readonly { readonly groupId: string; readonly topics: null }[] }
type OffsetsByGroup = (readonly [groupId: string, offsets: readonly CommittedOffset[]])[]

async function fetchCommittedOffsets(client: AdminClient, broker: NodeId, body: AllOffsetsRequest): Promise<OffsetsByGroup> {
  const options = { ...briefWait(client), retry: false, versionMax: offsetFetchByNameMax }
  const { groups } = await client.toBroker(broker, apis.offsetFetch, body, options)
  return groups
    .filter((it) => it.errorCode === ErrorCode.NONE)
    .map(({ groupId, topics }) => [
      groupId,
      topics
        .flatMap(({ name, partitions }) =>
          partitions.map((it) => ({ topic: name, partition: it.partitionIndex, offset: it.committedOffset })),
        )
        .filter((it) => it.offset >= 0),
    ])
}

async function fetchShareOffsets(client: AdminClient, broker: NodeId, body: AllOffsetsRequest): Promise<OffsetsByGroup> {
  const { groups } = await client.toBroker(broker, apis.describeShareGroupOffsets, body, { ...briefWait(client), retry: false })
  return groups.map((it) => [it.groupId, shareOffsetsIn(it)])
}

async function withLag(
  client: AdminClient,
  groups: readonly GroupListing[],
  offsets: ReadonlyMap<string, readonly CommittedOffset[]>,
): Promise<GroupRow[]> {
  const partitions = [...new Map([...offsets.values()].flat().map((it) => [nameOf(it), it])).values()]
  const listed = await listOffsets(client, partitions, latestTimestamp, { ...briefWait(client), retry: false })
  const ends = new Map(listed.map((it) => [nameOf(it), it.offset]))
  return groups.map((group) => {
    const own = offsets.get(group.groupId) ?? []
    return {
      ...group,
      topics: [...new Set(own.map((it) => it.topic))].sort(),
      lag: own.length === 0 ? null : totalOf(own.map((it) => lagBehind(ends.get(nameOf(it)) ?? null, it))),
    }
  })
}

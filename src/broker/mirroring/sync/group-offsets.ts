// Reads and writes the committed offsets of many groups, with few round trips per broker.
import { chunked } from '../../../base/grouped.ts'
import { NO_OFFSET, type NodeId, partitionName } from '../../../base/units.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError, brokerError, check } from '../../../network/client/admin-error.ts'
import {
  commitCopiedOffsets,
  commitCopiedShareOffsets,
  type GroupOffset as CommittedOffset,
} from '../../../network/client/copied-offsets.ts'
import { fetchAssignments } from '../../../network/client/group-assignments.ts'
import { fetchOffsetsFrom } from '../../../network/client/group-offsets.ts'
import { fetchShareProgress } from '../../../network/client/share-progress.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { MirrorContext } from '../context.ts'
import { oneAttempt } from './cluster-state.ts'
import { type LinkTopic, partitionsOf } from './link-topics.ts'

const groupsInFlightMax = 200
const attempt = { ...oneAttempt, connection: 'offsets' }

export interface GroupOffset extends CommittedOffset {
  /** For a position of `queue retry` or of the movers of delayed jobs: the topics that they write to. */
  readonly resentTo?: readonly Pick<LinkTopic, 'name' | 'partitionCount'>[]
  /** The offset does not advance while this topic has no mirror. */
  readonly requiredTopic?: string
  /** In the progress of a queue's workers: the topic to which dead and delayed jobs return. */
  readonly queueTopic?: { readonly name: string; readonly partitionCount: number }
  /** The offset is the start offset of a share group. */
  readonly isShare?: boolean
}

type ListedGroup = Awaited<ReturnType<typeof listGroups>>[number]
type FetchedGroup = Awaited<ReturnType<typeof fetchOffsetsFrom | typeof fetchShareProgress>>[number]

export interface ReadOffsets {
  readonly offsets: readonly GroupOffset[]
  /** The first reason why offsets may be missing. */
  readonly error: AdminError | null
}

export interface ReadOptions {
  readonly selects: (group: string) => boolean
  /** Reports an offset in an open transaction as an error. */
  readonly requireStable?: boolean
  readonly includesShareGroups?: boolean
  /** Also reads the finished ranges and the dead-letter topics of share groups. */
  readonly includesFinished?: boolean
  /** A partition of these topics that a group is reading, but has no offset for, is returned with offset -1. */
  readonly uncommittedOf?: readonly LinkTopic[]
}

export function offsetKeyOf(it: GroupOffset): string {
  return `${it.topic} ${it.partition} ${it.isShare === true} ${it.group}`
}

export async function listGroups(client: AdminClient, broker: NodeId) {
  const { errorCode, groups } = await client.toBroker(broker, apis.listGroups, { statesFilter: [], typesFilter: [] }, attempt)
  check(errorCode, `list the groups of broker ${broker}`)
  return groups
}

export async function readGroupOffsets(
  client: AdminClient,
  topics: readonly Pick<LinkTopic, 'name'>[],
  { selects, requireStable = false, includesShareGroups = false, includesFinished = false, uncommittedOf = [] }: ReadOptions,
): Promise<ReadOffsets> {
  const names = new Set(topics.map((it) => it.name))
  const offsets: GroupOffset[] = []
  let error: AdminError | null = null
  const onCode = (code: number, group: string): void => {
    if (code !== ErrorCode.NONE && code !== ErrorCode.GROUP_ID_NOT_FOUND) error ??= brokerError(code, `fetch the offsets of group ${group}`)
  }
  const partitionsByTopic = new Map(uncommittedOf.map((it) => [it.name, partitionsOf(it)]))
  const collect = ({ groupId: group, errorCode, topics: fetched }: FetchedGroup, isShare: boolean, assigned: readonly string[]): void => {
    onCode(errorCode, group)
    const base = { group, metadata: '', ...(isShare && { isShare }) }
    const committed = new Set<string>()
    for (const { name: topic, partitions } of fetched) {
      if (!names.has(topic)) continue
      for (const entry of partitions) {
        const { partitionIndex: partition, committedOffset: offset, metadata, errorCode: code } = entry
        onCode(code, group)
        if (offset >= 0)
          offsets.push({ ...base, topic, partition, offset, metadata: metadata ?? '', ...('progress' in entry && entry.progress) })
        if (offset >= 0 || code !== ErrorCode.NONE) committed.add(partitionName(topic, partition))
      }
    }
    if (errorCode !== ErrorCode.NONE) return
    for (const it of [...new Set(assigned)].flatMap((topic) => partitionsByTopic.get(topic) ?? []))
      if (!committed.has(partitionName(it.topic, it.partition))) offsets.push({ ...base, ...it, offset: NO_OFFSET })
  }
  const readGroups = async (broker: NodeId, type: string, groups: readonly ListedGroup[]): Promise<void> => {
    const groupIds = groups.map((it) => it.groupId)
    if (type === 'share') {
      for (const it of await fetchShareProgress(client, broker, groupIds, includesFinished ? names : null, attempt)) {
        const assigned = it.topics.map(({ name }) => name)
        // The groups remain listed after the feature has been disabled.
        if (it.errorCode !== ErrorCode.UNSUPPORTED_VERSION) collect(it, true, assigned)
      }
      return
    }
    const active = uncommittedOf.length === 0 ? [] : groups.filter((it) => it.groupState !== 'Empty').map((it) => it.groupId)
    const assignments = await fetchAssignments(client, broker, type, active, attempt)
    for (const it of await fetchOffsetsFrom(client, broker, groupIds, { ...attempt, requireStable }))
      collect(it, false, assignments.get(it.groupId)?.map(({ topic }) => topic) ?? [])
  }
  const readBroker = async (broker: NodeId): Promise<void> => {
    try {
      const listed = (await listGroups(client, broker)).filter((it) => selects(it.groupId))
      for (const [type, groups] of Map.groupBy(listed, (it) => it.groupType.toLowerCase())) {
        if (type === 'share' && !includesShareGroups) continue
        for (const chunk of chunked(groups, groupsInFlightMax)) await readGroups(broker, type, chunk)
      }
    } catch (failure) {
      if (!(failure instanceof AdminError)) throw failure
      error ??= failure
    }
  }
  await Promise.all((await client.metadata([])).brokers.map((it) => readBroker(it.nodeId)))
  return { offsets, error }
}

/** Returns the error code of each group that refused. */
export async function commitGroupOffsets(
  { local }: MirrorContext,
  topics: readonly LinkTopic[],
  offsets: readonly GroupOffset[],
): Promise<Map<string, number>> {
  const versions = new Map(topics.map((it) => [it.name, it.mirror.version]))
  const byKind = Map.groupBy(offsets, (it) => it.isShare === true)
  const committed = commitCopiedOffsets(local, versions, byKind.get(false) ?? [], oneAttempt)
  const altered = commitCopiedShareOffsets(local, versions, byKind.get(true) ?? [], oneAttempt)
  // Neither may still be writing when the next copy starts.
  await Promise.allSettled([committed, altered])
  return new Map([...(await committed), ...(await altered)])
}

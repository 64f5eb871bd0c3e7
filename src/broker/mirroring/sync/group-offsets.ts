// Reads and writes the committed offsets of many groups, with few round trips per broker.
import { chunked, grouped } from '../../../base/grouped.ts'
import type { NodeId, Offset, TopicPartition } from '../../../base/units.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError, brokerError, check } from '../../../network/client/admin-error.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { mirroredOffsetsField } from '../../../protocol/mirrored-offsets.ts'
import type { MirrorContext } from '../context.ts'
import { oneAttempt } from './cluster-state.ts'
import type { LinkTopic } from './link-topics.ts'

const groupsInFlightMax = 200
/** Keeps a commit within one batch of `__consumer_offsets`, even with 4 KiB of metadata per partition. */
const offsetsPerCommitMax = 200
const stableFetchVersion = 7
const batchedFetchVersion = 8
/** Later versions identify topics by id. */
const byName = { ...oneAttempt, versionMax: 9, connection: 'offsets' }
const groupKeyType = 0

export interface GroupOffset extends TopicPartition {
  readonly group: string
  readonly offset: Offset
  readonly metadata: string
}

export interface ReadOffsets {
  readonly offsets: readonly GroupOffset[]
  /** The first reason why offsets may be missing. */
  readonly error: AdminError | null
}

export interface ReadOptions {
  readonly selects: (group: string) => boolean
  /** Reports an offset in an open transaction as an error. */
  readonly requireStable?: boolean
}

export async function listGroups(client: AdminClient, broker: NodeId) {
  const { errorCode, groups } = await client.toBroker(broker, apis.listGroups, { statesFilter: [], typesFilter: [] }, byName)
  check(errorCode, `list the groups of broker ${broker}`)
  return groups
}

export async function readGroupOffsets(
  client: AdminClient,
  topics: readonly LinkTopic[],
  { selects, requireStable = false }: ReadOptions,
): Promise<ReadOffsets> {
  const names = new Set(topics.map((it) => it.name))
  const offsets: GroupOffset[] = []
  let error: AdminError | null = null
  const onCode = (code: number, group: string): void => {
    if (code !== ErrorCode.NONE && code !== ErrorCode.GROUP_ID_NOT_FOUND) error ??= brokerError(code, `fetch the offsets of group ${group}`)
  }
  const collect = ({ groupId: group, errorCode, topics: fetched }: Awaited<ReturnType<typeof fetchOffsets>>[number]): void => {
    onCode(errorCode, group)
    for (const { name: topic, partitions } of fetched.filter((it) => names.has(it.name))) {
      for (const { partitionIndex: partition, committedOffset: offset, metadata, errorCode: code } of partitions) {
        onCode(code, group)
        if (offset >= 0) offsets.push({ group, topic, partition, offset, metadata: metadata ?? '' })
      }
    }
  }
  const readBroker = async (broker: NodeId): Promise<void> => {
    try {
      const groups = (await listGroups(client, broker)).filter((it) => it.protocolType !== 'share').map((it) => it.groupId)
      for (const chunk of chunked(groups.filter(selects), groupsInFlightMax))
        (await fetchOffsets(client, broker, chunk, requireStable)).forEach(collect)
    } catch (failure) {
      if (!(failure instanceof AdminError)) throw failure
      error ??= failure
    }
  }
  await Promise.all((await client.metadata([])).brokers.map((it) => readBroker(it.nodeId)))
  return { offsets, error }
}

async function fetchOffsets(client: AdminClient, broker: NodeId, groupIds: readonly string[], requireStable: boolean) {
  const version = (await client.version(apis.offsetFetch)) ?? 0
  if (version >= batchedFetchVersion) {
    const groups = groupIds.map((groupId) => ({ groupId, topics: null }))
    return (await client.toBroker(broker, apis.offsetFetch, { groups, requireStable }, byName)).groups
  }
  return Promise.all(
    groupIds.map(async (groupId) => {
      const request = { groupId, topics: null, requireStable: requireStable && version >= stableFetchVersion }
      return { groupId, ...(await client.toBroker(broker, apis.offsetFetch, request, { ...byName, versionMax: version })) }
    }),
  )
}

/**
 * Commits on this cluster, without a leader epoch: the Java consumer ignores metadata below a committed epoch. Returns the groups that
 * refused because they have members. Rejects with the first other error, after it has tried every group.
 */
export async function commitGroupOffsets(
  { local }: MirrorContext,
  topics: readonly LinkTopic[],
  offsets: readonly GroupOffset[],
): Promise<string[]> {
  const versions = new Map(topics.map((it) => [it.name, it.mirror.version]))
  const byGroup = grouped(offsets, (it) => it.group)
  const activeGroups: string[] = []
  const commit = async ({ key: group, nodeId, errorCode }: { key: string; nodeId: NodeId; errorCode: number }): Promise<void> => {
    check(errorCode, `find the coordinator of group ${group}`)
    for (const chunk of chunked(byGroup.get(group) ?? [], offsetsPerCommitMax)) {
      const response = await local.toBroker(nodeId, apis.offsetCommit, commitRequest(group, chunk, versions), byName)
      const code = response.topics.flatMap((it) => it.partitions).find((it) => it.errorCode !== ErrorCode.NONE)?.errorCode
      if (code === ErrorCode.UNKNOWN_MEMBER_ID) return void activeGroups.push(group)
      check(code ?? ErrorCode.NONE, `commit the offsets of group ${group}`)
    }
  }
  const outcomes: PromiseSettledResult<void>[] = []
  for (const coordinatorKeys of chunked([...byGroup.keys()], groupsInFlightMax)) {
    const { coordinators } = await local.toAny(apis.findCoordinator, { keyType: groupKeyType, coordinatorKeys })
    outcomes.push(...(await Promise.allSettled(coordinators.map(commit))))
  }
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  return activeGroups
}

function commitRequest(groupId: string, offsets: readonly GroupOffset[], versions: ReadonlyMap<string, number>) {
  const topics = [...grouped(offsets, (it) => it.topic)].map(([name, own]) => ({
    name,
    partitions: own.map((it) => ({ partitionIndex: it.partition, committedOffset: it.offset, committedMetadata: it.metadata })),
  }))
  return { groupId, memberId: '', topics, ...mirroredOffsetsField.write({ versions: topics.map((it) => versions.get(it.name) ?? -1) }) }
}

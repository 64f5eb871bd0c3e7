// Reads and writes the committed offsets of many groups, with few round trips per broker.
import { chunked } from '../../../base/grouped.ts'
import type { NodeId } from '../../../base/units.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { AdminError, brokerError, check } from '../../../network/client/admin-error.ts'
import { commitCopiedOffsets, type GroupOffset } from '../../../network/client/copied-offsets.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { MirrorContext } from '../context.ts'
import { oneAttempt } from './cluster-state.ts'
import type { LinkTopic } from './link-topics.ts'

const groupsInFlightMax = 200
const stableFetchVersion = 7
const batchedFetchVersion = 8
/** Later versions identify topics by id. */
const byName = { ...oneAttempt, versionMax: 9, connection: 'offsets' }

export type { GroupOffset }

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
  topics: readonly Pick<LinkTopic, 'name'>[],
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

export function commitGroupOffsets(
  { local }: MirrorContext,
  topics: readonly LinkTopic[],
  offsets: readonly GroupOffset[],
): Promise<string[]> {
  return commitCopiedOffsets(local, new Map(topics.map((it) => [it.name, it.mirror.version])), offsets, oneAttempt)
}

// Commits group offsets that come from another cluster, or from the bucket.
import { chunked } from '../../base/grouped.ts'
import type { NodeId, Offset, TopicPartition } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { finishedRangesTag } from '../../protocol/finished-ranges.ts'
import { mirroredOffsetsField } from '../../protocol/mirrored-offsets.ts'
import type { AdminClient, RetryOptions } from './admin-client.ts'
import { check } from './admin-error.ts'
import { groupKeyType } from './coordinator-lookup.ts'
import { withoutOrigin } from './offset-origin.ts'
import type { ShareProgress } from './share-progress.ts'

const groupsInFlightMax = 200
/** Keeps a commit within one batch of `__consumer_offsets`, even with 4 KiB of metadata per partition. */
const offsetsPerCommitMax = 200
/** Later versions identify topics by id. */
const byName = { versionMax: 9, connection: 'offsets' }
/** The group has members, is no share group, or the cluster has no share groups. The broker checks all three before it writes. */
const shareRefusals: ReadonlySet<number> = new Set([ErrorCode.NON_EMPTY_GROUP, ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNSUPPORTED_VERSION])

export interface GroupOffset extends TopicPartition, ShareProgress {
  readonly group: string
  readonly offset: Offset
  readonly metadata: string
}

/**
 * Commits without a leader epoch: the Java consumer ignores metadata below a committed epoch. Returns the error code of each group that
 * refused, because it has members or is a share group. Rejects with the first other error, after it has tried every group.
 */
export async function commitCopiedOffsets(
  client: AdminClient,
  mirrorVersions: ReadonlyMap<string, number> | null,
  offsets: readonly GroupOffset[],
  attempt: RetryOptions,
): Promise<Map<string, number>> {
  const byGroup = Map.groupBy(offsets, (it) => it.group)
  const refused = new Map<string, number>()
  const commit = async (group: string, coordinator: NodeId, own: readonly GroupOffset[]): Promise<void> => {
    const request = commitRequest(group, own, mirrorVersions)
    const { topics } = await client.toBroker(coordinator, apis.offsetCommit, request, { ...attempt, ...byName })
    const code = topics.flatMap((it) => it.partitions).find((it) => it.errorCode !== ErrorCode.NONE)?.errorCode ?? ErrorCode.NONE
    // Both codes come from the check of the group, before any record is written (OffsetMetadataManager.validateOffsetCommit in Kafka 4.4.0).
    if (code !== ErrorCode.UNKNOWN_MEMBER_ID && code !== ErrorCode.GROUP_ID_NOT_FOUND)
      return check(code, `commit the offsets of group ${group}`)
    if (request.topics.length === 1) return void refused.set(group, code)
    // The members may read only some of the topics.
    for (const ofTopic of Map.groupBy(own, (it) => it.topic).values()) await commit(group, coordinator, ofTopic)
  }
  await forEachCoordinator(client, [...byGroup.keys()], async (group, coordinator) => {
    for (const chunk of chunked(byGroup.get(group) ?? [], offsetsPerCommitMax)) await commit(group, coordinator, chunk)
  })
  return refused
}

/** Replaces the whole state of each partition. Returns the error code of each group that refused. */
export async function commitCopiedShareOffsets(
  client: AdminClient,
  mirrorVersions: ReadonlyMap<string, number>,
  offsets: readonly GroupOffset[],
  attempt: RetryOptions,
): Promise<Map<string, number>> {
  const byGroup = Map.groupBy(offsets, (it) => it.group)
  const options = { ...attempt, connection: byName.connection }
  const refused = new Map<string, number>()
  await forEachCoordinator(client, [...byGroup.keys()], async (groupId, coordinator) => {
    const topics = [...Map.groupBy(byGroup.get(groupId) ?? [], (it) => it.topic)].map(([topicName, own]) => ({
      topicName,
      partitions: own.map((it) => ({ partitionIndex: it.partition, startOffset: it.offset, ...finishedRangesTag(it.finished) })),
    }))
    const versions = mirroredOffsetsField.write({ versions: topics.map((it) => mirrorVersions.get(it.topicName) ?? -1) })
    const response = await client.toBroker(coordinator, apis.alterShareGroupOffsets, { groupId, topics, ...versions }, options)
    if (shareRefusals.has(response.errorCode)) return void refused.set(groupId, response.errorCode)
    for (const { errorCode, errorMessage } of [response, ...response.responses.flatMap((it) => it.partitions)])
      check(errorCode, `set the start offsets of share group ${groupId}`, errorMessage)
  })
  return refused
}

/** Rejects with the first error, after it has tried every group. */
export async function forEachCoordinator(
  client: AdminClient,
  groups: readonly string[],
  visit: (group: string, coordinator: NodeId) => Promise<void>,
): Promise<void> {
  const outcomes: PromiseSettledResult<void>[] = []
  for (const coordinatorKeys of chunked(groups, groupsInFlightMax)) {
    const { coordinators } = await client.toAny(apis.findCoordinator, { keyType: groupKeyType, coordinatorKeys })
    const visits = coordinators.map(async ({ key, nodeId, errorCode }) => {
      check(errorCode, `find the coordinator of group ${key}`)
      await visit(key, nodeId)
    })
    outcomes.push(...(await Promise.allSettled(visits)))
  }
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
}

function commitRequest(groupId: string, offsets: readonly GroupOffset[], versions: ReadonlyMap<string, number> | null) {
  const topics = [...Map.groupBy(offsets, (it) => it.topic)].map(([name, own]) => ({
    name,
    partitions: own.map((it) => ({
      partitionIndex: it.partition,
      committedOffset: it.offset,
      committedMetadata: withoutOrigin(it.metadata),
    })),
  }))
  return {
    groupId,
    memberId: '',
    topics,
    ...(versions && mirroredOffsetsField.write({ versions: topics.map((it) => versions.get(it.name) ?? -1) })),
  }
}

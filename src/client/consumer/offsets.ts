import { type Epoch, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import { check } from '../../network/client/admin-error.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import { offsetFetchByNameMax, offsetFetchOf } from '../../network/client/group-offsets.ts'
import type { GroupMember } from '../records/transactional-producer.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isStandInId } from '../../network/client/stand-in-ids.ts'
import type { AssignedPartition } from './types.ts'

export interface Committed {
  /** -1 if there is none. */
  readonly offset: Offset
  readonly leaderEpoch: Epoch
}

/** Heartbeats use another connection, so that a slow commit does not delay them. */
const options = { connection: 'offsets' }
/** Later versions identify topics only by id. */
const offsetCommitByNameMax = 9

function forgetIfMoved(view: ClusterView, groupId: string, errorCode: number): void {
  if (errorCode === ErrorCode.NOT_COORDINATOR || errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE) view.forgetCoordinator(groupId)
}

/** One attempt. Keyed by partition name. With `requireStable`, an offset in an open transaction gives UNSTABLE_OFFSET_COMMIT (KIP-447). */
export async function fetchOffsets(
  view: ClusterView,
  groupId: string,
  /** Undefined requests all offsets of the group. */
  partitions: readonly TopicPartition[] | undefined,
  { requireStable = true } = {},
): Promise<Map<string, Committed & { readonly metadata: string | null; readonly errorCode: number }>> {
  // Only `exactlyOnce` depends on stable offsets, and it is refused on a broker without them.
  const { action, body, groupIn } = offsetFetchOf(groupId, { partitions, requireStable: requireStable && 'if-supported' })
  const group = groupIn(await view.toCoordinator(groupId, clientApis.offsetFetch, body, { ...options, versionMax: offsetFetchByNameMax }))
  forgetIfMoved(view, groupId, group.errorCode)
  check(group.errorCode, action)
  return new Map(
    group.topics.flatMap(({ name, partitions: all }) =>
      all.map(({ partitionIndex, committedOffset: offset, committedLeaderEpoch: leaderEpoch, metadata, errorCode }) => {
        return [partitionName(name, partitionIndex), { offset, leaderEpoch, metadata, errorCode }] as const
      }),
    ),
  )
}

/** One attempt. Returns the error code for each offset, in order. */
export async function commitOffsets(
  view: ClusterView,
  { groupId, memberId, memberEpoch }: GroupMember,
  offsets: readonly (AssignedPartition & Committed & { readonly metadata?: string })[],
): Promise<number[]> {
  const topics = [...Map.groupBy(offsets, (it) => it.topicId)].map(([topicId, own]) => ({
    topicId,
    name: own[0]?.topic ?? '',
    partitions: own.map(({ partition, offset, leaderEpoch, metadata = '' }) => {
      return { partitionIndex: partition, committedOffset: offset, committedLeaderEpoch: leaderEpoch, committedMetadata: metadata }
    }),
  }))
  const body = { groupId, memberId, generationIdOrMemberEpoch: memberEpoch, topics }
  const attempt = topics.some((it) => isStandInId(it.topicId)) ? { ...options, versionMax: offsetCommitByNameMax } : options
  const codes = new Map<string, number>()
  for (const { name, topicId, partitions } of (await view.toCoordinator(groupId, clientApis.offsetCommit, body, attempt)).topics) {
    for (const { partitionIndex, errorCode } of partitions) {
      forgetIfMoved(view, groupId, errorCode)
      codes.set(partitionName(name || topicId, partitionIndex), errorCode)
    }
  }
  return offsets.map(({ topic, topicId, partition }) => {
    return codes.get(partitionName(topicId, partition)) ?? codes.get(partitionName(topic, partition)) ?? ErrorCode.UNKNOWN_SERVER_ERROR
  })
}

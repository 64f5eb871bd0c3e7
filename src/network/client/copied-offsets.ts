// Commits group offsets that come from another cluster, or from the bucket.
import { chunked, grouped } from '../../base/grouped.ts'
import type { NodeId, Offset, TopicPartition } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { mirroredOffsetsField } from '../../protocol/mirrored-offsets.ts'
import type { AdminClient, RetryOptions } from './admin-client.ts'
import { check } from './admin-error.ts'

const groupsInFlightMax = 200
/** Keeps a commit within one batch of `__consumer_offsets`, even with 4 KiB of metadata per partition. */
const offsetsPerCommitMax = 200
/** Later versions identify topics by id. */
const byName = { versionMax: 9, connection: 'offsets' }
const groupKeyType = 0

export interface GroupOffset extends TopicPartition {
  readonly group: string
  readonly offset: Offset
  readonly metadata: string
}

/**
 * Commits without a leader epoch: the Java consumer ignores metadata below a committed epoch. Returns the groups that
 * refused because they have members. Rejects with the first other error, after it has tried every group.
 */
export async function commitCopiedOffsets(
  client: AdminClient,
  mirrorVersions: ReadonlyMap<string, number> | null,
  offsets: readonly GroupOffset[],
  attempt: RetryOptions,
): Promise<string[]> {
  const byGroup = grouped(offsets, (it) => it.group)
  const activeGroups: string[] = []
  const commit = async ({ key: group, nodeId, errorCode }: { key: string; nodeId: NodeId; errorCode: number }): Promise<void> => {
    check(errorCode, `find the coordinator of group ${group}`)
    for (const chunk of chunked(byGroup.get(group) ?? [], offsetsPerCommitMax)) {
      const response = await client.toBroker(nodeId, apis.offsetCommit, commitRequest(group, chunk, mirrorVersions), {
        ...attempt,
        ...byName,
      })
      const code = response.topics.flatMap((it) => it.partitions).find((it) => it.errorCode !== ErrorCode.NONE)?.errorCode
      if (code === ErrorCode.UNKNOWN_MEMBER_ID) return void activeGroups.push(group)
      check(code ?? ErrorCode.NONE, `commit the offsets of group ${group}`)
    }
  }
  const outcomes: PromiseSettledResult<void>[] = []
  for (const coordinatorKeys of chunked([...byGroup.keys()], groupsInFlightMax)) {
    const { coordinators } = await client.toAny(apis.findCoordinator, { keyType: groupKeyType, coordinatorKeys })
    outcomes.push(...(await Promise.allSettled(coordinators.map(commit))))
  }
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  return activeGroups
}

function commitRequest(groupId: string, offsets: readonly GroupOffset[], versions: ReadonlyMap<string, number> | null) {
  const topics = [...grouped(offsets, (it) => it.topic)].map(([name, own]) => ({
    name,
    partitions: own.map((it) => ({ partitionIndex: it.partition, committedOffset: it.offset, committedMetadata: it.metadata })),
  }))
  return {
    groupId,
    memberId: '',
    topics,
    ...(versions && mirroredOffsetsField.write({ versions: topics.map((it) => versions.get(it.name) ?? -1) })),
  }
}

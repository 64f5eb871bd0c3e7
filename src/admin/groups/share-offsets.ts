// The start offsets of share groups, which take the place of committed offsets.
import { type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { DescribeShareGroupOffsetsResponse } from '../../protocol/messages/describe-share-group-offsets.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check, onlyResult } from '../../network/client/admin-error.ts'
import { groupErrorCodes } from './describe-group.ts'

export interface ShareOffset extends TopicPartition {
  readonly offset: Offset
  /** Excludes the records after the start offset that are already complete. Null if the broker does not know it. */
  readonly lag: number | null
}

/** Omits the share-partitions that have no start offset yet, or an error. */
export function shareOffsetsIn({ topics }: DescribeShareGroupOffsetsResponse['groups'][number]): ShareOffset[] {
  return topics.flatMap(({ topicName: topic, partitions }) =>
    partitions
      .filter((it) => it.errorCode === ErrorCode.NONE && it.startOffset >= 0)
      .map((it) => ({ topic, partition: it.partitionIndex, offset: it.startOffset, lag: it.lag < 0 ? null : it.lag })),
  )
}

export async function shareOffsets(client: AdminClient, groupId: string): Promise<ShareOffset[]> {
  const action = `fetch the start offsets of group ${groupId}`
  const response = await client.toCoordinator(
    groupId,
    apis.describeShareGroupOffsets,
    { groups: [{ groupId, topics: null }] },
    { errorCodes: groupErrorCodes },
  )
  const group = onlyResult(response.groups, action)
  check(group.errorCode, action, group.errorMessage)
  return shareOffsetsIn(group)
}

/** Also clears the delivery counts. Creates the group if it does not exist. Resolves to false if the group has members. */
export async function alterShareOffsets(
  client: AdminClient,
  groupId: string,
  changes: readonly (TopicPartition & { readonly newOffset: Offset })[],
): Promise<boolean> {
  const topics = [...Map.groupBy(changes, (it) => it.topic)].map(([topicName, own]) => ({
    topicName,
    partitions: own.map((it) => ({ partitionIndex: it.partition, startOffset: it.newOffset })),
  }))
  const options = { errorCodes: (it: { readonly errorCode: number }) => [it.errorCode] }
  const response = await client.toCoordinator(groupId, apis.alterShareGroupOffsets, { groupId, topics }, options)
  if (response.errorCode === ErrorCode.NON_EMPTY_GROUP) return false
  check(response.errorCode, `reset group ${groupId}`, response.errorMessage)
  for (const { topicName, partitions } of response.responses) {
    for (const { partitionIndex, errorCode, errorMessage } of partitions)
      check(errorCode, `reset the start offset of group ${groupId} for ${partitionName(topicName, partitionIndex)}`, errorMessage)
  }
  return true
}

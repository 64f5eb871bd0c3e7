import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, brokerError, check } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { checkCountBound } from '../loss/bound.ts'
import { withDeadLetterTopics } from '../queues/queue.ts'
import { type DeletionOptions, offsetsCount } from './deleted-offsets.ts'
import { describeGroup } from './describe-group.ts'
import { committedOffsets } from './group-lag.ts'
import { progressReport } from './progress-reports.ts'

const subscribedReason = 'its members read the topic; stop them or change their subscription first'

/** Deletes a group's offsets in a topic that no member reads, and returns their number. A share group must have no members. */
export async function deleteOffsets(
  client: AdminClient,
  groupId: string,
  topic: string,
  { validateOnly = false, bound }: DeletionOptions = {},
): Promise<number> {
  const action = `delete the offsets of group ${groupId} in topic '${topic}'`
  const group = await describeGroup(client, groupId)
  const isShare = group.type === 'share'
  const isOfQueue = isShare
    ? topic === groupId && (await withDeadLetterTopics(client, [groupId])).length > 0
    : (await progressReport(client, groupId))?.isQueuePart
  if (isOfQueue) throw new AdminError('INVALID_ARGUMENT', `Cannot ${action}: the group is part of a queue, whose jobs would run again.`)
  const partitions = (await committedOffsets(client, group))
    .filter((it) => it.topic === topic)
    .map((it) => ({ partitionIndex: it.partition }))
  if (partitions.length === 0) throw new AdminError('UNKNOWN_TOPIC_OR_PARTITION', `Cannot ${action}: it has no offsets there.`)
  if (isShare && group.members.length > 0) throw brokerError(ErrorCode.NON_EMPTY_GROUP, action, 'it has active members; stop them first')
  if (group.members.some(({ assignment }) => assignment.some((it) => it.topic === topic)))
    throw brokerError(ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC, action, subscribedReason)
  if (validateOnly) return partitions.length
  checkCountBound(bound, offsetsCount(partitions.length))
  const options = { errorCodes: (it: { readonly errorCode: number }) => [it.errorCode] }
  if (isShare) {
    const response = await client.toCoordinator(groupId, apis.deleteShareGroupOffsets, { groupId, topics: [{ topicName: topic }] }, options)
    for (const it of [response, ...response.responses]) check(it.errorCode, action, it.errorMessage)
  } else {
    const response = await client.toCoordinator(groupId, apis.offsetDelete, { groupId, topics: [{ name: topic, partitions }] }, options)
    for (const { errorCode } of [response, ...response.topics.flatMap((it) => it.partitions)])
      check(errorCode, action, errorCode === ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC ? subscribedReason : null)
  }
  return partitions.length
}

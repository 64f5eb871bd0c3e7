import { NO_OFFSET, NO_UUID } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { hiddenGroup } from './client-guards.ts'
import { denialOf } from './denials.ts'
import { type Guard, type Guards, mapOutcome } from './guard.ts'

interface TopicEntry {
  readonly topicName: string
}

const shareGroupHeartbeat: Guard<'shareGroupHeartbeat'> = (request, call) => {
  const { topic } = apis.shareGroupHeartbeat.rules
  const mayDescribeAll = (request.subscribedTopicNames ?? []).every((name) => call.access.authorize(topic, name))
  return mayDescribeAll ? call.next(request) : call.deny(request, { ...denialOf.Topic, errorMessage: null })
}

const shareGroupDescribe: Guard<'shareGroupDescribe'> = (request, { access, next }) => {
  const { topic } = apis.shareGroupDescribe.rules
  return mapOutcome(next(request), (response) => ({
    ...response,
    groups: response.groups.map((group) => {
      const names = new Set(group.members.flatMap((member) => member.assignment.topicPartitions.map((it) => it.topicName)))
      return [...names].every((name) => access.authorize(topic, name)) ? group : hiddenGroup(group.groupId)
    }),
  }))
}

/** The handler returns one result for each group of the request, in the same order. */
const describeShareGroupOffsets: Guard<'describeShareGroupOffsets'> = (request, { access, next }) => {
  const { topic } = apis.describeShareGroupOffsets.rules
  const denied = request.groups.map(({ topics }) => new Set(topics?.filter((it) => !access.authorize(topic, it.topicName))))
  const groups = request.groups.map((group, at) => ({
    ...group,
    topics: group.topics?.filter((it) => denied[at]?.has(it) !== true) ?? null,
  }))
  return mapOutcome(next({ ...request, groups }), (response) => ({
    ...response,
    groups: response.groups.map((group, at) => {
      if (group.errorCode !== ErrorCode.NONE) return group
      const failed = [...(denied[at] ?? [])].map(({ topicName, partitions }) => ({
        topicName,
        topicId: NO_UUID,
        partitions: partitions.map((partitionIndex) => ({ partitionIndex, startOffset: NO_OFFSET, leaderEpoch: 0, ...denialOf.Topic })),
      }))
      return { ...group, topics: [...group.topics.filter((it) => access.has(topic, it.topicName)), ...failed] }
    }),
  }))
}

const alterShareGroupOffsets: Guard<'alterShareGroupOffsets'> = (request, call) => {
  const { topic } = apis.alterShareGroupOffsets.rules
  return call.filterEntries<TopicEntry>(request, (it) => (call.access.authorize(topic, it.topicName) ? null : denialOf.Topic), 'first')
}

const deleteShareGroupOffsets: Guard<'deleteShareGroupOffsets'> = (request, call) => {
  const { topic } = apis.deleteShareGroupOffsets.rules
  return call.filterEntries<TopicEntry>(request, (it) => (call.access.authorize(topic, it.topicName) ? null : denialOf.Topic), 'first')
}

/** The topic rules of the APIs that the group coordinator serves for share groups (KafkaApis). */
export const shareGroupGuards: Guards = {
  shareGroupHeartbeat,
  shareGroupDescribe,
  describeShareGroupOffsets,
  alterShareGroupOffsets,
  deleteShareGroupOffsets,
}

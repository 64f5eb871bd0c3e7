import { array, int32, int64, int8, message, string, structs, uuid } from '../../../protocol/schema.ts'

const keyVersions = { versions: '0', flexible: 'none' } as const
const valueVersions = { versions: '0', flexible: '0+' } as const

const groupKey = { groupId: string('0') }
const memberKey = { groupId: string('0'), memberId: string('0') }
const topicPartitions = { topicId: uuid('0+'), partitions: array('0+', 'int32') }
const namedPartitions = { topicId: uuid('0+'), topicName: string('0+'), partitions: array('0+', 'int32') }

export const shareGroupMemberMetadataKey = message('ShareGroupMemberMetadataKey', 10, keyVersions, memberKey)
export const shareGroupMemberMetadataValue = message('ShareGroupMemberMetadataValue', 10, valueVersions, {
  rackId: string('0+', { nullable: '0+' }),
  clientId: string('0+'),
  clientHost: string('0+'),
  subscribedTopicNames: array('0+', 'string'),
})

export const shareGroupMetadataKey = message('ShareGroupMetadataKey', 11, keyVersions, groupKey)
export const shareGroupMetadataValue = message('ShareGroupMetadataValue', 11, valueVersions, {
  epoch: int32('0+'),
  metadataHash: int64('0+'),
})

export const shareGroupTargetAssignmentMetadataKey = message('ShareGroupTargetAssignmentMetadataKey', 12, keyVersions, groupKey)
export const shareGroupTargetAssignmentMetadataValue = message('ShareGroupTargetAssignmentMetadataValue', 12, valueVersions, {
  assignmentEpoch: int32('0+'),
  assignmentTimestamp: int64('0+', { default: 0, tag: 0, ignorable: true }),
})

export const shareGroupTargetAssignmentMemberKey = message('ShareGroupTargetAssignmentMemberKey', 13, keyVersions, memberKey)
export const shareGroupTargetAssignmentMemberValue = message('ShareGroupTargetAssignmentMemberValue', 13, valueVersions, {
  topicPartitions: structs('0+', topicPartitions),
})

export const shareGroupCurrentMemberAssignmentKey = message('ShareGroupCurrentMemberAssignmentKey', 14, keyVersions, memberKey)
export const shareGroupCurrentMemberAssignmentValue = message('ShareGroupCurrentMemberAssignmentValue', 14, valueVersions, {
  memberEpoch: int32('0+'),
  previousMemberEpoch: int32('0+'),
  state: int8('0+'),
  assignedPartitions: structs('0+', topicPartitions),
})

export const shareGroupStatePartitionMetadataKey = message('ShareGroupStatePartitionMetadataKey', 15, keyVersions, groupKey)
export const shareGroupStatePartitionMetadataValue = message('ShareGroupStatePartitionMetadataValue', 15, valueVersions, {
  initializingTopics: structs('0+', namedPartitions),
  initializedTopics: structs('0+', namedPartitions),
  deletingTopics: structs('0+', { topicId: uuid('0+'), topicName: string('0+') }),
})

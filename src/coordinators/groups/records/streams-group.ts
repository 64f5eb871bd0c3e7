import { array, int16, int32, int64, int8, message, string, struct, structs, uint16 } from '../../../protocol/schema.ts'

export const streamsGroupMetadataKey = message(
  'StreamsGroupMetadataKey',
  17,
  { versions: '0', flexible: 'none' },
  {
    groupId: string('0'),
  },
)

const keyValue = {
  key: string('0+'),
  value: string('0+'),
}

export const streamsGroupMetadataValue = message(
  'StreamsGroupMetadataValue',
  17,
  { versions: '0', flexible: '0+' },
  {
    epoch: int32('0+'),
    metadataHash: int64('0+'),
    validatedTopologyEpoch: int32('0+', { default: -1, tag: 0 }),
    lastAssignmentConfigs: structs('0+', keyValue, { nullable: '0+', tag: 1 }),
    storedDescriptionTopologyEpoch: int32('0+', { default: -1, tag: 2 }),
    failedDescriptionTopologyEpoch: int32('0+', { default: -1, tag: 3 }),
  },
)

export const streamsGroupMemberMetadataKey = message(
  'StreamsGroupMemberMetadataKey',
  19,
  { versions: '0', flexible: 'none' },
  {
    groupId: string('0'),
    memberId: string('0'),
  },
)

const endpoint = {
  host: string('0+'),
  port: uint16('0+'),
}

export const streamsGroupMemberMetadataValue = message(
  'StreamsGroupMemberMetadataValue',
  19,
  { versions: '0', flexible: '0+' },
  {
    instanceId: string('0+', { nullable: '0+' }),
    rackId: string('0+', { nullable: '0+' }),
    clientId: string('0+'),
    clientHost: string('0+'),
    rebalanceTimeoutMs: int32('0+', { default: -1 }),
    topologyEpoch: int32('0+'),
    processId: string('0+'),
    userEndpoint: struct('0+', endpoint, { nullable: '0+', default: null }),
    clientTags: structs('0+', keyValue),
  },
)

export const streamsGroupTargetAssignmentMetadataKey = message(
  'StreamsGroupTargetAssignmentMetadataKey',
  20,
  { versions: '0', flexible: 'none' },
  {
    groupId: string('0'),
  },
)

export const streamsGroupTargetAssignmentMetadataValue = message(
  'StreamsGroupTargetAssignmentMetadataValue',
  20,
  { versions: '0', flexible: '0+' },
  {
    assignmentEpoch: int32('0+'),
    assignmentTimestamp: int64('0+', { default: 0, tag: 0, ignorable: true }),
  },
)

export const streamsGroupTargetAssignmentMemberKey = message(
  'StreamsGroupTargetAssignmentMemberKey',
  21,
  { versions: '0', flexible: 'none' },
  {
    groupId: string('0'),
    memberId: string('0'),
  },
)

const taskIds = {
  subtopologyId: string('0+'),
  partitions: array('0+', 'int32'),
}

export const streamsGroupTargetAssignmentMemberValue = message(
  'StreamsGroupTargetAssignmentMemberValue',
  21,
  { versions: '0', flexible: '0+' },
  {
    activeTasks: structs('0+', taskIds),
    standbyTasks: structs('0+', taskIds),
    warmupTasks: structs('0+', taskIds),
  },
)

export const streamsGroupCurrentMemberAssignmentKey = message(
  'StreamsGroupCurrentMemberAssignmentKey',
  22,
  { versions: '0', flexible: 'none' },
  {
    groupId: string('0'),
    memberId: string('0'),
  },
)

const ownedTaskIds = {
  ...taskIds,
  // As in Kafka's class, an absent field means an empty array
  assignmentEpochs: array('0+', 'int32', { nullable: '0+', tag: 0 }),
}

export const streamsGroupCurrentMemberAssignmentValue = message(
  'StreamsGroupCurrentMemberAssignmentValue',
  22,
  { versions: '0', flexible: '0+' },
  {
    memberEpoch: int32('0+'),
    previousMemberEpoch: int32('0+'),
    state: int8('0+'),
    activeTasks: structs('0+', ownedTaskIds),
    standbyTasks: structs('0+', ownedTaskIds),
    warmupTasks: structs('0+', ownedTaskIds),
    activeTasksPendingRevocation: structs('0+', ownedTaskIds),
    standbyTasksPendingRevocation: structs('0+', ownedTaskIds),
    warmupTasksPendingRevocation: structs('0+', ownedTaskIds),
  },
)

export const streamsGroupTopologyKey = message(
  'StreamsGroupTopologyKey',
  23,
  { versions: '0', flexible: 'none' },
  {
    groupId: string('0'),
  },
)

const topicInfo = {
  name: string('0+'),
  partitions: int32('0+'),
  replicationFactor: int16('0+'),
  topicConfigs: structs('0+', keyValue),
}

export const streamsGroupTopologyValue = message(
  'StreamsGroupTopologyValue',
  23,
  { versions: '0', flexible: '0+' },
  {
    epoch: int32('0+'),
    subtopologies: structs('0+', {
      subtopologyId: string('0+'),
      sourceTopics: array('0+', 'string'),
      sourceTopicRegex: array('0+', 'string'),
      stateChangelogTopics: structs('0+', topicInfo),
      repartitionSinkTopics: array('0+', 'string'),
      repartitionSourceTopics: structs('0+', topicInfo),
      copartitionGroups: structs('0+', {
        sourceTopics: array('0+', 'int16'),
        sourceTopicRegex: array('0+', 'int16'),
        repartitionSourceTopics: array('0+', 'int16'),
      }),
    }),
  },
)

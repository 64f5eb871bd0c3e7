import { array, bool, int16, int32, int64, int8, message, string, struct, structs, uint16 } from '../schema.ts'

const keyValue = {
  key: string('0+'),
  value: string('0+'),
}

const topicInfo = {
  name: string('0+'),
  partitions: int32('0+'),
  replicationFactor: int16('0+'),
  topicConfigs: structs('0+', keyValue),
}

const taskIds = {
  subtopologyId: string('0+'),
  partitions: array('0+', 'int32'),
}

const endpoint = {
  host: string('0+'),
  port: uint16('0+'),
}

const taskOffset = {
  subtopologyId: string('0+'),
  partition: int32('0+'),
  offset: int64('0+'),
}

export const streamsGroupHeartbeatRequest = message(
  'StreamsGroupHeartbeatRequest',
  88,
  { versions: '0-1', flexible: '0+' },
  {
    groupId: string('0+'),
    memberId: string('0+'),
    memberEpoch: int32('0+'),
    endpointInformationEpoch: int32('0+'),
    instanceId: string('0+', { nullable: '0+', default: null }),
    rackId: string('0+', { nullable: '0+', default: null }),
    rebalanceTimeoutMs: int32('0+', { default: -1 }),
    topology: struct(
      '0+',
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
      { nullable: '0+', default: null },
    ),
    activeTasks: structs('0+', taskIds, { nullable: '0+', default: null }),
    standbyTasks: structs('0+', taskIds, { nullable: '0+', default: null }),
    warmupTasks: structs('0+', taskIds, { nullable: '0+', default: null }),
    processId: string('0+', { nullable: '0+', default: null }),
    userEndpoint: struct('0+', endpoint, { nullable: '0+', default: null }),
    clientTags: structs('0+', keyValue, { nullable: '0+', default: null }),
    taskOffsets: structs('0+', taskOffset, { nullable: '0+', default: null }),
    taskEndOffsets: structs('0+', taskOffset, { nullable: '0+', default: null }),
    shutdownApplication: bool('0+', { default: false }),
  },
)

const status = {
  statusCode: int8('0+'),
  statusDetail: string('0+'),
}

const topicPartition = {
  topic: string('0+'),
  partitions: array('0+', 'int32'),
}

export const streamsGroupHeartbeatResponse = message(
  'StreamsGroupHeartbeatResponse',
  88,
  { versions: '0-1', flexible: '0+' },
  {
    throttleTimeMs: int32('0+'),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+', default: null }),
    memberId: string('0+'),
    memberEpoch: int32('0+'),
    heartbeatIntervalMs: int32('0+'),
    acceptableRecoveryLagLegacy: int32('0'),
    taskOffsetIntervalMs: int32('0+'),
    acceptableRecoveryLag: int64('1+', { default: -1, ignorable: true }),
    status: structs('0+', status, { nullable: '0+' }),
    activeTasks: structs('0+', taskIds, { nullable: '0+', default: null }),
    standbyTasks: structs('0+', taskIds, { nullable: '0+', default: null }),
    warmupTasks: structs('0+', taskIds, { nullable: '0+', default: null }),
    topologyDescriptionRequired: bool('1+', { default: false }),
    endpointInformationEpoch: int32('0+'),
    partitionsByUserEndpoint: structs(
      '0+',
      {
        userEndpoint: struct('0+', endpoint),
        activePartitions: structs('0+', topicPartition),
        standbyPartitions: structs('0+', topicPartition),
      },
      { nullable: '0+', default: null },
    ),
  },
)

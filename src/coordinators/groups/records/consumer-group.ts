import { array, bytes, int32, int64, int8, message, string, struct, structs, uuid } from '../../../protocol/schema.ts'

export const consumerGroupMetadataKey = message(
  'ConsumerGroupMetadataKey',
  3,
  { versions: '0', flexible: 'none' },
  {
    groupId: string('0'),
  },
)

export const consumerGroupMetadataValue = message(
  'ConsumerGroupMetadataValue',
  3,
  { versions: '0', flexible: '0+' },
  {
    epoch: int32('0+'),
    metadataHash: int64('0+', { default: 0, tag: 0 }),
  },
)

export const consumerGroupPartitionMetadataKey = message(
  'ConsumerGroupPartitionMetadataKey',
  4,
  { versions: '0', flexible: 'none' },
  {
    groupId: string('0'),
  },
)

/** Kafka 4.0 and earlier write this record in place of the metadata hash (KIP-1101). Odradek only deletes it. */
export const consumerGroupPartitionMetadataValue = message(
  'ConsumerGroupPartitionMetadataValue',
  4,
  { versions: '0', flexible: '0+' },
  {
    topics: structs('0+', {
      topicId: uuid('0+'),
      topicName: string('0+'),
      numPartitions: int32('0+'),
      partitionMetadata: structs('0+', {
        partition: int32('0+'),
        racks: array('0+', 'string'),
      }),
    }),
  },
)

export const consumerGroupMemberMetadataKey = message(
  'ConsumerGroupMemberMetadataKey',
  5,
  { versions: '0', flexible: 'none' },
  {
    groupId: string('0'),
    memberId: string('0'),
  },
)

export const consumerGroupMemberMetadataValue = message(
  'ConsumerGroupMemberMetadataValue',
  5,
  { versions: '0', flexible: '0+' },
  {
    instanceId: string('0+', { nullable: '0+' }),
    rackId: string('0+', { nullable: '0+' }),
    clientId: string('0+'),
    clientHost: string('0+'),
    subscribedTopicNames: array('0+', 'string'),
    subscribedTopicRegex: string('0+', { nullable: '0+' }),
    rebalanceTimeoutMs: int32('0+', { default: -1 }),
    serverAssignor: string('0+', { nullable: '0+' }),
    // As in Kafka's class, an absent field means an empty struct, so consumer-protocol members write an explicit null
    classicMemberMetadata: struct(
      '0+',
      {
        sessionTimeoutMs: int32('0+'),
        supportedProtocols: structs('0+', {
          name: string('0+'),
          metadata: bytes('0+'),
        }),
      },
      { nullable: '0+', tag: 0 },
    ),
  },
)

export const consumerGroupTargetAssignmentMetadataKey = message(
  'ConsumerGroupTargetAssignmentMetadataKey',
  6,
  { versions: '0', flexible: 'none' },
  {
    groupId: string('0'),
  },
)

export const consumerGroupTargetAssignmentMetadataValue = message(
  'ConsumerGroupTargetAssignmentMetadataValue',
  6,
  { versions: '0', flexible: '0+' },
  {
    assignmentEpoch: int32('0+'),
    assignmentTimestamp: int64('0+', { default: 0, tag: 0, ignorable: true }),
  },
)

export const consumerGroupTargetAssignmentMemberKey = message(
  'ConsumerGroupTargetAssignmentMemberKey',
  7,
  { versions: '0', flexible: 'none' },
  {
    groupId: string('0'),
    memberId: string('0'),
  },
)

export const consumerGroupTargetAssignmentMemberValue = message(
  'ConsumerGroupTargetAssignmentMemberValue',
  7,
  { versions: '0', flexible: '0+' },
  {
    topicPartitions: structs('0+', {
      topicId: uuid('0+'),
      partitions: array('0+', 'int32'),
    }),
  },
)

export const consumerGroupCurrentMemberAssignmentKey = message(
  'ConsumerGroupCurrentMemberAssignmentKey',
  8,
  { versions: '0', flexible: 'none' },
  {
    groupId: string('0'),
    memberId: string('0'),
  },
)

const topicPartitions = {
  topicId: uuid('0+'),
  partitions: array('0+', 'int32'),
  // As in Kafka's class, an absent field means an empty array
  assignmentEpochs: array('0+', 'int32', { nullable: '0+', tag: 0 }),
}

export const consumerGroupCurrentMemberAssignmentValue = message(
  'ConsumerGroupCurrentMemberAssignmentValue',
  8,
  { versions: '0', flexible: '0+' },
  {
    memberEpoch: int32('0+'),
    previousMemberEpoch: int32('0+'),
    state: int8('0+'),
    assignedPartitions: structs('0+', topicPartitions),
    partitionsPendingRevocation: structs('0+', topicPartitions),
  },
)

export const consumerGroupRegularExpressionKey = message(
  'ConsumerGroupRegularExpressionKey',
  16,
  { versions: '0', flexible: 'none' },
  {
    groupId: string('0'),
    regularExpression: string('0'),
  },
)

export const consumerGroupRegularExpressionValue = message(
  'ConsumerGroupRegularExpressionValue',
  16,
  { versions: '0', flexible: '0+' },
  {
    topics: array('0+', 'string'),
    version: int64('0+'),
    timestamp: int64('0+'),
  },
)

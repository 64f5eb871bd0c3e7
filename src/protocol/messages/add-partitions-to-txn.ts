import { array, bool, type Draft, int16, int32, int64, message, type Message, string, structs } from '../schema.ts'

const addPartitionsToTxnTopic = {
  name: string('0+'),
  partitions: array('0+', 'int32'),
}

export const addPartitionsToTxnRequest = message(
  'AddPartitionsToTxnRequest',
  24,
  { versions: '0-5', flexible: '3+' },
  {
    transactions: structs('4+', {
      transactionalId: string('4+'),
      producerId: int64('4+'),
      producerEpoch: int16('4+'),
      verifyOnly: bool('4+', { default: false }),
      topics: structs('4+', addPartitionsToTxnTopic),
    }),
    v3AndBelowTransactionalId: string('0-3'),
    v3AndBelowProducerId: int64('0-3'),
    v3AndBelowProducerEpoch: int16('0-3'),
    v3AndBelowTopics: structs('0-3', addPartitionsToTxnTopic),
  },
)
export type AddPartitionsToTxnRequest = Message<typeof addPartitionsToTxnRequest>

const addPartitionsToTxnPartitionResult = {
  partitionIndex: int32('0+'),
  partitionErrorCode: int16('0+'),
}

const addPartitionsToTxnTopicResult = {
  name: string('0+'),
  resultsByPartition: structs('0+', addPartitionsToTxnPartitionResult),
}

export const addPartitionsToTxnResponse = message(
  'AddPartitionsToTxnResponse',
  24,
  { versions: '0-5', flexible: '3+' },
  {
    throttleTimeMs: int32('0+'),
    errorCode: int16('4+', { ignorable: true }),
    resultsByTransaction: structs('4+', {
      transactionalId: string('4+'),
      topicResults: structs('4+', addPartitionsToTxnTopicResult),
    }),
    resultsByTopicV3AndBelow: structs('0-3', addPartitionsToTxnTopicResult),
  },
)
export type AddPartitionsToTxnResponseDraft = Draft<typeof addPartitionsToTxnResponse>

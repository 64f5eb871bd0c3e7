// Odradek's own API by which the replicas of a partition agree on deletions. See decision 0196.
import { bool, int16, int32, int64, message, structs, uuid } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const

export const describeRetentionRequest = message('DescribeRetentionRequest', 20_204, firstVersion, {
  /** The zero id stands for a topic without settings of its own. */
  topics: structs('0+', { topicId: uuid('0+') }),
})

export const describeRetentionResponse = message('DescribeRetentionResponse', 20_204, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  /** The broker's wall clock. */
  now: int64('0+'),
  /** The last metadata that the broker has applied. */
  metadataOffset: int64('0+'),
  /** That metadata has no change of a setting after this offset. */
  configOffset: int64('0+'),
  /** Leaves out the topics that the broker does not know. A limit of -1 never deletes. */
  topics: structs('0+', {
    topicId: uuid('0+'),
    retentionMs: int64('0+'),
    retentionBytes: int64('0+'),
    minCompactionLagMs: int64('0+'),
    deleteRetentionMs: int64('0+'),
    producerIdExpirationMs: int64('0+'),
    transactionalIdExpirationMs: int64('0+'),
    offsetsRetentionMs: int64('0+'),
    deletedTopicRetentionMs: int64('0+'),
    /** `offsets.retention.minutes` is not set. */
    keepsReadableOffsets: bool('0+', { tag: 0, default: false }),
  }),
})

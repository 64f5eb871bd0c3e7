// Odradek's own API and tagged fields with which a cluster continues from its brokers' logs after a loss of metadata (decision 0106).
import { PrivateField } from '../private-field.ts'
import { array, bool, int16, int32, int64, message, type Message, string, structs, uint32, uuid } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const

/** In a DescribeLogDirs request, an empty list asks for the list in the response: all open logs, whether the metadata has them or not. */
export const storedLogsField = new PrivateField('StoredLogs', {
  logs: structs('0+', {
    topic: string('0+'),
    topicId: uuid('0+'),
    partition: int32('0+'),
    latestEpoch: int32('0+'),
    sizeBytes: int64('0+'),
  }),
  /** The highest producer id in these logs, or -1. */
  producerIdMax: int64('0+', { default: -1 }),
})
export type StoredLogs = Message<typeof storedLogsField.schema>

/** In a partition of an OffsetForLeaderEpoch request: asks for the leader's last batch of the epoch below this offset. */
export const batchBeforeField = new PrivateField('BatchBefore', { endOffset: int64('0+') })

/** In the response. It is missing if retention or compaction has changed that batch. */
export const batchChecksumField = new PrivateField('BatchChecksum', { offset: int64('0+'), crc: uint32('0+') })

export const recoverMetadataRequest = message('RecoverMetadataRequest', 20_030, firstVersion, {
  validateOnly: bool('0+'),
  /** The brokers whose logs are listed. */
  brokers: array('0+', 'int32'),
  /** The registered brokers that the recovery does without. */
  excludedBrokers: array('0+', 'int32'),
  producerIdMax: int64('0+', { default: -1 }),
  topics: structs('0+', {
    name: string('0+'),
    topicId: uuid('0+'),
    /** The sum over all replicas. */
    sizeBytes: int64('0+'),
    partitions: structs('0+', { partition: int32('0+'), latestEpoch: int32('0+'), holders: array('0+', 'int32') }),
  }),
})
export type StoredTopic = Message<typeof recoverMetadataRequest>['topics'][number]

export const recoverMetadataResponse = message('RecoverMetadataResponse', 20_030, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
  /** The brokers that know another timeline. If there is none, nothing is changed. */
  conflictingBrokers: array('0+', 'int32'),
  /** The topics that differ between the metadata and the logs. `change` is a `TopicChange`. */
  topics: structs('0+', { name: string('0+'), topicId: uuid('0+'), partitions: int32('0+'), change: string('0+') }),
})

/**
 * - `created`: the metadata lacked the topic.
 * - `replaced`: so did this one, and a topic without records had its name.
 * - `extended`: the metadata lacked partitions.
 * - `reassigned`: the logs are on other brokers than the metadata says.
 * - `empty`: no broker has a log, so the topic was probably deleted.
 * - `set-aside`: another topic with records has the name.
 */
export const topicChanges = ['created', 'replaced', 'extended', 'reassigned', 'empty', 'set-aside'] as const
export type TopicChange = (typeof topicChanges)[number]

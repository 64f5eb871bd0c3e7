// The tagged fields of unclean recovery (decision 0013).
import { PrivateField } from './private-field.ts'
import { array, bool, int32, int64, type Message, structs, uuid } from './schema.ts'

/** In a BrokerHeartbeat response: the controller asks where the logs of these leaderless partitions end. */
export const logEndsRequestField = new PrivateField('LogEndsRequest', {
  partitions: structs('0+', {
    topicId: uuid('0+'),
    partition: int32('0+'),
    /** Another replica has deleted the records below this offset. The broker does the same before it reports. */
    deleteBelow: int64('0+', { default: 0, tag: 0 }),
  }),
})
export type RequestedLogs = Message<typeof logEndsRequestField.schema>['partitions']

/** In the next BrokerHeartbeat request. It omits the replicas that are offline or corrupt. */
export const logEndsField = new PrivateField('LogEnds', {
  logs: structs('0+', {
    topicId: uuid('0+'),
    partition: int32('0+'),
    /** The partition's state that the broker had applied. */
    partitionEpoch: int32('0+'),
    startOffset: int64('0+'),
    endOffset: int64('0+'),
    /** The leader epoch of the last record; -1 if there never was one. */
    lastEpoch: int32('0+'),
    /** The highest epoch in the leader epoch cache. It may have no records. */
    highestEpoch: int32('0+'),
    /** The log is corrupt, or is an unfinished replacement of another one. */
    isDamaged: bool('0+', { default: false, tag: 0 }),
    /** The broker's `min.insync.replicas` for the topic. */
    minIsr: int32('0+', { default: -1, tag: 1 }),
    /** The leader epoch of the records before those of `lastEpoch`, and where they end. The epoch is -1 if there is no such record. */
    previousEpoch: int32('0+', { default: -1, tag: 2 }),
    previousEndOffset: int64('0+', { default: -1, tag: 3 }),
  }),
})
export type LogEnd = Message<typeof logEndsField.schema>['logs'][number]

/** In a BrokerRegistration request: these incarnations of the broker acknowledged only fsynced records, except in the listed topics. */
export const flushClaimField = new PrivateField('FlushClaim', {
  incarnationIds: array('0+', 'uuid'),
  unflushedTopicIds: array('0+', 'uuid'),
})
export type FlushClaim = Message<typeof flushClaimField.schema>

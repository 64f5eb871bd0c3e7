// The tagged fields of unclean recovery (decision 0013).
import { PrivateField } from './private-field.ts'
import { int32, int64, type Message, structs, uuid } from './schema.ts'

/** In a BrokerHeartbeat response: the controller asks where the logs of these leaderless partitions end. */
export const logEndsRequestField = new PrivateField('LogEndsRequest', {
  partitions: structs('0+', { topicId: uuid('0+'), partition: int32('0+') }),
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
  }),
})
export type LogEnd = Message<typeof logEndsField.schema>['logs'][number]

import type { Message } from '../../../protocol/schema.ts'
import {
  consumerGroupCurrentMemberAssignmentKey,
  consumerGroupCurrentMemberAssignmentValue,
  consumerGroupMemberMetadataKey,
  consumerGroupMemberMetadataValue,
  consumerGroupMetadataKey,
  consumerGroupMetadataValue,
  consumerGroupPartitionMetadataKey,
  consumerGroupPartitionMetadataValue,
  consumerGroupRegularExpressionKey,
  consumerGroupRegularExpressionValue,
  consumerGroupTargetAssignmentMemberKey,
  consumerGroupTargetAssignmentMemberValue,
  consumerGroupTargetAssignmentMetadataKey,
  consumerGroupTargetAssignmentMetadataValue,
} from './consumer-group.ts'
import { groupMetadataKey, groupMetadataValue } from './group-metadata.ts'
import { keptOffsetKey, keptOffsetValue } from './kept-offset.ts'
import { offsetCommitKey, offsetCommitValue } from './offset-commit.ts'
import {
  shareGroupCurrentMemberAssignmentKey,
  shareGroupCurrentMemberAssignmentValue,
  shareGroupMemberMetadataKey,
  shareGroupMemberMetadataValue,
  shareGroupMetadataKey,
  shareGroupMetadataValue,
  shareGroupStatePartitionMetadataKey,
  shareGroupStatePartitionMetadataValue,
  shareGroupTargetAssignmentMemberKey,
  shareGroupTargetAssignmentMemberValue,
  shareGroupTargetAssignmentMetadataKey,
  shareGroupTargetAssignmentMetadataValue,
} from './share-group.ts'
import {
  streamsGroupCurrentMemberAssignmentKey,
  streamsGroupCurrentMemberAssignmentValue,
  streamsGroupMemberMetadataKey,
  streamsGroupMemberMetadataValue,
  streamsGroupMetadataKey,
  streamsGroupMetadataValue,
  streamsGroupTargetAssignmentMemberKey,
  streamsGroupTargetAssignmentMemberValue,
  streamsGroupTargetAssignmentMetadataKey,
  streamsGroupTargetAssignmentMetadataValue,
  streamsGroupTopologyKey,
  streamsGroupTopologyValue,
} from './streams-group.ts'

/** The supported record types of `__consumer_offsets`. A key starts with its schema's `apiKey`. */
export const groupRecordTypes = {
  offsetCommit: { key: offsetCommitKey, value: offsetCommitValue },
  groupMetadata: { key: groupMetadataKey, value: groupMetadataValue },
  consumerGroupMetadata: { key: consumerGroupMetadataKey, value: consumerGroupMetadataValue },
  consumerGroupPartitionMetadata: { key: consumerGroupPartitionMetadataKey, value: consumerGroupPartitionMetadataValue },
  consumerGroupMemberMetadata: { key: consumerGroupMemberMetadataKey, value: consumerGroupMemberMetadataValue },
  consumerGroupTargetAssignmentMetadata: {
    key: consumerGroupTargetAssignmentMetadataKey,
    value: consumerGroupTargetAssignmentMetadataValue,
  },
  consumerGroupTargetAssignmentMember: { key: consumerGroupTargetAssignmentMemberKey, value: consumerGroupTargetAssignmentMemberValue },
  consumerGroupCurrentMemberAssignment: {
    key: consumerGroupCurrentMemberAssignmentKey,
    value: consumerGroupCurrentMemberAssignmentValue,
  },
  consumerGroupRegularExpression: { key: consumerGroupRegularExpressionKey, value: consumerGroupRegularExpressionValue },
  shareGroupMemberMetadata: { key: shareGroupMemberMetadataKey, value: shareGroupMemberMetadataValue },
  shareGroupMetadata: { key: shareGroupMetadataKey, value: shareGroupMetadataValue },
  shareGroupTargetAssignmentMetadata: { key: shareGroupTargetAssignmentMetadataKey, value: shareGroupTargetAssignmentMetadataValue },
  shareGroupTargetAssignmentMember: { key: shareGroupTargetAssignmentMemberKey, value: shareGroupTargetAssignmentMemberValue },
  shareGroupCurrentMemberAssignment: { key: shareGroupCurrentMemberAssignmentKey, value: shareGroupCurrentMemberAssignmentValue },
  shareGroupStatePartitionMetadata: { key: shareGroupStatePartitionMetadataKey, value: shareGroupStatePartitionMetadataValue },
  streamsGroupMetadata: { key: streamsGroupMetadataKey, value: streamsGroupMetadataValue },
  streamsGroupMemberMetadata: { key: streamsGroupMemberMetadataKey, value: streamsGroupMemberMetadataValue },
  streamsGroupTargetAssignmentMetadata: { key: streamsGroupTargetAssignmentMetadataKey, value: streamsGroupTargetAssignmentMetadataValue },
  streamsGroupTargetAssignmentMember: { key: streamsGroupTargetAssignmentMemberKey, value: streamsGroupTargetAssignmentMemberValue },
  streamsGroupCurrentMemberAssignment: { key: streamsGroupCurrentMemberAssignmentKey, value: streamsGroupCurrentMemberAssignmentValue },
  streamsGroupTopology: { key: streamsGroupTopologyKey, value: streamsGroupTopologyValue },
  keptOffset: { key: keptOffsetKey, value: keptOffsetValue },
} as const

export type GroupRecordType = keyof typeof groupRecordTypes
export type GroupKey<K extends GroupRecordType> = Message<(typeof groupRecordTypes)[K]['key']>
export type GroupValue<K extends GroupRecordType> = Message<(typeof groupRecordTypes)[K]['value']>

/** A record, which replaces the value of its key. A null value is a tombstone. */
export interface GroupRecordOf<K extends GroupRecordType> {
  readonly type: K
  readonly key: GroupKey<K>
  readonly value: GroupValue<K> | null
}

/** A decoded record of the coordinator's log, discriminated by `type`. */
export type GroupRecord = { [K in GroupRecordType]: GroupRecordOf<K> }[GroupRecordType]

/** An offset written in a transaction. It takes effect when the transaction commits. */
export interface PendingOffsetRecord {
  readonly type: 'pendingOffset'
  readonly producerId: number
  readonly producerEpoch: number
  readonly key: GroupKey<'offsetCommit'>
  readonly value: GroupValue<'offsetCommit'> | null
}

/** The marker that ends the open transaction of `producerId` in this partition. */
export interface EndTransactionRecord {
  readonly type: 'endTransaction'
  readonly producerId: number
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  readonly committed: boolean
  /** Selects the log's epoch check for a new marker. It is not stored, so it is 0 in a marker that was read from the log. */
  readonly transactionVersion: number
  /** For the batch of a new marker. */
  readonly transactionNumber?: number | undefined
}

/** Any entry of a coordinator's log. A batch holds plain records, the pending offsets of one producer, or one marker. */
export type GroupLogRecord = GroupRecord | PendingOffsetRecord | EndTransactionRecord

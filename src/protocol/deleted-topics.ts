// The private tagged fields with which deleted topics are listed, restored and purged (decision 0079).
import { PrivateField } from './private-field.ts'
import { array, bool, int16, int32, int64, type Message, string, type StructOf, structs, uuid } from './schema.ts'

/** A replica of a deleted topic, or a stray log. */
export const deletedReplicaFields = {
  topic: string('0+'),
  topicId: uuid('0+'),
  partition: int32('0+'),
  /** When the broker set the log aside. */
  deletedAt: int64('0+'),
  sizeBytes: int64('0+'),
  /** 0 if the broker did not know the topic's metadata. The remaining fields and the configs are then unknown too. */
  partitionCount: int32('0+'),
  replicas: array('0+', 'int32'),
  leaderEpoch: int32('0+'),
  /** The replica was in the ISR at the deletion and has lost nothing since, so it has every acknowledged record. */
  isComplete: bool('0+'),
}
export type DeletedReplica = StructOf<typeof deletedReplicaFields>

export const topicConfigsField = structs('0+', { name: string('0+'), value: string('0+') })

/** In a DescribeLogDirs request, an empty list asks for the list in the response. `expiresAt` is -1 for a stray log. */
export const deletedReplicasField = new PrivateField('DeletedReplicas', {
  replicas: structs('0+', {
    ...deletedReplicaFields,
    expiresAt: int64('0+'),
    /** The log's range; -1 if it is unknown. Both are 0 for a stray log. */
    logStartOffset: int64('0+', { tag: 0, default: -1 }),
    logEndOffset: int64('0+', { tag: 1, default: -1 }),
  }),
})
export type ListedReplica = Message<typeof deletedReplicasField.schema>['replicas'][number]

const transactionFields = { producerId: int64('0+'), producerEpoch: int16('0+'), coordinatorEpoch: int32('0+') }
export type OpenTransaction = StructOf<typeof transactionFields>

/**
 * In an AlterReplicaLogDirs request: recovers a deleted replica, and reserves it for the topic that will be created with `newTopicId`. A dry
 * run passes the zero id, which reserves nothing.
 */
export const reserveReplicaField = new PrivateField('ReserveReplica', {
  topicId: uuid('0+'),
  partition: int32('0+'),
  newTopicId: uuid('0+'),
  /** The open transactions to end, and the leader epoch of their markers. */
  markers: structs('0+', { ...transactionFields, committed: bool('0+') }),
  markerEpoch: int32('0+'),
})
export type Reservation = Message<typeof reserveReplicaField.schema>

/** In the response to `reserveReplicaField`. It is missing if the replica is gone or unusable. */
export const reservedReplicaField = new PrivateField('ReservedReplica', {
  ...deletedReplicaFields,
  configs: topicConfigsField,
  logEndOffset: int64('0+'),
  /** The leader epoch of the last batch; -1 if the log is empty. */
  lastEpoch: int32('0+'),
  openTransactions: structs('0+', transactionFields),
})
export type ReservedReplica = Message<typeof reservedReplicaField.schema>

/** In an AlterReplicaLogDirs request: erases the kept replicas of these deleted topics. */
export const purgeReplicasField = new PrivateField('PurgeReplicas', { topicIds: array('0+', 'uuid') })

/** In a DeleteTopics request and its RemoveTopicRecords: brokers keep no files. */
export const purgeTopicField = new PrivateField('PurgeTopic', {})

/** In a topic of a CreateTopics request: creates the topic for which replicas are reserved. */
export const restoreTopicField = new PrivateField('RestoreTopic', {
  topicId: uuid('0+'),
  /** A topic of the same name that is deleted in the same step, or the zero id. */
  replacedTopicId: uuid('0+'),
  partitions: structs('0+', { replicas: array('0+', 'int32'), isr: array('0+', 'int32'), leaderEpoch: int32('0+') }),
})
export type TopicRestore = Message<typeof restoreTopicField.schema>

/**
 * Beside `deletedReplicasField` in a request: the names that the client is about to restore or purge. The request fails without the right
 * on one of them, so the client can tell a denial from a topic that is gone.
 */
export const intendedUseField = new PrivateField('IntendedUse', {
  topics: array('0+', 'string'),
  /** `restore`, `rename` (a restore under another name) or `purge`. */
  use: string('0+'),
})
export interface IntendedUse {
  readonly topics: readonly string[]
  readonly use: 'restore' | 'rename' | 'purge'
}

/** In the only topic of a CreateTopics request, which has the new name: the controller opens a restore, and chooses the new topic id. */
export const openRestoreField = new PrivateField('OpenRestore', { name: string('0+'), id: uuid('0+') })

/** In the only topic of a broker's CreateTopics request: asks for the state of a restore, and may cancel it first. */
export const checkRestoreField = new PrivateField('CheckRestore', { topicId: uuid('0+'), cancel: bool('0+') })

/** In the result for `openRestoreField` and `checkRestoreField`. */
export const restoreStateField = new PrivateField('RestoreState', {
  topicId: uuid('0+'),
  /** The name that the topic will get; empty unless the restore is open. */
  name: string('0+'),
  isCreated: bool('0+'),
})
export type RestoreState = Message<typeof restoreStateField.schema>

/** A controller that does not know a topic's private field refuses this replication factor, and so creates no empty topic. */
export const invalidReplicationFactor = 0

/** In an AlterReplicaLogDirs request: the broker's group coordinators stage a deleted topic's offsets. A zero `newTopicId` only reports. */
export const stageOffsetsField = new PrivateField('StageOffsets', {
  name: string('0+'),
  topicId: uuid('0+'),
  newName: string('0+'),
  newTopicId: uuid('0+'),
  replacedTopicId: uuid('0+'),
  /** The end offsets of the restored and the replaced topic; -1 if the latter is missing. */
  partitions: structs('0+', { endOffset: int64('0+'), replacedEndOffset: int64('0+') }),
})
export type OffsetsRestore = Message<typeof stageOffsetsField.schema>

/** In the response to `stageOffsetsField`. */
export const stagedOffsetsField = new PrivateField('StagedOffsets', {
  /** The partition count of `__consumer_offsets`, and the partitions that this broker has finished. */
  partitionCount: int32('0+'),
  partitions: array('0+', 'int32'),
  /** `maySkip`: the group has members whose position in the replaced topic may be beyond its restored offset, or beyond 0. */
  groups: structs('0+', { groupId: string('0+'), hasOffsets: bool('0+'), maySkip: bool('0+') }),
})
export type StagedOnBroker = Message<typeof stagedOffsetsField.schema>

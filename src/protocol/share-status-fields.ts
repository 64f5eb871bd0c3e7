// The tagged fields of DescribeSharePartitions.
import { PrivateField } from './private-field.ts'
import { array, int64, string, structs } from './schema.ts'

/** The reasons why a share-partition delivers no new records. The first two are limits. */
export const stallReasons = ['incomplete-records', 'record-locks', 'open-transaction', 'state-writes', 'timers-overdue'] as const
export type StallReason = (typeof stallReasons)[number]

/** In a partition of the response, also beside an error. A reader skips the reasons that it does not know. */
export const shareStallsField = new PrivateField('ShareStalls', {
  /** The waiting records that are behind an open transaction. */
  blocked: int64('0+'),
  stalls: structs('0+', { reason: string('0+'), producerId: int64('0+', { default: -1 }) }),
})

/** In a partition of the response, for a queue: the markers, aborted records and copies of jobs that this leader has seen. */
export const surplusOffsetsField = new PrivateField('SurplusOffsets', { added: int64('0+'), finished: int64('0+') })

/** In the response of the group's coordinator: the members that have lost their connections to it. */
export const disconnectedMembersField = new PrivateField('DisconnectedMembers', { memberIds: array('0+', 'string') })

/** In a partition of the request: count the committed records from this offset, whatever the group's state. */
export const countFromField = new PrivateField('CountFrom', { offset: int64('0+') })

/** Beside `CountFrom`: leave out these offsets. */
export const countExceptField = new PrivateField('CountExcept', {
  ranges: structs('0+', { firstOffset: int64('0+'), lastOffset: int64('0+') }),
})

/** In the response: every broker honours the ranges of `queues/handled-letters.ts`. */
export const keepsHandledField = new PrivateField('KeepsHandledLetters', {})

/** The response to `CountFrom`. */
export const recordCountField = new PrivateField('RecordCount', { records: int64('0+') })

/** In a partition's result: the leader has deleted all offsets from this one to the log start offset as finished or moved jobs. */
export const finishedFromField = new PrivateField('FinishedFrom', { offset: int64('0+') })

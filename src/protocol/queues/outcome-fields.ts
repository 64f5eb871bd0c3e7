// The private fields that count the outcomes of a queue's jobs.
import type { Millis } from '../../base/units.ts'
import { PrivateField } from '../private-field.ts'
import { int64, type Message, string, structs, type Tagged } from '../schema.ts'

/** In the state of a share-partition, and in a partition of DescribeSharePartitions. It counts from the state's initialization. */
export const outcomeCountsField = new PrivateField('OutcomeCounts', {
  completed: int64('0+'),
  /** Attempts, not jobs. */
  failed: int64('0+'),
  /** The records whose jobs continue as copies in the timer topic. */
  copied: int64('0+'),
})
export type OutcomeCounts = Omit<Message<typeof outcomeCountsField.schema>, keyof Tagged>
export const noOutcomes: OutcomeCounts = { completed: 0, failed: 0, copied: 0 }

export function withOutcomes(outcomes: OutcomeCounts | undefined, others: Tagged = {}): Tagged {
  return outcomes === undefined ? others : outcomeCountsField.write(outcomes, others)
}

/** The tag, the length and the value. */
const outcomeCountsBytes = 29

export function outcomeBytesOf(message: Tagged): number {
  return outcomeCountsField.isIn(message) ? outcomeCountsBytes : 0
}

export const recentErrorsMax = 5
export const recentWindowMs: Millis = 300_000

/** In a partition of DescribeSharePartitions, for a queue's topic and its timer topic. */
export const recentOutcomesField = new PrivateField('RecentOutcomes', {
  /** This leader's counts of the last five minutes. */
  completed: int64('0+'),
  failed: int64('0+'),
  retrying: int64('0+'),
  /** Every retrying job of a timer partition is below this offset. 0 without such jobs, and in the queue's topic. */
  retryingEnd: int64('0+'),
  /** Null without READ on the queue's topic. */
  errors: structs(
    '0+',
    { message: string('0+'), stack: string('0+'), count: int64('0+'), lastAt: int64('0+'), offset: int64('0+') },
    { nullable: '0+' },
  ),
  /** The time since the last change of leader. 0 from release 0.8.0, and in the timer topic. */
  leaderMs: int64('0+', { default: 0, tag: 0 }),
})
export type RecentOutcomes = Message<typeof recentOutcomesField.schema>
export type RecentError = NonNullable<RecentOutcomes['errors']>[number]

// Combines the recent outcomes that the leaders of a queue's partitions report.
import { sum } from '../../base/lists.ts'
import { recentErrorsMax, recentWindowMs } from '../../protocol/queues/outcome-fields.ts'
import type { SharePartitionCounts } from '../groups/share-partitions.ts'

/** The failed attempts with one error message. */
export interface QueueError {
  /** The first 256 bytes. */
  readonly message: string
  readonly stack: string | null
  /** A lower bound, because leaders keep only their latest errors. */
  readonly count: number
  /** In epoch milliseconds. */
  readonly lastAt: number
  /** With `partition` and `offset`, the record of the latest such job. It is in the queue's topic or the timer topic. */
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** A new leader's failure rate counts after this many attempts. */
const representativeAttemptsMin = 20

/** A leader keeps its recent outcomes in memory. The stored count shows that there were earlier failures, but not when. */
export function hasUnseenFailures(partitions: readonly Pick<SharePartitionCounts, 'outcomes' | 'recent'>[]): boolean {
  return partitions.some(({ outcomes, recent }) => {
    if (outcomes === undefined || recent === undefined || outcomes.failed <= recent.failed) return false
    return recent.leaderMs < recentWindowMs && recent.completed + recent.failed < representativeAttemptsMin
  })
}

/** Covers the partitions whose leaders report, so that an outage does not hide the failures of the others. */
export function failureRateOf(partitions: readonly SharePartitionCounts[]): number | null {
  const failed = sum(partitions, (it) => it.recent?.failed ?? 0)
  const attempts = failed + sum(partitions, (it) => it.recent?.completed ?? 0)
  return attempts === 0 ? null : failed / attempts
}

/** A new leader knows no errors, but the retrying jobs in the timer topic carry theirs. */
export function recentErrorsOf(partitions: readonly SharePartitionCounts[], timers: readonly SharePartitionCounts[]): QueueError[] | null {
  const seen = errorsIn(partitions)
  const errors = [...seen, ...errorsIn(timers).filter(({ message }) => seen.every((it) => it.message !== message))]
  if (errors.length === 0 && partitions.some((it) => !it.recent?.errors)) return null
  return errors.sort((a, b) => b.lastAt - a.lastAt).slice(0, recentErrorsMax)
}

function errorsIn(partitions: readonly SharePartitionCounts[]): QueueError[] {
  const all = partitions.flatMap(({ topic, partition, recent }) => (recent?.errors ?? []).map((it) => ({ ...it, topic, partition })))
  return [...Map.groupBy(all, (it) => it.message).values()].map((same) => ({
    ...same.reduce((latest, it) => (it.lastAt > latest.lastAt ? it : latest)),
    stack: same.find((it) => it.stack !== '')?.stack ?? null,
    count: sum(same, (it) => it.count),
  }))
}

import { sum } from '../../base/lists.ts'
import { offsetCount } from '../../base/offset-ranges.ts'
import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { FailedRange } from '../../coordinators/share/partition/types.ts'
import { type RecentError, recentErrorsMax, recentWindowMs } from '../../protocol/queues/outcome-fields.ts'
import { boundedJobError } from '../../protocol/queues/queue-fields.ts'
import type { ReportedErrors } from './dead-letters/last-errors.ts'

const bucketMs: Millis = 10_000
const errorAgeMsMax: Millis = 86_400_000

/** The outcomes that this process has seen in one partition of a queue. It outlives the share-partition, which ends with its workers. */
export class OutcomeHistory {
  /** For metrics. A stored count would appear at a new leader all at once, which Prometheus can read as a burst. */
  readonly total = { completed: 0, failed: 0 }
  private readonly clock: Pick<Clock, 'mono' | 'wall'>
  private readonly buckets: { readonly startAt: Millis; completed: number; failed: number }[] = []
  /** One for each message, the latest first. */
  private errors: readonly RecentError[] = []

  constructor(clock: Pick<Clock, 'mono' | 'wall'>) {
    this.clock = clock
  }

  onCompleted(count: number): void {
    if (count > 0) this.add('completed', count)
  }

  onFailed(failure: FailedRange, reported?: ReportedErrors): void {
    const { message, lastOffset: offset } = failure
    const count = offsetCount([failure])
    this.add('failed', count)
    const known = this.recentErrors().find((it) => it.message === message)
    const own = reported?.get(offset)
    const stack = own?.stack ? boundedJobError(own).stack : (known?.stack ?? '')
    const error = { message, stack, count: count + (known?.count ?? 0), lastAt: Math.floor(this.clock.wall()), offset }
    this.errors = [error, ...this.errors.filter((it) => it.message !== message)].slice(0, recentErrorsMax)
  }

  recentCounts(): typeof this.total {
    const buckets = this.buckets.filter((it) => this.clock.mono() - it.startAt < recentWindowMs)
    return { completed: sum(buckets, (it) => it.completed), failed: sum(buckets, (it) => it.failed) }
  }

  recentErrors(): readonly RecentError[] {
    const since = this.clock.wall() - errorAgeMsMax
    return this.errors.filter((it) => it.lastAt > since)
  }

  private add(outcome: 'completed' | 'failed', count: number): void {
    const now = this.clock.mono()
    let bucket = this.buckets.at(-1)
    if (bucket === undefined || now - bucket.startAt >= bucketMs) {
      bucket = { startAt: now, completed: 0, failed: 0 }
      if (this.buckets.push(bucket) > recentWindowMs / bucketMs) this.buckets.shift()
    }
    bucket[outcome] += count
    this.total[outcome] += count
  }
}

import type { Clock } from '../../base/ports.ts'
import type { Epoch, Millis, Offset, Timestamp } from '../../base/units.ts'
import { failedAtOf } from '../../protocol/queues/job-headers.ts'
import { timerDelayMs } from '../../protocol/queues/job-timers.ts'
import { dueTimeOf } from '../../protocol/queues/job-times.ts'
import { ageResolutionMs, TimerAges } from '../../protocol/queues/timer-ages.ts'
import type { ReleaseGate } from '../../client/consumer/release-gate.ts'
import type { AssignedPartition } from '../../client/consumer/types.ts'
import type { ConsumedRecord } from '../../client/records/topic-record.ts'
import { type RetryNow, retryNowWindowMs } from '../../protocol/queues/retry-now.ts'

type TimerRecord = Pick<ConsumedRecord, 'partition' | 'offset' | 'timestamp' | 'headers'>

const heartbeatAgeMsMax: Millis = 3_000
/** An append time counts unless it is this far after the record was first seen. The share of the age allows for the clocks' rates. */
const tolerance = { ms: 1_000, share: 1 / 32 }

/** Releases timer records by the cluster's time, while the coordinator accepts the mover's heartbeats. */
export class TimerGate implements ReleaseGate {
  /** The latest result of `now`, by which the records of the current call were released. */
  releasedAt: Timestamp = 0
  private releasedAtMono: Millis = 0
  private readonly clock: Clock
  private readonly clusterTime: () => Timestamp | null
  private readonly ages: TimerAges[] = []
  private heartbeatAt: Millis = -Infinity
  private readonly retryNow: RetryNow | null

  constructor(clock: Clock, clusterTime: () => Timestamp | null, retryNow: RetryNow | null = null) {
    this.retryNow = retryNow
    this.clock = clock
    this.clusterTime = clusterTime
  }

  /** The heartbeat's time itself is not used, so that a correction of the clock applies at once. */
  readonly onBrokerTime = (time: Timestamp | null): void => {
    this.heartbeatAt = time === null ? -Infinity : this.clock.mono()
  }

  onEndOffset({ topicId, partition }: AssignedPartition, offset: Offset, leaderEpoch: Epoch): void {
    const ages = (this.ages[partition] ??= new TimerAges(partition))
    ages.onEndOffset(`${topicId} ${leaderEpoch}`, offset, this.clock.mono())
  }

  refetchMs(partition: number): Millis {
    return ageResolutionMs(partition)
  }

  now(): Timestamp | null {
    const mono = this.clock.mono()
    if (mono - this.heartbeatAt > heartbeatAgeMsMax) return null
    const time = this.clusterTime()
    if (time === null) return null
    this.releasedAtMono = mono
    return (this.releasedAt = Math.floor(time))
  }

  /** The record's timestamp, or the time at which it was first seen if the clocks disagree. Call `now` first. */
  appendTimeOf({ partition, offset, timestamp }: TimerRecord): Timestamp {
    const ageMs = this.ages[partition]?.ageOf(offset, this.releasedAtMono) ?? 0
    const seenAt = Math.ceil(this.releasedAt - ageMs)
    return Number(timestamp) > seenAt + tolerance.ms + ageMs * tolerance.share ? seenAt : Number(timestamp)
  }

  /** `dueTimeOf`, or the time of a `queue retry-now` after the job's failure. A request from the future ends no back-off before its time. */
  dueAt(record: TimerRecord, appendedAt: Timestamp): Timestamp {
    const { retryNow } = this
    const dueAt = dueTimeOf(record, appendedAt)
    return retryNow !== null && (failedAtOf(record) ?? Infinity) <= retryNow.at ? Math.min(dueAt, retryNow.at) : dueAt
  }

  releaseAt(record: TimerRecord): Timestamp {
    const appendedAt = this.appendTimeOf(record)
    const { at = 0, ends } = this.retryNow ?? {}
    // The window bounds the extra moves if the topic was recreated, and new records have those offsets.
    const isInWindow = appendedAt <= at + retryNowWindowMs && at <= this.releasedAt + retryNowWindowMs
    if (record.offset < (ends?.[record.partition] ?? 0) && isInWindow) return 0
    return Math.min(this.dueAt(record, appendedAt), appendedAt + timerDelayMs(record.partition))
  }
}

import { Prng } from '../../../base/prng.ts'
import type { Millis } from '../../../base/units.ts'

export const shareGroup = 'workers'
export const deadLetterTopic = 'dlq.workers'
export const shareStateTopic = '__share_group_state'
/** The lowest value that a broker allows. */
export const lockDurationMs: Millis = 1_000

/** The share group of one run. */
export interface ShareOptions {
  readonly consumers: number
  readonly deliveryCountLimit: number
  readonly maxRecordLocks: number
  /** The probability that a consumer releases, rejects, renews or forgets a record instead of accepting it. */
  readonly failureProbability: number
  /** `share.coordinator.snapshot.update.records.per.snapshot` */
  readonly updatesPerSnapshot: number
  /** The dead-letter topic is created only after the faults, so dead letters stay pending across leader changes. */
  readonly createsDeadLetterTopicLate: boolean
}

/** Uses a separate generator, so the share group does not affect the seed's other options. */
export function drawShare(seed: number): ShareOptions {
  const prng = new Prng(seed + 29_000_039)
  return {
    consumers: prng.between(2, 3),
    deliveryCountLimit: prng.pick([2, 3, 5]),
    maxRecordLocks: prng.pick([100, 2_000]),
    failureProbability: prng.pick([0.02, 0.1, 0.3]),
    updatesPerSnapshot: prng.pick([3, 20, 500]),
    createsDeadLetterTopicLate: prng.chance(0.2),
  }
}

export function shareProperties(options: ShareOptions): Record<string, string> {
  return {
    'group.share.min.heartbeat.interval.ms': '200',
    'group.share.heartbeat.interval.ms': '500',
    'group.share.min.session.timeout.ms': '1000',
    'group.share.session.timeout.ms': '3000',
    'group.share.min.record.lock.duration.ms': String(lockDurationMs),
    'group.share.record.lock.duration.ms': String(lockDurationMs),
    'group.share.delivery.count.limit': String(options.deliveryCountLimit),
    'group.share.partition.max.record.locks': String(options.maxRecordLocks),
    'share.coordinator.state.topic.num.partitions': '1',
    'share.coordinator.state.topic.prune.interval.ms': '2000',
    'share.coordinator.cold.partition.snapshot.interval.ms': '3000',
    'share.coordinator.snapshot.update.records.per.snapshot': String(options.updatesPerSnapshot),
  }
}

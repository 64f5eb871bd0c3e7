import { Prng } from '../../../base/prng.ts'
import type { Millis } from '../../../base/units.ts'
import type { ApplicationOptions } from '../../client/options.ts'

export const shareGroup = 'workers'
export const deadLetterTopic = 'dlq.workers'
export const shareStateTopic = '__share_group_state'
/** The lowest value that a broker allows. */
export const lockDurationMs: Millis = 1_000

/** The features that turn a share group into a work queue. */
export interface QueueOptions {
  /** Processes that run `client.work()`. */
  readonly workers: number
  readonly concurrency: number
  /** The mean time between two disruptions of a worker. */
  readonly uptimeMs: Millis
  readonly disruptions: ApplicationOptions['disruptions']
  readonly backoffMs: Millis
  readonly backoffMsMax: Millis
  readonly deliveryDelayMs: Millis
  /** -1 keeps the finished records. */
  readonly finishedRetentionMs: Millis
}

export const withoutQueueFeatures: QueueOptions = {
  workers: 0,
  concurrency: 1,
  uptimeMs: Infinity,
  disruptions: [],
  backoffMs: 0,
  backoffMsMax: 0,
  deliveryDelayMs: 0,
  finishedRetentionMs: -1,
}

/** The share group of one run. */
export interface ShareOptions extends QueueOptions {
  /** Consumers that send their own requests. */
  readonly consumers: number
  readonly deliveryCountLimit: number
  readonly maxRecordLocks: number
  /** The probability that a consumer releases, rejects, renews or forgets a record, or that a handler is slow or fails. */
  readonly failureProbability: number
  /** `share.coordinator.snapshot.update.records.per.snapshot` */
  readonly updatesPerSnapshot: number
  /** The dead-letter topic is created only after the faults, so dead letters stay pending across leader changes. */
  readonly createsDeadLetterTopicLate: boolean
}

/** Uses a separate generator, so the share group does not affect the seed's other options. */
export function drawShare(seed: number): ShareOptions {
  const prng = new Prng(seed + 29_000_039)
  const group = {
    consumers: prng.between(2, 3),
    deliveryCountLimit: prng.pick([2, 3, 5]),
    maxRecordLocks: prng.pick([100, 2_000]),
    failureProbability: prng.pick([0.02, 0.1, 0.3]),
    updatesPerSnapshot: prng.pick([3, 20, 500]),
    createsDeadLetterTopicLate: prng.chance(0.2),
  }
  const workers = prng.pick([0, 1, 2, 2, 3])
  const backoffMs = prng.pick([0, 100, 400, 1_500])
  return {
    ...group,
    consumers: workers === 0 ? group.consumers : prng.between(0, 2),
    workers,
    concurrency: prng.pick([1, 4, 20]),
    uptimeMs: prng.pick([2_000, 4_000, 12_000]),
    disruptions: ['close', 'crash', 'freeze'],
    backoffMs,
    backoffMsMax: backoffMs * prng.pick([1, 3]),
    deliveryDelayMs: prng.pick([0, 0, 200, 2_000]),
    finishedRetentionMs: prng.pick([-1, -1, 0, 1_000]),
  }
}

export function shareGroupSettings({ backoffMs, backoffMsMax }: QueueOptions): Record<string, string> {
  const backoff = { 'odradek.share.retry.backoff.ms': String(backoffMs), 'odradek.share.retry.backoff.max.ms': String(backoffMsMax) }
  return {
    'share.auto.offset.reset': 'earliest',
    'errors.deadletterqueue.topic.name': deadLetterTopic,
    'errors.deadletterqueue.copy.record.enable': 'true',
    ...(backoffMs > 0 ? backoff : {}),
  }
}

export function shareTopicSettings({ deliveryDelayMs, finishedRetentionMs }: QueueOptions): Record<string, string> {
  return {
    ...(deliveryDelayMs > 0 ? { 'odradek.share.delivery.delay.ms': String(deliveryDelayMs) } : {}),
    ...(finishedRetentionMs >= 0 ? { 'odradek.share.finished.retention.ms': String(finishedRetentionMs) } : {}),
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
    ...(options.finishedRetentionMs >= 0 ? { 'log.retention.check.interval.ms': '500' } : {}),
  }
}

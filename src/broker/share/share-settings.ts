import type { Millis } from '../../base/units.ts'
import { groupOverride } from '../../config/group-rules.ts'
import { noLayer } from '../../config/layers.ts'
import { parseRateLimit, type QueueRateLimit, rateLimitKey } from '../../config/queue-rate-limit.ts'
import { type OffsetReset, parseOffsetReset } from '../../config/offset-reset.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { type BoundedDefault, kafkaDeliveryCountLimit, type SharePartitionConfigs } from '../../config/share-partition-configs.ts'
import { groupConfigs } from '../../config/topic-configs.ts'
import { keyOf } from '../../config/config-key.ts'
import type { SharePartitionSettings } from '../../coordinators/share/partition/types.ts'
import { clamped } from '../coordinators/group-settings.ts'
import { pausedKey } from '../../protocol/queues/job-timers.ts'
import { parseRetryNow, retryNowKey } from '../../protocol/queues/retry-now.ts'

/** The effective configuration of one share group on the leaders of its partitions. */
export interface ShareSettings extends SharePartitionSettings {
  /** The group is this topic's queue and has a timer topic, so records can be copies. */
  readonly hasTimers: boolean
  readonly isPaused: boolean
  /** The time of the last `queue retry-now`, in epoch milliseconds. */
  readonly retryNowAt?: number | undefined
  readonly rateLimit: QueueRateLimit | null
  readonly readCommitted: boolean
  readonly offsetReset: OffsetReset
}

/** The settings that do not come from the topic. */
export type ShareGroupSettings = Omit<ShareSettings, 'deliveryDelayMs' | 'copiesBackoffs' | 'hasTimers'>

/** The first back-off of a group that has no delivery limit, and sets no back-off. */
const unlimitedRetryBackoffMs: Millis = 100

/** A group's overrides, else the broker's values. Numbers are clamped to this broker's bounds, and unparsable overrides are ignored. */
export function shareSettingsOf(
  layer: ConfigLayer | undefined,
  config: SharePartitionConfigs,
  deadLetters: boolean,
  hasKafkaBrokers = false,
): ShareGroupSettings {
  const own = layer ?? noLayer
  const bounded = (name: string, { value, min, max }: BoundedDefault): number => clamped(groupOverride(own, name) ?? value, min, max)
  const text = (name: string): string => own.get(name)?.trim() ?? ''
  const orDefault = (name: string): number => groupOverride(own, name) ?? Number(keyOf(groupConfigs, name).default)
  const deliveryCountLimit = deliveryCountLimitOf(own, config, deadLetters)
  const isUnlimited = deliveryCountLimit === Infinity
  const ownBackoffMs = groupOverride(own, 'odradek.share.retry.backoff.ms')
  return {
    deliveryCountLimit,
    maxRecordLocks: bounded('share.partition.max.record.locks', config.recordLocksMax),
    countsLocksAsKafka: hasKafkaBrokers && isUnlimited && (ownBackoffMs ?? 0) === 0,
    recordLockDurationMs: bounded('share.record.lock.duration.ms', config.recordLockDurationMs),
    renewEnabled: text('share.renew.acknowledge.enable').toLowerCase() !== 'false',
    deadLetters,
    retryBackoffMs: ownBackoffMs ?? (isUnlimited ? unlimitedRetryBackoffMs : 0),
    retryBackoffMaxMs: orDefault('odradek.share.retry.backoff.max.ms'),
    isPaused: isPaused(own),
    retryNowAt: parseRetryNow(own.get(retryNowKey))?.at,
    rateLimit: parseRateLimit(own.get(rateLimitKey)),
    readCommitted: text('share.isolation.level') !== 'read_uncommitted',
    offsetReset: parseOffsetReset(text('share.auto.offset.reset')) ?? { kind: 'earliest' },
  }
}

/** The last delivery drops a record unless the group has a dead-letter topic, so only a key that is set may limit such a group. */
function deliveryCountLimitOf(group: ConfigLayer, config: SharePartitionConfigs, deadLetters: boolean): number {
  const { value, min, max } = config.deliveryCountLimit
  const limit = groupOverride(group, 'share.delivery.count.limit') ?? value ?? (deadLetters ? kafkaDeliveryCountLimit : null)
  return limit === null ? Infinity : clamped(limit, min, max)
}

export function isPaused(group: ConfigLayer): boolean {
  return group.get(pausedKey)?.trim().toLowerCase() === 'true'
}

/** The default does not count, because a leader that runs Kafka or release 0.8.0 has another one. */
export function setsReadCommitted(group: ConfigLayer): boolean {
  return group.get('share.isolation.level')?.trim() === 'read_committed'
}

import type { ReportProblem } from './primitives.ts'
import type { ServerValues } from './server-values.ts'

/** A broker's default for a group config, and the bounds of a group's own value. */
export interface BoundedDefault<Value = number> {
  readonly value: Value
  readonly min: number
  readonly max: number
}

/** The settings of share-partition leaders (ShareGroupConfig). */
export interface SharePartitionConfigs {
  /** The value is null unless the broker sets one. */
  readonly deliveryCountLimit: BoundedDefault<number | null>
  readonly recordLocksMax: BoundedDefault
  readonly recordLockDurationMs: BoundedDefault
  /** Null derives the limit from the heap. */
  readonly sessionsMax: number | null
}

/** Kafka's default of `share.delivery.count.limit`. Here it is the default only for a group with a dead-letter topic. */
export const kafkaDeliveryCountLimit = 5

const sessionsKey = 'group.share.max.share.sessions'
/** Kafka's default. */
const defaultSessionsMin = 2_000
/** Several times the memory of a session and its connection. */
const heapBytesPerSession = 128 * 1024

const boundedSettings = {
  deliveryCountLimit: 'delivery.count.limit',
  recordLocksMax: 'partition.max.record.locks',
  recordLockDurationMs: 'record.lock.duration.ms',
} as const

export function sharePartitionConfigsOf(values: ServerValues): SharePartitionConfigs {
  return {
    deliveryCountLimit: optionalDefault(values, boundedSettings.deliveryCountLimit),
    recordLocksMax: boundedDefault(values, boundedSettings.recordLocksMax),
    recordLockDurationMs: boundedDefault(values, boundedSettings.recordLockDurationMs),
    sessionsMax: values.has(sessionsKey) ? values.number(sessionsKey) : null,
  }
}

export function shareSessionsLimit({ sessionsMax }: SharePartitionConfigs, heapBytes: number): number {
  return sessionsMax ?? Math.max(defaultSessionsMin, Math.floor(heapBytes / heapBytesPerSession))
}

function boundedDefault(values: ServerValues, setting: string): BoundedDefault {
  return { ...optionalDefault(values, setting), value: values.number(`group.share.${setting}`) }
}

function optionalDefault(values: ServerValues, setting: string): BoundedDefault<number | null> {
  const numberOf = (prefix: string): number => values.number(`group.share.${prefix}${setting}`)
  const value = values.value(`group.share.${setting}`) === null ? null : numberOf('')
  return { value, min: numberOf('min.'), max: numberOf('max.') }
}

/** Kafka refuses to start with such a value. Here it is a warning, because earlier releases accepted it. */
export function warnAboutSharePartitions(values: ServerValues, warn: ReportProblem): void {
  for (const setting of Object.values(boundedSettings)) {
    const { value, min, max } = optionalDefault(values, setting)
    if (value === null) continue
    if (value < min) warn(`group.share.${setting}`, `is less than group.share.min.${setting}, so share groups use ${min}`)
    if (value > max) warn(`group.share.${setting}`, `is greater than group.share.max.${setting}, so share groups use ${max}`)
  }
}

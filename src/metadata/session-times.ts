import type { Millis } from '../base/units.ts'
import { ELR_VERSION, KRAFT_VERSION } from './supported-features.ts'

export interface SessionTimes {
  readonly sessionTimeoutMs: Millis
  readonly heartbeatIntervalMs: Millis
}

export interface RegisteredFeature {
  readonly name: string
  readonly minSupportedVersion: number
  readonly maxSupportedVersion: number
}

/** The defaults of `broker.session.timeout.ms` and `broker.heartbeat.interval.ms`. */
export const defaultSessionTimes: SessionTimes = { sessionTimeoutMs: 1_300, heartbeatIntervalMs: 200 }
export const kafkaSessionTimes: SessionTimes = { sessionTimeoutMs: 9_000, heartbeatIntervalMs: 2_000 }

const HEARTBEAT_INTERVAL = 'odradek.heartbeat.interval.ms'
const LEASE = 'odradek.lease.ms'

/** Whether the settings only repeat Kafka's defaults, as a file that was written for Kafka may. */
export function areKafkaDefaults({ sessionTimeoutMs, heartbeatIntervalMs }: SessionTimes): boolean {
  return sessionTimeoutMs === kafkaSessionTimes.sessionTimeoutMs && heartbeatIntervalMs === kafkaSessionTimes.heartbeatIntervalMs
}

/** The times that apply between Odradek nodes. Kafka's defaults in a shared file apply to Kafka's brokers only. */
export function ownSessionTimes(configured: SessionTimes): SessionTimes {
  return areKafkaDefaults(configured) ? defaultSessionTimes : configured
}

/**
 * A broker's heartbeat interval and lease. A Kafka controller ignores the declaration and by default fences after 9 s, so neither exceeds
 * Kafka's default. Both then also fit in the 16 bits of a feature level.
 */
export function brokerSessionTimes(configured: SessionTimes): SessionTimes {
  const own = ownSessionTimes(configured)
  return {
    sessionTimeoutMs: Math.min(own.sessionTimeoutMs, kafkaSessionTimes.sessionTimeoutMs),
    heartbeatIntervalMs: Math.min(own.heartbeatIntervalMs, kafkaSessionTimes.heartbeatIntervalMs),
  }
}

/**
 * Declares a broker's times in its registration. Kafka stores and ignores an unknown feature whose range includes 0, so the declaration
 * reaches every later controller through the metadata log (decision 0062).
 */
export function sessionFeatures({ sessionTimeoutMs, heartbeatIntervalMs }: SessionTimes): RegisteredFeature[] {
  return [
    { name: HEARTBEAT_INTERVAL, minSupportedVersion: 0, maxSupportedVersion: Math.max(1, heartbeatIntervalMs) },
    { name: LEASE, minSupportedVersion: 0, maxSupportedVersion: Math.max(1, sessionTimeoutMs) },
  ]
}

/** The times that `sessionFeatures` declared, or null. */
export function declaredSessionTimes(features: readonly RegisteredFeature[]): SessionTimes | null {
  const valueOf = (name: string): number => features.find((it) => it.name === name)?.maxSupportedVersion ?? 0
  const times = { sessionTimeoutMs: valueOf(LEASE), heartbeatIntervalMs: valueOf(HEARTBEAT_INTERVAL) }
  return times.sessionTimeoutMs > 0 && times.heartbeatIntervalMs > 0 ? times : null
}

/**
 * Whether Odradek sent a broker registration. Its first release declares no times. It registers ELR without `kraft.version`, which no
 * release of Kafka does.
 */
export function isOdradekBroker(features: readonly RegisteredFeature[]): boolean {
  const has = (name: string): boolean => features.some((it) => it.name === name)
  return declaredSessionTimes(features) !== null || (has(ELR_VERSION) && !has(KRAFT_VERSION))
}

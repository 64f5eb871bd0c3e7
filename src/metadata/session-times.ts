import type { SessionTimes } from '../config/session-times.ts'
import { ELR_VERSION, KRAFT_VERSION } from './supported-features.ts'

export interface RegisteredFeature {
  readonly name: string
  readonly minSupportedVersion: number
  readonly maxSupportedVersion: number
}

const HEARTBEAT_INTERVAL = 'odradek.heartbeat.interval.ms'
const LEASE = 'odradek.lease.ms'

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

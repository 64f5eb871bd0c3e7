import type { Millis } from '../base/units.ts'

export interface SessionTimes {
  readonly sessionTimeoutMs: Millis
  readonly heartbeatIntervalMs: Millis
}

/** The defaults of `broker.session.timeout.ms` and `broker.heartbeat.interval.ms`. */
export const defaultSessionTimes: SessionTimes = { sessionTimeoutMs: 1_300, heartbeatIntervalMs: 200 }
export const kafkaSessionTimes: SessionTimes = { sessionTimeoutMs: 9_000, heartbeatIntervalMs: 2_000 }

/**
 * A broker's heartbeat interval and lease. A Kafka controller ignores the declaration and by default fences after 9 s, so neither exceeds
 * Kafka's default. Both then also fit in the 16 bits of a feature level.
 */
export function brokerSessionTimes(configured: SessionTimes): SessionTimes {
  return {
    sessionTimeoutMs: Math.min(configured.sessionTimeoutMs, kafkaSessionTimes.sessionTimeoutMs),
    heartbeatIntervalMs: Math.min(configured.heartbeatIntervalMs, kafkaSessionTimes.heartbeatIntervalMs),
  }
}

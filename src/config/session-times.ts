import type { Millis } from '../base/units.ts'

export interface SessionTimes {
  readonly sessionTimeoutMs: Millis
  readonly heartbeatIntervalMs: Millis
}

/** The defaults of `broker.session.timeout.ms` and `broker.heartbeat.interval.ms`. */
export const defaultSessionTimes: SessionTimes = { sessionTimeoutMs: 1_300, heartbeatIntervalMs: 200 }
export const kafkaSessionTimes: SessionTimes = { sessionTimeoutMs: 9_000, heartbeatIntervalMs: 2_000 }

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

import type { ConnectionContext } from '../../../network/server/handlers.ts'

/**
 * Version 2.10 changed how librdkafka identifies brokers. Null for other clients.
 * A binding may report its own name, and a version such as `1.11.1-librdkafka-2.16.0`. The last version is that of librdkafka.
 */
export function librdkafkaVersion({ softwareName, softwareVersion }: ConnectionContext): 'before-2.10' | 'since-2.10' | null {
  if (!/^confluent-kafka-|rdkafka/.test(softwareName) && !softwareVersion.includes('rdkafka')) return null
  const version = /^(?:.*rdkafka-)?v?(\d+)\.(\d+)/.exec(softwareVersion)
  if (version === null) return 'since-2.10'
  const major = Number(version[1])
  return major > 2 || (major === 2 && Number(version[2]) >= 10) ? 'since-2.10' : 'before-2.10'
}

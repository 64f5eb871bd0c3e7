// The __consumer_offsets record schemas of the build under test, and the jar with Kafka's definitions of them.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { jarsComplete, jarsDirectory, kafkaVersion } from '../rig/peers.mjs'
import { load } from '../wire/schemas.mjs'

export const jar = join(jarsDirectory(), `kafka-group-coordinator-${kafkaVersion}.jar`)

/** For a test's `skip` option: false if the jar exists, otherwise the reason to skip. */
export function withoutGroupCoordinator() {
  if (jarsComplete() && existsSync(jar)) return false
  return `needs the jars of Apache Kafka ${kafkaVersion}; run node scripts/peers.mjs (requires Maven), or set KAFKA_JARS to their directory`
}

/** All record types as `{ type, key, value }`, where `key` and `value` are schemas. */
export async function recordTypes() {
  const { groupRecordTypes } = await load('groups', 'records', 'group-record.js')
  return Object.entries(groupRecordTypes).map(([type, { key, value }]) => ({ type, key, value }))
}

/** The class that Kafka generates for a message. @param {{ name: string }} schema */
export const javaClass = ({ name }) => `org.apache.kafka.coordinator.group.generated.${name}`

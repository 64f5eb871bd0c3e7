// The record schemas of __consumer_offsets and __share_group_state in the build under test, and the jars with Kafka's definitions of them.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { jarsComplete, jarsDirectory, kafkaVersion } from '../../rig/peers.mjs'
import { load } from '../../protocol/schemas.mjs'

export const jar = join(jarsDirectory(), `kafka-group-coordinator-${kafkaVersion}.jar`)
export const shareJar = join(jarsDirectory(), `kafka-share-coordinator-${kafkaVersion}.jar`)

/** For a test's `skip` option: false if the jar exists, otherwise the reason to skip. */
export function withoutGroupCoordinator() {
  if (jarsComplete() && existsSync(jar)) return false
  return `needs the jars of Apache Kafka ${kafkaVersion}; run node scripts/peers.mjs (requires Maven), or set KAFKA_JARS to their directory`
}

/** Kafka's record types of __consumer_offsets as `{ type, key, value }`, where `key` and `value` are schemas. */
export async function recordTypes() {
  const { groupRecordTypes } = await load('coordinators', 'groups', 'records', 'group-record.js')
  return Object.entries(groupRecordTypes)
    .filter(([type]) => type !== 'keptOffset')
    .map(([type, { key, value }]) => ({ type, key, value }))
}

/** The record types of __share_group_state, in the same form. */
export async function shareStateRecordTypes() {
  const schemas = await load('coordinators', 'share', 'state', 'records.js')
  return ['shareSnapshot', 'shareUpdate'].map((type) => ({ type, key: schemas[`${type}Key`], value: schemas[`${type}Value`] }))
}

/** The class that Kafka generates for a message. @param {'group' | 'share'} coordinator @param {{ name: string }} schema */
export const javaClass = (coordinator, { name }) => `org.apache.kafka.coordinator.${coordinator}.generated.${name}`

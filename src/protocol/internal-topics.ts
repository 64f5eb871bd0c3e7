/** Stores groups and their committed offsets (Topic.GROUP_METADATA_TOPIC_NAME). */
export const OFFSETS_TOPIC = '__consumer_offsets'
export const TRANSACTIONS_TOPIC = '__transaction_state'
export const SHARE_STATE_TOPIC = '__share_group_state'
/** The state of the schema registry. As in Confluent's, it is an ordinary topic. */
export const SCHEMAS_TOPIC = '_schemas'

/** Topics that coordinators write and clients may not (org.apache.kafka.common.internals.Topic). */
export const internalTopics: ReadonlySet<string> = new Set([OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_STATE_TOPIC])

export function isInternalTopic(name: string): boolean {
  return internalTopics.has(name)
}

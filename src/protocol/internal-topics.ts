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

export interface StateTopic {
  /** A noun phrase for messages. */
  readonly content: string
  /** With any other value, retention or compaction deletes live state, or the log grows without limit. */
  readonly requiredConfigs: readonly (readonly [name: string, value: string])[]
}

const compacted = [['cleanup.policy', 'compact']] as const

/** The topics in which the cluster stores its own state. */
export const stateTopics: ReadonlyMap<string, StateTopic> = new Map<string, StateTopic>([
  [OFFSETS_TOPIC, { content: 'the groups and their offsets', requiredConfigs: compacted }],
  [TRANSACTIONS_TOPIC, { content: 'the state of transactions', requiredConfigs: compacted }],
  [
    SHARE_STATE_TOPIC,
    {
      content: 'the progress of queues and share groups',
      // The coordinator prunes this topic itself, and needs several records of each key.
      requiredConfigs: [
        ['cleanup.policy', 'delete'],
        ['retention.bytes', '-1'],
        ['retention.ms', '-1'],
      ],
    },
  ],
  [SCHEMAS_TOPIC, { content: "the registry's schemas", requiredConfigs: compacted }],
])

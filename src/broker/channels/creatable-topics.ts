// The definitions of the topics that a broker creates by itself.
import { defaultMinIsr, MIN_ISR, safeMinIsr, safeReplicationFactor } from '../../config/default-min-isr.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { defaultReplicationField } from '../../protocol/default-replication-field.ts'
import { OFFSETS_TOPIC, SCHEMAS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import type { Tagged } from '../../protocol/schema.ts'

/** As a partition count or replication factor in CreateTopics, this selects the controller's default (KIP-464). */
export const controllerDefault = -1

/** One topic of a CreateTopics request. */
interface CreatableTopic extends Tagged {
  readonly name: string
  readonly numPartitions: number
  readonly replicationFactor: number
  readonly assignments: readonly []
  readonly configs: readonly { readonly name: string; readonly value: string }[]
}

/**
 * The definition of an auto-created topic (DefaultAutoTopicCreationManager.creatableTopic). `__consumer_offsets` gets the configs of
 * GroupCoordinatorService.groupMetadataTopicConfigs, and `__transaction_state` those of TransactionCoordinator.transactionStateTopicConfigs.
 * Other topics get the defaults that this broker's file sets, or else the controller's.
 */
export function creatableTopic(name: string, config: ServerConfig): CreatableTopic {
  if (name === SCHEMAS_TOPIC && config.schemaRegistryListener !== null) return schemasTopic(config)
  if (name === TRANSACTIONS_TOPIC) return transactionsTopic(config)
  if (name === SHARE_STATE_TOPIC) return shareStateTopic(config)
  if (name !== OFFSETS_TOPIC) {
    const numPartitions = config.staticConfig.has('num.partitions') ? config.numPartitions : controllerDefault
    const replicationFactor = config.defaultReplicationFactor ?? controllerDefault
    return { name, numPartitions, replicationFactor, assignments: [], configs: [] }
  }
  return {
    name,
    numPartitions: config.offsetsTopicNumPartitions,
    ...replicationOf(config.offsetsTopicReplicationFactor, false),
    assignments: [],
    configs: [
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'compression.type', value: 'producer' },
      { name: 'segment.bytes', value: String(config.offsetsTopicSegmentBytes) },
    ],
  }
}

/**
 * ShareCoordinatorService.shareGroupStateTopicConfigs. The coordinator prunes the topic, so it has no retention. Kafka leaves
 * `retention.bytes` to the broker's default, which would delete live snapshots.
 */
function shareStateTopic(config: ServerConfig): CreatableTopic {
  const { shareCoordinatorStateTopicReplicationFactor: replicationFactor, shareCoordinatorStateTopicMinIsr: minIsr } = config
  return {
    name: SHARE_STATE_TOPIC,
    numPartitions: config.shareCoordinatorStateTopicNumPartitions,
    ...replicationOf(replicationFactor, minIsr === null),
    assignments: [],
    configs: [
      { name: 'cleanup.policy', value: 'delete' },
      { name: 'compression.type', value: 'producer' },
      ...minIsrConfigs(replicationFactor, minIsr),
      { name: 'retention.bytes', value: '-1' },
      { name: 'retention.ms', value: '-1' },
      { name: 'segment.bytes', value: String(config.shareCoordinatorStateTopicSegmentBytes) },
    ],
  }
}

/** One lost schema can make many records unreadable, and writes are rare, so each is flushed. */
function schemasTopic({ offsetsTopicReplicationFactor: replicationFactor }: ServerConfig): CreatableTopic {
  return {
    name: SCHEMAS_TOPIC,
    numPartitions: 1,
    ...replicationOf(replicationFactor, true),
    assignments: [],
    configs: [
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'flush.messages', value: '1' },
      ...minIsrConfigs(replicationFactor, null),
      { name: 'unclean.leader.election.enable', value: 'false' },
    ],
  }
}

function transactionsTopic(config: ServerConfig): CreatableTopic {
  const { transactionStateLogReplicationFactor: replicationFactor, transactionStateLogMinIsr: minIsr } = config
  return {
    name: TRANSACTIONS_TOPIC,
    numPartitions: config.transactionStateLogNumPartitions,
    ...replicationOf(replicationFactor, minIsr === null),
    assignments: [],
    configs: [
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'compression.type', value: 'uncompressed' },
      ...minIsrConfigs(replicationFactor, minIsr),
      { name: 'segment.bytes', value: String(config.transactionStateLogSegmentBytes) },
      { name: 'unclean.leader.election.enable', value: 'false' },
    ],
  }
}

/** An internal topic does not follow `default.replication.factor`, so it never asks for the controller's default. */
function replicationOf(replicationFactor: number | null, isMinIsrDefault: boolean): Tagged & { readonly replicationFactor: number } {
  if (replicationFactor !== null) return { replicationFactor }
  return { replicationFactor: safeReplicationFactor, ...defaultReplicationField.write({ isMinIsrDefault }) }
}

/** A topic with few replicas stores no minimum, so that it gets the usual one when replicas are added. */
function minIsrConfigs(replicationFactor: number | null, minIsr: number | null): CreatableTopic['configs'] {
  if (minIsr === null && defaultMinIsr(replicationFactor ?? safeReplicationFactor) < safeMinIsr) return []
  return [{ name: MIN_ISR, value: String(minIsr ?? safeMinIsr) }]
}

import type { ServerConfig } from '../../config/server-config.ts'
import { OFFSETS_TOPIC } from '../internal-topics.ts'

/** One topic of a CreateTopics request. */
export interface CreatableTopic {
  readonly name: string
  readonly numPartitions: number
  readonly replicationFactor: number
  readonly assignments: readonly []
  readonly configs: readonly { readonly name: string; readonly value: string }[]
}

/**
 * The definition of an auto-created topic (DefaultAutoTopicCreationManager.creatableTopic). `__consumer_offsets` gets the configs of
 * GroupCoordinatorService.groupMetadataTopicConfigs; other topics get this broker's defaults.
 */
export function creatableTopic(name: string, config: ServerConfig): CreatableTopic {
  if (name !== OFFSETS_TOPIC) {
    return { name, numPartitions: config.numPartitions, replicationFactor: config.defaultReplicationFactor, assignments: [], configs: [] }
  }
  return {
    name,
    numPartitions: config.offsetsTopicNumPartitions,
    replicationFactor: config.offsetsTopicReplicationFactor,
    assignments: [],
    configs: [
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'compression.type', value: 'producer' },
      { name: 'segment.bytes', value: String(config.offsetsTopicSegmentBytes) },
    ],
  }
}

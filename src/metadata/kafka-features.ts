import {
  ELR_VERSION,
  GROUP_VERSION,
  KRAFT_VERSION,
  METADATA_VERSION,
  SHARE_VERSION,
  STREAMS_VERSION,
  TRANSACTION_VERSION,
} from './supported-features.ts'

export interface KafkaFeatureLevel {
  readonly level: number
  /** The lowest `metadata.version` at which Kafka gives a new cluster this level. */
  readonly defaultSince: number
  /** The lowest `metadata.version` at which the level can be set, if there is such a limit. */
  readonly requires?: number
}

/**
 * The features of Kafka 4.4.0 other than `metadata.version`, with their levels above 0 (org.apache.kafka.server.common.Feature).
 * `supportedFeatures` lists the levels that Odradek implements.
 */
export const kafkaFeatures: ReadonlyMap<string, readonly KafkaFeatureLevel[]> = new Map<string, readonly KafkaFeatureLevel[]>([
  [KRAFT_VERSION, [{ level: 1, defaultSince: 21 }]],
  [
    TRANSACTION_VERSION,
    [
      { level: 1, defaultSince: 24 },
      { level: 2, defaultSince: 24 },
    ],
  ],
  [GROUP_VERSION, [{ level: 1, defaultSince: 22 }]],
  [ELR_VERSION, [{ level: 1, defaultSince: 26, requires: 23 }]],
  [
    SHARE_VERSION,
    [
      { level: 1, defaultSince: 28 },
      { level: 2, defaultSince: 31 },
    ],
  ],
  [STREAMS_VERSION, [{ level: 1, defaultSince: 29 }]],
])

/** The level that Kafka gives a new cluster (Feature.defaultLevel). */
export function kafkaDefaultLevel(name: string, metadataVersion: number): number {
  return kafkaFeatures.get(name)?.findLast((it) => it.defaultSince <= metadataVersion)?.level ?? 0
}

/** In the order of the bootstrap records. `kraft.version` has no such record. */
const bootstrapFeatures = [GROUP_VERSION, ELR_VERSION, SHARE_VERSION, STREAMS_VERSION, TRANSACTION_VERSION]

/** The feature levels of a new cluster (`kafka-storage format`), `metadata.version` first. Level 0 is omitted. */
export function initialLevels(metadataVersion: number): readonly { readonly name: string; readonly featureLevel: number }[] {
  const others = bootstrapFeatures.map((name) => ({ name, featureLevel: kafkaDefaultLevel(name, metadataVersion) }))
  return [{ name: METADATA_VERSION, featureLevel: metadataVersion }, ...others.filter((it) => it.featureLevel > 0)]
}

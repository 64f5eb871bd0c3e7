import { METADATA_VERSION_LATEST, METADATA_VERSION_MIN } from './metadata-version.ts'

export const METADATA_VERSION = 'metadata.version'
export const KRAFT_VERSION = 'kraft.version'
export const TRANSACTION_VERSION = 'transaction.version'
export const GROUP_VERSION = 'group.version'
export const ELR_VERSION = 'eligible.leader.replicas.version'
export const SHARE_VERSION = 'share.version'
export const STREAMS_VERSION = 'streams.version'

export interface FeatureRange {
  readonly name: string
  readonly min: number
  readonly max: number
}

/**
 * The feature levels that the running release supports. Nodes register them, and ApiVersions reports them. Clients act on finalized levels
 * (`transaction.version` enables the v2 transaction protocol), so list a level only when it is fully implemented.
 *
 * - `transaction.version` 1 is the flexible format of `__transaction_state` records, and 2 is the protocol of KIP-890. Transactions work
 *   at every level. A broker that registers a maximum of 0 cannot write transaction markers.
 * - `group.version` 1 is the consumer protocol (KIP-848).
 * - `eligible.leader.replicas.version` 1 is ELR (KIP-966). At 0, the last ISR member never leaves the ISR.
 * - `kraft.version` 1 is a dynamic quorum (KIP-853). Its level is a control record of the quorum, never a FeatureLevelRecord.
 * - `share.version` 1 is share groups (KIP-932). Kafka needs 2 for dead-letter topics (KIP-1191), which work here at both levels.
 * - `streams.version` 1 is streams groups (KIP-1071).
 */
export const supportedFeatures: readonly FeatureRange[] = [
  { name: METADATA_VERSION, min: METADATA_VERSION_MIN, max: METADATA_VERSION_LATEST },
  { name: KRAFT_VERSION, min: 0, max: 1 },
  { name: TRANSACTION_VERSION, min: 0, max: 2 },
  { name: GROUP_VERSION, min: 0, max: 1 },
  { name: ELR_VERSION, min: 0, max: 1 },
  { name: SHARE_VERSION, min: 0, max: 2 },
  { name: STREAMS_VERSION, min: 0, max: 1 },
]

/**
 * Brokers register it, and it is never finalized. Such a broker moves delayed jobs, decides where a failed job waits, and applies a
 * queue's pause and rate limit. Kafka does none of that.
 */
export const queueControlFeature = { name: 'odradek.queue.control', minSupportedVersion: 0, maxSupportedVersion: 2 } as const

interface Registered {
  readonly features: readonly { readonly name: string; readonly maxSupportedVersion: number }[]
}

export function runsTimers({ features }: Registered): boolean {
  return features.some((it) => it.name === queueControlFeature.name && it.maxSupportedVersion >= 2)
}

/** Fenced brokers count too, because they can return and lead a queue. */
export function brokersRunTimers({ brokers }: { readonly brokers: { all(): Iterable<Registered> } }): boolean {
  for (const broker of brokers.all()) if (!runsTimers(broker)) return false
  return true
}

/** The finalized levels as ApiVersions reports them: those of the metadata, and the quorum's kraft.version unless it is 0. */
export function finalizedFeatures(levels: ReadonlyMap<string, number>, kraftVersion: number) {
  const all = kraftVersion > 0 ? new Map(levels).set(KRAFT_VERSION, kraftVersion) : levels
  return [...all].map(([name, level]) => ({ name, maxVersionLevel: level, minVersionLevel: level }))
}

export function supportedFeature(name: string): FeatureRange | undefined {
  return supportedFeatures.find((feature) => feature.name === name)
}

export interface UnsupportedLevel {
  readonly name: string
  readonly level: number
  /** The highest supported level. */
  readonly max: number
}

/** The levels that are higher than the running release supports. An unknown feature supports only level 0. */
export function unsupportedLevels(levels: ReadonlyMap<string, number>): readonly UnsupportedLevel[] {
  return [...levels].map(([name, level]) => ({ name, level, max: supportedFeature(name)?.max ?? 0 })).filter((it) => it.level > it.max)
}

export function describeLevels(levels: readonly UnsupportedLevel[]): string {
  return levels.map(({ name, level }) => `${name}=${level}`).join(', ')
}

import { type RecordType, recordTypes } from './record-types.ts'

/**
 * One level of the `metadata.version` feature (org.apache.kafka.server.common.MetadataVersion of 4.4.0). Tools such as `kafka-features
 * describe` show the name; the protocol carries the level.
 */
export interface MetadataVersion {
  readonly level: number
  readonly name: string
  /** Whether a record format changed at this level. A downgrade across such a level can lose metadata. */
  readonly recordsChanged: boolean
}

const level = (number: number, name: string, recordsChanged: boolean): MetadataVersion => ({ level: number, name, recordsChanged })

export const metadataVersions: readonly MetadataVersion[] = [
  level(7, '3.3-IV3', true),
  level(8, '3.4-IV0', true),
  level(9, '3.5-IV0', false),
  level(10, '3.5-IV1', false),
  level(11, '3.5-IV2', true),
  level(12, '3.6-IV0', false),
  level(13, '3.6-IV1', true),
  level(14, '3.6-IV2', true),
  level(15, '3.7-IV0', true),
  level(16, '3.7-IV1', false),
  level(17, '3.7-IV2', true),
  level(18, '3.7-IV3', false),
  level(19, '3.7-IV4', false),
  level(20, '3.8-IV0', false),
  level(21, '3.9-IV0', false),
  level(22, '4.0-IV0', false),
  level(23, '4.0-IV1', true),
  level(24, '4.0-IV2', false),
  level(25, '4.0-IV3', false),
  level(26, '4.1-IV0', false),
  level(27, '4.1-IV1', false),
  level(28, '4.2-IV0', false),
  level(29, '4.2-IV1', false),
  level(30, '4.3-IV0', true),
  level(31, '4.4-IV0', false),
  level(32, '4.4-IV1', true),
  level(33, '4.4-IV2', true),
]

/** 3.3-IV3: the lowest level that Kafka 4.x supports, assumed until the log sets one. */
export const METADATA_VERSION_MIN = 7
/** 4.4-IV2: the level of a new cluster. */
export const METADATA_VERSION_LATEST = 33

const CONTROLLED_SHUTDOWN_SINCE = 7
const MIGRATION_SINCE = 8
const EPOCH_STAYS_ON_ISR_SHRINK_SINCE = 12
const CONTROLLER_REGISTRATION_SINCE = 15
const DIRECTORIES_SINCE = 17
const ELR_SINCE = 23
const CORDONED_SINCE = 30
const HOST_RANGES_SINCE = 32
const CONTROLLER_UNREGISTRATION_SINCE = 33

export function metadataVersionName(at: number): string {
  return metadataVersions.find((version) => version.level === at)?.name ?? String(at)
}

/** SCRAM credentials in the metadata log, from 3.5-IV2 (KIP-900). */
export function hasScram(metadataVersion: number): boolean {
  return metadataVersion >= 11
}

/** Partition records carry each replica's log directory (KIP-858). */
export function hasDirectories(metadataVersion: number): boolean {
  return metadataVersion >= DIRECTORIES_SINCE
}

/** Controllers register their endpoints and features in the log (KIP-919). */
export function hasControllerRegistration(metadataVersion: number): boolean {
  return metadataVersion >= CONTROLLER_REGISTRATION_SINCE
}

/** The registration of a controller can be removed (KIP-1312). */
export function hasControllerUnregistration(metadataVersion: number): boolean {
  return metadataVersion >= CONTROLLER_UNREGISTRATION_SINCE
}

/** Every node enforces CIDR hosts in ACLs (KIP-1276). An older node compares a range as text, and admits the clients that a DENY names. */
export function hasHostRanges(metadataVersion: number): boolean {
  return metadataVersion >= HOST_RANGES_SINCE
}

/** Before 3.6-IV0 brokers relied on a new leader epoch whenever the controller took a member out of the ISR (KAFKA-15021). */
export function bumpsLeaderEpochOnIsrShrink(metadataVersion: number): boolean {
  return metadataVersion < EPOCH_STAYS_ON_ISR_SHRINK_SINCE
}

/** Brokers can cordon log directories, which then accept no new replicas (KIP-1066). */
export function hasCordonedDirectories(metadataVersion: number): boolean {
  return metadataVersion >= CORDONED_SINCE
}

/** Partition records can carry an ELR (KIP-966). `eligible.leader.replicas.version` 1 requires this. */
export function hasEligibleLeaderReplicas(metadataVersion: number): boolean {
  return metadataVersion >= ELR_SINCE
}

/** The record version to write at a `metadata.version`, so that every node can read the record. */
export function recordVersion(type: RecordType, metadataVersion: number): number {
  switch (type) {
    case 'registerBroker':
      if (metadataVersion >= CORDONED_SINCE) return 4
      if (metadataVersion >= DIRECTORIES_SINCE) return 3
      return metadataVersion >= MIGRATION_SINCE ? 2 : 1
    case 'brokerRegistrationChange':
      if (metadataVersion >= CORDONED_SINCE) return 3
      if (metadataVersion >= DIRECTORIES_SINCE) return 2
      return metadataVersion >= CONTROLLED_SHUTDOWN_SINCE ? 1 : 0
    case 'partition':
    case 'partitionChange':
      if (hasEligibleLeaderReplicas(metadataVersion)) return 2
      return metadataVersion >= DIRECTORIES_SINCE ? 1 : 0
    default:
      return recordTypes[type].validVersions.to
  }
}

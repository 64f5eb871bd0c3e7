import type { RegisteredFeature } from './session-times.ts'
import { METADATA_VERSION } from './supported-features.ts'

/** Brokers and controllers register this feature to declare that they enforce CIDR hosts in ACLs. It is never finalized (decision 0062). */
export const hostRangeFeature: RegisteredFeature = { name: 'odradek.acl.cidr', minSupportedVersion: 0, maxSupportedVersion: 1 }

/** 4.4-IV1. A release of Kafka that supports this level enforces a stored range at every level. */
const hostRangeMetadataVersion = 32

export function enforcesHostRanges(features: readonly RegisteredFeature[]): boolean {
  return features.some(
    ({ name, maxSupportedVersion }) =>
      name === hostRangeFeature.name || (name === METADATA_VERSION && maxSupportedVersion >= hostRangeMetadataVersion),
  )
}

import type { FeatureVersions } from '../../network/server/api-versions.ts'
import { finalizedFeatures, supportedFeatures } from '../../metadata/supported-features.ts'
import type { BrokerContext } from './context.ts'

/** Features that support only level 0 are omitted (QuorumFeatures.defaultSupportedFeatureMap). */
const supported = supportedFeatures.filter((it) => it.max > 0).map((it) => ({ name: it.name, minVersion: it.min, maxVersion: it.max }))

/** The supported and finalized features for ApiVersions (18), as of this broker's metadata. */
export function featureVersions(broker: Pick<BrokerContext, 'image' | 'metadataOffset'>, kraftVersion: number): FeatureVersions {
  const finalized = finalizedFeatures(broker.image.features.finalized, kraftVersion)
  return { supportedFeatures: supported, finalizedFeatures: finalized, finalizedFeaturesEpoch: broker.metadataOffset }
}

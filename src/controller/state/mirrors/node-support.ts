// Kafka ignores mirror states, so its brokers would accept writes to mirrors and to fenced topics.
import type { ClusterImage } from '../../../metadata/image.ts'
import { isWritable, linksOf, mirroringFeature, mirrorOf } from '../../../metadata/mirrors.ts'
import type { RegisteredFeature } from '../../../metadata/session-times.ts'
import { type Outcome, refused } from '../outcome.ts'

export function supportsMirroring({ features }: { readonly features: readonly RegisteredFeature[] }): boolean {
  return features.some((it) => it.name === mirroringFeature.name)
}

export function usesMirroring(image: ClusterImage): boolean {
  return linksOf(image).length > 0 || [...image.topics.names()].some((name) => !isWritable(mirrorOf(image, name)))
}

export function unsupportedNodeRefusal(image: ClusterImage): Outcome | null {
  const node = [...image.brokers.all(), ...image.controllers.all()].find((it) => !supportsMirroring(it))
  if (node === undefined) return null
  return refused('INVALID_REQUEST', `Node ${node.id} runs Kafka. Replace or unregister it first.`)
}

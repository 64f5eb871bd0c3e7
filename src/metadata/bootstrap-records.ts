import { encodeRecord } from './record-frame.ts'
import { initialLevels } from './kafka-features.ts'

/** The records of `bootstrap.checkpoint`: the initial feature levels of a new cluster. */
export function bootstrapRecords(metadataVersion: number): readonly Buffer[] {
  return featureLevelRecords(initialLevels(metadataVersion))
}

export function featureLevelRecords(levels: readonly { readonly name: string; readonly featureLevel: number }[]): readonly Buffer[] {
  return levels.map((message) => encodeRecord({ type: 'featureLevel', version: 0, message }))
}

import { encodeRecord } from './record-frame.ts'
import { initialLevels } from './supported-features.ts'

/** The records of `bootstrap.checkpoint`: the initial feature levels of a new cluster. */
export function bootstrapRecords(metadataVersion: number): readonly Buffer[] {
  return initialLevels(metadataVersion).map((message) => encodeRecord({ type: 'featureLevel', version: 0, message }))
}

import type { Disk } from '../../base/ports.ts'
import { KRAFT_VERSION } from '../supported-features.ts'
import { decodeRecord } from '../record-frame.ts'
import { recordTypes } from '../record-types.ts'
import { decode } from '../../protocol/codec.ts'
import { kRaftVersionRecord } from '../../protocol/messages/control-records.ts'
import { attributesAtByte, batchHeaderBytes, controlBit } from '../../protocol/records/batch-header.ts'
import { batchesIn, controlRecordsOf, controlType, eachValueOf } from './metadata-batch.ts'
import { readStoredBatches } from './stored-batches.ts'

/** The first bytes of a FeatureLevelRecord: frame version, record type and record version. */
const featureLevelPrefix = Buffer.of(1, recordTypes.featureLevel.apiKey, 0)

/**
 * Reads the feature levels, including `kraft.version`, from the latest snapshot and the later records of a metadata log.
 * @throws DiskError, or MalformedError if the files are corrupt
 */
export function readStoredFeatures(disk: Disk, directory: string): ReadonlyMap<string, number> {
  const levels = new Map<string, number>()
  readStoredBatches(disk, directory, (bytes) => readBatch(bytes, levels))
  return levels
}

/** Every start reads the log this way, so batches that cannot hold a level are not parsed. */
function readBatch(bytes: Buffer, levels: Map<string, number>): void {
  if ((bytes.readInt16BE(attributesAtByte) & controlBit) === 0 && !bytes.includes(featureLevelPrefix, batchHeaderBytes)) return
  for (const batch of batchesIn(bytes)) {
    for (const { type, value } of controlRecordsOf(batch)) {
      if (type === controlType.kraftVersion) levels.set(KRAFT_VERSION, decode(kRaftVersionRecord, 0, value).kRaftVersion)
    }
    for (const [name, level] of featureLevelsIn(eachValueOf(batch))) levels.set(name, level)
  }
}

/** The levels that these metadata records set. Other records are not decoded, because a newer release may have written them. */
export function featureLevelsIn(values: Iterable<Buffer>): ReadonlyMap<string, number> {
  const levels = new Map<string, number>()
  for (const value of values) {
    if (!value.subarray(0, featureLevelPrefix.length).equals(featureLevelPrefix)) continue
    const { type, message } = decodeRecord(value)
    if (type === 'featureLevel') levels.set(message.name, message.featureLevel)
  }
  return levels
}

import { defaultOf } from '../protocol/defaults.ts'
import type { Schema } from '../protocol/schema.ts'
import { recordVersion } from './metadata-version.ts'
import { type MetadataRecord, type RecordDraft, type RecordOf, type RecordType, recordTypes } from './record-types.ts'

type Struct = Record<string, unknown>

const defaultsByType = new Map<RecordType, Struct>()

/**
 * Builds a record as a reader would decode it: in the version for `metadataVersion`, with defaults for omitted fields. Structs inside
 * arrays must be complete.
 */
export function newRecord<K extends RecordType>(type: K, metadataVersion: number, draft: RecordDraft<K>): RecordOf<K> & MetadataRecord {
  let defaults = defaultsByType.get(type)
  if (defaults === undefined) defaultsByType.set(type, (defaults = defaultsOf(recordTypes[type])))
  // Twice as fast as a second spread.
  const message = Object.assign({ ...defaults }, draft)
  return { type, version: recordVersion(type, metadataVersion), message } as unknown as RecordOf<K> & MetadataRecord
}

function defaultsOf(schema: Schema): Struct {
  return Object.fromEntries(Object.entries(schema.fields).map(([name, field]) => [name, defaultOf(field)]))
}

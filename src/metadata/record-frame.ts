import { version as odradekVersion } from '../base/version.ts'
import { codec } from '../protocol/codec.ts'
import { MalformedError, Reader } from '../protocol/reader.ts'
import { type Schema, within } from '../protocol/schema.ts'
import { Writer } from '../protocol/writer.ts'
import { type MetadataRecord, type RecordType, recordTypes } from './record-types.ts'

/**
 * The bytes of a metadata record's value: unsigned varints of the frame version, the record's type and its version, then the message
 * (org.apache.kafka.server.common.serialization.AbstractApiMessageSerde). The record's key is null.
 */
const FRAME_VERSION = 1
/** Enough for a partition with three replicas. */
const recordBytesTypical = 128

const typeByKey = new Map<number, RecordType>(Object.entries(recordTypes).map(([type, schema]) => [schema.apiKey, type as RecordType]))

/** A newer release wrote this record. The node cannot skip it, so it cannot continue. */
export class UnsupportedRecordError extends Error {
  override readonly name = 'UnsupportedRecordError'
}

/** Throws if the message uses a field or value that its version cannot encode. */
export function encodeRecord(record: MetadataRecord): Buffer {
  const writer = new Writer(recordBytesTypical)
  const schema: Schema = recordTypes[record.type]
  writer.unsignedVarint(FRAME_VERSION)
  writer.unsignedVarint(schema.apiKey)
  writer.unsignedVarint(record.version)
  codec(schema, record.version).write(writer, record.message)
  return writer.toBuffer()
}

/** Reads only the type, which is cheaper than decoding. Undefined for an unknown type. @throws MalformedError */
export function recordTypeOf(value: Buffer): RecordType | undefined {
  const reader = new Reader(value)
  reader.unsignedVarint()
  return typeByKey.get(reader.unsignedVarint())
}

/** @throws MalformedError for invalid bytes, UnsupportedRecordError for an unknown type or version. */
export function decodeRecord(value: Buffer): MetadataRecord {
  const reader = new Reader(value)
  const frameVersion = reader.unsignedVarint()
  if (frameVersion !== FRAME_VERSION)
    throw new MalformedError(`metadata record has frame version ${frameVersion}, expected ${FRAME_VERSION}`)
  const key = reader.unsignedVarint()
  const version = reader.unsignedVarint()
  const type = typeByKey.get(key)
  if (type === undefined)
    throw new UnsupportedRecordError(`metadata record of type ${key}, version ${version}, is not known to Odradek ${odradekVersion}`)
  const schema: Schema = recordTypes[type]
  if (!within(schema.validVersions, version)) {
    throw new UnsupportedRecordError(
      `${schema.name} version ${version} is not known to Odradek ${odradekVersion}, which knows up to ${schema.validVersions.to}`,
    )
  }
  const message = codec(schema, version).read(reader)
  reader.expectEnd(schema.name)
  return { type, version, message } as MetadataRecord
}

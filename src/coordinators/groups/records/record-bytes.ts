import { withOwnBytes } from '../../../base/own-bytes.ts'
import { version as odradekVersion } from '../../../base/version.ts'
import { codec } from '../../../protocol/codec.ts'
import { MalformedError, Reader } from '../../../protocol/reader.ts'
import { type Schema, within } from '../../../protocol/schema.ts'
import { Writer } from '../../../protocol/writer.ts'
import { type GroupRecord, type GroupRecordType, groupRecordTypes } from './group-record.ts'

/**
 * Record encoding (CoordinatorRecordSerde): the key is an int16 record type followed by the key message, and the value is an int16 version
 * followed by the value message. Offsets use type 1. Type 0, from before Kafka 0.9, has the same layout and is also read.
 */
const legacyOffsetCommitKeyType = 0
const keyVersion = 0
const int16Bytes = 2

const typeByKey = new Map<number, GroupRecordType>(
  Object.entries(groupRecordTypes).map(([type, { key }]) => [key.apiKey, type as GroupRecordType]),
)
typeByKey.set(legacyOffsetCommitKeyType, 'offsetCommit')

/**
 * The versions that GroupCoordinatorRecordHelpers writes in Kafka 4.3. An offset with an expiry time uses version 1, the only one with that
 * field.
 */
function valueVersion(record: GroupRecord): number {
  if (record.type === 'offsetCommit') return record.value === null || record.value.expireTimestamp === -1 ? 4 : 1
  return record.type === 'groupMetadata' ? 3 : 0
}

export interface RecordBytes {
  readonly key: Buffer
  readonly value: Buffer | null
}

/** @throws UnsayableError if the record has a value that its version cannot encode. */
export function encodeGroupRecord(record: GroupRecord): RecordBytes {
  const { key, value }: { readonly key: Schema; readonly value: Schema } = groupRecordTypes[record.type]
  return {
    key: prefixed(key.apiKey, key, keyVersion, record.key),
    value: record.value === null ? null : valueBytes(value, valueVersion(record), record.value),
  }
}

function valueBytes(schema: Schema, version: number, message: Record<string, unknown>): Buffer {
  return prefixed(version, schema, version, message)
}

function prefixed(prefix: number, schema: Schema, version: number, message: Record<string, unknown>): Buffer {
  const writer = new Writer()
  writer.int16(prefix)
  codec(schema, version).write(writer, message)
  return writer.toBuffer()
}

/** A record type that the running release does not support, such as one from a newer Kafka. */
export interface UnknownRecord {
  readonly type: 'unknown'
  readonly keyType: number
}

/** @throws MalformedError if the bytes are not a valid record or the value version is unknown. */
export function decodeGroupRecord(key: Buffer | null, value: Buffer | null): GroupRecord | UnknownRecord {
  if (key === null || key.length < int16Bytes) throw new MalformedError('group coordinator record has no key')
  const reader = new Reader(key)
  const keyType = reader.int16()
  const type = typeByKey.get(keyType)
  if (type === undefined) return { type: 'unknown', keyType }
  const schemas: { readonly key: Schema; readonly value: Schema } = groupRecordTypes[type]
  const decodedKey = codec(schemas.key, keyVersion).read(reader)
  reader.expectEnd(schemas.key.name)
  return { type, key: decodedKey, value: value === null ? null : decodeValue(schemas.value, value) } as GroupRecord
}

function decodeValue(schema: Schema, value: Buffer): object {
  const reader = new Reader(value)
  const version = reader.int16()
  if (!within(schema.validVersions, version))
    throw new MalformedError(`${schema.name} version ${version} is not supported by Odradek ${odradekVersion}`)
  const message = codec(schema, version).read(reader)
  reader.expectEnd(schema.name)
  return withOwnBytes(message)
}

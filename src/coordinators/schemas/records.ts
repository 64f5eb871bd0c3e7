// The records of `_schemas`, in the format of Confluent Schema Registry. Keys and values are JSON.
import * as v from 'valibot'
import { jsonObjectOf } from '../../base/json.ts'
import { derivedGuid, guidOfDigest } from './guid.ts'

export const compatibilityLevels = [
  'NONE',
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
] as const
export const modes = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'] as const
export const schemaTypes = ['JSON', 'PROTOBUF', 'AVRO'] as const
export type CompatibilityLevel = (typeof compatibilityLevels)[number]
export type Mode = (typeof modes)[number]

export const int32 = v.pipe(v.number(), v.integer(), v.minValue(-1), v.maxValue(2 ** 31 - 1))

/** Confluent's tools write null and omit a field interchangeably. */
export function absentIfNull<T>(shape: v.GenericSchema<unknown, T>) {
  const nullable = v.pipe(
    v.nullable(shape),
    v.transform((it) => it ?? undefined),
  )
  return v.optional(nullable)
}

const opaqueDepthMax = 16

function isShallow(value: unknown, depth = opaqueDepthMax): boolean {
  return typeof value !== 'object' || value === null || (depth > 0 && Object.values(value).every((it) => isShallow(it, depth - 1)))
}

function withSortedKeys(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** Only serializers interpret it. It is kept as canonical JSON, because the parsed form can take twenty times the memory. */
const opaque = absentIfNull(
  v.pipe(
    v.record(v.string(), v.unknown()),
    v.check((it) => isShallow(it), 'it is nested too deeply'),
    v.transform((it) => JSON.stringify(it, withSortedKeys)),
  ),
)

/** Everything that an id stands for. */
export const schemaContent = v.object({
  schemaType: v.nullish(v.picklist(schemaTypes), 'AVRO'),
  references: v.nullish(v.array(v.object({ name: v.string(), subject: v.string(), version: int32 })), []),
  metadata: opaque,
  ruleSet: opaque,
  schema: v.string(),
})
export type SchemaContent = Readonly<v.InferOutput<typeof schemaContent>>

const storedVersion = v.object({
  subject: v.string(),
  version: int32,
  id: int32,
  guid: absentIfNull(v.string()),
  /** Confluent's registry stores the digest, in base64, if it has encrypted sensitive metadata. */
  md5: absentIfNull(v.string()),
  ...schemaContent.entries,
  deleted: v.nullish(v.boolean(), false),
})
const schemaVersion = v.pipe(
  storedVersion,
  v.transform(({ md5, guid, ...it }) => ({ ...it, guid: guid || (md5 ? guidOfDigest(Buffer.from(md5, 'base64')) : derivedGuid(it)) })),
)
export type SchemaVersion = Readonly<v.InferOutput<typeof schemaVersion>>

const config = v.object({
  compatibilityLevel: absentIfNull(v.picklist(compatibilityLevels)),
  normalize: absentIfNull(v.boolean()),
  validateNewSchemas: absentIfNull(v.boolean()),
})
export type Config = Readonly<v.InferOutput<typeof config>>

/** Null stands for the whole registry. */
const scope = v.nullish(v.string(), null)

/** The fields of the key, and the value. A null value is a tombstone. */
const schemaRecord = v.variant('keytype', [
  v.object({ keytype: v.literal('SCHEMA'), subject: v.string(), version: int32, value: v.nullable(schemaVersion) }),
  v.object({ keytype: v.literal('CONFIG'), subject: scope, value: v.nullable(config) }),
  v.object({ keytype: v.literal('MODE'), subject: scope, value: v.nullable(v.object({ mode: v.picklist(modes) })) }),
  // Soft-deletes the versions up to the given one.
  v.object({ keytype: v.literal('DELETE_SUBJECT'), subject: v.string(), value: v.nullable(v.object({ version: int32 })) }),
  // Removes the soft-deleted versions. Only Confluent's registry writes this type and the next.
  v.object({ keytype: v.literal('CLEAR_SUBJECT'), subject: scope, value: v.nullable(v.object({})) }),
  v.object({ keytype: v.literal('NOOP'), subject: scope, value: v.nullable(v.object({})) }),
])
export type SchemaRecord = Readonly<v.InferOutput<typeof schemaRecord>>

/** Each context of Confluent's registry has ids of its own. */
export function isInContext(subject: string): boolean {
  return subject.startsWith(':.')
}

/** Null if the record is malformed or belongs to an unsupported feature. */
export function parseRecord(key: string, value: string | null): SchemaRecord | null {
  const fields = { ...jsonObjectOf(key), value: value === null ? null : (jsonObjectOf(value) ?? undefined) }
  const { success, output: record } = v.safeParse(schemaRecord, fields, { abortEarly: true })
  if (!success || isInContext(record.subject ?? '')) return null
  if (record.keytype !== 'SCHEMA' || record.value === null) return record
  return record.value.subject === record.subject && record.value.version === record.version ? record : null
}

/** Compaction compares bytes, so the order of the fields is part of the format. */
export function keyText(record: SchemaRecord): string {
  const { keytype, subject } = record
  return JSON.stringify({ keytype, subject, ...(record.keytype === 'SCHEMA' ? { version: record.version, magic: 1 } : { magic: 0 }) })
}

export function valueText(record: SchemaRecord): string | null {
  if (record.value === null) return null
  if (record.keytype === 'SCHEMA') return JSON.stringify({ ...versionJson(record.value), deleted: record.value.deleted })
  return JSON.stringify({ subject: record.subject ?? undefined, ...record.value })
}

/** Records and responses omit the default type and an empty list. */
export function contentJson({ schemaType, references, metadata, ruleSet, schema }: SchemaContent): object {
  return {
    ...(schemaType !== 'AVRO' && { schemaType }),
    ...(references.length > 0 && { references }),
    metadata: metadata && jsonObjectOf(metadata),
    ruleSet: ruleSet && jsonObjectOf(ruleSet),
    schema,
  }
}

export function versionJson(it: SchemaVersion): object {
  return { subject: it.subject, version: it.version, id: it.id, guid: it.guid, ...contentJson(it), ...(it.deleted && { deleted: true }) }
}

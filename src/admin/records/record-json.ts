import { jsonObjectOf } from '../../base/json.ts'
import { type ConsumedRecord, InvalidRecordError, type RawHeader, type RecordToProduce } from './topic-record.ts'

/** A string for valid UTF-8, and base64 for any other bytes. */
export type JsonBytes = string | { readonly base64: string }

/** A record as JSON, without loss. Headers are a list, because their order matters and their keys may repeat. */
export interface JsonRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** Milliseconds since 1970. A value beyond the safe integers is a decimal string. */
  readonly timestamp: number | string
  readonly key: JsonBytes | null
  readonly value: JsonBytes | null
  readonly headers: readonly { readonly key: JsonBytes; readonly value: JsonBytes | null }[]
}

const recordFields = ['topic', 'partition', 'offset', 'timestamp', 'key', 'value', 'headers']
const headerFields = ['key', 'value']
const fieldNameCharsMax = 40
const unpairedSurrogate = /\p{Surrogate}/u

export function recordToJson({ topic, partition, offset, timestamp, key, value, headers }: ConsumedRecord): JsonRecord {
  return {
    topic,
    partition,
    offset,
    timestamp: typeof timestamp === 'bigint' ? String(timestamp) : timestamp,
    key: key && bytesToJson(key),
    value: value && bytesToJson(value),
    headers: headers.map((it) => ({ key: bytesToJson(it.key), value: it.value && bytesToJson(it.value) })),
  }
}

/**
 * Parses the text of a JsonRecord, in which only `value` is required. `topic` and `offset` are ignored. An unknown field is an error, because
 * ignoring it would lose data.
 * @throws InvalidRecordError
 */
export function parseJsonRecord(bytes: Buffer): RecordToProduce {
  const text = utf8TextOf(bytes)
  if (text === null) throw new InvalidRecordError('the text is not valid UTF-8')
  const fields = jsonObjectOf(text)
  if (fields === null) throw new InvalidRecordError('expected a JSON object such as {"key":"k","value":"v"}')
  checkFieldNames(fields, recordFields, 'a record')
  if (!('value' in fields)) throw new InvalidRecordError('"value" is missing; use null for a tombstone')
  return {
    partition: optionalInteger(fields['partition'], 'partition', 0),
    timestamp: optionalInteger(fields['timestamp'], 'timestamp', -1),
    key: bytesFromJson(fields['key'], 'key'),
    value: bytesFromJson(fields['value'], 'value'),
    headers: headersFromJson(fields['headers'] ?? []),
  }
}

/** Null unless the bytes are valid UTF-8. */
export function utf8TextOf(bytes: Buffer): string | null {
  const text = bytes.toString()
  return !text.includes('\ufffd') || Buffer.from(text).equals(bytes) ? text : null
}

function bytesToJson(bytes: Buffer): JsonBytes {
  return utf8TextOf(bytes) ?? { base64: bytes.toString('base64') }
}

function bytesFromJson(json: unknown, name: string): Buffer | null {
  if (json === null || json === undefined) return null
  if (typeof json === 'string') {
    if (unpairedSurrogate.test(json)) throw new InvalidRecordError(`"${name}" has an unpaired surrogate, which UTF-8 cannot encode`)
    return Buffer.from(json)
  }
  if (typeof json !== 'object' || !('base64' in json) || typeof json.base64 !== 'string' || Object.keys(json).length > 1)
    throw new InvalidRecordError(`"${name}" must be a string, null or {"base64":"…"}`)
  const bytes = Buffer.from(json.base64, 'base64')
  // Node's decoder skips invalid characters.
  if (bytes.toString('base64') !== json.base64) throw new InvalidRecordError(`"${name}" is not valid padded base64`)
  return bytes
}

function headersFromJson(json: unknown): RawHeader[] {
  if (!Array.isArray(json)) throw new InvalidRecordError('"headers" must be a list such as [{"key":"k","value":"v"}]')
  return json.map((header: unknown, index) => {
    const name = `headers[${index}]`
    if (typeof header !== 'object' || header === null) throw new InvalidRecordError(`"${name}" must be an object`)
    const fields: Record<string, unknown> = { ...header }
    checkFieldNames(fields, headerFields, 'a header')
    const key = bytesFromJson(fields['key'], `${name}.key`)
    if (key === null) throw new InvalidRecordError(`"${name}.key" is missing`)
    return { key, value: bytesFromJson(fields['value'], `${name}.value`) }
  })
}

function optionalInteger(json: unknown, name: string, min: number): number | undefined {
  if (json === undefined || json === null) return undefined
  if (typeof json === 'number' && Number.isSafeInteger(json) && json >= min) return json
  throw new InvalidRecordError(`"${name}" must be an integer from ${min} to ${Number.MAX_SAFE_INTEGER}`)
}

function checkFieldNames(fields: object, known: readonly string[], owner: string): void {
  const unknown = Object.keys(fields).find((name) => !known.includes(name))
  if (unknown !== undefined)
    throw new InvalidRecordError(`unknown field "${unknown.slice(0, fieldNameCharsMax)}"; ${owner} has the fields ${known.join(', ')}`)
}

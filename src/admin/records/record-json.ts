import { escapedJson, jsonObjectOf, jsonText } from '../../base/json.ts'
import { messageOf, printable } from '../../base/log-text.ts'
import { jsonChildren } from '../../base/json-source.ts'
import { type ConsumedRecord, InvalidRecordError, type RawHeader, type RecordToProduce } from '../../client/records/topic-record.ts'
import { type DecodedRecord, type FieldName, fieldNames, isDecoded } from '../../client/records/decoded-record.ts'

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

/** The text of a valid JSON value. Values stay text until they become bytes, so that numbers keep every digit. */
type JsonText = string

const recordFields = ['topic', 'partition', 'offset', 'timestamp', 'key', 'value', 'headers']
const kcatFields = ['topic', 'partition', 'offset', 'tstype', 'ts', 'broker', 'key', 'payload', 'headers']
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

/** A JsonRecord as one line. A decoded key or value is embedded as its own text, so that its numbers keep every digit. */
export function recordJsonLine(record: DecodedRecord): string {
  const { schemas } = record
  if (schemas === undefined) return jsonText(recordToJson(record))
  const embedded = new Set<string>(fieldNames.filter((name) => isDecoded(record, name)))
  return objectText({ ...recordToJson(record), schemas }, embedded)
}

/** An object as JSON, in which the strings of the `embedded` members are already JSON. */
export function objectText(object: object, embedded: ReadonlySet<string>): string {
  const textOf = (name: string, value: unknown): string => (embedded.has(name) && typeof value === 'string' ? value : JSON.stringify(value))
  return escapedJson(
    `{${Object.entries(object)
      .map(([name, value]) => `"${name}":${textOf(name, value)}`)
      .join()}}`,
  )
}

/**
 * Parses the text of a JsonRecord, in which only `value` is required, or a line of `kcat -J`. `topic` and `offset` are ignored. An unknown
 * field is an error, because ignoring it would lose data. The fields in `toEncode` stay JSON text, for a schema to encode.
 * @throws InvalidRecordError
 */
export function parseJsonRecord(bytes: Buffer, toEncode: readonly FieldName[] = []): RecordToProduce {
  const { text, encoding } = decodeRecord(bytes)
  const fields = membersOf(text)
  const schemas = fields.get('schemas')
  fields.delete('schemas')
  const decoded = schemas === undefined ? [] : decodedFields(schemas, toEncode)
  const isKcat = fields.has('payload') && !fields.has('value')
  const [valueName, timeName] = isKcat ? ['payload', 'ts'] : ['value', 'timestamp']
  if (!fields.has(valueName))
    throw new InvalidRecordError('"value" is missing; use null for a tombstone, or --input text to write each line as a value')
  checkFieldNames(fields, isKcat ? kcatFields : recordFields, isKcat ? 'a record of kcat' : 'a record')
  const contentOf = (name: FieldName, member: string): Buffer | null => {
    const json = fields.get(member)
    const staysJson = json !== undefined && toEncode.includes(name) && (json !== 'null' || decoded.includes(name))
    return staysJson ? Buffer.from(json, encoding) : bytesFromJson(json, member, encoding)
  }
  return {
    partition: optionalInteger(fields.get('partition'), 'partition', 0),
    timestamp: optionalInteger(fields.get(timeName), timeName, -1),
    key: contentOf('key', 'key'),
    value: contentOf('value', valueName),
    headers: headerPairs(fields.get('headers') ?? 'null').map(([name, value], index): RawHeader => {
      const key = bytesFromJson(name, `headers[${index}].key`, encoding)
      if (key === null) throw new InvalidRecordError(`"headers[${index}].key" is missing`)
      return { key, value: bytesFromJson(value, `headers[${index}].value`, encoding) }
    }),
  }
}

/** The fields that `consume` decoded. A copy must encode exactly these, or its readers would get another format. */
function decodedFields(schemas: JsonText, toEncode: readonly FieldName[]): FieldName[] {
  if (!schemas.startsWith('{')) throw new InvalidRecordError('"schemas" must be an object')
  const members = membersOf(schemas)
  return fieldNames.filter((name) => {
    const schema = jsonObjectOf(members.get(name) ?? 'null') ?? {}
    if ('problem' in schema && toEncode.includes(name)) throw new InvalidRecordError(`the ${name} was not decoded, so it cannot be encoded`)
    if ('type' in schema && !toEncode.includes(name))
      throw new InvalidRecordError(
        `the ${name} was decoded with a schema; encode it with --${name}-schema, or remove "schemas" to write it as JSON`,
      )
    return 'type' in schema
  })
}

/** Returns the text of a valid JSON object. kcat copies binary data into its strings, and ISO-8859-1 preserves those bytes. */
function decodeRecord(bytes: Buffer): { readonly text: JsonText; readonly encoding: BufferEncoding } {
  const utf8 = utf8TextOf(bytes)
  const text = utf8 ?? bytes.toString('latin1')
  if (utf8 === null) {
    const fields = jsonObjectOf(text) ?? {}
    if (!('payload' in fields && 'offset' in fields)) throw new InvalidRecordError('the text is not valid UTF-8; save it as UTF-8')
    return { text, encoding: 'latin1' }
  }
  try {
    JSON.parse(text)
  } catch (error) {
    throw new InvalidRecordError(printable(messageOf(error)))
  }
  if (!text.trimStart().startsWith('{')) throw new InvalidRecordError('expected a JSON object such as {"key":"k","value":"v"}')
  return { text, encoding: 'utf8' }
}

/** Null unless the bytes are valid UTF-8. */
export function utf8TextOf(bytes: Buffer): string | null {
  const text = bytes.toString()
  return !text.includes('\ufffd') || Buffer.from(text).equals(bytes) ? text : null
}

function bytesToJson(bytes: Buffer): JsonBytes {
  return utf8TextOf(bytes) ?? { base64: bytes.toString('base64') }
}

/** An object, array, number or boolean stands for its own text. */
function bytesFromJson(json: JsonText | undefined, name: string, encoding: BufferEncoding): Buffer | null {
  if (json === undefined || json === 'null') return null
  if (json.startsWith('"')) {
    const text = stringOf(json)
    if (unpairedSurrogate.test(text)) throw new InvalidRecordError(`"${name}" has an unpaired surrogate, which UTF-8 cannot encode`)
    if (encoding === 'latin1' && /[\u0100-\uffff]/.test(text))
      throw new InvalidRecordError(`"${name}" has Unicode escapes, but the text is not valid UTF-8`)
    return Buffer.from(text, encoding)
  }
  const [, base64, ...others] = json.startsWith('{"base64":') ? jsonChildren(json) : []
  if (base64 === undefined || others.length > 0) return Buffer.from(json, encoding)
  const text = base64.startsWith('"') ? stringOf(base64) : null
  const bytes = Buffer.from(text ?? '', 'base64')
  // Node's decoder skips invalid characters.
  if (bytes.toString('base64') !== text) throw new InvalidRecordError(`"${name}" is not valid padded base64`)
  return bytes
}

/** Headers are a list of objects, kcat's list of alternating names and values, or kafkajs's object, in which a list repeats the name. */
function headerPairs(json: JsonText): (readonly (JsonText | undefined)[])[] {
  if (json === 'null' || json === '[]') return []
  const items = jsonChildren(json)
  if (json.startsWith('{'))
    return pairsOf(items).flatMap(([name, value]) => (value.startsWith('[') ? jsonChildren(value) : [value]).map((it) => [name, it]))
  if (json.startsWith('["') && items.length % 2 === 0) return pairsOf(items)
  if (!json.startsWith('[') || !items.every((it) => it.startsWith('{')))
    throw new InvalidRecordError('"headers" must be a list such as [{"key":"k","value":"v"}] or ["k","v"], or an object')
  return items.map(membersOf).map((fields) => {
    checkFieldNames(fields, headerFields, 'a header')
    return [fields.get('key'), fields.get('value')]
  })
}

function pairsOf(items: readonly JsonText[]): [JsonText, JsonText][] {
  const pairs: [JsonText, JsonText][] = []
  for (let at = 0; at < items.length; at += 2) pairs.push([items[at] ?? 'null', items[at + 1] ?? 'null'])
  return pairs
}

function membersOf(object: JsonText): Map<string, JsonText> {
  const members = new Map<string, JsonText>()
  for (const [name, value] of pairsOf(jsonChildren(object))) members.set(stringOf(name), value)
  return members
}

function stringOf(json: JsonText): string {
  return json.includes('\\') ? String(JSON.parse(json)) : json.slice(1, -1)
}

/** kafkajs writes a timestamp as a decimal string. */
function optionalInteger(json: JsonText | undefined, name: string, min: number): number | undefined {
  if (json === undefined || json === 'null') return undefined
  const value = Number(/^"-?\d+"$/.test(json) ? stringOf(json) : json)
  if (Number.isSafeInteger(value) && value >= min) return value
  const unit = name === 'partition' ? '' : ', in milliseconds since 1970'
  throw new InvalidRecordError(`"${name}" must be an integer from ${min} to ${Number.MAX_SAFE_INTEGER}${unit}`)
}

function checkFieldNames(fields: ReadonlyMap<string, JsonText>, known: readonly string[], owner: string): void {
  const unknown = [...fields.keys()].find((name) => !known.includes(name))
  if (unknown !== undefined)
    throw new InvalidRecordError(`unknown field "${unknown.slice(0, fieldNameCharsMax)}"; ${owner} has the fields ${known.join(', ')}`)
}

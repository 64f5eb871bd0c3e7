import { jsonObjectOf, jsonSyntaxProblem } from '../../base/json.ts'
import { jsonChildren } from '../../base/json-source.ts'
import { type ConsumedRecord, InvalidRecordError, type RawHeader, type RecordToProduce } from '../../network/client/records/topic-record.ts'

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

/**
 * Parses the text of a JsonRecord, in which only `value` is required, or a line of `kcat -J`. `topic` and `offset` are ignored. An unknown
 * field is an error, because ignoring it would lose data.
 * @throws InvalidRecordError
 */
export function parseJsonRecord(bytes: Buffer): RecordToProduce {
  const { text, encoding } = decodeRecord(bytes)
  const fields = membersOf(text)
  const isKcat = fields.has('payload') && !fields.has('value')
  const [valueName, timeName] = isKcat ? ['payload', 'ts'] : ['value', 'timestamp']
  if (!fields.has(valueName))
    throw new InvalidRecordError('"value" is missing; use null for a tombstone, or --input text to write each line as a value')
  checkFieldNames(fields, isKcat ? kcatFields : recordFields, isKcat ? 'a record of kcat' : 'a record')
  return {
    partition: optionalInteger(fields.get('partition'), 'partition', 0),
    timestamp: optionalInteger(fields.get(timeName), timeName, -1),
    key: bytesFromJson(fields.get('key'), 'key', encoding),
    value: bytesFromJson(fields.get(valueName), valueName, encoding),
    headers: headerPairs(fields.get('headers') ?? 'null').map(([name, value], index): RawHeader => {
      const key = bytesFromJson(name, `headers[${index}].key`, encoding)
      if (key === null) throw new InvalidRecordError(`"headers[${index}].key" is missing`)
      return { key, value: bytesFromJson(value, `headers[${index}].value`, encoding) }
    }),
  }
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
    throw new InvalidRecordError(jsonSyntaxProblem(text, error))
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

function membersOf(object: JsonText): ReadonlyMap<string, JsonText> {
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

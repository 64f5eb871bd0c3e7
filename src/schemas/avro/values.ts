// Converts between Avro's binary encoding and an application's values, by way of the JSON of decoder.ts and encoder.ts.
import { toInt64 } from '../../base/int64.ts'
import { SchemaError, type SchemaSource, type ValueCodec } from '../codec.ts'
import { checkInteger, isBytes, isDate, isUnsafeInteger, stringifyValue } from '../plain-values.ts'
import { Traversal } from '../traversal.ts'
import { base64 } from './bytes-formats.ts'
import { decodeAvro } from './decoder.ts'
import { encodeAvro, encodeAvroDefault } from './encoder.ts'
import { type AvroType, type AvroUnion, branchName, parseAvroSchema, usualKind } from './schema.ts'

type Members = Record<string, unknown>
type AvroRecord = AvroType & { readonly kind: 'record' }

/** A decoded record also has the defaults of the fields that `reader` adds to it. */
export function avroValues(source: SchemaSource, reader?: SchemaSource): ValueCodec {
  const root = parseAvroSchema(source)
  const readerRecords = new Map<string, AvroRecord>()
  if (reader !== undefined) collectRecords(parseAvroSchema(reader), readerRecords)

  const decode = (type: AvroType, payload: Buffer): unknown => fromJson(type, JSON.parse(decodeAvro(type, payload)))

  function fromJson(type: AvroType, json: unknown): unknown {
    switch (type.kind) {
      case 'null':
      case 'boolean':
        return json
      case 'float':
      case 'double':
        return Number(json)
      case 'int':
      case 'long':
        if (typeof json !== 'string') return json
        if (/^-?\d+$/.test(json)) return toInt64(BigInt(json))
        return /\.\d{3}Z$/.test(json) ? new Date(json) : json
      case 'array':
        return (json as unknown[]).map((it) => fromJson(type.items, it))
      case 'map':
        return mapMembers(json as Members, (it) => fromJson(type.items, it))
      case 'record':
        return recordFromJson(type, json as Members)
      case 'union':
        return unionFromJson(type, json)
      default: {
        const problem = (json as Members)['@problem']
        if (typeof problem === 'string') throw new SchemaError(problem)
        return takesBytes(type) ? Buffer.from(json as string, 'base64') : json
      }
    }
  }

  function recordFromJson({ name, fields }: AvroRecord, members: Members): Members {
    for (const [field, { type }] of fields) members[field] = fromJson(type, members[field])
    for (const [field, { type, defaultValue }] of readerRecords.get(name)?.fields ?? []) {
      if (fields.has(field)) continue
      if (defaultValue === undefined) throw new SchemaError(`the record lacks the field ${field}, which has no default`)
      members[field] = decode(type, encodeAvroDefault(type, defaultValue))
    }
    return members
  }

  function unionFromJson(union: AvroUnion, json: unknown): unknown {
    if (json === null) return null
    const kind = Array.isArray(json) ? 'array' : typeof json
    const [name, named] = union.isSimple || kind !== 'object' ? [] : (Object.entries(json as Members)[0] ?? [])
    const branch = union.branches.find((it) =>
      name === undefined ? (union.isSimple ? it.kind !== 'null' : usualKind(it) === kind) : branchName(it) === name,
    )
    if (branch === undefined) throw new SchemaError('a value has no branch in its union')
    const value = fromJson(branch, name === undefined ? json : named)
    return usualKind(branch) === 'object' && objectBranches(union).length > 1 ? { [branchName(branch)]: value } : value
  }

  return {
    decode: (payload) => decode(root, payload),
    encode(value) {
      const traversal = new Traversal()
      return { payload: encodeAvro(root, stringifyValue(traversal.run(() => toJson(root, value, traversal)))), messageIndexes: null }
    },
  }
}

/** Names the branches of unions, and refuses the values that JSON would confuse. The encoder reports every other mismatch. */
function toJson(type: AvroType, value: unknown, traversal: Traversal): unknown {
  if (type.kind === 'union') return unionToJson(type, value, traversal)
  if (takesBytes(type) !== isBytes(value))
    throw new SchemaError(isBytes(value) ? `expected ${type.kind}, got bytes` : 'expected a Uint8Array')
  checkInteger(value, isFloatingPoint(type))
  const child = (step: string | number, of: AvroType | undefined, member: unknown): unknown =>
    of === undefined || member === undefined ? member : traversal.enter(step, () => toJson(of, member, traversal))
  if (type.kind === 'array' && Array.isArray(value)) return value.map((it, at) => child(at, type.items, it))
  if (type.kind === 'map' && isMembers(value)) return mapMembers(value, (it, key) => child(key, type.items, it))
  if (type.kind === 'record' && isMembers(value)) return mapMembers(value, (it, key) => child(key, type.fields.get(key)?.type, it))
  return value
}

function unionToJson(union: AvroUnion, value: unknown, traversal: Traversal): unknown {
  if (value === null) return null
  const objects = isMembers(value) ? objectBranches(union) : []
  const [[name, named] = [], ...others] = objects.length > 1 ? Object.entries(value as Members) : []
  const branch =
    objects.length > 1
      ? objects.find((it) => branchName(it) === name && others.length === 0)
      : (objects[0] ?? union.branches.find((it) => (union.isSimple ? it.kind !== 'null' : isUsualFor(it, value))))
  if (branch === undefined && objects.length > 1)
    throw new SchemaError(`expected an object with one of the keys ${objects.map(branchName).join(', ')}`)
  if (branch === undefined && isBytes(value)) throw new SchemaError('the union has no branch for these bytes')
  if (branch === undefined) {
    const isBeyondLong = typeof value === 'number' && Math.abs(value) >= 2 ** 63
    const takesLong = !isBeyondLong && union.branches.some((it) => it.kind === 'long')
    checkInteger(value, !takesLong && union.branches.some(isFloatingPoint))
    return value
  }
  const json = toJson(branch, objects.length > 1 ? named : value, traversal)
  return union.isSimple ? json : { [branchName(branch)]: json }
}

/** The encoder chooses among the numeric branches itself. */
function isUsualFor(type: AvroType, value: unknown): boolean {
  if (isBytes(value)) return takesBytes(type) && (type.kind !== 'fixed' || type.size === value.length)
  if (isDate(value)) return 'time' in type && type.time !== null && type.time.parse(value.toISOString()) !== null
  if (typeof value === 'string') return type.kind === 'string' || (type.kind === 'enum' && type.symbols.includes(value))
  if (typeof value === 'number' && !Number.isFinite(value)) return isFloatingPoint(type)
  if (isUnsafeInteger(value)) return type.kind === 'double'
  return type.kind === 'array' && Array.isArray(value)
}

function isFloatingPoint(type: AvroType): boolean {
  return type.kind === 'float' || type.kind === 'double'
}

function takesBytes(type: AvroType): boolean {
  return 'format' in type && type.format === base64
}

function objectBranches(union: AvroUnion): AvroType[] {
  return union.branches.filter((it) => usualKind(it) === 'object')
}

function isMembers(value: unknown): value is Members {
  return Object.prototype.toString.call(value) === '[object Object]'
}

function mapMembers(members: Members, convert: (value: unknown, key: string) => unknown): Members {
  return Object.fromEntries(Object.entries(members).map(([key, value]) => [key, convert(value, key)]))
}

function collectRecords(type: AvroType, found: Map<string, AvroRecord>): void {
  if (type.kind === 'union') for (const branch of type.branches) collectRecords(branch, found)
  if (type.kind === 'array' || type.kind === 'map') collectRecords(type.items, found)
  if (type.kind !== 'record' || found.has(type.name)) return
  found.set(type.name, type)
  for (const field of type.fields.values()) collectRecords(field.type, found)
}

// Parses an Avro schema into a graph of types, which has cycles if the schema is recursive.
import { SchemaError, type SchemaSource } from '../codec.ts'
import { type ExactJson, type ExactObject, isObject, type JsonKind, mismatch, parseExact, scaledInteger } from '../exact-json.ts'
import { Traversal } from '../traversal.ts'
import { type BytesFormat, bytesFormatOf } from './bytes-formats.ts'
import { type TimeFormat, timeFormatOf } from './time-formats.ts'

export interface AvroField {
  readonly type: AvroType
  readonly defaultValue: ExactJson | undefined
}

export type AvroType =
  | { readonly kind: 'null' | 'boolean' | 'float' | 'double' }
  | { readonly kind: 'string'; readonly isUuid?: boolean }
  | { readonly kind: 'int' | 'long'; readonly time: TimeFormat | null }
  | { readonly kind: 'bytes'; readonly format: BytesFormat }
  | { readonly kind: 'fixed'; readonly name: string; readonly size: number; readonly format: BytesFormat }
  | { readonly kind: 'enum'; readonly name: string; readonly symbols: readonly string[] }
  | { readonly kind: 'record'; readonly name: string; readonly fields: ReadonlyMap<string, AvroField> }
  | { readonly kind: 'array' | 'map'; readonly items: AvroType }
  | AvroUnion

export interface AvroUnion {
  readonly kind: 'union'
  readonly branches: readonly AvroType[]
  /** At most one branch is not null, so no value needs the name of its branch. */
  readonly isSimple: boolean
  /** The kinds of JSON value that identify a branch. An object never does, because it could be read as `{"branch": value}`. */
  readonly distinctKinds: ReadonlySet<JsonKind>
}

export function branchName(type: AvroType): string {
  return 'name' in type ? type.name : type.kind
}

/** The kind of JSON value that represents the type, apart from exceptions such as NaN and large longs. */
export function usualKind(type: AvroType): JsonKind {
  switch (type.kind) {
    case 'null':
    case 'boolean':
    case 'string':
    case 'array':
      return type.kind
    case 'int':
    case 'long':
      return type.time === null ? 'number' : 'string'
    case 'float':
    case 'double':
      return 'number'
    case 'bytes':
    case 'fixed':
      return type.format.kind
    case 'enum':
      return 'string'
    default:
      return 'object'
  }
}

export function parseAvroSchema(source: SchemaSource): AvroType {
  const parser = new SchemaParser()
  for (const reference of source.references) parser.parseText(reference.schema)
  return parser.parseText(source.schema)
}

class SchemaParser {
  private readonly namedTypes = new Map<string, AvroType>()
  private readonly traversal = new Traversal()

  parseText(text: string): AvroType {
    return this.traversal.run(() => this.parse(parseExact(text), ''))
  }

  private parse(schema: ExactJson | undefined, namespace: string): AvroType {
    if (typeof schema === 'string') return this.lookUp(schema, namespace) ?? this.parse({ type: schema }, namespace)
    if (Array.isArray(schema)) return unionOf(schema.map((branch) => this.parse(branch, namespace)))
    if (!isObject(schema)) throw mismatch('a type', schema)
    const kind = schema.type
    if (typeof kind !== 'string') return this.parse(kind, namespace)
    switch (kind) {
      case 'null':
      case 'boolean':
      case 'float':
      case 'double':
        return { kind }
      case 'string':
        return { kind, isUuid: schema.logicalType === 'uuid' }
      case 'int':
      case 'long':
        return { kind, time: timeFormatOf(kind, schema.logicalType) }
      case 'bytes':
        return { kind, format: bytesFormatOf(schema, null) }
      case 'array':
        return { kind, items: this.parse(schema.items, namespace) }
      case 'map':
        return { kind, items: this.parse(schema.values, namespace) }
      case 'fixed': {
        const size = Number(scaledInteger(schema.size) ?? -1)
        if (size < 0) throw mismatch('a size in bytes', schema.size)
        return this.define({ kind, name: fullName(schema, namespace), size, format: bytesFormatOf(schema, size) })
      }
      case 'enum': {
        const { symbols } = schema
        if (!Array.isArray(symbols) || !symbols.every((it) => typeof it === 'string')) throw mismatch('a list of symbols', symbols)
        return this.define({ kind, name: fullName(schema, namespace), symbols })
      }
      case 'record':
      case 'error':
        return this.parseRecord(schema, fullName(schema, namespace))
      default: {
        const type = this.lookUp(kind, namespace)
        if (type === undefined) throw new SchemaError(`the type ${kind} is not defined in the schema or its references`)
        return type
      }
    }
  }

  private parseRecord(schema: ExactObject, name: string): AvroType {
    if (!Array.isArray(schema.fields)) throw mismatch(`the list of fields of ${name}`, schema.fields)
    const namespace = name.split('.').slice(0, -1).join('.')
    const fields = new Map<string, AvroField>()
    const record = this.define({ kind: 'record', name, fields })
    for (const field of schema.fields) {
      if (!isObject(field) || typeof field.name !== 'string') throw new SchemaError(`a field of ${name} has no name`)
      if (fields.has(field.name)) throw new SchemaError(`${name} has two fields named ${field.name}`)
      const type = this.traversal.enter(field.name, () => this.parse(field.type, namespace))
      fields.set(field.name, { type, defaultValue: field.default })
    }
    return record
  }

  /** A name may be defined again, because two references can each contain the same type. */
  private define(type: AvroType): AvroType {
    this.namedTypes.set(branchName(type), type)
    return type
  }

  private lookUp(name: string, namespace: string): AvroType | undefined {
    return this.namedTypes.get(qualified(name, namespace)) ?? this.namedTypes.get(name)
  }
}

function qualified(name: string, namespace: string): string {
  return name.includes('.') || namespace === '' ? name.replace(/^\./, '') : `${namespace}.${name}`
}

function fullName(schema: ExactObject, enclosingNamespace: string): string {
  if (typeof schema.name !== 'string') throw mismatch('a type name', schema.name)
  return qualified(schema.name, typeof schema.namespace === 'string' ? schema.namespace : enclosingNamespace)
}

function unionOf(branches: readonly AvroType[]): AvroUnion {
  if (branches.some((it) => it.kind === 'union')) throw new SchemaError('a union directly contains another union')
  if (new Set(branches.map(branchName)).size < branches.length) throw new SchemaError('a union contains the same type twice')
  const kinds = branches.map(usualKind)
  const distinctKinds = new Set([...new Set(kinds)].filter((it) => it !== 'object' && kinds.indexOf(it) === kinds.lastIndexOf(it)))
  return { kind: 'union', branches, isSimple: kinds.filter((it) => it !== 'null').length <= 1, distinctKinds }
}

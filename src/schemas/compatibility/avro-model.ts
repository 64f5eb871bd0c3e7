// Validates an Avro schema, and yields its canonical JSON and the details that schema resolution needs. The codec's parser is more
// lenient, because it must read any schema that another registry has accepted.
import { LosslessNumber } from 'lossless-json'
import { SchemaError, type SchemaSource } from '../codec.ts'
import { type ExactJson, type ExactObject, isNumber, isObject, mismatch, parseExact, scaledInteger } from '../exact-json.ts'
import { Traversal } from '../traversal.ts'
import { compactJson, jsonIdentity, sortedMembers } from './canonical-json.ts'
import { Budget } from './comparison.ts'

const primitives = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const
/** A named type such as `shop.bytes` needs its full name. */
const keywords = new Set([...primitives, 'record', 'error', 'enum', 'fixed', 'array', 'map'])
/** Avro's Java library drops these members from a type that has no use for them. */
const reservedMembers = new Set(['doc', 'fields', 'items', 'name', 'namespace', 'size', 'symbols', 'values', 'aliases'])

interface Named {
  readonly name: string
  readonly aliases: readonly string[]
}

interface DecimalType {
  readonly precision: bigint
  readonly scale: bigint
}

export interface FieldModel extends Named {
  readonly type: AvroModel
  readonly defaultValue: ExactJson | undefined
}

export type AvroModel =
  | { readonly kind: (typeof primitives)[number]; readonly decimal: DecimalType | null }
  | (Named & { readonly kind: 'fixed'; readonly size: bigint; readonly decimal: DecimalType | null })
  | (Named & { readonly kind: 'enum'; readonly symbols: ReadonlySet<string>; readonly hasDefault: boolean })
  | (Named & { readonly kind: 'record'; readonly fields: ReadonlyMap<string, FieldModel> })
  | { readonly kind: 'array' | 'map'; readonly items: AvroModel }
  | { readonly kind: 'union'; readonly branches: readonly AvroModel[] }

interface Parsed {
  readonly type: AvroModel
  readonly json: ExactJson
}

interface ParseOptions {
  /** Sorts custom properties. */
  readonly normalize?: boolean
  /** Accepts invalid names and defaults, which other registries and earlier releases have stored. */
  readonly lenient?: boolean
  /** Yields the JSON that Avro's Java library prints: each referenced type is defined at its first use. */
  readonly resolve?: boolean
}

export function parseAvroModel(source: SchemaSource, options: ParseOptions): Parsed {
  const parser = new ModelParser(options)
  for (const reference of source.references) parser.parseReference(reference.schema)
  const parsed = parser.parseRoot(source.schema)
  if (options.lenient !== true) parser.checkDefaults()
  return parsed
}

export function typeName(type: AvroModel): string {
  if (type.kind === 'union') return `[${type.branches.map(typeName).join(', ')}]`
  return 'name' in type ? type.name : type.kind
}

export function simpleName(name: string): string {
  return name.slice(name.lastIndexOf('.') + 1)
}

/** With `anySymbol`, an enum takes any string, as in the parser of Avro's Java library. */
export function isValidDefault(type: AvroModel, value: ExactJson | undefined, budget: Budget, anySymbol = false): boolean {
  budget.spend()
  switch (type.kind) {
    case 'null':
      return value === null
    case 'boolean':
      return typeof value === 'boolean'
    case 'int':
    case 'long': {
      const integer = isNumber(value) ? scaledInteger(value) : null
      return integer !== null && BigInt.asIntN(type.kind === 'int' ? 32 : 64, integer) === integer
    }
    case 'float':
    case 'double':
      // Avro's Java library also parses strings.
      return isNumber(value) || value === 'NaN' || (typeof value === 'string' && value !== '' && !Number.isNaN(Number(value)))
    case 'enum':
      return typeof value === 'string' && (anySymbol || type.symbols.has(value))
    case 'array':
      return Array.isArray(value) && value.every((it) => isValidDefault(type.items, it, budget, anySymbol))
    case 'map':
      return isObject(value) && Object.values(value).every((it) => isValidDefault(type.items, it, budget, anySymbol))
    case 'union':
      return type.branches.some((it) => isValidDefault(it, value, budget, anySymbol))
    case 'record':
      if (!isObject(value)) return false
      return [...type.fields.values()].every((it) =>
        isValidDefault(it.type, Object.hasOwn(value, it.name) ? value[it.name] : it.defaultValue, budget, anySymbol),
      )
    default:
      return typeof value === 'string'
  }
}

class ModelParser {
  private readonly types = new Map<string, AvroModel>()
  /** The types of the current text. Two references may each define the same name. */
  private readonly ownTypes = new Map<string, AvroModel>()
  private readonly traversal = new Traversal()
  /** The JSON of each named type of the references, with an explicit namespace. */
  private readonly definitions = new Map<string, ExactObject>()
  private readonly layouts = new Map<string, string>()
  private readonly options: ParseOptions
  private isInlining = false
  /** Above 0 inside a referenced type, where a repeated definition becomes a name. */
  private inlinedDepth = 0

  constructor(options: ParseOptions) {
    this.options = options
  }

  parseReference(text: string): void {
    this.traversal.run(() => this.parse(parseExact(text), ''))
    this.ownTypes.clear()
  }

  parseRoot(text: string): Parsed {
    this.isInlining = this.options.resolve === true
    return this.traversal.run(() => this.parse(parseExact(text), ''))
  }

  checkDefaults(): void {
    const budget = new Budget()
    for (const record of this.ownTypes.values()) {
      if (record.kind !== 'record') continue
      for (const { name, type, defaultValue } of record.fields.values()) {
        if (defaultValue === undefined || isValidDefault(type, defaultValue, budget, true)) continue
        throw new SchemaError(`field ${record.name}.${name}: the default ${compactJson(defaultValue)} is not of the type ${typeName(type)}`)
      }
    }
  }

  private parse(schema: ExactJson | undefined, namespace: string): Parsed {
    if (typeof schema === 'string') return this.parseName(schema, {}, namespace)
    if (Array.isArray(schema)) {
      const parsed = schema.map((it) => this.parse(it, namespace))
      const branches = parsed.map((it) => it.type)
      if (branches.some((it) => it.kind === 'union')) throw new SchemaError('a union directly contains another union')
      if (new Set(branches.map(typeName)).size < branches.length) throw new SchemaError('a union contains the same type twice')
      return { type: { kind: 'union', branches }, json: parsed.map((it) => it.json) }
    }
    if (!isObject(schema)) throw mismatch('a type', schema)
    const kind = schema.type
    if (typeof kind !== 'string') throw mismatch('a type name in "type"', kind)
    if (['record', 'error', 'enum', 'fixed'].includes(kind)) return this.parseDefinition(schema, namespace)
    if (kind !== 'array' && kind !== 'map') return this.parseName(kind, schema, namespace)
    const key = kind === 'array' ? 'items' : 'values'
    const { type, json } = this.parse(schema[key], namespace)
    return { type: { kind, items: type }, json: this.withProperties({ type: kind, [key]: json }, this.withoutReserved(schema)) }
  }

  private parseName(name: string, schema: ExactObject, namespace: string): Parsed {
    const kind = primitives.find((it) => it === name)
    const named = this.types.get(qualified(name, namespace)) ?? this.types.get(name)
    const type = kind === undefined ? named : { kind, decimal: kind === 'bytes' ? decimalOf(schema) : null }
    if (type === undefined) throw new SchemaError(`the type ${name} is not defined in the schema or its references`)
    const definition = 'name' in type && !this.ownTypes.has(type.name) && this.isInlining ? this.definitions.get(type.name) : undefined
    if (definition !== undefined) {
      this.inlinedDepth += 1
      const inlined = this.parseDefinition(definition, namespace)
      this.inlinedDepth -= 1
      return inlined
    }
    const text =
      'name' in type && namespaceOf(type.name) === namespace && !keywords.has(simpleName(type.name)) ? simpleName(type.name) : name
    // Java ignores the properties beside the name of a defined type.
    const json = this.withProperties({ type: text }, this.isInlining && 'name' in type ? {} : this.withoutReserved(schema))
    return { type, json: Object.keys(json).length > 1 ? json : text }
  }

  private parseDefinition(schema: ExactObject, enclosing: string): Parsed {
    const declared = schema.namespace ?? enclosing
    if (typeof schema.name !== 'string') throw mismatch('a type name', schema.name)
    if (typeof declared !== 'string') throw mismatch('a namespace', declared)
    const name = qualified(schema.name, declared)
    const namespace = namespaceOf(name)
    if (!this.isInlining) this.definitions.set(name, { ...schema, name: simpleName(name), namespace })
    else if (this.inlinedDepth > 0 && this.ownTypes.has(name)) return this.parseName(name, {}, enclosing)
    const named = { name, aliases: aliasesOf(schema).map((it) => qualified(it, namespace)) }
    const head = {
      type: schema.type,
      // Namespaces are not checked: connectors derive them from names with hyphens.
      name: this.checkedName(simpleName(name)),
      namespace: namespace === enclosing ? undefined : namespace,
      doc: schema.doc ?? undefined,
    }
    const body = this.parseBody(schema, named)
    if (this.options.resolve === true) this.requireOneLayout(name, body.type)
    const aliases = named.aliases.map((it) => (namespaceOf(it) === namespace ? simpleName(it) : `${namespaceOf(it)}.${simpleName(it)}`))
    return {
      type: body.type,
      json: this.withProperties({ ...head, ...body.json, aliases: aliasesJson(aliases) }, this.withoutReserved(schema)),
    }
  }

  /** An inlined schema has one definition of each name, so it cannot stand for two that encode differently. */
  private requireOneLayout(name: string, type: AvroModel): void {
    const layout = layoutOf(type, true)
    if ((this.layouts.get(name) ?? layout) !== layout) throw new SchemaError(`${name} has two different definitions`)
    this.layouts.set(name, layout)
  }

  private parseBody(schema: ExactObject, named: Named): { type: AvroModel; json: ExactObject } {
    if (schema.type === 'fixed') {
      const size = scaledInteger(schema.size) ?? -1n
      if (!isNumber(schema.size) || size < 0n || size >= 2n ** 31n) throw mismatch('a size in bytes', schema.size)
      return { type: this.define({ kind: 'fixed', ...named, size, decimal: decimalOf(schema) }), json: { size: schema.size } }
    }
    if (schema.type === 'enum') {
      if (!Array.isArray(schema.symbols)) throw mismatch('a list of symbols', schema.symbols)
      const symbols = new Set(schema.symbols.map((it) => this.checkedName(it)))
      if (symbols.size < schema.symbols.length) throw new SchemaError(`${named.name} has the same symbol twice`)
      const fallback = schema.default
      const hasDefault = typeof fallback === 'string'
      if (hasDefault && !symbols.has(fallback)) throw mismatch(`a symbol of ${named.name} as its default`, fallback)
      return { type: this.define({ kind: 'enum', ...named, symbols, hasDefault }), json: { symbols: schema.symbols } }
    }
    if (!Array.isArray(schema.fields)) throw mismatch(`the list of fields of ${named.name}`, schema.fields)
    const fields = new Map<string, FieldModel>()
    const type = this.define({ kind: 'record', ...named, fields })
    return { type, json: { fields: schema.fields.map((it) => this.addField(it, fields, named.name)) } }
  }

  private addField(field: ExactJson, fields: Map<string, FieldModel>, recordName: string): ExactJson {
    if (!isObject(field)) throw mismatch(`a field of ${recordName}`, field)
    const name = this.checkedName(field.name)
    if (fields.has(name)) throw new SchemaError(`${recordName} has two fields named ${name}`)
    return this.traversal.enter(name, () => {
      const { type, json } = this.parse(field.type, namespaceOf(recordName))
      const aliases = aliasesOf(field)
      const order = typeof field.order === 'string' ? field.order.toLowerCase() : (field.order ?? 'ascending')
      if (order !== 'ascending' && order !== 'descending' && order !== 'ignore') throw mismatch('ascending, descending or ignore', order)
      fields.set(name, { name, aliases, type, defaultValue: field.default })
      const isReal = this.isInlining && (type.kind === 'float' || type.kind === 'double')
      const head = { name, type: json, doc: field.doc ?? undefined, default: isReal ? asDouble(field.default) : field.default }
      return this.withProperties({ ...head, order: order === 'ascending' ? undefined : order, aliases: aliasesJson(aliases) }, field)
    })
  }

  private define(type: AvroModel & Named): AvroModel {
    if (primitives.some((it) => it === type.name)) throw new SchemaError(`${type.name} is the name of a primitive type`)
    if (this.ownTypes.has(type.name)) throw new SchemaError(`${type.name} is defined twice; use only its name the second time`)
    this.ownTypes.set(type.name, type)
    this.types.set(type.name, type)
    return type
  }

  private checkedName(name: ExactJson | undefined): string {
    if (typeof name === 'string' && (this.options.lenient === true || /^[\p{L}_][\p{L}\p{Nd}_]*$/u.test(name))) return name
    throw mismatch('a name of letters, digits and underscores that does not start with a digit', name)
  }

  private withoutReserved(schema: ExactObject): ExactObject {
    return this.isInlining ? Object.fromEntries(Object.entries(schema).filter(([name]) => !reservedMembers.has(name))) : schema
  }

  /** The defined members of `standard`, followed by the members that only `schema` has. */
  private withProperties(standard: Record<string, ExactJson | undefined>, schema: ExactObject): ExactObject {
    const defined = Object.entries(standard).filter((it): it is [string, ExactJson] => it[1] !== undefined)
    const custom = Object.entries(schema).filter(([name]) => !Object.hasOwn(standard, name))
    return Object.fromEntries([...defined, ...(this.options.normalize === true ? sortedMembers(custom) : custom)])
  }
}

/** The binary encoding of a type. A named type inside it appears only by its name. */
function layoutOf(type: AvroModel, isRoot = false): string {
  if ('name' in type && !isRoot) return type.name
  if (type.kind === 'record') return `{${[...type.fields.values()].map((it) => `${it.name}:${layoutOf(it.type)}`).join()}}`
  if (type.kind === 'enum') return `enum(${[...type.symbols].join()})`
  if (type.kind === 'union') return `[${type.branches.map((it) => layoutOf(it)).join()}]`
  if ('items' in type) return `${type.kind}<${layoutOf(type.items)}>`
  return `${type.kind}(${'size' in type ? type.size : ''},${type.decimal?.scale ?? ''})`
}

function qualified(name: string, namespace: string): string {
  return (name.includes('.') ? name : `${namespace}.${name}`).replace(/^\./, '')
}

function namespaceOf(name: string): string {
  return name.slice(0, Math.max(0, name.lastIndexOf('.')))
}

/** Java reads the default of a float or double into a double, even from a string. */
function asDouble(value: ExactJson | undefined): ExactJson | undefined {
  const text = isNumber(value) ? value.value : value
  if (typeof text !== 'string' || text === '' || !Number.isFinite(Number(text))) return value
  const keepsSpelling = isNumber(value) && jsonIdentity(value) === jsonIdentity(new LosslessNumber(String(Number(text))))
  return keepsSpelling ? value : new LosslessNumber(String(Number(text)))
}

function aliasesOf({ aliases = [] }: ExactObject): string[] {
  if (!Array.isArray(aliases) || !aliases.every((it) => typeof it === 'string')) throw mismatch('a list of aliases', aliases)
  return aliases
}

function aliasesJson(aliases: readonly string[]): string[] | undefined {
  return aliases.length === 0 ? undefined : [...new Set(aliases)].sort()
}

function decimalOf(schema: ExactObject): DecimalType | null {
  const precision = scaledInteger(schema.precision) ?? 0n
  const scale = scaledInteger(schema.scale) ?? 0n
  return schema.logicalType === 'decimal' && precision > 0n && scale >= 0n && scale <= precision ? { precision, scale } : null
}

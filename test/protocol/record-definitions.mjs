// Compares a coordinator record schema with the definition in Kafka's jar. Both are normalized to each field's type, versions, nullability,
// default, tag and ignorability, and the results must be equal.
import assert from 'node:assert/strict'
import { textsOfJar } from './jar.mjs'
import { load, ourName } from './schemas.mjs'

const { versions } = await load('protocol', 'schema.js')
const primitives = new Set(['int8', 'int16', 'uint16', 'int32', 'int64', 'uuid', 'string', 'bytes'])
const implicitDefaults = { string: '', bytes: '', uuid: 'AAAAAAAAAAAAAAAAAAAAAA' }

/** Intersects a version range, given as text, with the valid versions. Null if the intersection is empty. */
function clipped(text, valid) {
  if (text === undefined || text === 'none') return null
  const { from, to } = versions(text)
  if (from > valid.to || to < valid.from) return null
  return { from: Math.max(from, valid.from), to: Math.min(to, valid.to) }
}

/** A default value as text; 'empty' for arrays and structs. An undefined `given` selects the implicit default. */
function defaultText(given, type) {
  if (given === null) return 'null'
  if (!primitives.has(type)) return 'empty'
  return String(given ?? implicitDefaults[type] ?? 0)
}

/** Kafka's generator recognizes only the string "null". A JSON null, which two definitions have, selects the implicit default. */
const defaultOf = ({ default: given }) => (given === 'null' ? null : (given ?? undefined))

function formOfOurs(fields, valid) {
  return Object.entries(fields).map(([name, { shape, versions: at, options }]) => {
    const isArray = shape.kind === 'array' || shape.kind === 'structs'
    const type = shape.type ?? shape.element ?? 'struct'
    const own = clipped(at, valid)
    return {
      name,
      type,
      isArray,
      versions: own,
      nullable: clipped(options.nullable, own),
      default: defaultText(options.default, isArray ? 'array' : type),
      tag: options.tag ?? null,
      tagged: options.tag === undefined ? null : clipped(options.tagged ?? at, own),
      ignorable: options.ignorable === true,
      fields: shape.fields === undefined ? null : formOfOurs(shape.fields, own),
    }
  })
}

function formOfTheirs(fields, structs, valid) {
  return fields.map((field) => {
    const isArray = field.type.startsWith('[]')
    const element = isArray ? field.type.slice(2) : field.type
    const type = primitives.has(element) ? element : 'struct'
    const own = clipped(field.versions ?? field.taggedVersions, valid)
    const inner = type === 'struct' ? (field.fields ?? structs.get(element)) : null
    return {
      name: ourName(field.name),
      type,
      isArray,
      versions: own,
      nullable: clipped(field.nullableVersions, own),
      default: defaultText(defaultOf(field), isArray ? 'array' : type),
      tag: field.tag ?? null,
      tagged: clipped(field.taggedVersions, own),
      ignorable: field.ignorable === true || field.ignorable === 'true',
      fields: inner === null ? null : formOfTheirs(inner, structs, own),
    }
  })
}

/** Kafka's definitions by name. The files are JSON with comment lines. */
export function definitions(jar) {
  const texts = [...textsOfJar(jar, (name) => /^common\/message\/\w+\.json$/.test(name)).values()]
  const parsed = texts.map((text) => JSON.parse(text.replace(/^\s*\/\/.*$/gm, '')))
  return new Map(parsed.map((definition) => [definition.name, definition]))
}

/** `theirs` is the result of `definitions`, and `kind` is 'coordinator-key' or 'coordinator-value'. */
export function assertMatchesDefinition(theirs, schema, kind) {
  const definition = theirs.get(schema.name)
  assert.ok(definition, 'Kafka has no such record')
  assert.equal(definition.type, kind)
  assert.equal(schema.apiKey, definition.apiKey)
  const valid = versions(definition.validVersions)
  assert.deepEqual(schema.validVersions, valid)
  assert.deepEqual(schema.flexibleVersions ?? null, definition.flexibleVersions === 'none' ? null : versions(definition.flexibleVersions))
  const structs = new Map((definition.commonStructs ?? []).map(({ name, fields }) => [name, fields]))
  assert.deepEqual(formOfOurs(schema.fields, valid), formOfTheirs(definition.fields, structs, valid))
}

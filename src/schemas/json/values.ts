import type { SchemaSource, ValueCodec } from '../codec.ts'
import { utf8Text } from '../exact-json.ts'
import { jsonSchemaCodec } from '../json-schema.ts'
import { shownKey, undeclaredError, type UndeclaredFieldMode } from './field-paths.ts'
import { jsonFormat, type LargeIntegers } from './large-integers.ts'
import type { FieldPath } from './undeclared.ts'

/** Both are 'refuse' by default. */
export interface JsonValueOptions {
  readonly undeclaredFields?: UndeclaredFieldMode | undefined
  readonly largeIntegers?: LargeIntegers | undefined
}

/** A decoded value must fit `reader`, or else the schema with which it was written. */
export function jsonSchemaValues(source: SchemaSource, reader?: SchemaSource, options: JsonValueOptions = {}): ValueCodec {
  const { undeclaredFields = 'refuse', largeIntegers = 'refuse' } = options
  const { parse, stringify } = jsonFormat(largeIntegers)
  const codec = jsonSchemaCodec(source)
  const validator = reader === undefined ? codec : jsonSchemaCodec(reader)
  return {
    encode(value) {
      const text = stringify(value)
      // Validation comes first, because an invalid value matches no branch that declares its fields.
      const encoded = codec.encode(text)
      const paths = undeclaredFields === 'keep' ? [] : codec.undeclaredPaths(text)
      if (paths.length === 0) return encoded
      if (undeclaredFields === 'refuse') throw undeclaredError([...new Set(paths.map((it) => it.map(shownKey).join('.')))])
      return codec.encode(stringify(without(parse(text), paths)))
    },
    decode(payload) {
      const text = utf8Text(payload)
      validator.checkReadable(text)
      return parse(text)
    },
  }
}

/** Changes `root`. */
function without(root: unknown, paths: readonly FieldPath[]): unknown {
  for (const path of paths) {
    const parent = path.slice(0, -1).reduce((it, key) => (it as Record<string, unknown>)[key], root)
    Reflect.deleteProperty(parent as object, path.at(-1) ?? '')
  }
  return root
}

import type { SchemaSource, ValueCodec } from '../codec.ts'
import { utf8Text } from '../exact-json.ts'
import { jsonSchemaCodec } from '../json-schema.ts'

/** A decoded value must fit `reader`, or else the schema with which it was written. */
export function jsonSchemaValues(source: SchemaSource, reader?: SchemaSource): ValueCodec {
  const codec = jsonSchemaCodec(source)
  const validator = reader === undefined ? codec : jsonSchemaCodec(reader)
  return {
    encode: (value) => codec.encode(JSON.stringify(value)),
    decode(payload) {
      const text = utf8Text(payload)
      validator.checkReadable(text)
      return JSON.parse(text) as unknown
    },
  }
}

// Import this file on first use: it loads the packages of all three formats.
import { messageOf, truncated } from '../base/log-text.ts'
import { decodeAvro } from './avro/decoder.ts'
import { encodeAvro } from './avro/encoder.ts'
import { avroSample } from './avro/sample.ts'
import { parseAvroSchema } from './avro/schema.ts'
import { type SchemaCodec, SchemaError, type SchemaSource, sourceCharsMax } from './codec.ts'
import { jsonSchemaCodec } from './json-schema.ts'
import { protobufCodec } from './protobuf/codec.ts'

const errorLengthMax = 1000

const formats = {
  AVRO: { name: 'Avro', compile: avroCodec },
  PROTOBUF: { name: 'Protobuf', compile: protobufCodec },
  JSON: { name: 'JSON', compile: jsonSchemaCodec },
}

/** This function and the codec throw only `SchemaError`. Schemas are untrusted, so no code is generated from them. */
export function compileSchema(source: SchemaSource): SchemaCodec {
  const codec = parseWithLimits(source, formats[source.type].compile)
  return {
    decode: (payload, message) => withSchemaErrors(() => codec.decode(payload, message)),
    encode: (json, messageName) => withSchemaErrors(() => codec.encode(json, messageName)),
    sample: (messageName) =>
      withSchemaErrors(() => {
        const json = codec.sample(messageName)
        codec.encode(json, messageName)
        return json
      }),
    takesArrays: (messageName) => withSchemaErrors(() => codec.takesArrays(messageName)),
  }
}

/** Enforces the limit on size, and reports any error of `parse` as an invalid schema. */
export function parseWithLimits<T>(source: SchemaSource, parse: (source: SchemaSource) => T): T {
  const length = source.references.reduce((sum, it) => sum + it.schema.length, source.schema.length)
  if (length > sourceCharsMax) throw new SchemaError(`the schema and its references are larger than ${sourceCharsMax / 2 ** 20} MiB`)
  return withSchemaErrors(() => parse(source), `invalid ${formats[source.type].name} schema: `)
}

function avroCodec(source: SchemaSource): SchemaCodec {
  const type = parseAvroSchema(source)
  return {
    decode: (payload) => decodeAvro(type, payload),
    encode: (json) => ({ payload: encodeAvro(type, json), messageIndexes: null }),
    sample: () => avroSample(type),
    takesArrays: () => (type.kind === 'union' ? type.branches : [type]).some((it) => it.kind === 'array'),
  }
}

/** The libraries report bad input with errors of any class, and may quote all of it. */
function withSchemaErrors<T>(work: () => T, prefix = ''): T {
  try {
    return work()
  } catch (error) {
    const message = messageOf(error).replace('Maximum call stack size exceeded', 'the schema or the value is nested too deeply')
    throw new SchemaError(prefix + truncated(message, errorLengthMax), { cause: error })
  }
}

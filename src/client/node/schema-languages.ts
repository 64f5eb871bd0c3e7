// Only `avro()`, `protobuf()` and `jsonSchema()` refer to these, so a bundler drops the languages that an application does not use.
import type { SchemaSource, ValueCodec } from '../../schemas/codec.ts'
import type { JsonValueOptions } from '../../schemas/json/values.ts'

export interface LanguageOptions extends JsonValueOptions {
  /** The Protobuf type to encode. */
  readonly message: string | undefined
}

export interface SchemaLanguage {
  readonly type: SchemaSource['type']
  readonly loadCompiler: () => Promise<(source: SchemaSource, reader: SchemaSource | undefined, options: LanguageOptions) => ValueCodec>
}

export const avroLanguage: SchemaLanguage = {
  type: 'AVRO',
  loadCompiler: async () => (await import('../../schemas/avro/values.ts')).avroValues,
}

export const protobufLanguage: SchemaLanguage = {
  type: 'PROTOBUF',
  loadCompiler: async () => {
    const { protobufValues } = await import('../../schemas/protobuf/values.ts')
    return (source, reader, { message }) => protobufValues(source, reader, message)
  },
}

export const jsonSchemaLanguage: SchemaLanguage = {
  type: 'JSON',
  loadCompiler: async () => (await import('../../schemas/json/values.ts')).jsonSchemaValues,
}

// Converts between Protobuf's binary encoding and an application's values, by way of ProtoJSON.
import { type DescMessage, fromBinary, type JsonValue, ScalarType, toBinary } from '@bufbuild/protobuf'
import { assert } from '../../base/assert.ts'
import { SchemaError, type SchemaSource, type ValueCodec } from '../codec.ts'
import { checkInteger, isBytes, isDate, stringifyValue } from '../plain-values.ts'
import { linkSchema } from './linker.ts'
import { MessageIndexes } from './message-indexes.ts'
import { checkPayload, type ValueType } from './payload-check.ts'
import { formatProtoJson, isStruct, mapValues, parseProtoJson } from './proto-json.ts'

const { INT64, UINT64, SINT64, FIXED64, SFIXED64, FLOAT, DOUBLE, BYTES } = ScalarType
const longTypes: ReadonlySet<unknown> = new Set([INT64, UINT64, SINT64, FIXED64, SFIXED64])
const mayHaveLargeInteger = /\d{16}|e\+/

/** A payload is decoded with the message of the same name in `reader`, if that has one. `message` is the type to encode. */
export function protobufValues(source: SchemaSource, reader?: SchemaSource, message?: string): ValueCodec {
  const { file, registry } = linkSchema(source)
  const readerTypes = reader === undefined ? registry : linkSchema(reader).registry
  const messages = new MessageIndexes(file)
  function typeNamed(name: string): DescMessage {
    const type = registry.getMessage(name)
    assert(type !== undefined, 'the registry has every message of the file')
    return type
  }
  function writtenName(indexes: readonly number[]): string {
    const names = messages.namesAt(indexes)
    const [name, other] = names.length > 1 && message !== undefined ? names.filter((it) => it === messages.find(message).name) : names
    if (name === undefined || other !== undefined) throw new SchemaError(`the record is one of ${names.join(', ')}; set the option message`)
    return name
  }
  return {
    hasMessageAt: (indexes) => messages.has(indexes),
    encode(value) {
      const { name, indexes } = messages.find(message)
      const type = typeNamed(name)
      const json = stringifyValue(value)
      if (mayHaveLargeInteger.test(json)) mapValues(value as JsonValue, type, registry, checkedInteger)
      return { payload: Buffer.from(toBinary(type, parseProtoJson(type, json, registry))), messageIndexes: [...indexes] }
    },
    decode(payload, indexes = []) {
      const name = writtenName(indexes)
      const ofReader = readerTypes.getMessage(name)
      const [type, types] = ofReader === undefined ? [typeNamed(name), registry] : [ofReader, readerTypes]
      // The library checks bytes fields with `instanceof Uint8Array`, which a Buffer fails under jsdom.
      const bytes = new Uint8Array(payload.buffer, payload.byteOffset, payload.length)
      checkPayload(type, payload, types)
      return mapValues(JSON.parse(formatProtoJson(type, fromBinary(type, bytes), types)) as JsonValue, type, types, fromText)
    },
  }
}

/** ProtoJSON writes these types as strings. */
function fromText(json: unknown, type: ValueType | undefined): unknown {
  if (typeof json !== 'string') return undefined
  if (type?.message?.typeName === 'google.protobuf.Timestamp') return new Date(json)
  const scalar = scalarOf(type)
  if (scalar === BYTES) return Buffer.from(json, 'base64')
  if (scalar === FLOAT || scalar === DOUBLE) return Number(json)
  if (!longTypes.has(scalar)) return undefined
  return Number.isSafeInteger(Number(json)) ? Number(json) : BigInt(json)
}

/** Returns the values that `mapValues` must not enter. */
function checkedInteger(value: unknown, type: ValueType | undefined): unknown {
  const scalar = scalarOf(type)
  if (type !== undefined) checkInteger(value, scalar === FLOAT || scalar === DOUBLE || isStruct(type.message))
  return isBytes(value) || isDate(value) ? value : undefined
}

/** A wrapper, such as Int64Value, counts as its scalar. */
function scalarOf(type: ValueType | undefined): ScalarType | undefined {
  const name = type?.message?.typeName ?? ''
  return /^google\.protobuf\.\w+Value$/.test(name) ? type?.message?.fields[0]?.scalar : type?.scalar
}

import { TextDecoder } from 'node:util'
import { check } from '../arguments/library-checks.ts'
import { undeclaredFieldModes } from '../../schemas/json/field-paths.ts'
import { largeIntegerModes } from '../../schemas/json/large-integers.ts'
import { isBytes } from '../../schemas/plain-values.ts'
import type { Bytes, Codec, RegistryCodecOptions, Topic } from '../types.ts'
import { andThen, toBuffer } from '../values.ts'
import { checkCodec } from './arguments.ts'
import { type Format, formatsOf } from './registry-access.ts'
import type { SchemaLanguage } from './schema-languages.ts'

export const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

export const textCodec: Codec<string> = {
  encode(value) {
    if (typeof value !== 'string') throw new TypeError(`expected a string, got ${isBytes(value) ? 'bytes' : typeof value}`)
    return Buffer.from(value)
  },
  decode: (bytes) => utf8.decode(bytes),
}

export const bytesCodec: Codec<Bytes, Buffer> = { encode: (value) => toBuffer(value, 'input'), decode: (bytes) => bytes }

export const jsonOptionNames = ['undeclaredFields', 'largeIntegers']
const optionNamesByType = { AVRO: [], PROTOBUF: ['message'], JSON: jsonOptionNames }

export function checkJsonOptions({ undeclaredFields, largeIntegers }: Readonly<Record<string, unknown>>) {
  return {
    undeclaredFields: check.oneOf('undeclaredFields', undeclaredFields ?? 'refuse', undeclaredFieldModes),
    largeIntegers: check.oneOf('largeIntegers', largeIntegers ?? 'refuse', largeIntegerModes),
  }
}

export function registryCodec(
  { type, loadCompiler }: SchemaLanguage,
  name: string,
  options: RegistryCodecOptions | undefined,
): Codec<unknown> {
  const given = check.options(`the options of ${name}`, options, ['schema', 'subject', ...optionNamesByType[type]])
  const text = (key: string): string | undefined => (given[key] === undefined ? undefined : check.string(key, given[key]))
  const { schema } = given
  const isObject = type !== 'PROTOBUF' && typeof schema === 'object' && schema !== null && !isBytes(schema)
  if (schema !== undefined && typeof schema !== 'string' && !isObject) throw check.invalid('schema', 'the text of a schema', schema)
  const format: Format = {
    type,
    loadCompiler,
    schema: isObject ? JSON.stringify(schema) : (schema as string | undefined),
    subject: text('subject'),
    options: { message: text('message'), ...checkJsonOptions(given) },
  }
  return {
    encode: (value, context) => andThen(formatsOf(context), (it) => it.encode(format, value, context)),
    decode: (bytes, context) => andThen(formatsOf(context), (it) => it.decode(format, bytes, context)),
  }
}

export function createTopic(name: unknown, options: unknown): Topic {
  const {
    key = bytesCodec,
    value = bytesCodec,
    tombstones,
  } = check.options('the options of topic()', options, ['key', 'value', 'tombstones'])
  return {
    name: check.string('The topic name', name),
    key: checkCodec('key', key),
    value: checkCodec('value', value),
    tombstones: check.flag('tombstones', tombstones),
  }
}

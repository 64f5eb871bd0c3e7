// ProtoJSON, with three changes to the library's numbers: large integers in the input stay exact, floats gain no digits, and
// confluent.type.Decimal is a string.
import {
  type DescMessage,
  fromJson,
  type JsonObject,
  type JsonValue,
  type Message,
  type Registry,
  ScalarType,
  toJson,
} from '@bufbuild/protobuf'
import { LosslessNumber } from 'lossless-json'
import { type ExactJson, parseExact, scaledInteger, shortestFloat } from '../exact-json.ts'
import { Traversal } from '../traversal.ts'
import { decimalMessage, decimalText, isDecimal } from './confluent-decimal.ts'
import { typeNameOf, type ValueType } from './payload-check.ts'

type Json = ExactJson | JsonValue

/** The library refuses the short form of the largest float, which is slightly larger. */
const floatMax = 3.4028234663852886e38

export function formatProtoJson(type: DescMessage, message: Message, registry: Registry): string {
  const json = mapValues(toJson(type, message, { registry, alwaysEmitImplicit: true }), type, registry, (value, field) => {
    if (isDecimal(field?.message)) return decimalText(value as JsonObject)
    if (typeof value !== 'number') return undefined
    const isFloat = field?.scalar === ScalarType.FLOAT || field?.message?.typeName === 'google.protobuf.FloatValue'
    return isFloat && Math.abs(value) < floatMax ? shortestFloat(value) : value
  })
  return JSON.stringify(json)
}

export function parseProtoJson(type: DescMessage, input: string, registry: Registry): Message {
  const json = mapValues(parseExact(input), type, registry, (value, field) => {
    if (isDecimal(field?.message) && (typeof value === 'string' || value instanceof LosslessNumber)) return decimalMessage(value)
    if (!(value instanceof LosslessNumber)) return undefined
    const text = value.value
    // Any number may be quoted, except in a Struct, where a string is a different value.
    const staysNumber = isStruct(field?.message) || Math.abs(Number(text)) <= Number.MAX_SAFE_INTEGER
    return staysNumber || field?.scalar === ScalarType.STRING ? Number(text) : String(scaledInteger(text) ?? text)
  })
  return fromJson(type, json as JsonValue, { registry })
}

export function isStruct(type: DescMessage | undefined): boolean {
  return type?.file.name === 'google/protobuf/struct'
}

/** Replaces each value in a message's JSON, unless `convert` returns undefined. `field` is undefined for unknown names. */
export function mapValues(
  json: Json,
  root: DescMessage,
  registry: Registry,
  convert: (value: Json, field: ValueType | undefined) => unknown,
): unknown {
  const traversal = new Traversal()
  /** The payload check and the library limit the depth, and count it differently from JSON. */
  function visitAt(step: string | number, value: Json, type: ValueType | undefined, isMap = false): unknown {
    traversal.path.push(step)
    const result = visit(value, type, isMap)
    traversal.path.pop()
    return result
  }
  function visit(value: Json, type: ValueType | undefined, isMap = false): unknown {
    if (Array.isArray(value)) return value.map((item, index) => visitAt(index, item, type))
    const converted = isMap ? undefined : convert(value, type)
    // A decimal of three bytes can have 1,000 digits.
    if (typeof converted === 'string') traversal.countOutput(converted.length)
    if (converted !== undefined) return converted
    if (value instanceof LosslessNumber) return Number(value.value)
    if (typeof value !== 'object' || value === null) return value
    const typeUrl = !isMap && type?.message?.typeName === 'google.protobuf.Any' ? value['@type'] : undefined
    const message = typeof typeUrl === 'string' ? registry.getMessage(typeNameOf(typeUrl)) : type?.message
    const members = Object.entries<Json>(value).map(([name, member]) => {
      if (isMap || isStruct(message)) return [name, visitAt(name, member, { scalar: type?.scalar, message })] as const
      const field = message?.fields.find((it) => it.jsonName === name || it.name === name) ?? registry.getExtension(name.slice(1, -1))
      return [name, visitAt(name, member, field, field?.fieldKind === 'map')] as const
    })
    return Object.fromEntries(members)
  }
  return traversal.run(() => visit(json, { scalar: undefined, message: root }))
}

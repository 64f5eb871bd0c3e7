// ProtoJSON, with two corrections to the library's numbers: large integers in the input stay exact, and floats gain no digits.
import { type DescMessage, fromJson, type JsonValue, type Message, type Registry, ScalarType, toJson } from '@bufbuild/protobuf'
import { LosslessNumber } from 'lossless-json'
import { type ExactJson, parseExact, scaledInteger, shortestFloat } from '../exact-json.ts'
import { typeNameOf, type ValueType } from './payload-check.ts'

type Json = ExactJson | JsonValue

/** The library refuses the short form of the largest float, which is slightly larger. */
const floatMax = 3.4028234663852886e38

export function formatProtoJson(type: DescMessage, message: Message, registry: Registry): string {
  const json = mapNumbers(toJson(type, message, { registry, alwaysEmitImplicit: true }), type, registry, (text, field) => {
    const number = Number(text)
    const isFloat = field?.scalar === ScalarType.FLOAT || field?.message?.typeName === 'google.protobuf.FloatValue'
    return isFloat && Math.abs(number) < floatMax ? shortestFloat(number) : number
  })
  return JSON.stringify(json)
}

export function parseProtoJson(type: DescMessage, input: string, registry: Registry): Message {
  const json = mapNumbers(parseExact(input), type, registry, (text, field) => {
    // Any number may be quoted, except in a Struct, where a string is a different value.
    const staysNumber = isStruct(field?.message) || Math.abs(Number(text)) <= Number.MAX_SAFE_INTEGER
    return staysNumber || field?.scalar === ScalarType.STRING ? Number(text) : String(scaledInteger(text) ?? text)
  })
  return fromJson(type, json, { registry })
}

function isStruct(type: DescMessage | undefined): boolean {
  return type?.file.name === 'google/protobuf/struct'
}

/** Replaces each number in a message's JSON. `field` is undefined for extensions and unknown names. */
function mapNumbers(
  json: Json,
  root: DescMessage,
  registry: Registry,
  convert: (text: string, field: ValueType | undefined) => number | string,
): JsonValue {
  function visit(value: Json, type: ValueType | undefined, isMap = false): JsonValue {
    if (typeof value === 'number' || value instanceof LosslessNumber) return convert(value.toString(), type)
    if (typeof value !== 'object' || value === null) return value
    if (Array.isArray(value)) return value.map((item) => visit(item, type))
    const typeUrl = !isMap && type?.message?.typeName === 'google.protobuf.Any' ? value['@type'] : undefined
    const message = typeof typeUrl === 'string' ? registry.getMessage(typeNameOf(typeUrl)) : type?.message
    const members = Object.entries<Json>(value).map(([name, member]) => {
      if (isMap || isStruct(message)) return [name, visit(member, { scalar: type?.scalar, message })] as const
      const field = message?.fields.find((it) => it.jsonName === name || it.name === name)
      return [name, visit(member, field, field?.fieldKind === 'map')] as const
    })
    return Object.fromEntries(members)
  }
  return visit(json, { scalar: undefined, message: root })
}

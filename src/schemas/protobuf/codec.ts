// Converts between Protobuf's binary encoding and ProtoJSON.
import { type DescMessage, fromBinary, type Registry, toBinary } from '@bufbuild/protobuf'
import { assert } from '../../base/assert.ts'
import type { SchemaCodec, SchemaSource } from '../codec.ts'
import { linkSchema } from './linker.ts'
import { MessageIndexes } from './message-indexes.ts'
import { checkPayload } from './payload-check.ts'
import { formatProtoJson, parseProtoJson } from './proto-json.ts'

export function protobufCodec(source: SchemaSource): SchemaCodec {
  const { file, registry } = linkSchema(source)
  const messages = new MessageIndexes(file)
  function typeNamed(name: string): DescMessage {
    const type = registry.getMessage(name)
    assert(type !== undefined, 'the registry has every message of the file')
    return type
  }
  return {
    decode: (payload, messageIndexes = []) => decodeAsOneOf(messages.namesAt(messageIndexes).map(typeNamed), payload, registry),
    encode(json, messageName) {
      const { name, indexes } = messages.find(messageName)
      const type = typeNamed(name)
      const message = parseProtoJson(type, json, registry)
      return { payload: Buffer.from(toBinary(type, message)), messageIndexes: [...indexes] }
    },
  }
}

/** Chooses the type that fits the payload. If several fit and their JSON differs, returns all of them, because a guess could be wrong. */
function decodeAsOneOf(types: readonly DescMessage[], payload: Buffer, registry: Registry): string {
  const errors: unknown[] = []
  const decoded = types.flatMap((type) => {
    try {
      const { hasUnknownFields } = checkPayload(type, payload, registry)
      return [{ name: type.typeName, hasUnknownFields, json: formatProtoJson(type, fromBinary(type, payload), registry) }]
    } catch (error) {
      errors.push(error)
      return []
    }
  })
  const complete = decoded.filter((it) => !it.hasUnknownFields)
  const best = complete.length > 0 ? complete : decoded
  const [first] = best
  if (first === undefined) throw errors[0]
  if (best.every((it) => it.json === first.json)) return first.json
  return `{"@ambiguous":{${best.map((it) => `${JSON.stringify(it.name)}:${it.json}`).join(',')}}}`
}

// Converts between Protobuf's binary encoding and ProtoJSON.
import { type DescMessage, fromBinary, type Registry, toBinary } from '@bufbuild/protobuf'
import { assert } from '../../base/assert.ts'
import type { SchemaCodec, SchemaSource } from '../codec.ts'
import { oneOrAll } from '../markers.ts'
import { exceedsLimit } from '../traversal.ts'
import { linkSchema } from './linker.ts'
import { MessageIndexes } from './message-indexes.ts'
import { decodePartially, withoutRequiredFields } from './partial-decoder.ts'
import { checkPayload } from './payload-check.ts'
import { formatProtoJson, parseProtoJson } from './proto-json.ts'
import { protobufSample } from './sample.ts'

export function protobufCodec(source: SchemaSource): SchemaCodec {
  const { file, registry } = linkSchema(source)
  const messages = new MessageIndexes(file)
  let lenientRegistry: Registry | undefined
  function typeNamed(name: string, types: Registry = registry): DescMessage {
    const type = types.getMessage(name)
    assert(type !== undefined, 'the registry has every message of the file')
    return type
  }
  return {
    decode(payload, message = []) {
      const names = typeof message === 'string' ? [messages.find(message).name] : messages.namesAt(message)
      try {
        return decodeAsOneOf(
          names.map((it) => typeNamed(it)),
          payload,
          registry,
        )
      } catch (error) {
        if (exceedsLimit(error)) throw error
        const types = (lenientRegistry ??= withoutRequiredFields(linkSchema(source).registry))
        try {
          return oneOrAll(names.map((name) => ({ name, json: decodePartially(typeNamed(name, types), payload, types) })))
        } catch {
          // The first error names the field.
          throw error
        }
      }
    },
    sample: (messageName) => JSON.stringify(protobufSample(typeNamed(messages.find(messageName).name))),
    takesArrays: (messageName) => /^google\.protobuf\.(?:List)?Value$/.test(messages.find(messageName).name),
    encode(json, messageName) {
      const { name, indexes } = messages.find(messageName)
      const type = typeNamed(name)
      const message = parseProtoJson(type, json, registry)
      return { payload: Buffer.from(toBinary(type, message)), messageIndexes: [...indexes] }
    },
  }
}

/** Chooses the type that fits the payload. */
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
  if (decoded.length === 0) throw errors[0]
  return oneOrAll(complete.length > 0 ? complete : decoded)
}

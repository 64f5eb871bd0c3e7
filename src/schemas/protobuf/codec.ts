// Converts between Protobuf's binary encoding and ProtoJSON.
import { type DescMessage, fromBinary, toBinary } from '@bufbuild/protobuf'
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
    decode(payload, messageIndexes = []) {
      const type = typeNamed(messages.nameAt(messageIndexes))
      checkPayload(type, payload, registry)
      return formatProtoJson(type, fromBinary(type, payload), registry)
    },
    encode(json, messageName) {
      const { name, indexes } = messages.find(messageName)
      const type = typeNamed(name)
      const message = parseProtoJson(type, json, registry)
      return { payload: Buffer.from(toBinary(type, message)), messageIndexes: [...indexes] }
    },
  }
}

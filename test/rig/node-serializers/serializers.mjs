// The Node serializers with default settings, driven by ../command-process.mjs. Usage: serializers.mjs confluent|kafkajs REGISTRY_URL
// `encode` registers a schema and its reference, and returns a value's bytes in hex. `decode` fetches them again, and returns the value.
// Confluent's library also takes Protobuf descriptors with `load`. `writeMessage` then encodes ProtoJSON as one of their messages, with the
// subject's latest version unless it `registers` its own. `readMessage` returns the name that a record's indexes select, and the ProtoJSON.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { nodeSerializersDirectory } from '../peers.mjs'

const require = createRequire(join(nodeSerializersDirectory, 'package.json'))
const [library, url] = process.argv.slice(2)
const referencesTo = ({ name }) => [{ name, subject: name, version: 1 }]

function confluent() {
  const serde = require('@confluentinc/schemaregistry')
  const { create, createFileRegistry, fromBinary, fromJson, toJson } = require('@bufbuild/protobuf')
  const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt')
  const registry = new serde.SchemaRegistryClient({ baseURLs: [url] })
  const prefixes = { AVRO: 'Avro', JSON: 'Json', PROTOBUF: 'Protobuf' }
  const open = (type, role, config) => new serde[prefixes[type] + role](registry, serde.SerdeType.VALUE, config)
  let loaded
  return {
    load({ descriptors }) {
      loaded = createFileRegistry(fromBinary(FileDescriptorSetSchema, Buffer.from(descriptors, 'base64')))
    },
    writeMessage({ topic, message, value, registers }) {
      const serializer = open('PROTOBUF', 'Serializer', { registry: loaded, autoRegisterSchemas: registers, useLatestVersion: !registers })
      return serializer.serialize(topic, fromJson(loaded.getMessage(message), value))
    },
    async readMessage({ topic }, bytes) {
      const message = await open('PROTOBUF', 'Deserializer', {}).deserialize(topic, bytes)
      return { message: message.$typeName, value: toJson(loaded.getMessage(message.$typeName), message) }
    },
    async encode({ type, topic, schema, reference, descriptors, value }) {
      if (type === 'PROTOBUF') {
        const order = createFileRegistry(fromJson(FileDescriptorSetSchema, { file: descriptors })).getMessage(`${topic}.Order`)
        const serializer = open(type, 'Serializer', { autoRegisterSchemas: true })
        serializer.registry.add(order)
        return serializer.serialize(topic, create(order, value))
      }
      await registry.register(reference.name, { schemaType: type, schema: reference.schema })
      await registry.register(`${topic}-value`, { schemaType: type, schema, references: referencesTo(reference) })
      return open(type, 'Serializer', { useLatestVersion: true, validate: true }).serialize(topic, value)
    },
    decode({ type, topic }, bytes) {
      registry.clearCaches()
      return open(type, 'Deserializer', { validate: true }).deserialize(topic, bytes)
    },
  }
}

function kafkajs() {
  const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry')
  const registry = new SchemaRegistry({ host: url })
  return {
    async encode({ type, topic, schema, reference, value }) {
      await registry.register({ type, schema: reference.schema }, { subject: reference.name })
      const { id } = await registry.register({ type, schema, references: referencesTo(reference) }, { subject: `${topic}-value` })
      return registry.encode(id, value)
    },
    decode: (_command, bytes) => new SchemaRegistry({ host: url }).decode(bytes),
  }
}

const client = library === 'confluent' ? confluent() : kafkajs()
const print = (message) => process.stdout.write(`${JSON.stringify(message, (key, value) => (key === '$typeName' ? undefined : value))}\n`)
for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line)
  try {
    const result = await client[command.do](command, Buffer.from(command.hex ?? '', 'hex'))
    print({ id: command.id, ok: Buffer.isBuffer(result) ? result.toString('hex') : result })
  } catch (error) {
    print({ id: command.id, error: `${library} failed to ${command.do} ${command.topic}: ${error.stack}` })
  }
}

// @tier integration
// The Protobuf parser and printer agree with protoc, and Python loads the serialized form.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createFileRegistry, fromBinary, toBinary, toJson } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt'
import protobuf from 'protobufjs'
import { canonicalForm, serializedForm } from '../../dist/schemas/analysis.js'
import { python, root, schemaPythonRequirements, without } from '../rig/peers.mjs'
import { temporaryDirectory } from '../rig/processes.mjs'

const names = ['legacy.proto', 'order.proto', 'edition.proto']
const originals = join(root, 'test/schemas/protos')
const loadInPython = `
import sys
from google.protobuf import descriptor_pb2, descriptor_pool
pool = descriptor_pool.DescriptorPool()
for file in descriptor_pb2.FileDescriptorSet.FromString(sys.stdin.buffer.read()).file:
    pool.Add(file)
print(*(it.name for it in pool.FindMessageTypeByName('shop.Order').nested_types))`

const runPython = (args, input) => execFileSync(python(schemaPythonRequirements) ?? '', args, { input, encoding: 'utf8' })

function protoc(directory) {
  const output = join(temporaryDirectory('descriptors'), 'set')
  runPython(['-m', 'grpc_tools.protoc', `-I${directory}`, '--include_imports', `-o${output}`, ...names])
  return fromBinary(FileDescriptorSetSchema, readFileSync(output))
}

test('text and descriptors convert without loss', { skip: without('schemaRegistry') }, () => {
  const compiled = protoc(originals)
  const printed = temporaryDirectory('protos')
  const references = []
  const source = (schema) => ({ type: 'PROTOBUF', schema, references })
  const files = compiled.file.map((file) => {
    const { name } = file
    if (!names.includes(name)) return file
    // protoc refuses the declared map entries that the text would otherwise have.
    const descriptor = { ...source(Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString('base64')), skipsMapEntries: true }
    const form = canonicalForm(descriptor, false)
    assert.deepEqual(canonicalForm(source(readFileSync(join(originals, name), 'utf8')), false), form)
    // @kafkajs/confluent-schema-registry parses the text with protobufjs, which does not support groups in a oneof.
    if (name !== 'legacy.proto') assert.doesNotThrow(() => protobuf.parse(form.text), form.text)
    writeFileSync(join(printed, name), form.text)
    references.push({ name, schema: form.text })
    const stored = canonicalForm({ ...descriptor, skipsMapEntries: false }, false).text
    return Object.assign(fromBinary(FileDescriptorProtoSchema, Buffer.from(serializedForm(source(stored)), 'base64')), { name })
  })
  const serialized = { ...compiled, file: files }
  const contents = (set) => toJson(FileDescriptorSetSchema, set, { registry: createFileRegistry(set) })
  assert.deepEqual(contents(protoc(printed)), contents(compiled))
  assert.deepEqual(contents(serialized), contents(compiled))
  assert.equal(
    runPython(['-c', loadInPython], toBinary(FileDescriptorSetSchema, serialized)),
    'First LinesByIdEntry Line StatesEntry Last\n',
  )
})

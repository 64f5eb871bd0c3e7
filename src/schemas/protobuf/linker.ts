// Loads a schema with its imports, and resolves the type names in them.
import { clone, create, createFileRegistry, type FileRegistry, fromBinary } from '@bufbuild/protobuf'
import {
  type DescriptorProto,
  type FieldDescriptorProto,
  FieldDescriptorProto_Type as FieldType,
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
} from '@bufbuild/protobuf/wkt'
import { messageOf } from '../../base/log-text.ts'
import { SchemaError, type SchemaSource } from '../codec.ts'
import { builtInTexts, wellKnownFiles } from './built-in-files.ts'
import { candidateNames } from './options.ts'
import { defaultJsonName, parseProtoText } from './proto-text.ts'

export interface LinkedSchema {
  readonly file: FileDescriptorProto
  readonly registry: FileRegistry
}

/** Services do not affect records. They are dropped by default, so that an undefined type in one cannot prevent decoding. */
export function linkSchema(source: SchemaSource, { withServices = false } = {}): LinkedSchema {
  const texts = new Map([...builtInTexts, ...source.references.map((it) => [it.name, it.schema] as const)])
  // Each file is added after its imports, as the registry requires.
  const files = new Map<string, FileDescriptorProto>()
  const started = new Set<string>()
  const types = new Map<string, FieldType>()

  function add(name: string, file: FileDescriptorProto): void {
    started.add(name)
    file.name = name
    for (const path of file.dependency) {
      if (files.has(path)) continue
      if (started.has(path)) throw new SchemaError(`the import of ${path} is circular`)
      add(path, Object.assign(importedFile(path, texts), { service: [] }))
    }
    const fields = declareTypes(file, file.package === '' ? '' : `.${file.package}`, types)
    for (const { field, scope } of fields) resolveField(field, scope, types)
    for (const method of file.service.flatMap((it) => it.method)) {
      method.inputType = resolveType(method.inputType, `.${file.package}`, types, `rpc ${method.name}`)
      method.outputType = resolveType(method.outputType, `.${file.package}`, types, `rpc ${method.name}`)
    }
    files.set(name, file)
  }

  const file = parseFile(source.schema)
  if (!withServices) file.service = []
  add('(schema)', file)
  return { file, registry: createFileRegistry(create(FileDescriptorSetSchema, { file: [...files.values()] })) }
}

/** A registry returns either text or a base64 descriptor, depending on the client that registered the schema. */
function parseFile(text: string): FileDescriptorProto {
  return /[^A-Za-z\d+/=\r\n]/.test(text) ? parseProtoText(text) : fromBinary(FileDescriptorProtoSchema, Buffer.from(text, 'base64'))
}

function importedFile(path: string, texts: ReadonlyMap<string, string>): FileDescriptorProto {
  const wellKnown = wellKnownFiles.find((it) => it.proto.name === path)
  if (wellKnown !== undefined) return clone(FileDescriptorProtoSchema, wellKnown.proto)
  const text = texts.get(path)
  if (text === undefined) throw new SchemaError(`it imports ${path}, which is not among its references`)
  try {
    return parseFile(text)
  } catch (error) {
    throw new SchemaError(`${path}: ${messageOf(error)}`)
  }
}

/** Adds the messages and enums of `parent` to `types`, and returns all fields in it. Full names start with a dot. */
function declareTypes(
  parent: FileDescriptorProto | DescriptorProto,
  scope: string,
  types: Map<string, FieldType>,
): { field: FieldDescriptorProto; scope: string }[] {
  const [messages, fields] = 'messageType' in parent ? [parent.messageType, []] : [parent.nestedType, parent.field]
  for (const { name } of parent.enumType) types.set(`${scope}.${name}`, FieldType.ENUM)
  for (const { name } of messages) types.set(`${scope}.${name}`, FieldType.MESSAGE)
  const nested = messages.flatMap((it) => declareTypes(it, `${scope}.${it.name}`, types))
  return [...fields, ...parent.extension].map((field) => ({ field, scope })).concat(nested)
}

function resolveType(name: string, scope: string, types: ReadonlyMap<string, FieldType>, usedBy: string): string {
  const fullName = candidateNames(name, scope).find((it) => types.has(it))
  if (fullName === undefined) throw new SchemaError(`${usedBy}: the type ${name} is not defined in the schema or its imports`)
  return fullName
}

function resolveField(field: FieldDescriptorProto, scope: string, types: ReadonlyMap<string, FieldType>): void {
  const resolve = (name: string): string => resolveType(name, scope, types, `field ${`${scope}.${field.name}`.slice(1)}`)
  // The descriptors in generated code omit the default JSON name.
  field.jsonName ||= defaultJsonName(field.name)
  if (field.extendee !== '') field.extendee = resolve(field.extendee)
  if (field.typeName === '') return
  field.typeName = resolve(field.typeName)
  if (types.get(field.typeName) === FieldType.ENUM) field.type = FieldType.ENUM
  else if (field.type !== FieldType.GROUP) field.type = FieldType.MESSAGE
}

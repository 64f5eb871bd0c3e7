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
  /** The file's imports that are neither references nor built in. It uses no type of theirs. */
  readonly missingImports: readonly string[]
  /** The built-in files whose types the file uses without importing them, each with a field or method that does so. */
  readonly impliedImports: ReadonlyMap<string, string>
}

/** Returns the full name of a type, which starts with a dot. */
type Resolve = (name: string, scope: string, usedBy: string) => string

/** The path of the built-in file that declares each type. */
let builtInTypes: ReadonlyMap<string, string> | undefined

/**
 * Accepts the faulty imports that Confluent's registry stores. Services do not affect records. They are dropped by default, so that an
 * undefined type in one cannot prevent decoding.
 */
export function linkSchema(source: SchemaSource, { withServices = false } = {}): LinkedSchema {
  const texts = new Map([...builtInTexts, ...source.references.map((it) => [it.name, it.schema] as const)])
  // Each file is added after its imports, as the registry requires.
  const files = new Map<string, FileDescriptorProto>()
  const started = new Set<string>()
  const missing = new Set<string>()
  const types = new Map<string, FieldType>()

  function addImport(path: string): void {
    if (files.has(path)) return
    if (started.has(path)) throw new SchemaError(`the import of ${path} is circular`)
    const file = importedFile(path, texts)
    if (file === undefined) missing.add(path)
    add(path, Object.assign(file ?? create(FileDescriptorProtoSchema), { service: [] }))
  }

  /** Returns the implied imports. */
  function add(name: string, file: FileDescriptorProto): Map<string, string> {
    started.add(name)
    file.name = name
    for (const path of file.dependency) addImport(path)
    const implied = new Map<string, string>()
    const resolve: Resolve = (typeName, scope, usedBy) => {
      const candidates = candidateNames(typeName, scope)
      const path = candidates.some((it) => types.has(it)) ? undefined : builtInFileOf(candidates)
      if (path !== undefined) {
        addImport(path)
        implied.set(path, usedBy)
      }
      const fullName = candidates.find((it) => types.has(it))
      if (fullName !== undefined) return fullName
      const [absent] = missing
      const cause = absent === undefined ? '' : `; ${missingImport(absent)}`
      throw new SchemaError(`${usedBy}: the type ${typeName} is not defined in the schema or its imports${cause}`)
    }
    for (const { field, scope } of declareTypes(file, scopeOf(file), types)) resolveField(field, scope, types, resolve)
    for (const method of file.service.flatMap((it) => it.method)) {
      method.inputType = resolve(method.inputType, scopeOf(file), `rpc ${method.name}`)
      method.outputType = resolve(method.outputType, scopeOf(file), `rpc ${method.name}`)
    }
    files.set(name, file)
    return implied
  }

  const file = parseFile(source.schema)
  if (!withServices) file.service = []
  const impliedImports = add('(schema)', file)
  const registry = createFileRegistry(create(FileDescriptorSetSchema, { file: [...files.values()] }))
  return { file, registry, impliedImports, missingImports: file.dependency.filter((it) => missing.has(it)) }
}

export function missingImport(path: string): string {
  return `it imports ${path}, which is not among its references`
}

export function scopeOf(file: FileDescriptorProto): string {
  return file.package === '' ? '' : `.${file.package}`
}

export function isDescriptor(schema: string): boolean {
  return !/[^A-Za-z\d+/=\r\n]/.test(schema)
}

function builtInFileOf(fullNames: readonly string[]): string | undefined {
  const files = (): (readonly [string, FileDescriptorProto])[] => [
    ...wellKnownFiles.map(({ proto }) => [proto.name, proto] as const),
    // Of two files with the same type, the first has its current path.
    ...Array.from(builtInTexts, ([path, text]) => [path, parseProtoText(text)] as const).reverse(),
  ]
  builtInTypes ??= new Map(
    files().flatMap(([path, file]) => {
      const types = new Map<string, FieldType>()
      declareTypes(file, scopeOf(file), types)
      return Array.from(types.keys(), (it) => [it, path] as const)
    }),
  )
  return fullNames.flatMap((it) => builtInTypes?.get(it) ?? [])[0]
}

/** A registry returns either text or a base64 descriptor, depending on the client that registered the schema. */
function parseFile(text: string): FileDescriptorProto {
  return isDescriptor(text) ? fromBinary(FileDescriptorProtoSchema, Buffer.from(text, 'base64')) : parseProtoText(text)
}

function importedFile(path: string, texts: ReadonlyMap<string, string>): FileDescriptorProto | undefined {
  const wellKnown = wellKnownFiles.find((it) => it.proto.name === path)
  if (wellKnown !== undefined) return clone(FileDescriptorProtoSchema, wellKnown.proto)
  const text = texts.get(path)
  if (text === undefined) return undefined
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

function resolveField(field: FieldDescriptorProto, scope: string, types: ReadonlyMap<string, FieldType>, resolveType: Resolve): void {
  const resolve = (name: string): string => resolveType(name, scope, `field ${`${scope}.${field.name}`.slice(1)}`)
  // The descriptors in generated code omit the default JSON name.
  field.jsonName ||= defaultJsonName(field.name)
  if (field.extendee !== '') field.extendee = resolve(field.extendee)
  if (field.typeName === '') return
  field.typeName = resolve(field.typeName)
  if (types.get(field.typeName) === FieldType.ENUM) field.type = FieldType.ENUM
  else if (field.type !== FieldType.GROUP) field.type = FieldType.MESSAGE
}

// Converts the text of a .proto file to a descriptor whose type names are not resolved yet. It keeps only the parts that affect encoding.
// protobufjs is used only as a parser, because its codecs generate code from the schema.
import { create, fromJson } from '@bufbuild/protobuf'
import {
  type DescriptorProto,
  DescriptorProtoSchema,
  type EnumDescriptorProto,
  EnumDescriptorProtoSchema,
  EditionSchema,
  type FeatureSet,
  FeatureSetSchema,
  type FieldDescriptorProto,
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as FieldType,
  FieldDescriptorProto_TypeSchema,
  FieldDescriptorProtoSchema,
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
} from '@bufbuild/protobuf/wkt'
import protobuf from 'protobufjs'

const scalarTypes = new Map<string, FieldType>(
  FieldDescriptorProto_TypeSchema.values
    .map((it) => [it.localName.toLowerCase(), it.number] as const)
    .filter(([name]) => Object.hasOwn(protobuf.types.basic, name)),
)

/** The entry messages that stand for a `map<K, V>` in the text. */
export const generatedMapEntries = new WeakSet<DescriptorProto>()

/** The details that protobufjs does not report. */
interface Outline {
  /** `proto2`, `proto3` or the year of an edition. */
  readonly version: string
  /** The order of messages and map fields in the text, by full name. */
  readonly positions: ReadonlyMap<string, number>
}

/** protobufjs drops any declaration named `__proto__`, so it parses the text with this name instead. */
const protoAlias = '__odradek_proto_alias__'
const unaliased = (name: string): string => name.replaceAll(protoAlias, '__proto__')

export function parseProtoText(source: string): FileDescriptorProto {
  const text = source.replace(/\b__proto__\b/g, protoAlias)
  const parsed = protobuf.parse(text, { keepCase: true })
  const scope = parsed.package === undefined ? parsed.root : parsed.root.define(parsed.package)
  const outline = outlineOf(text, scope.fullName)
  const edition = EditionSchema.values.find((it) => it.name === `EDITION_${outline.version}`)
  return create(FileDescriptorProtoSchema, {
    ...(edition === undefined ? { syntax: outline.version } : { syntax: 'editions', edition: edition.number }),
    package: unaliased(parsed.package ?? ''),
    dependency: [...(parsed.imports ?? []), ...(parsed.weakImports ?? [])].map(unaliased),
    messageType: scope.nestedArray.filter((it) => it instanceof protobuf.Type).map((it) => toMessage(it, outline)),
    ...enumsAndExtensions(scope),
    options: { features: featuresOf(parsed.root, scope) },
  })
}

function outlineOf(text: string, packageName: string): Outline {
  const tokenizer = protobuf.tokenize(text, false)
  const tokens: string[] = []
  for (let token = tokenizer.next(); token !== null; token = tokenizer.next()) tokens.push(token)
  const positions = new Map<string, number>()
  const scopes = [packageName]
  let version = 'proto2'
  tokens.forEach((token, at) => {
    const isString = /^["']$/.test(tokens[at - 1] ?? '') && tokens[at - 1] === tokens[at + 1]
    if (isString) {
      if (scopes.length === 1 && /^(syntax|edition)$/.test(tokens[at - 3] ?? '')) version = token
    } else if (token === '{') {
      scopes.push(tokens[tokens[at - 4] === 'group' ? at - 3 : at - 1] ?? '')
      positions.set(scopes.join('.'), at)
    } else if (token === '}') scopes.pop()
    else if (token === '>') positions.set([...scopes, tokens[at + 1]].join('.'), at)
  })
  return { version, positions }
}

function toMessage(type: protobuf.Type, outline: Outline): DescriptorProto {
  // protobufjs copies an extension into the message that it extends.
  const fields = type.fieldsArray.filter((it) => it.declaringField === null)
  const positionOf = (it: protobuf.ReflectionObject): number => outline.positions.get(it.fullName) ?? 0
  const nestedType = [...type.nestedArray, ...fields]
    .sort((a, b) => positionOf(a) - positionOf(b))
    .flatMap((it) => {
      if (it instanceof protobuf.Type) return [toMessage(it, outline)]
      return it instanceof protobuf.MapField ? [toMapEntry(it)] : []
    })
  return create(DescriptorProtoSchema, {
    name: unaliased(type.name),
    field: fields.map(toField),
    oneofDecl: type.oneofsArray.map(({ name }) => ({ name })),
    nestedType,
    ...enumsAndExtensions(type),
    options: { mapEntry: type.getOption('map_entry') === true, features: featuresOf(type) },
  })
}

function enumsAndExtensions(scope: protobuf.Namespace): Pick<DescriptorProto, 'enumType' | 'extension'> {
  return {
    enumType: scope.nestedArray.filter((it) => it instanceof protobuf.Enum).map(toEnum),
    extension: scope.nestedArray.filter((it) => it instanceof protobuf.Field).map(toField),
  }
}

function toEnum(type: protobuf.Enum): EnumDescriptorProto {
  const value = Object.entries(type.values).map(([name, number]) => ({ name: unaliased(name), number }))
  return create(EnumDescriptorProtoSchema, { name: unaliased(type.name), value, options: { features: featuresOf(type) } })
}

function toField(field: protobuf.Field): FieldDescriptorProto {
  const packed: unknown = field.getOption('packed')
  const descriptor = create(FieldDescriptorProtoSchema, {
    name: unaliased(field.name),
    number: field.id,
    label: field.repeated || field.map ? Label.REPEATED : Label.OPTIONAL,
    ...typeOf(field.map ? mapEntryName(field.name) : field.type),
    jsonName: unaliased(field.jsonName ?? ''),
    extendee: unaliased(field.extend ?? ''),
    proto3Optional: field.getOption('proto3_optional') === true,
    options: { ...(typeof packed === 'boolean' ? { packed } : {}), features: featuresOf(field) },
  })
  if (field.toJSON().rule === 'required') descriptor.label = Label.REQUIRED
  if (field.partOf !== null && field.parent instanceof protobuf.Type) descriptor.oneofIndex = field.parent.oneofsArray.indexOf(field.partOf)
  const sibling = field.parent?.get(field.type)
  if (sibling instanceof protobuf.Type && 'group' in sibling && sibling.group === true) {
    descriptor.type = FieldType.GROUP
    descriptor.name = field.name.toLowerCase()
  }
  return descriptor
}

function toMapEntry(field: protobuf.MapField): DescriptorProto {
  const entry = create(DescriptorProtoSchema, {
    name: mapEntryName(field.name),
    field: [
      { name: 'key', number: 1, ...typeOf(field.keyType) },
      { name: 'value', number: 2, ...typeOf(field.type) },
    ],
    options: { mapEntry: true },
  })
  generatedMapEntries.add(entry)
  return entry
}

function mapEntryName(fieldName: string): string {
  return protobuf.util.jsonName(`_${fieldName}_entry`)
}

function typeOf(name: string): { type: FieldType } | { typeName: string } {
  const type = scalarTypes.get(name)
  return type === undefined ? { typeName: unaliased(name) } : { type }
}

function featuresOf(...objects: protobuf.ReflectionObject[]): FeatureSet {
  return fromJson(FeatureSetSchema, Object.assign({}, ...objects.map((it) => it.getOption('features'))), { ignoreUnknownFields: true })
}

// The rules of the Protobuf language that parsing and linking do not enforce. Clients cannot load a descriptor that breaks one.
import { type DescEnum, type DescExtension, type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf'
import { nestedTypes } from '@bufbuild/protobuf/reflect'
import { FieldDescriptorProto_Label as Label, FieldDescriptorProto_Type as FieldType } from '@bufbuild/protobuf/wkt'
import { SchemaError } from '../codec.ts'
import { type LinkedSchema, missingImport } from './linker.ts'
import { hasDefault } from './printer.ts'
import { type Container, fieldNumberMax, messagesOf } from './proto-text.ts'
import { identifier } from './proto-tokens.ts'

export function validateProto({ file, registry, missingImports, impliedImports }: LinkedSchema): void {
  for (const path of missingImports) throw new SchemaError(missingImport(path))
  for (const [path, usedBy] of impliedImports) fail(usedBy, `it uses a type of ${path}. Import that file`)
  const types = [...nestedTypes(registry.getFile(file.name) ?? fail('the file', 'it cannot be loaded'))]
  if (types.length + file.dependency.length === 0 && file.package === '') fail('the file', 'it declares nothing')
  if (file.package !== '') for (const part of file.package.split('.')) checkName(part, 'the package')
  checkNames(file, 'the file')
  for (const type of types) {
    if (type.kind === 'message') checkMessage(type, file.syntax)
    else if (type.kind === 'enum') checkEnum(type)
    else if (type.kind === 'extension') {
      checkField(type, file.syntax)
      if (!includes(type.extendee.proto.extensionRange, type.number)) fail(type, 'its number is in no extension range of the message')
    } else {
      for (const { name } of type.methods) checkName(name, type)
      checkUnique(
        type.methods.map((it) => it.name),
        'name',
        type,
      )
    }
  }
}

/** Descriptors print as their kind and full name. */
interface Place {
  toString(): string
}

function fail(place: Place, reason: string): never {
  throw new SchemaError(`${place.toString()}: ${reason}`)
}

function checkName(name: string, place: Place): void {
  if (!identifier.test(name)) fail(place, `${JSON.stringify(name)} is not a valid name`)
}

function checkUnique(values: readonly (string | number)[], noun: string, place: Place): void {
  const seen = new Set<string | number>()
  for (const value of values) {
    if (seen.has(value)) fail(place, `the ${noun} ${value} is used twice`)
    seen.add(value)
  }
}

function includes(ranges: readonly { start: number; end: number }[], number: number): boolean {
  return ranges.some((it) => number >= it.start && number < it.end)
}

/** The values of an enum belong to the scope around the enum. */
function checkNames(parent: Container, place: Place): void {
  const own = 'field' in parent ? [...parent.field, ...parent.oneofDecl] : parent.service
  const members = [...own, ...messagesOf(parent), ...parent.extension, ...parent.enumType, ...parent.enumType.flatMap((it) => it.value)]
  for (const { name } of members) checkName(name, place)
  checkUnique(
    members.map((it) => it.name),
    'name',
    place,
  )
}

function checkMessage(message: DescMessage, syntax: string): void {
  const { proto, fields } = message
  checkNames(proto, message)
  checkUnique(
    fields.map((it) => it.number),
    'field number',
    message,
  )
  if (syntax === 'proto3')
    checkUnique(
      fields.map((it) => it.jsonName),
      'JSON name',
      message,
    )
  if (syntax === 'proto3' && proto.extensionRange.length > 0) fail(message, 'proto3 has no extension ranges')
  if (message.oneofs.length + fields.filter((it) => it.proto.proto3Optional).length < proto.oneofDecl.length)
    fail(message, 'a oneof is empty')
  const ranges = [...proto.reservedRange, ...proto.extensionRange]
  if (ranges.some((it) => it.start < 1 || it.end <= it.start || it.end > fieldNumberMax + 1)) fail(message, 'a range of numbers is invalid')
  const reservedNames = new Set(proto.reservedName)
  for (const field of fields) {
    checkField(field, syntax)
    if (includes(ranges, field.number) || reservedNames.has(field.name)) fail(field, 'its name or number is reserved')
  }
}

function checkField(field: DescField | DescExtension, syntax: string): void {
  const { number, proto } = field
  if (number < 1 || number > fieldNumberMax || (number >= 19_000 && number <= 19_999)) {
    fail(field, `the number must be from 1 to ${fieldNumberMax}, and not from 19000 to 19999`)
  }
  if (proto.label === Label.REQUIRED && ['proto3', 'editions'].includes(syntax)) fail(field, 'only proto2 has the label required')
  const isPackable = field.fieldKind === 'list' && !field.message && ![FieldType.STRING, FieldType.BYTES].includes(proto.type)
  if (proto.options?.packed && !isPackable) fail(field, 'only repeated numbers can be packed')
  if (!hasDefault(proto)) return
  if (syntax === 'proto3') fail(field, 'proto3 has no defaults')
  if (!isValidDefault(field, proto.defaultValue)) fail(field, `${proto.defaultValue} is not a valid default`)
}

function isValidDefault(field: DescField | DescExtension, text: string): boolean {
  if (field.fieldKind === 'enum') return field.enum.values.some((it) => it.name === text)
  if (field.fieldKind !== 'scalar') return false
  const type = ScalarType[field.scalar]
  if (type === 'STRING' || type === 'BYTES') return true
  if (type === 'BOOL') return text === 'true' || text === 'false'
  if (type === 'FLOAT' || type === 'DOUBLE') return /^-?(inf|nan)$/.test(text) || !Number.isNaN(Number(text))
  const wrap = /^(UINT|FIXED)/.test(type) ? BigInt.asUintN : BigInt.asIntN
  return /^-?\d{1,20}$/.test(text) && wrap(Number(type.slice(-2)), BigInt(text)) === BigInt(text)
}

function checkEnum(type: DescEnum): void {
  const { proto, values } = type
  if (values.length === 0) fail(type, 'it has no values')
  if (type.open && proto.value[0]?.number !== 0) fail(type, 'the first value must be 0')
  if (!proto.options?.allowAlias)
    checkUnique(
      values.map((it) => it.number),
      'number',
      type,
    )
  const ranges = proto.reservedRange.map(({ start, end }) => ({ start, end: end + 1 }))
  const reservedNames = new Set(proto.reservedName)
  for (const it of values) if (includes(ranges, it.number) || reservedNames.has(it.name)) fail(it, 'its name or number is reserved')
}

// The two forms in which the registry returns a Protobuf schema, whichever form was registered. A message has the same indexes in both:
// those that the serializer which registered the schema gives it.
import { toBinary } from '@bufbuild/protobuf'
import { type FileDescriptorProto, FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { type SchemaSource, uncountedMapsComment } from '../codec.ts'
import { isDescriptor, type LinkedSchema, linkSchema, scopeOf } from './linker.ts'
import { declaredFirst } from './message-indexes.ts'
import { interpretOptions, type Options } from './options.ts'
import { printProto } from './printer.ts'
import { allContainers, type Container, inlineMessages, messagesOf } from './proto-text.ts'
import { validateProto } from './validation.ts'

/** Confluent's clients use this name for a schema that is not an import. */
const fileName = 'default'

/** Without `validate`, it also accepts the schemas that only another registry would store. */
export function canonicalProto(source: SchemaSource, normalize: boolean, validate = true): { text: string; identity: string } {
  const linked = linkWithOptions(source)
  const containers = allContainers(linked.file)
  // Java submits a text with declared entries, and does not count them if it normalizes.
  if (isDescriptor(source.schema) ? source.skipsMapEntries : normalize)
    for (const it of containers.flatMap(messagesOf)) if (it.options?.mapEntry) inlineMessages.add(it)
  // Java's normalization puts negative values first.
  if (normalize) putZeroFirst(linked.file)
  if (validate) validateProto(linked)
  const printed = printProto(linked, normalize)
  // A descriptor can hold things that the language cannot express. Such text must not be stored.
  if (printed !== source.schema) linkWithOptions({ ...source, schema: printed })
  const text = containers.some(hasUncountedMap) ? printed + uncountedMapsComment : printed
  if (!normalize) return { text, identity: printed }
  // The text keeps these orders: Go counts map entries at their place, and the first value of a proto2 enum is its default.
  for (const it of containers) sortUnordered(it)
  return { text, identity: printProto(linked, normalize) }
}

export function serializedProto(source: SchemaSource): string {
  const linked = linkWithOptions(source)
  const { file } = linked
  const containers = allContainers(file)
  // Without the comment, such a text stands for a normalized descriptor or is from release 0.4.0, so it keeps the order of protoc.
  const keepsOrder = !containers.some(hasUncountedMap) || printProto(linked, false) === source.schema
  if (!keepsOrder) for (const it of containers) if ('nestedType' in it) it.nestedType = declaredFirst(it.nestedType)
  // Protobuf's C++ library refuses options that it cannot resolve, faulty imports, and an open enum that does not start with 0.
  for (const { options } of allOptions(file, '')) options.uninterpretedOption = []
  correctImports(linked)
  putZeroFirst(file)
  file.name = fileName
  return Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString('base64')
}

function linkWithOptions(source: SchemaSource): LinkedSchema {
  const linked = linkSchema(source, { withServices: true })
  for (const { options, scope } of allOptions(linked.file, scopeOf(linked.file))) interpretOptions(options, scope, linked.registry)
  return linked
}

/** Whether a `map<K, V>` precedes a nested message. */
function hasUncountedMap(parent: Container): boolean {
  const messages = messagesOf(parent)
  const last = messages.findLastIndex((it) => !it.options?.mapEntry)
  return messages.some((it, index) => index < last && it.options?.mapEntry && inlineMessages.has(it))
}

function putZeroFirst(file: FileDescriptorProto): void {
  if (file.syntax !== 'proto3') return
  for (const { value } of allContainers(file).flatMap((it) => it.enumType))
    if (value[0]?.number !== 0) value.sort((a, b) => Number(a.number !== 0) - Number(b.number !== 0))
}

function correctImports({ file, missingImports, impliedImports }: LinkedSchema): void {
  const paths = [...file.dependency.filter((it) => !missingImports.includes(it)), ...impliedImports.keys()]
  const moved = (indexes: number[]): number[] => indexes.map((it) => paths.indexOf(file.dependency[it] ?? '')).filter((it) => it >= 0)
  Object.assign(file, { dependency: paths, publicDependency: moved(file.publicDependency), weakDependency: moved(file.weakDependency) })
}

/** Sorts the declarations whose order Confluent's normalization ignores, except those that the printer sorts. */
function sortUnordered(parent: Container): void {
  parent.extension.sort((a, b) => compareText(a.extendee, b.extendee) || a.number - b.number)
  for (const type of parent.enumType) {
    type.value.sort((a, b) => a.number - b.number || compareText(a.name, b.name))
    type.reservedRange = merged(type.reservedRange, 1)
    type.reservedName.sort()
  }
  if (!('nestedType' in parent)) return
  parent.nestedType.sort((a, b) => Number(a.options?.mapEntry === true) - Number(b.options?.mapEntry === true))
  parent.reservedRange = merged(parent.reservedRange, 0)
  parent.reservedName.sort()
  parent.extensionRange.sort((a, b) => a.start - b.start)
}

/** `gap` is 1 where the ends of the ranges are inclusive. */
function merged<Range extends { start: number; end: number }>(ranges: readonly Range[], gap: number): Range[] {
  const result: Range[] = []
  for (const range of ranges.toSorted((a, b) => a.start - b.start)) {
    const last = result.at(-1)
    if (last !== undefined && range.start <= last.end + gap) last.end = Math.max(last.end, range.end)
    else result.push(range)
  }
  return result
}

function compareText(a: string, b: string): number {
  return Number(a > b) - Number(a < b)
}

function* allOptions(parent: Container, scope: string): Generator<{ options: Options; scope: string }> {
  const own =
    'field' in parent
      ? [...parent.field, ...parent.oneofDecl, ...parent.extensionRange]
      : [...parent.service, ...parent.service.flatMap((it) => it.method)]
  for (const { options } of [parent, ...own, ...parent.extension, ...parent.enumType, ...parent.enumType.flatMap((it) => it.value)]) {
    if (options !== undefined) yield { options, scope }
  }
  for (const message of messagesOf(parent)) yield* allOptions(message, `${scope}.${message.name}`)
}

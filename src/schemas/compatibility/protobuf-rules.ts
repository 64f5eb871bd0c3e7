// Protobuf's rules for updating a message type, with the additions of Confluent's registry: the package, the messages and the members of
// a oneof must stay.
import { type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf'
import { nestedTypes } from '@bufbuild/protobuf/reflect'
import { FeatureSet_FieldPresence as Presence } from '@bufbuild/protobuf/wkt'
import type { LinkedSchema } from '../protobuf/linker.ts'
import { type Budget, type Problem, problem, within } from './comparison.ts'

/** The types in one list can read each other. */
const interchangeable = [
  ['int32', 'int64', 'uint32', 'uint64', 'bool', 'enum'],
  ['sint32', 'sint64'],
  ['fixed32', 'sfixed32'],
  ['fixed64', 'sfixed64'],
  ['string', 'bytes'],
]

type AddPair = (read: DescMessage | undefined, written: DescMessage) => void

export function protobufProblems(reader: LinkedSchema, writer: LinkedSchema, budget: Budget): readonly Problem[] {
  if (reader.file.package !== writer.file.package) {
    return problem(`the reader's package is "${reader.file.package}", but the writer's is "${writer.file.package}". Keep the package`)
  }
  const file = writer.registry.getFile(writer.file.name)
  // The loop adds the imported messages that both schemas use. Those may have moved to another package.
  const pairs = new Map<string, { read: DescMessage | undefined; written: DescMessage }>()
  const addPair: AddPair = (read, written) => pairs.set(`${read?.typeName} ${written.typeName}`, { read, written })
  for (const it of file ? nestedTypes(file) : []) if (it.kind === 'message') addPair(reader.registry.getMessage(it.typeName), it)
  const problems: Problem[][] = []
  for (const { read, written } of pairs.values()) {
    budget.spend(written.fields.length)
    const found = read ? compareMessages(read, written, addPair) : problem('the reader lacks this message of the writer. Keep the message')
    problems.push(within(written.typeName, found))
  }
  return problems.flat()
}

function compareMessages(reader: DescMessage, writer: DescMessage, addPair: AddPair): Problem[] {
  const readerFields = new Map(reader.fields.map((it) => [it.number, it]))
  const writerFields = new Map(writer.fields.map((it) => [it.number, it]))
  const readerOneofs = new Set(reader.oneofs.map((it) => it.name))
  const problems: Problem[] = []
  const report = (at: { name: string }, reason: string): number => problems.push({ path: `.${at.name}`, reason })
  for (const read of reader.fields) {
    const written = writerFields.get(read.number)
    if (isRequired(read) && !isRequired(written)) report(read, 'the reader requires this field, but the writer does not. Make it optional')
    if (written === undefined) continue
    if (encodingOf(read) !== encodingOf(written)) {
      const types = `${typeOf(read)} in the reader, but ${typeOf(written)} in the writer`
      report(read, `field ${read.number} is ${types}. Keep the type, or use a new field number`)
    } else if (written.message !== undefined) addPair(read.message, written.message)
  }
  for (const written of writer.fields) {
    const read = readerFields.get(written.number)
    if (read === undefined && isRequired(written)) report(written, 'the reader lacks this required field of the writer. Keep the field')
    const oneof = written.oneof?.name
    if (oneof !== undefined && readerOneofs.has(oneof) && read?.oneof?.name !== oneof) {
      report(written, `the reader's oneof ${oneof} lacks the writer's field ${written.number}. Keep the field in the oneof`)
    }
  }
  for (const oneof of reader.oneofs) {
    const members = oneof.fields.flatMap((it) => writerFields.get(it.number) ?? [])
    if (new Set(members.map((it) => it.oneof ?? it)).size < 2) continue
    const names = members.map((it) => it.name).join(', ')
    report(oneof, `the reader's oneof keeps one of ${names}, but the writer can set several. Use new field numbers in the oneof`)
  }
  return problems
}

function isRequired(field: DescField | undefined): boolean {
  return field?.presence === Presence.LEGACY_REQUIRED
}

function valueTypeOf(field: DescField): string {
  if (field.message !== undefined) return `${field.delimitedEncoding ? 'group' : 'message'} ${field.message.typeName}`
  return field.scalar === undefined ? 'enum' : ScalarType[field.scalar].toLowerCase()
}

function typeOf(field: DescField, rename = (type: string) => type): string {
  const type = rename(valueTypeOf(field))
  if (field.fieldKind === 'map') return `map<${rename(ScalarType[field.mapKey].toLowerCase())}, ${type}>`
  return field.fieldKind === 'list' ? `repeated ${type}` : type
}

/** Only numbers can be packed, so `repeated` does not change the encoding of other types. */
function encodingOf(field: DescField): string {
  const type = typeOf(field, (name) => interchangeable.find((it) => it.includes(name))?.[0] ?? name)
  const packageName = field.message?.file.proto.package
  // The package of a message is not encoded.
  return (packageName ? type.replace(` ${packageName}.`, ' ') : type).replace(/^repeated (?=string|message|group)/, '')
}

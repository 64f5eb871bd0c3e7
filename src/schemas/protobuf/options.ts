// Converts options between .proto text and descriptors. An option without a definition stays in `uninterpretedOption`, because schemas
// from connectors use Confluent's options without importing them.
import { create, createRegistry, type DescMessage, mergeFromBinary, type Message, type Registry, toBinary } from '@bufbuild/protobuf'
import { fromText, toText } from '@bufbuild/protobuf/txtpb'
import { file_google_protobuf_descriptor, type UninterpretedOption, UninterpretedOptionSchema } from '@bufbuild/protobuf/wkt'
import { messageOf } from '../../base/log-text.ts'
import { SchemaError } from '../codec.ts'
import type { ProtoTokens } from './proto-tokens.ts'

export type Options = Message & { uninterpretedOption: UninterpretedOption[] }

const standardTypes = createRegistry(file_google_protobuf_descriptor)
const affectEncoding = new Set(['features', 'packed', 'map_entry'])

/** Reads `name = value`. It interprets only the options that affect encoding, so that no other option can prevent decoding. */
export function parseOption(tokens: ProtoTokens, options: Options): void {
  const name: { namePart: string; isExtension: boolean }[] = []
  do {
    const isExtension = tokens.accept('(')
    const parts = isExtension ? [tokens.dottedName()] : tokens.take(/^[A-Za-z_.]/, 'an option name or "="').split('.')
    for (const namePart of parts) if (namePart !== '') name.push({ namePart, isExtension })
    if (isExtension) tokens.expect(')')
  } while (name.length === 0 || !tokens.accept('='))
  const isStandard = affectEncoding.has(name[0]?.namePart ?? '')
  for (const value of tokens.constants()) {
    // Some parsers allow `packed = "true"` and `packed = TRUE`.
    const unquoted = value.replace(/^["'](\w+)["']$/, '$1')
    const aggregateValue = isStandard ? unquoted.replace(/^(TRUE|FALSE)$/, (it) => it.toLowerCase()) : value
    const option = create(UninterpretedOptionSchema, { name, aggregateValue })
    const isNeeded = isStandard && !value.includes('[')
    if (!isNeeded || !applyOption(options, option, '', standardTypes)) options.uninterpretedOption.push(option)
  }
}

export function interpretOptions(options: Options, scope: string, registry: Registry): void {
  options.uninterpretedOption = options.uninterpretedOption.filter((it) => !applyOption(options, it, scope, registry))
}

/** Returns false if the option has no definition. */
function applyOption(options: Options, option: UninterpretedOption, scope: string, registry: Registry): boolean {
  const type = typeOf(options)
  const names: string[] = []
  let parent: DescMessage | undefined = type
  for (const { namePart, isExtension } of option.name) {
    const extension = candidateNames(namePart, scope).flatMap((it) => registry.getExtension(it.slice(1)) ?? [])[0]
    const fields: DescMessage['fields'] = parent?.fields ?? []
    const field = isExtension ? extension : fields.find((it) => it.name === namePart)
    if (field === undefined) return false
    names.push(field.kind === 'extension' ? `[${field.typeName}]` : field.name)
    parent = field.message
  }
  try {
    const text = `${names.join(' { ')}: ${option.aggregateValue}${' }'.repeat(names.length - 1)}`
    mergeFromBinary(type, options, toBinary(type, fromText(type, text, { registry })))
    return true
  } catch (error) {
    throw new SchemaError(`option ${nameOf(option)}: ${messageOf(error)}`)
  }
}

/** The full names that a name can mean, from the innermost scope outwards. Full names and scopes start with a dot. */
export function candidateNames(name: string, scope: string): string[] {
  if (name.startsWith('.')) return [name]
  return scope.split('.').map((_, index, parts) => [...parts.slice(0, parts.length - index), name].join('.'))
}

/** Each option as `name = value`, sorted by name. The values of a repeated option keep their order. */
export function printOptions(options: Options | undefined, registry: Registry): string[] {
  if (options === undefined) return []
  const interpreted = { ...options, uninterpretedOption: [] }
  const lines = toText(typeOf(options), interpreted, { registry })
    .replace(/\n(?: +|(?=\}))/g, ' ')
    .split('\n')
    .filter((it) => it !== '')
  const all = lines.map((line) => {
    const colon = line.indexOf(':')
    return { name: line.slice(0, colon).replace(/^\[(.*)\]$/, '($1)'), value: line.slice(colon + 2) }
  })
  for (const it of options.uninterpretedOption) if (it.aggregateValue !== '') all.push({ name: nameOf(it), value: it.aggregateValue })
  return all.sort((a, b) => Number(a.name > b.name) - Number(a.name < b.name)).map((it) => `${it.name} = ${it.value}`)
}

function nameOf(option: UninterpretedOption): string {
  return option.name.map((it) => (it.isExtension ? `(${it.namePart})` : it.namePart)).join('.')
}

function typeOf(options: Options): DescMessage {
  const type = standardTypes.getMessage(options.$typeName)
  if (type === undefined) throw new SchemaError(`${options.$typeName} is not a type of options`)
  return type
}

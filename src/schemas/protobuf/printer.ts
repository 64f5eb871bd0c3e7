// Prints a linked descriptor as .proto text. Parsing the text puts every message at the same index again.
import { isFieldSet, type Registry } from '@bufbuild/protobuf'
import * as wkt from '@bufbuild/protobuf/wkt'
import { FieldDescriptorProto_Label as Label, FieldDescriptorProto_Type as FieldType } from '@bufbuild/protobuf/wkt'
import { shortestFloat } from '../exact-json.ts'
import { type LinkedSchema, scopeOf } from './linker.ts'
import { type Options, printOptions } from './options.ts'
import { type Container, defaultJsonName, enumNumberMax, fieldNumberMax, inlineMessages, mapEntryName, messagesOf } from './proto-text.ts'
import { escaped, unescaped } from './proto-tokens.ts'

type Field = wkt.FieldDescriptorProto

/** With `normalize`, imports are sorted by path, and fields by number. */
export function printProto(schema: LinkedSchema, normalize: boolean): string {
  return new ProtoPrinter(schema, normalize).printFile()
}

class ProtoPrinter {
  private readonly file: wkt.FileDescriptorProto
  private readonly registry: Registry
  private readonly normalize: boolean

  constructor({ file, registry }: LinkedSchema, normalize: boolean) {
    this.file = file
    this.registry = registry
    this.normalize = normalize
  }

  printFile(): string {
    const { file } = this
    const edition = wkt.Edition[file.edition].replace('EDITION_', '')
    const syntax = file.syntax === 'editions' ? `edition = "${edition}";` : `syntax = "${file.syntax || 'proto2'}";`
    const imports = file.dependency.map((path, index) => {
      const weak = file.weakDependency.includes(index) ? 'weak ' : ''
      return `import ${file.publicDependency.includes(index) ? 'public ' : weak}${quoted(path)};`
    })
    const sections = [
      file.package === '' ? [syntax] : [syntax, `package ${file.package};`],
      [...new Set(this.normalize ? imports.sort() : imports), ...file.optionDependency.map((it) => `import option ${quoted(it)};`)],
      this.optionLines(file.options),
      ...this.declarations(file, scopeOf(file)),
      ...file.service.map((it) => block(`service ${it.name}`, this.optionLines(it.options), ...it.method.map((rpc) => this.method(rpc)))),
    ]
    return sections.flatMap((lines) => (lines.length === 0 ? [] : [...lines, ''])).join('\n')
  }

  /** A map or a group declares a message at the place of its field, so the messages with lower indexes must precede that field. */
  private declarations(parent: Container, scope: string): string[][] {
    const declared = 'field' in parent ? parent.field : []
    const fields = [...(this.normalize ? declared.toSorted((a, b) => a.number - b.number) : declared), ...parent.extension]
    const inline = this.messagesToInline(fields, messagesOf(parent), scope)
    const inlined = new Set(inline.values())
    const remaining = messagesOf(parent).toReversed()
    const result: string[][] = []
    const printUpToInlineMessage = (): void => {
      for (let it = remaining.pop(); it !== undefined && !inlined.has(it); it = remaining.pop()) {
        result.push(block(`${visibilityOf(it)}message ${it.name}`, this.messageBody(it, scope)))
      }
    }
    const oneofs = 'oneofDecl' in parent ? parent.oneofDecl : []
    for (const [owner, members] of Map.groupBy(fields, (it) => (isInOneof(it) ? oneofs[it.oneofIndex] : undefined) ?? it)) {
      for (const it of members) if (inline.has(it)) printUpToInlineMessage()
      const lines = members.flatMap((it) => this.field(it, inline.get(it), scope))
      if (!('extendee' in owner)) result.push(block(`oneof ${owner.name}`, this.optionLines(owner.options), lines))
      else if (owner.extendee === '') result.push(lines)
      else {
        // Some clients take the first declaration of a file as its message.
        if (inline.size === 0) printUpToInlineMessage()
        result.push(block(`extend ${owner.extendee}`, lines))
      }
    }
    printUpToInlineMessage()
    return [...result, ...parent.enumType.map((it) => this.enumeration(it))]
  }

  private messagesToInline(
    fields: readonly Field[],
    messages: readonly wkt.DescriptorProto[],
    scope: string,
  ): Map<Field, wkt.DescriptorProto> {
    // Java counts only declared messages. So the entry of a descriptor, or a declared one, stays if another message's index depends on it.
    const last = this.normalize ? -1 : messages.findLastIndex((it) => !it.options?.mapEntry)
    const candidates = messages.filter((it, index) => index > last || !it.options?.mapEntry || inlineMessages.has(it))
    const byName = new Map(candidates.map((it) => [`${scope}.${it.name}`, it]))
    const inline = new Map<Field, wkt.DescriptorProto>()
    for (const field of fields) {
      const message = byName.get(field.typeName)
      if (message === undefined) continue
      const isMap = message.options?.mapEntry === true && field.label === Label.REPEATED && message.name === mapEntryName(field.name)
      if (!isMap && (field.type !== FieldType.GROUP || this.file.syntax === 'editions')) continue
      inline.set(field, message)
      byName.delete(field.typeName)
    }
    return inline
  }

  private messageBody(message: wkt.DescriptorProto, scope: string): string[] {
    return [
      ...this.optionLines(message.options),
      ...this.reserved(message, 1, fieldNumberMax),
      ...message.extensionRange.map((it) => `extensions ${range(it.start, it.end - 1, fieldNumberMax)}${this.brackets(it.options)};`),
      ...this.declarations(message, `${scope}.${message.name}`).flat(),
    ]
  }

  private field(field: Field, inline: wkt.DescriptorProto | undefined, scope: string): string[] {
    const pseudoOptions = [
      ...(hasDefault(field) ? [`default = ${defaultOf(field)}`] : []),
      ...(field.jsonName === defaultJsonName(field.name) ? [] : [`json_name = ${quoted(field.jsonName)}`]),
    ]
    const number = `= ${field.number}${this.brackets(field.options, pseudoOptions)}`
    const isProto2 = this.file.syntax === '' || this.file.syntax === 'proto2'
    const hasLabel = field.label !== Label.OPTIONAL || field.proto3Optional || (isProto2 && !isInOneof(field))
    const label = hasLabel ? `${Label[field.label].toLowerCase()} ` : ''
    if (inline === undefined) return [`${label}${typeOf(field)} ${field.name} ${number};`]
    if (field.type === FieldType.GROUP) return block(`${label}group ${inline.name} ${number}`, this.messageBody(inline, scope))
    const types = inline.field.toSorted((a, b) => a.number - b.number).map(typeOf)
    return [`map<${types.join(', ')}> ${field.name} ${number};`]
  }

  private enumeration(type: wkt.EnumDescriptorProto): string[] {
    const values = type.value.map((it) => `${it.name} = ${it.number}${this.brackets(it.options)};`)
    return block(`${visibilityOf(type)}enum ${type.name}`, this.optionLines(type.options), this.reserved(type, 0, enumNumberMax), values)
  }

  /** `overshoot` is 1 where the ends of the ranges are exclusive. */
  private reserved(type: wkt.DescriptorProto | wkt.EnumDescriptorProto, overshoot: number, max: number): string[] {
    const numbers = type.reservedRange.map((it) => range(it.start, it.end - overshoot, max))
    const names = this.file.syntax === 'editions' ? type.reservedName : type.reservedName.map(quoted)
    return [numbers, names].filter((it) => it.length > 0).map((it) => `reserved ${it.join(', ')};`)
  }

  private method(method: wkt.MethodDescriptorProto): string[] {
    const [input, output] = [method.clientStreaming, method.serverStreaming].map((it) => (it ? 'stream ' : ''))
    const head = `rpc ${method.name}(${input}${method.inputType}) returns (${output}${method.outputType})`
    const options = this.optionLines(method.options)
    return options.length === 0 ? [`${head};`] : block(head, options)
  }

  private optionLines(options: Options | undefined): string[] {
    return printOptions(options, this.registry).map((it) => `option ${it};`)
  }

  private brackets(options: Options | undefined, first: readonly string[] = []): string {
    const all = [...first, ...printOptions(options, this.registry)]
    return all.length === 0 ? '' : ` [${all.join(', ')}]`
  }
}

export function hasDefault(field: Field): boolean {
  return isFieldSet(field, wkt.FieldDescriptorProtoSchema.field.defaultValue)
}

function isInOneof(field: Field): boolean {
  return isFieldSet(field, wkt.FieldDescriptorProtoSchema.field.oneofIndex) && !field.proto3Optional
}

function block(head: string, ...sections: string[][]): string[] {
  const lines = sections.flat()
  return lines.length === 0 ? [`${head} {}`] : [`${head} {`, ...lines.map((it) => `  ${it}`), '}']
}

function quoted(value: string | Buffer): string {
  return `"${escaped(value)}"`
}

function range(start: number, end: number, max: number): string {
  return start === end ? String(start) : `${start} to ${end === max ? 'max' : end}`
}

function visibilityOf({ visibility }: wkt.DescriptorProto | wkt.EnumDescriptorProto): string {
  if (visibility === wkt.SymbolVisibility.VISIBILITY_EXPORT) return 'export '
  return visibility === wkt.SymbolVisibility.VISIBILITY_LOCAL ? 'local ' : ''
}

/** Full names mean the same to every parser, whatever its rules for scopes. */
function typeOf(field: Field): string {
  return field.typeName || FieldType[field.type].toLowerCase()
}

function defaultOf({ type, defaultValue }: Field): string {
  if (type === FieldType.STRING) return quoted(defaultValue)
  if (type === FieldType.BYTES) return quoted(unescaped(defaultValue))
  const value = Number(defaultValue)
  if ((type !== FieldType.FLOAT && type !== FieldType.DOUBLE) || Number.isNaN(value)) return defaultValue
  if (Object.is(value, -0)) return '-0'
  return String(type === FieldType.FLOAT ? shortestFloat(Math.fround(value)) : value).replace('Infinity', 'inf')
}

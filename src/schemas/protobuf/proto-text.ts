// Converts the text of a .proto file to a descriptor whose type names and options are not resolved yet. Declarations have the order that
// protoc gives them, because message indexes depend on it. The parser also accepts the looser syntax of protobufjs, with which Node
// applications write their schemas.
import { create } from '@bufbuild/protobuf'
import * as wkt from '@bufbuild/protobuf/wkt'
import { FieldDescriptorProto_Label as Label, FieldDescriptorProto_Type as FieldType } from '@bufbuild/protobuf/wkt'
import { type Options, parseOption } from './options.ts'
import { escaped, ProtoTokens } from './proto-tokens.ts'

export type Container = wkt.FileDescriptorProto | wkt.DescriptorProto

export const fieldNumberMax = 2 ** 29 - 1
export const enumNumberMax = 2 ** 31 - 1
const depthMax = 100

const scalarTypes = new Map<string, FieldType>(
  wkt.FieldDescriptorProto_TypeSchema.values
    .map((it) => [it.localName.toLowerCase(), it.number] as const)
    .filter(([name]) => !['group', 'message', 'enum'].includes(name)),
)
const labels = new Map([
  ['optional', Label.OPTIONAL],
  ['required', Label.REQUIRED],
  ['repeated', Label.REPEATED],
])
const visibilities = new Map([
  ['export', wkt.SymbolVisibility.VISIBILITY_EXPORT],
  ['local', wkt.SymbolVisibility.VISIBILITY_LOCAL],
])

/** The messages that stand for a `map<K, V>` or a group in the text. Message indexes in Java do not count them. */
export const inlineMessages = new WeakSet<wkt.DescriptorProto>()

export function parseProtoText(text: string): wkt.FileDescriptorProto {
  return new ProtoParser(text).parseFile()
}

export function messagesOf(parent: Container): wkt.DescriptorProto[] {
  return 'messageType' in parent ? parent.messageType : parent.nestedType
}

/** The file and all messages in it. */
export function allContainers(parent: Container): Container[] {
  return [parent, ...messagesOf(parent).flatMap(allContainers)]
}

export function defaultJsonName(name: string): string {
  return name.replace(/_+(.?)/g, (_, next: string) => next.toUpperCase())
}

export function mapEntryName(fieldName: string): string {
  return defaultJsonName(`_${fieldName}_entry`)
}

class ProtoParser {
  private readonly file = create(wkt.FileDescriptorProtoSchema)
  private readonly tokens: ProtoTokens
  private depth = 0

  constructor(text: string) {
    this.tokens = new ProtoTokens(text)
  }

  parseFile(): wkt.FileDescriptorProto {
    const { file, tokens } = this
    while (tokens.peek() !== '') {
      if (tokens.accept(';') || this.maybeDeclaration(file)) continue
      if (tokens.accept('service')) {
        file.service.push(this.service())
        continue
      }
      if (tokens.accept('option')) {
        parseOption(tokens, (file.options ??= create(wkt.FileOptionsSchema)))
        continue
      }
      if (tokens.accept('syntax') || tokens.accept('edition')) this.syntax()
      else if (file.package === '' && tokens.accept('package')) file.package = tokens.dottedName()
      else if (tokens.accept('import')) this.dependency()
      else throw tokens.unexpected('a declaration such as "message"')
      tokens.expect(';')
    }
    return file
  }

  private syntax(): void {
    this.tokens.expect('=')
    const version = this.tokens.bytes().toString()
    const edition = wkt.EditionSchema.values.find((it) => it.name === `EDITION_${Number(version)}`)
    if (edition !== undefined) Object.assign(this.file, { syntax: 'editions', edition: edition.number })
    else if (version === 'proto3') this.file.syntax = version
    else if (version !== 'proto2') throw this.tokens.error(`the syntax or edition "${version}" is not supported`)
  }

  private dependency(): void {
    const { file, tokens } = this
    if (tokens.accept('public')) file.publicDependency.push(file.dependency.length)
    else if (tokens.accept('weak')) file.weakDependency.push(file.dependency.length)
    const paths = tokens.accept('option') ? file.optionDependency : file.dependency
    paths.push(tokens.bytes().toString())
  }

  /** The declarations that both files and messages can hold. */
  private maybeDeclaration(parent: Container): boolean {
    const { tokens } = this
    const visibility = tokens.peek(3) === '{' ? visibilities.get(tokens.peek()) : undefined
    if (visibility !== undefined) tokens.name()
    const head = (): { name: string } => ({ name: tokens.name(), ...(visibility === undefined ? {} : { visibility }) })
    if (tokens.accept('message')) messagesOf(parent).push(this.message(head()))
    else if (tokens.accept('enum')) parent.enumType.push(this.enumeration(head()))
    else if (tokens.accept('extend')) {
      const extendee = tokens.dottedName()
      this.block(null, () => parent.extension.push(this.field(parent, { extendee })))
    } else return false
    return true
  }

  private block(options: (() => Options) | null, statement: () => void): void {
    const { tokens } = this
    if (tokens.accept(';')) return
    tokens.expect('{')
    if (++this.depth > depthMax) throw tokens.error(`the schema is nested more than ${depthMax} levels deep`)
    while (!tokens.accept('}')) {
      if (options !== null && tokens.accept('option')) {
        parseOption(tokens, options())
        tokens.expect(';')
      } else if (!tokens.accept(';')) statement()
    }
    this.depth -= 1
  }

  private list<T>(item: () => T): T[] {
    const items = [item()]
    while (this.tokens.accept(',')) items.push(item())
    return items
  }

  private maybeBrackets(option: () => void): void {
    if (!this.tokens.accept('[')) return
    this.list(option)
    this.tokens.expect(']')
  }

  /** Ends a statement, whose options stand in brackets or in a block. */
  private endWithOptions(option: () => void): void {
    const { tokens } = this
    if (tokens.peek() !== '{') {
      this.maybeBrackets(option)
      return tokens.expect(';')
    }
    this.block(null, () => {
      tokens.expect('option')
      option()
      tokens.expect(';')
    })
  }

  private message(head: { name: string }): wkt.DescriptorProto {
    const { tokens } = this
    const message = create(wkt.DescriptorProtoSchema, head)
    const options = (): Options => (message.options ??= create(wkt.MessageOptionsSchema))
    this.block(options, () => {
      if (tokens.accept('oneof')) this.oneof(message)
      else if (tokens.accept('extensions')) this.extensionRanges(message)
      else if (tokens.accept('reserved')) {
        for (const { start, end } of this.reserved(message.reservedName, fieldNumberMax)) {
          message.reservedRange.push(create(wkt.DescriptorProto_ReservedRangeSchema, { start, end: end + 1 }))
        }
      } else if (!this.maybeDeclaration(message)) message.field.push(this.field(message, {}))
    })
    addSyntheticOneofs(message)
    return message
  }

  private oneof(message: wkt.DescriptorProto): void {
    const oneof = create(wkt.OneofDescriptorProtoSchema, { name: this.tokens.name() })
    const oneofIndex = message.oneofDecl.push(oneof) - 1
    this.block(
      () => (oneof.options ??= create(wkt.OneofOptionsSchema)),
      () => message.field.push(this.field(message, { oneofIndex })),
    )
  }

  private extensionRanges(message: wkt.DescriptorProto): void {
    const ranges = this.list(() => this.range(fieldNumberMax))
    const shared: { options?: wkt.ExtensionRangeOptions } = {}
    this.endWithOptions(() => parseOption(this.tokens, (shared.options ??= create(wkt.ExtensionRangeOptionsSchema))))
    for (const { start, end } of ranges) {
      message.extensionRange.push(create(wkt.DescriptorProto_ExtensionRangeSchema, { start, end: end + 1, ...shared }))
    }
  }

  /** The end is inclusive. */
  private range(max: number): { start: number; end: number } {
    const start = this.number(max)
    return { start, end: this.tokens.accept('to') ? this.number(max) : start }
  }

  private number(max: number): number {
    return ['max', 'Max', 'MAX'].some((it) => this.tokens.accept(it)) ? max : this.tokens.int32()
  }

  /** Adds the reserved names to `names`, and returns the reserved numbers. */
  private reserved(names: string[], max: number): { start: number; end: number }[] {
    const { tokens } = this
    const ranges = this.list(() => {
      if (/^[-\d]/.test(tokens.peek())) return [this.range(max)]
      names.push(tokens.isAtString() ? tokens.bytes().toString() : tokens.name())
      return []
    })
    // A descriptor has no place for these options.
    this.endWithOptions(() => parseOption(tokens, create(wkt.ExtensionRangeOptionsSchema)))
    return ranges.flat()
  }

  private field(parent: Container, owner: { extendee?: string; oneofIndex?: number }): wkt.FieldDescriptorProto {
    const { tokens, file } = this
    const label = labels.get(tokens.peek())
    const isMap = tokens.peek() === 'map' && tokens.peek(1) === '<'
    const isInOneof = owner.oneofIndex !== undefined
    if (isInOneof && (isMap || label !== undefined)) throw tokens.error('a field in a oneof cannot have a label or be a map')
    if (label !== undefined) tokens.name()
    else if (file.syntax === '' && !isMap && !isInOneof) throw tokens.unexpected('optional, required or repeated in a proto2 file')
    const field = create(wkt.FieldDescriptorProtoSchema, { ...owner, label: label ?? Label.OPTIONAL })
    if (label === Label.OPTIONAL && file.syntax === 'proto3') field.proto3Optional = true
    if (isMap) messagesOf(parent).push(this.mapEntry(field))
    else if (file.syntax === '' && tokens.accept('group')) {
      field.type = FieldType.GROUP
      field.typeName = tokens.name()
      field.name = field.typeName.toLowerCase()
    } else Object.assign(field, this.type(), { name: tokens.name() })
    tokens.expect('=')
    field.number = this.number(fieldNumberMax)
    if (field.type === FieldType.GROUP) {
      this.maybeBrackets(() => this.fieldOption(field))
      const group = this.message({ name: field.typeName })
      inlineMessages.add(group)
      messagesOf(parent).push(group)
    } else this.endWithOptions(() => this.fieldOption(field))
    return field
  }

  private type(): { type: FieldType } | { typeName: string } {
    const typeName = this.tokens.dottedName()
    const type = scalarTypes.get(typeName)
    return type === undefined ? { typeName } : { type }
  }

  /** Reads `map<K, V> name` into the field. */
  private mapEntry(field: wkt.FieldDescriptorProto): wkt.DescriptorProto {
    const { tokens } = this
    tokens.expect('map')
    tokens.expect('<')
    if (!/^(string|bool|([su]?int|s?fixed)(32|64))$/.test(tokens.peek()))
      throw tokens.unexpected('an integer type, bool or string as the key of a map')
    const key = { name: 'key', number: 1, label: Label.OPTIONAL, ...this.type() }
    tokens.expect(',')
    const value = { name: 'value', number: 2, label: Label.OPTIONAL, ...this.type() }
    tokens.expect('>')
    field.label = Label.REPEATED
    field.name = tokens.name()
    field.typeName = mapEntryName(field.name)
    const entry = create(wkt.DescriptorProtoSchema, { name: field.typeName, field: [key, value], options: { mapEntry: true } })
    inlineMessages.add(entry)
    return entry
  }

  private fieldOption(field: wkt.FieldDescriptorProto): void {
    const { tokens } = this
    if (tokens.accept('json_name')) {
      tokens.expect('=')
      field.jsonName = tokens.bytesOrWord().toString()
    } else if (tokens.accept('default')) {
      tokens.expect('=')
      if (field.type === FieldType.STRING) field.defaultValue = tokens.bytesOrWord().toString()
      else if (field.type === FieldType.BYTES) field.defaultValue = escaped(tokens.bytesOrWord())
      else if (field.type === FieldType.BOOL) field.defaultValue = tokens.constant().toLowerCase()
      else field.defaultValue = /32|64/.test(FieldType[field.type]) ? String(tokens.integer()) : tokens.constant()
    } else parseOption(tokens, (field.options ??= create(wkt.FieldOptionsSchema)))
  }

  private enumeration(head: { name: string }): wkt.EnumDescriptorProto {
    const { tokens } = this
    const type = create(wkt.EnumDescriptorProtoSchema, head)
    const options = (): Options => (type.options ??= create(wkt.EnumOptionsSchema))
    this.block(options, () => {
      if (tokens.accept('reserved')) {
        const ranges = this.reserved(type.reservedName, enumNumberMax)
        for (const it of ranges) type.reservedRange.push(create(wkt.EnumDescriptorProto_EnumReservedRangeSchema, it))
        return
      }
      const value = create(wkt.EnumValueDescriptorProtoSchema, { name: tokens.name() })
      tokens.expect('=')
      value.number = tokens.int32()
      this.endWithOptions(() => parseOption(tokens, (value.options ??= create(wkt.EnumValueOptionsSchema))))
      type.value.push(value)
    })
    return type
  }

  private service(): wkt.ServiceDescriptorProto {
    const service = create(wkt.ServiceDescriptorProtoSchema, { name: this.tokens.name() })
    this.block(
      () => (service.options ??= create(wkt.ServiceOptionsSchema)),
      () => service.method.push(this.method()),
    )
    return service
  }

  private method(): wkt.MethodDescriptorProto {
    const { tokens } = this
    tokens.expect('rpc')
    const method = create(wkt.MethodDescriptorProtoSchema, { name: tokens.name() })
    tokens.expect('(')
    if (tokens.accept('stream')) method.clientStreaming = true
    method.inputType = tokens.dottedName()
    for (const word of [')', 'returns', '(']) tokens.expect(word)
    if (tokens.accept('stream')) method.serverStreaming = true
    method.outputType = tokens.dottedName()
    tokens.expect(')')
    this.block(
      () => (method.options ??= create(wkt.MethodOptionsSchema)),
      () => tokens.expect('option'),
    )
    return method
  }
}

/** A proto3 `optional` field is the only member of a oneof, which follows the declared oneofs. The names are those of protoc. */
function addSyntheticOneofs(message: wkt.DescriptorProto): void {
  const names = new Set([...message.field, ...message.oneofDecl].map((it) => it.name))
  for (const field of message.field.filter((it) => it.proto3Optional)) {
    let name = field.name.replace(/^_?/, '_')
    while (names.has(name)) name = `X${name}`
    names.add(name)
    field.oneofIndex = message.oneofDecl.push(create(wkt.OneofDescriptorProtoSchema, { name })) - 1
  }
}

import { unreachable } from '../base/assert.ts'
import { defaultOf } from './defaults.ts'
import { structCost } from './reader.ts'
import { type Field, type Fields, type Primitive, type Schema, type Shape, versions, within } from './schema.ts'

/**
 * Generates the JavaScript that reads and writes one version of a message. Each struct gets a function that reads its fields, in order,
 * into one object literal, and a function that writes them. All names and versions come from the schema, never from external input.
 *
 * For a struct with an int32, a list of structs and a tagged UUID:
 *
 *     function read_topics(reader) {
 *       const message = { index: reader.int32(), partitions: read_topics_partitions$all(reader), directory: constants[4] }
 *       const tags = reader.unsignedVarint()
 *       if (tags > 0) readTags(reader, tags, message, take_topics, "Sample.topics")
 *       return message
 *     }
 *     function write_topics(writer, message) {
 *       writer.int32(message.index === undefined ? 0 : message.index)
 *       …
 *     }
 */
export interface CodecSource {
  /** A function body that returns `{ read, write }`. Its parameters are `constants` and the exports of `codec-parts.ts`. */
  readonly text: string
  readonly constants: readonly unknown[]
}

export function codecSource(schema: Schema, version: number): CodecSource {
  const source = new Source(version, schema.name)
  const { read, write } = source.struct(schema.fields, within(schema.flexibleVersions, version), schema.name)
  return { text: `${source.functions.join('\n')}\nreturn { read: ${read}, write: ${write} }`, constants: source.constants }
}

/** The names of the read and write functions of a struct or a list. */
interface Pair {
  readonly read: string
  readonly write: string
}

interface FieldPlan {
  readonly name: string
  /** The expression that accesses the field of `message`. */
  readonly access: string
  readonly path: string
  readonly tag: number | undefined
  readonly present: boolean
  readonly ignorable: boolean
  /** The default value. All structs share it, because decoded messages are read-only. */
  readonly fallback: string
  readonly width: number | undefined
  /** An expression that reads the value. */
  readonly read: string
  /** A statement that writes the value of an expression. */
  readonly write: (value: string) => string
}

const widths: Partial<Record<Primitive, number>> = {
  bool: 1,
  int8: 1,
  int16: 2,
  uint16: 2,
  int32: 4,
  uint32: 4,
  int64: 8,
  float64: 8,
  uuid: 16,
}

class Source {
  readonly functions: string[] = []
  readonly constants: unknown[] = []
  private readonly version: number
  private readonly root: string

  constructor(version: number, root: string) {
    this.version = version
    this.root = root
  }

  struct(fields: Fields, flexible: boolean, path: string): Pair {
    const all = Object.entries(fields).map(([name, field]) => this.field(name, field, flexible, `${path}.${name}`))
    const plain = all.filter(({ present, tag }) => present && tag === undefined)
    const tagged = all.filter(({ present, tag }) => present && tag !== undefined).sort((a, b) => (a.tag ?? 0) - (b.tag ?? 0))
    const absent = all.filter(({ present, ignorable }) => !present && !ignorable)
    const [read, take, write] = [this.named('read', path), this.named('take', path), this.named('write', path)]

    const literal = all.map((it) => `${it.name}: ${it.present && it.tag === undefined ? it.read : it.fallback}`)
    this.define(read, 'reader', [
      `const message = { ${literal.join(', ')} }`,
      ...(flexible
        ? ['const tags = reader.unsignedVarint()', `if (tags > 0) readTags(reader, tags, message, ${take}, ${text(path)})`]
        : []),
      'return message',
    ])
    if (flexible) {
      const cases = tagged.map((it) => `case ${it.tag}: ${it.access} = ${it.read}; return true`)
      this.define(take, 'reader, message, tag', [`switch (tag) { ${cases.join('; ')} }`, 'return false'])
    }
    this.define(write, 'writer, message', [
      ...absent.map(
        (it) => `if (${it.access} !== undefined) checkOmittable(${it.access}, ${it.fallback}, ${text(it.path)}, ${this.version})`,
      ),
      ...plain.map((it) => it.write(`(${it.access} === undefined ? ${it.fallback} : ${it.access})`)),
      ...(flexible ? tagsOf(tagged) : []),
    ])
    return { read, write }
  }

  private field(name: string, field: Field<unknown>, flexibleMessage: boolean, path: string): FieldPlan {
    const { shape, options, versions: given } = field
    const range = versions(given)
    const flexible = flexibleMessage && options.flexible !== 'none'
    const nullable = options.nullable !== undefined && within(versions(options.nullable), this.version)
    const isTagged =
      options.tag !== undefined && flexible && within(options.tagged === undefined ? range : versions(options.tagged), this.version)
    const present = within(range, this.version)
    const { read, write } = present ? this.value(shape, flexible, nullable, isTagged, path) : { read: '', write: () => '' }
    return {
      name,
      access: `message.${name}`,
      path,
      tag: isTagged ? options.tag : undefined,
      present,
      ignorable: options.ignorable === true,
      fallback: this.constant(defaultOf(field)),
      width: shape.kind === 'primitive' ? widths[shape.type] : undefined,
      read,
      write: name === 'errorMessage' ? (value) => write(`fitMessage(${value})`) : write,
    }
  }

  private value(shape: Shape, flexible: boolean, nullable: boolean, isTagged: boolean, path: string): Pick<FieldPlan, 'read' | 'write'> {
    switch (shape.kind) {
      case 'primitive':
        if (shape.exact === true) return { read: 'reader.exactInt64()', write: (value) => `writer.exactInt64(${value})` }
        return primitive(shape.type, flexible, nullable, path)
      case 'array':
        return called(this.list(primitive(shape.element, flexible, false, path), 1, flexible, nullable, path))
      case 'structs':
        return called(this.list(called(this.struct(shape.fields, flexible, path)), structCost, flexible, nullable, path))
      case 'struct': {
        const inner = this.struct(shape.fields, flexible, path)
        return called(nullable ? this.maybe(inner, isTagged, path) : inner)
      }
      default:
        return unreachable(shape)
    }
  }

  private list(element: Pick<FieldPlan, 'read' | 'write'>, cost: number, flexible: boolean, nullable: boolean, path: string): Pair {
    const [read, write] = [this.named('read', `${path}$all`), this.named('write', `${path}$all`)]
    this.define(read, 'reader', [
      `const count = ${nullable ? `reader.count(${flexible})` : `notNull(reader.count(${flexible}), ${text(path)})`}`,
      'if (count === null) return null',
      `reader.spend(count, ${cost})`,
      // A first `push` would allocate 17 elements, and most lists have one.
      `if (count === 0) return []`,
      `const items = [${element.read}]`,
      `for (let left = count - 1; left > 0; left -= 1) items.push(${element.read})`,
      'return items',
    ])
    this.define(write, 'writer, given', [
      ...(nullable ? [`if (given === null) return writer.count(-1, ${flexible})`] : []),
      `const items = ${nullable ? 'given' : `requireNonNull(given, ${text(path)})`}`,
      `writer.count(items.length, ${flexible})`,
      `for (const item of items) ${element.write('item')}`,
    ])
    return { read, write }
  }

  /** A nullable struct has a leading byte that is -1 for null. As a tagged field, it has a varint that is 0 for null. */
  private maybe(inner: Pair, isTagged: boolean, path: string): Pair {
    const [read, write] = [this.named('read', `${path}$maybe`), this.named('write', `${path}$maybe`)]
    const isNull = isTagged ? 'reader.unsignedVarint() === 0' : 'reader.int8() < 0'
    this.define(read, 'reader', [`return ${isNull} ? null : ${inner.read}(reader)`])
    this.define(write, 'writer, value', [
      `writer.int8(value === null ? ${isTagged ? 0 : -1} : 1)`,
      `if (value !== null) ${inner.write}(writer, value)`,
    ])
    return { read, write }
  }

  private define(name: string, parameters: string, statements: readonly string[]): void {
    this.functions.push(`function ${name}(${parameters}) {\n  ${statements.join('\n  ')}\n}`)
  }

  /** Names a function after the field's path, so that profiles and stack traces identify it. */
  private named(what: string, path: string): string {
    return path === this.root ? `${what}_${path}` : `${what}${path.slice(this.root.length).replaceAll('.', '_')}`
  }

  private constant(value: unknown): string {
    if (typeof value === 'string') return text(value)
    if (typeof value === 'number' || typeof value === 'boolean' || value === null) return String(value)
    this.constants.push(value)
    return `constants[${this.constants.length - 1}]`
  }
}

/** Returns the statements that write the non-default tagged fields of `message`, and its unknown tags. */
function tagsOf(tagged: readonly FieldPlan[]): readonly string[] {
  const present = tagged.map(({ tag }) => `has${tag}`)
  const each = tagged.map((it, at) => {
    const value =
      it.width === undefined
        ? `writer.measured((writer, value) => ${it.write('value')}, ${it.access})`
        : `writer.unsignedVarint(${it.width}); ${it.write(it.access)}`
    return `if (${present[at]}) { at = writeUnknownTags(writer, unknown, at, ${it.tag}); writer.unsignedVarint(${it.tag}); ${value} }`
  })
  return [
    'const unknown = message.unknownTags ?? noUnknownTags',
    ...tagged.map((it, at) => `const ${present[at]} = ${it.access} !== undefined && !isOmitted(${it.access}, ${it.fallback})`),
    `const count = ${[...present, 'unknown.length'].join(' + ')}`,
    'writer.unsignedVarint(count)',
    'if (count === 0) return',
    'let at = 0',
    ...each,
    'writeUnknownTags(writer, unknown, at, Infinity)',
  ]
}

const text = (value: string) => JSON.stringify(value)

const called = ({ read, write }: Pair) => ({ read: `${read}(reader)`, write: (value: string) => `${write}(writer, ${value})` })

function primitive(type: Primitive, flexible: boolean, nullable: boolean, path: string): Pick<FieldPlan, 'read' | 'write'> {
  if (type !== 'string' && type !== 'bytes' && type !== 'records')
    return { read: `reader.${type}()`, write: (value) => `writer.${type}(${value})` }
  const method = type === 'string' ? 'string' : 'byteString'
  const read = `reader.${method}(${flexible})`
  return {
    read: nullable ? read : `notNull(${read}, ${text(path)})`,
    write: (value) => `writer.${method}(${nullable ? value : `requireNonNull(${value}, ${text(path)})`}, ${flexible})`,
  }
}

// Message indexes are a path through the nested messages of a file. Confluent's serializers for Python, Go and .NET count the entry
// messages of map fields. The one for Node does not, and the one for Java counts the messages that the registered text declares. So a path
// can have several meanings when decoding. Encoding counts as Java does.
import type { DescriptorProto, FileDescriptorProto } from '@bufbuild/protobuf/wkt'
import { SchemaError } from '../codec.ts'
import { inlineMessages } from './proto-text.ts'

export interface IndexedMessage {
  readonly name: string
  readonly indexes: number[]
}

/** Puts the messages of one parent at their indexes. */
type Convention = (messages: readonly DescriptorProto[]) => readonly DescriptorProto[]

const withoutMapEntries: Convention = (messages) => messages.filter((it) => !it.options?.mapEntry)
const withMapEntries: Convention = (messages) => messages

/** In this order, a message has the same index in a descriptor as in the text. Groups precede the map entries. */
export function declaredFirst(messages: readonly DescriptorProto[]): DescriptorProto[] {
  const rank = (it: DescriptorProto): number => (inlineMessages.has(it) ? 1 + Number(it.options?.mapEntry === true) : 0)
  return messages.toSorted((a, b) => rank(a) - rank(b))
}

export class MessageIndexes {
  private readonly messages: readonly IndexedMessage[]
  private readonly byPath: ReadonlyMap<string, readonly IndexedMessage[]>

  constructor(file: FileDescriptorProto) {
    const list = (order: Convention): IndexedMessage[] => listMessages(file.messageType, { name: file.package, indexes: [] }, order)
    this.messages = list(declaredFirst)
    this.byPath = Map.groupBy([...this.messages, ...list(withoutMapEntries), ...list(withMapEntries)], (it) => it.indexes.join())
  }

  has(indexes: readonly number[]): boolean {
    return this.byPath.has(indexes.join())
  }

  /** Every message that a serializer can mean by the path. */
  namesAt(indexes: readonly number[]): string[] {
    const found = this.byPath.get(indexes.length === 0 ? '0' : indexes.join())
    if (found === undefined) throw new SchemaError(`the schema has no message at the indexes [${indexes.join(', ')}]`)
    return [...new Set(found.map((it) => it.name))]
  }

  /** Accepts a full name, or its last parts if they are unique. Without a name, returns the first message. */
  find(name: string | undefined): IndexedMessage {
    if (this.messages.length === 0) throw new SchemaError('the schema defines no message')
    const exact = this.messages.find((it) => name === undefined || it.name === name)
    if (exact !== undefined) return exact
    const [match, ...others] = this.messages.filter((it) => it.name.endsWith(`.${name}`))
    if (match !== undefined && others.length === 0) return match
    const choices = (match === undefined ? this.messages : [match, ...others]).map((it) => it.name).join(', ')
    throw new SchemaError(`the schema has ${match === undefined ? 'no message' : 'several messages'} named ${name}; use one of ${choices}`)
  }
}

function listMessages(messages: readonly DescriptorProto[], parent: IndexedMessage, order: Convention): IndexedMessage[] {
  return order(messages).flatMap((message, index) => {
    if (message.options?.mapEntry === true) return []
    const indexed = { name: parent.name === '' ? message.name : `${parent.name}.${message.name}`, indexes: [...parent.indexes, index] }
    return [indexed, ...listMessages(message.nestedType, indexed, order)]
  })
}

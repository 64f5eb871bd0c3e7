// Message indexes are a path through the nested messages of a file. Confluent's Python serializer counts the entry messages of map
// fields, and the Java serializer does not when it normalizes. So a path can have two meanings when decoding. Encoding counts the
// messages as the registered schema lists them.
import type { DescriptorProto, FileDescriptorProto } from '@bufbuild/protobuf/wkt'
import { grouped } from '../../base/grouped.ts'
import { SchemaError } from '../codec.ts'
import { generatedMapEntries } from './proto-text.ts'

export interface IndexedMessage {
  readonly name: string
  readonly indexes: number[]
}

type Convention = (message: DescriptorProto) => boolean

const asRegistered: Convention = (message) => !generatedMapEntries.has(message)
const withoutMapEntries: Convention = (message) => message.options?.mapEntry !== true
const withMapEntries: Convention = () => true

export class MessageIndexes {
  private readonly messages: readonly IndexedMessage[]
  private readonly byPath: ReadonlyMap<string, readonly IndexedMessage[]>

  constructor(file: FileDescriptorProto) {
    const list = (isCounted: Convention): IndexedMessage[] => listMessages(file.messageType, { name: file.package, indexes: [] }, isCounted)
    this.messages = list(asRegistered)
    this.byPath = grouped([...this.messages, ...list(withoutMapEntries), ...list(withMapEntries)], (it) => it.indexes.join())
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

function listMessages(messages: readonly DescriptorProto[], parent: IndexedMessage, isCounted: Convention): IndexedMessage[] {
  return messages.filter(isCounted).flatMap((message, index) => {
    if (message.options?.mapEntry === true) return []
    const indexed = { name: parent.name === '' ? message.name : `${parent.name}.${message.name}`, indexes: [...parent.indexes, index] }
    return [indexed, ...listMessages(message.nestedType, indexed, isCounted)]
  })
}

// Message indexes are a path through the nested messages of a file. Confluent's Python serializer counts the entry messages of map
// fields, and the Java serializer does not when it normalizes. So the messages are counted as the registered schema lists them. The
// other convention applies only to a path that is otherwise invalid.
import type { DescriptorProto, FileDescriptorProto } from '@bufbuild/protobuf/wkt'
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
  private readonly namesByPath: ReadonlyMap<string, string>

  constructor(file: FileDescriptorProto) {
    const list = (isCounted: Convention): IndexedMessage[] => listMessages(file.messageType, { name: file.package, indexes: [] }, isCounted)
    this.messages = list(asRegistered)
    const byRisingPriority = [...list(withMapEntries), ...list(withoutMapEntries), ...this.messages]
    this.namesByPath = new Map(byRisingPriority.map((it) => [it.indexes.join(), it.name]))
  }

  nameAt(indexes: readonly number[]): string {
    const name = this.namesByPath.get(indexes.length === 0 ? '0' : indexes.join())
    if (name === undefined) throw new SchemaError(`the schema has no message at the indexes [${indexes.join(', ')}]`)
    return name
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

import type { NodeId, Timestamp, TopicPartition } from '../base/units.ts'
import type { LogPorts } from './options.ts'

const topicNameMax = 249

/** Kafka's rule for topic names (org.apache.kafka.common.internals.Topic). Only a valid name may be used in a path. */
export function isValidTopicName(name: string): boolean {
  return name !== '.' && name !== '..' && name.length <= topicNameMax && /^[A-Za-z0-9._-]+$/.test(name)
}

const numberSuffix = /\+[1-9]\d*$/

/** The directory of a partition whose `topic-partition` name is taken (`ReplicaPaths`). No topic name contains '+'. */
export function numberedName(name: string, number: number): string {
  return `${name}+${number}`
}

/** Parses a `topic-partition` directory name, numbered or not. Returns null for any other name. */
export function parsePartitionName(name: string): TopicPartition | null {
  const match = /^(.+)-(\d{1,10})$/.exec(name.replace(numberSuffix, ''))
  const topic = match?.[1]
  const partition = Number(match?.[2])
  if (topic === undefined || !isValidTopicName(topic) || partition > 0x7fff_ffff || String(partition) !== match?.[2]) return null
  return { topic, partition }
}

/** The subdirectory of a further broker of `odradek server --brokers N`. It cannot be taken for a partition. */
export function brokerDirectoryName(id: NodeId): string {
  return `node.${id}`
}

/** Returns null for any other name. */
export function parseBrokerDirectoryName(name: string): NodeId | null {
  const id = /^node\.(\d{1,10})$/.exec(name)?.[1]
  return id === undefined ? null : Number(id)
}

const futurePattern = /^(.+-\d{1,10})\.[0-9a-zA-Z]+-future$/

/** Parses the directory name of a future log (LogManager, KIP-113). Returns null for any other name. */
export function parseFutureName(name: string): TopicPartition | null {
  const partition = futurePattern.exec(name)?.[1]
  return partition === undefined ? null : parsePartitionName(partition)
}

const strayPattern = /^(.+-\d{1,10})\.([0-9a-f]{16})[0-9a-f]{16}-stray$/

/**
 * Parses the name of a quarantined log into its partition and quarantine time. Returns null for any other name, including Kafka's `-stray`
 * names.
 */
export function parseQuarantinedName(name: string): { readonly partition: string; readonly at: Timestamp } | null {
  const match = strayPattern.exec(name)
  const at = Number.parseInt(match?.[2] ?? '', 16)
  return match?.[1] === undefined || !Number.isSafeInteger(at) ? null : { partition: match[1], at }
}

export function isStrayName(name: string): boolean {
  return name.endsWith('-stray')
}

/** Whether the directory was renamed for deletion. */
export function isDeletedName(name: string): boolean {
  return name.endsWith('-delete')
}

/** Renames the directory of a closed log to a `-stray` or `-delete` name, and returns the new path. Throws DiskError. */
export function renameAside(ports: LogPorts, directory: string, kind: '-delete' | '-stray' = '-stray'): string {
  const path = renamedPath(directory, ports.clock.wall(), kind)
  ports.disk.rename(directory, path)
  return path
}

let renameCount = 0

/**
 * Builds Kafka's name for a deleted, stray or future log directory. Its 32 hexadecimal digits hold the time and a counter. The partition
 * name is shortened so that the result fits in 255 characters.
 */
export function renamedPath(directory: string, now: Timestamp, kind: '-delete' | '-stray' | '-future'): string {
  const slash = directory.lastIndexOf('/')
  renameCount += 1
  const suffix = `.${now.toString(16).padStart(16, '0')}${renameCount.toString(16).padStart(16, '0')}${kind}`
  const name = directory.slice(slash + 1).replace(numberSuffix, '')
  return directory.slice(0, slash + 1) + name.slice(0, 255 - suffix.length) + suffix
}

import type { Clock, Disk } from '../base/ports.ts'
import type { NodeId, Timestamp, TopicPartition } from '../base/units.ts'
import { type SetAsideReason, setAsideReasons } from '../protocol/set-aside.ts'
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

/**
 * Starts the 32 digits of a set-aside directory; the reason's index and the time follow. Older releases read the first 16 digits as the time
 * from which a stray log expires. With this prefix they find no valid time, and keep the log.
 */
const setAsidePrefix = 'a5d'
const strayPattern = /([^/]+?)(?:\.([0-9a-zA-Z]+))?-stray$/
const setAsideDigits = new RegExp(`^(?:${setAsidePrefix}([0-9a-f])|0000)([0-9a-f]{12})[0-9a-f]{16}$`)

export interface StrayName {
  /** A long topic name is shortened. */
  readonly at: TopicPartition
  readonly reason: SetAsideReason
  /** 0 in Kafka's names. */
  readonly time: Timestamp
}

/** Parses the name or path of a partition's `-stray` directory, from Kafka or any release. Returns null for any other name. */
export function parseStrayName(name: string): StrayName | null {
  const [, partition = '', digits = ''] = strayPattern.exec(name) ?? []
  const at = parsePartitionName(partition)
  if (at === null || at.topic === '__cluster_metadata') return null
  const [, reason = '0', time = '0'] = setAsideDigits.exec(digits) ?? []
  return { at, reason: setAsideReasons[Number.parseInt(reason, 16)] ?? 'stray', time: Number.parseInt(time, 16) }
}

export function isStrayName(name: string): boolean {
  return name.endsWith('-stray')
}

/** Whether the directory was renamed for deletion. */
export function isDeletedName(name: string): boolean {
  return name.endsWith('-delete')
}

/** Parses the name of a `-delete` directory that `renamedPath` has built. Returns null for any other name. */
export function parseDeletedName(name: string): Omit<StrayName, 'reason'> | null {
  const [, partition = '', time = ''] = /^(.+)\.0000([0-9a-f]{12})[0-9a-f]{16}-delete$/.exec(name) ?? []
  const at = parsePartitionName(partition)
  return at === null ? null : { at, time: Number.parseInt(time, 16) }
}

/** Renames the directory of a closed log to a `-delete` name, and returns the new path. Throws DiskError. */
export function renameForDeletion(ports: LogPorts, directory: string): string {
  const path = renamedPath(ports, directory, '-delete')
  ports.disk.rename(directory, path)
  return path
}

type NamingPorts = { readonly clock: Pick<Clock, 'wall'>; readonly disk: Disk }

/** Builds Kafka's name for a deleted or future log directory. Its 32 hexadecimal digits hold the time and a counter. */
export function renamedPath({ clock, disk }: NamingPorts, directory: string, kind: '-delete' | '-future'): string {
  return withSuffix(disk, directory, clock.wall().toString(16).padStart(16, '0'), kind)
}

/** Builds the name of a set-aside directory, which Kafka takes for a stray log. */
export function setAsidePath({ clock, disk }: NamingPorts, directory: string, reason: SetAsideReason): string {
  const digits = setAsidePrefix + setAsideReasons.indexOf(reason).toString(16) + clock.wall().toString(16).padStart(12, '0')
  return withSuffix(disk, directory, digits, '-stray')
}

/** Each disk has its own counter, because responses carry these names, and a simulation must not depend on earlier ones in its process. */
const renameCounts = new WeakMap<Disk, number>()
const fileNameMax = 255

/** As in Kafka, a topic name that is too long is shortened, and the partition number stays. A future log must not pass for another topic's. */
function withSuffix(disk: Disk, directory: string, firstDigits: string, kind: '-delete' | '-stray' | '-future'): string {
  const slash = directory.lastIndexOf('/')
  const renameCount = (renameCounts.get(disk) ?? 0) + 1
  renameCounts.set(disk, renameCount)
  const name = directory.slice(slash + 1).replace(numberSuffix, '')
  const number = kind === '-future' ? '' : (/-\d+$/.exec(name)?.[0] ?? '')
  const suffix = `${number}.${firstDigits}${renameCount.toString(16).padStart(16, '0')}${kind}`
  return directory.slice(0, slash + 1) + name.slice(0, Math.min(name.length - number.length, fileNameMax - suffix.length)) + suffix
}

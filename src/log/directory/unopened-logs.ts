import { type Disk, DiskError } from '../../base/ports.ts'
import { partitionName, type TopicPartition } from '../../base/units.ts'
import {
  isDeletedName,
  isStrayName,
  parseBrokerDirectoryName,
  parseFutureName,
  parsePartitionName,
  renameForDeletion,
  setAsidePath,
} from '../directory-names.ts'
import type { OpenFiles } from '../open-files.ts'
import type { LogPorts } from '../options.ts'
import { CorruptLogError } from '../outcomes.ts'
import type { ReplicaPaths } from './replica-paths.ts'

export interface UnopenedLog extends TopicPartition {
  readonly error: Error
}

/** A log that failed to open because of corruption that a torn write cannot explain. */
export interface CorruptLog {
  readonly at: TopicPartition
  readonly error: CorruptLogError
}

/** The logs of one directory that failed to open. */
export class UnopenedLogs {
  /** Corrupt logs, by `topic-partition`. They stay in place until they are set aside. */
  readonly corrupt = new Map<string, CorruptLog>()
  /** Intact logs that failed to open for lack of disk space. */
  readonly closed = new Map<string, TopicPartition>()
  private readonly ports: LogPorts
  private readonly files: OpenFiles
  private readonly paths: ReplicaPaths

  constructor(ports: LogPorts, files: OpenFiles, paths: ReplicaPaths) {
    this.paths = paths
    this.ports = ports
    this.files = files
  }

  add(failed: readonly UnopenedLog[]): void {
    for (const { topic, partition, error } of failed) {
      const at = { topic, partition }
      if (error instanceof CorruptLogError) this.corrupt.set(partitionName(topic, partition), { at, error })
      else this.closed.set(partitionName(topic, partition), at)
    }
  }

  /** Whether the partition has a log that failed to open. */
  has(name: string): boolean {
    return this.corrupt.has(name) || this.closed.has(name)
  }

  /** Renames a log that is not open for deletion, and returns the new path. Throws DiskError. */
  discard(name: string): string {
    return this.moveAway(name, (directory) => renameForDeletion(this.ports, directory))
  }

  /** Lets `move` rename the directory of a log that is not open. Throws DiskError. */
  moveAway<T>(name: string, move: (directory: string) => T): T {
    const directory = this.paths.pathOf(name)
    // The failed attempt to open the log left files in the cache, and a new log will reuse their paths.
    const { disk } = this.ports
    for (const file of disk.descriptors.waitingIfShort(() => disk.list(directory))) this.files.forget(`${directory}/${file}`)
    const result = move(directory)
    this.corrupt.delete(name)
    this.closed.delete(name)
    return result
  }
}

const metadataTopicDirectory = '__cluster_metadata-0'

export interface FoundLog extends TopicPartition {
  readonly path: string
  /** The log is the destination of a move between log directories. */
  readonly isFuture: boolean
}

/** Lists the partitions in a log directory, and passes the paths of `-delete` and `-stray` directories to `onSetAside`. Throws DiskError. */
export function findPartitions(ports: LogPorts, directory: string, onSetAside: (path: string) => void): readonly FoundLog[] {
  const { disk, log } = ports
  const found: FoundLog[] = []
  const seen = new Set<string>()
  for (const name of disk.list(directory)) {
    const path = `${directory}/${name}`
    if (name === metadataTopicDirectory || !disk.isDirectory(path)) continue
    const place = parsePartitionName(name)
    const future = place === null ? parseFutureName(name) : null
    if (place !== null) {
      const partition = partitionName(place.topic, place.partition)
      // A release that ignores numbered directories has created the plain one, which sorts first, and has used it since.
      if (seen.has(partition)) {
        const renamed = setAsidePath(ports, path, 'duplicate')
        disk.rename(path, renamed)
        onSetAside(renamed)
        log.write('warn', 'log-directory-foreign', `Renamed ${path} to ${renamed}: ${partition} has another directory`)
      } else found.push({ ...place, path, isFuture: false })
      seen.add(partition)
    } else if (future !== null) found.push({ ...future, path, isFuture: true })
    else if (isDeletedName(name) || isStrayName(name)) onSetAside(path)
    else if (parseBrokerDirectoryName(name) === null)
      log.write('warn', 'log-directory-foreign', `Ignoring directory ${path}: its name is not in the form topic-partition`)
  }
  return found
}

/** Whether any of these log directories holds a partition. An unreadable directory counts as holding one. */
export function holdAnyPartition(disk: Disk, directories: readonly string[]): boolean {
  try {
    const list = (path: string): readonly string[] => disk.descriptors.waitingIfShort(() => disk.list(path))
    return directories.some((it) => list(it).some((name) => name !== metadataTopicDirectory && parsePartitionName(name) !== null))
  } catch (error) {
    if (error instanceof DiskError) return true
    throw error
  }
}

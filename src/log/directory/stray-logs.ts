import { type Disk, DiskError } from '../../base/ports.ts'
import { partitionName, type Timestamp, type TopicPartition } from '../../base/units.ts'
import { isDeletedName, isStrayName, parseFutureName, parsePartitionName, parseSetAsideName, setAsideOnDisk } from '../directory-names.ts'
import type { OpenedLogs } from './directory-options.ts'
import type { OpenFiles } from '../open-files.ts'
import type { LogPorts } from '../options.ts'
import { CorruptLogError } from '../outcomes.ts'
import type { PartitionLog } from '../partition-log.ts'

/** A log that did not open because of bytes that do not check and that no crash can have torn. */
export interface CorruptLog {
  readonly at: TopicPartition
  readonly error: CorruptLogError
}

/** Logs of one log directory that are not to be used: those that did not open for their rot, and those that were set aside. */
export class StrayLogs {
  /** By `topic-partition`: left as they are, until they are set aside. */
  readonly corrupt = new Map<string, CorruptLog>()
  /** Nothing is wrong with these, but that there was no room to open them. */
  readonly closed = new Map<string, TopicPartition>()
  private readonly ports: LogPorts
  private readonly path: string
  private readonly files: OpenFiles

  constructor(ports: LogPorts, path: string, files: OpenFiles) {
    this.ports = ports
    this.files = files
    this.path = path
  }

  noteUnopened(failed: OpenedLogs['failed']): void {
    for (const { topic, partition, error } of failed) {
      const at = { topic, partition }
      if (error instanceof CorruptLogError) this.corrupt.set(partitionName(topic, partition), { at, error })
      else this.closed.set(partitionName(topic, partition), at)
    }
  }

  /** `log` is null for one that did not open. Throws DiskError. */
  setAside(name: string, log: PartitionLog | null): void {
    if (log !== null) log.setAsideOnDisk()
    else if (this.corrupt.has(name) || this.closed.has(name)) this.rename(name, '-stray')
  }

  /** Of one that was not open (`closed`): the path of what is to be removed. Throws DiskError. */
  discard(name: string): string {
    return this.rename(name, '-delete')
  }

  private rename(name: string, kind: '-delete' | '-stray'): string {
    const directory = `${this.path}/${name}`
    // The attempt to open it has left files open, and another log will have their names
    const { disk } = this.ports
    for (const file of disk.descriptors.waitingIfShort(() => disk.list(directory))) this.files.forget(`${directory}/${file}`)
    const path = setAsideOnDisk(this.ports, directory, kind)
    this.corrupt.delete(name)
    this.closed.delete(name)
    return path
  }

  /** Paths of what was set aside before a time. Throws DiskError. */
  setAsideBefore(time: Timestamp): readonly string[] {
    return this.ports.disk
      .list(this.path)
      .filter((name) => (parseSetAsideName(name)?.at ?? Infinity) < time)
      .map((name) => `${this.path}/${name}`)
  }
}

const metadataTopicDirectory = '__cluster_metadata-0'

export interface FoundLog extends TopicPartition {
  readonly path: string
  /** A copy that is to take the place of a log in another directory. */
  readonly isFuture: boolean
}

/** The partitions that a log directory holds; paths of what waits for its removal go to `doomed`. Throws DiskError. */
export function findPartitions({ disk, log }: LogPorts, directory: string, doomed: string[]): readonly FoundLog[] {
  const found: FoundLog[] = []
  for (const name of disk.list(directory)) {
    const path = `${directory}/${name}`
    if (name === metadataTopicDirectory || !disk.isDirectory(path)) continue
    const place = parsePartitionName(name)
    const future = place === null ? parseFutureName(name) : null
    if (place !== null) found.push({ ...place, path, isFuture: false })
    else if (future !== null) found.push({ ...future, path, isFuture: true })
    else if (isDeletedName(name)) doomed.push(path)
    else if (!isStrayName(name)) log.write('warn', 'log-directory-foreign', `${path} is not a partition's directory and is left alone`)
  }
  return found
}

/** Whether any of these log directories has a partition; one that cannot be read may have. */
export function holdPartitions(disk: Disk, directories: readonly string[]): boolean {
  try {
    const list = (path: string): readonly string[] => disk.descriptors.waitingIfShort(() => disk.list(path))
    return directories.some((it) => list(it).some((name) => name !== metadataTopicDirectory && parsePartitionName(name) !== null))
  } catch (error) {
    if (error instanceof DiskError) return true
    throw error
  }
}

import { DiskError, isDeadDisk, type Ports, type Disk } from '../../base/ports.ts'
import type { Offset, Uuid } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { Ballast } from '../../log/ballast/ballast.ts'
import { BallastedDisk } from '../../log/ballast/ballasted-disk.ts'
import { DirectoryProblem } from '../../log/directory/directory-problem.ts'
import { type JournalLimits, journalLimitsOf } from '../../log/journal/types.ts'
import { type DirectoryIdentity, LogDirectory } from '../../log/log-directory.ts'
import type { CorruptLogError } from '../../log/outcomes.ts'
import type { LogPorts, LogShared } from '../../log/partition-log.ts'
import { incarnationAfter } from '../../metadata/incarnation.ts'
import { lowWatermark } from './free-space-state.ts'

export interface OpenedDirectories {
  readonly directories: readonly LogDirectory[]
  readonly identity: DirectoryIdentity
}

/** Events that open directories report. */
export interface DirectoryEvents {
  onOffline(path: string, error: DiskError): void
  onCorruption(topic: string, partition: number, error: CorruptLogError): void
}

/**
 * Opens and locks every entry of `log.dirs`, and reads its `meta.properties`. All must be formatted for this node and the same cluster. A
 * directory on a failed disk is skipped if another one opens.
 * @throws DirectoryProblem
 */
export function openDirectories(
  ports: LogPorts,
  config: ServerConfig,
  shared: LogShared,
  events: DirectoryEvents,
  journalLimits: Partial<JournalLimits> = {},
): OpenedDirectories {
  const journal = { ...journalLimitsOf(config.logJournalBytes), ...journalLimits }
  const ballast = new Ballast(ports, config.metadataLogDir, config.metadataBallastBytes)
  const ballasted = {
    ...ports,
    disk: new BallastedDisk(ports.disk, ballast, 'small files'),
    replayDisk: new BallastedDisk(ports.disk, ballast, 'all'),
  }
  const opened: LogDirectory[] = []
  try {
    const onOffline: DiskError[] = []
    for (const path of config.logDirs) {
      const directory = openOne(ballasted, config, { shared, journal }, path, events)
      if (directory instanceof DiskError) onOffline.push(directory)
      else opened.push(directory)
    }
    if (opened.length === 0) throw cannotOpen(onOffline[0]?.path ?? '', onOffline[0])
    for (const { path, message } of onOffline)
      ports.log.write(
        'error',
        'log-directory-offline',
        `Log directory ${path} is offline: ${message}. Starting without it; its replicas stay offline.`,
      )
    return { directories: opened, identity: commonIdentity(opened, config) }
  } catch (error) {
    for (const directory of opened) directory.abandon()
    throw error
  }
}

function openOne(
  { replayDisk, ...ports }: LogPorts & { readonly replayDisk: Disk },
  config: ServerConfig,
  { shared, journal }: { readonly shared: LogShared; readonly journal: JournalLimits },
  path: string,
  events: DirectoryEvents,
): LogDirectory | DiskError {
  try {
    return LogDirectory.open(ports, {
      path,
      shared,
      producerIdExpirationMs: config.producerIdExpirationMs,
      openConcurrency: recoveryConcurrency,
      journal,
      hasSpaceForJournal: (bytes) => hasSpaceForJournal(ports.disk, config, path, bytes),
      replayDisk,
      onOffline: (error) => events.onOffline(path, error),
      onCorruptionDetected: (topic, partition, error) => events.onCorruption(topic, partition, error),
    })
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    if (error.code === 'EAGAIN') {
      throw new DirectoryProblem(
        `${path} is in use by another process (it holds ${path}/.lock). Stop that process, or give this node its own log.dirs.`,
      )
    }
    if (error.code === 'ENOENT') throw notFormatted(path)
    if (isDeadDisk(error)) return error
    throw cannotOpen(path, error)
  }
}

/** The margin of one more journal keeps a nearly full disk from allocating and retiring it in turns. */
function hasSpaceForJournal(disk: Disk, config: ServerConfig, path: string, bytes: number): boolean {
  const space = spaceOf(disk, { path })
  return space !== null && space.free - lowWatermark(config.logDirLowSpaceBytes, space.total) >= 2 * bytes
}

function cannotOpen(path: string, error: DiskError | undefined): DirectoryProblem {
  return new DirectoryProblem(
    `${path} cannot be opened: ${error?.message ?? 'log.dirs names no directory'}. Check that it exists and that this user can write to it.`,
  )
}

const recoveryConcurrency = 8

function notFormatted(path: string): DirectoryProblem {
  return new DirectoryProblem(
    `${path} is not formatted. Run 'odradek storage format -t CLUSTER_ID -c server.properties' once before the first start.`,
  )
}

function commonIdentity(directories: readonly LogDirectory[], config: ServerConfig): DirectoryIdentity {
  let common: DirectoryIdentity | null = null
  const ids = new Set<Uuid>()
  for (const directory of directories) {
    const { identity } = directory
    if (identity === null) throw notFormatted(directory.path)
    if (identity.nodeId !== config.nodeId) {
      throw new DirectoryProblem(
        `${directory.path} belongs to node ${identity.nodeId}, this is node ${config.nodeId}. Check node.id and log.dirs.`,
      )
    }
    if (common !== null && identity.clusterId !== common.clusterId) {
      throw new DirectoryProblem(
        `${directory.path} belongs to cluster ${identity.clusterId}, another entry of log.dirs to ${common.clusterId}. Check log.dirs.`,
      )
    }
    if (ids.has(identity.directoryId))
      throw new DirectoryProblem(`${directory.path} has the same directory.id as another entry of log.dirs: one was copied from the other.`)
    ids.add(identity.directoryId)
    common ??= identity
  }
  if (common === null) throw new DirectoryProblem('log.dirs names no directory.')
  return common
}

/** Creates the incarnation id of this process. `previousBrokerEpoch` is the result of `openAllLogs`. */
export function createIncarnationId({ disk, entropy }: Pick<Ports, 'disk' | 'entropy'>, previousBrokerEpoch: Offset): Uuid {
  const random = entropy.uuid()
  const bootId = disk.bootId()
  return previousBrokerEpoch < 0 || bootId === null ? random : incarnationAfter(bootId, previousBrokerEpoch, random)
}

export function spaceOf(disk: Disk, directory: Pick<LogDirectory, 'path'>): ReturnType<Disk['space']> | null {
  try {
    return disk.space(directory.path)
  } catch (error) {
    if (error instanceof DiskError) return null
    throw error
  }
}

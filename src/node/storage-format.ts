import { dirname, join } from 'node:path'
import type { Ports } from '../base/ports.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { formatMetaProperties } from '../log/checkpoints.ts'
import { findJournal, setAsideJournals } from '../log/journal/files.ts'
import { needsReplay } from '../log/journal/version-guard.ts'
import { featureLevelRecords } from '../metadata/bootstrap-records.ts'
import { newRecord } from '../metadata/new-record.ts'
import { bootstrapSnapshotName, encodeBootstrapSnapshot, type InitialVoter } from '../metadata/quorum/bootstrap-snapshot.ts'
import { writeBootstrap } from '../metadata/quorum/bootstrap.ts'
import { type FormatKind, writeFormattedMarker } from '../metadata/quorum/formatted-marker.ts'
import { metadataTopic } from '../metadata/quorum/metadata-log.ts'
import { encodeRecord } from '../metadata/record-frame.ts'
import type { UserScramCredentialRecord } from '../metadata/records/security.ts'
import { exitCodes, StartProblem, usageProblem } from './exit-codes.ts'
import { initialFeatures } from './feature-arguments.ts'
import { hasDynamicQuorum, type InitialControllers, initialVoters } from './initial-controllers.ts'
import { directoriesOf, readIdentity } from './log-directories.ts'
import { metaPropertiesName } from './meta-properties-name.ts'
import { scramRecords } from './scram-arguments.ts'

export type StoragePorts = Pick<Ports, 'clock' | 'disk' | 'entropy'>

export interface FormatOptions {
  readonly clusterId: string
  /** Skips directories that are already formatted for the same cluster and node, instead of failing. */
  readonly ignoreFormatted: boolean
  /** Decides how long a controller waits for the other voters. Left out by a caller that formats the whole cluster. */
  readonly kind?: FormatKind
  /** A release such as `4.3-IV0` or `4.3`, or its feature level. Defaults to the latest. */
  readonly releaseVersion?: string | undefined
  /** `name=level`. These override the release's defaults. */
  readonly features?: readonly string[]
  /** The first SCRAM credentials, such as `SCRAM-SHA-256=[name=alice,password=alice-secret]`. */
  readonly addScram?: readonly string[]
  /** Further first credentials, whose password is unknown. */
  readonly scramCredentials?: readonly UserScramCredentialRecord[]
  /** The id of the metadata log directory, unless the initial voters name one. Random by default. */
  readonly directoryId?: string
  /** Required on a controller of a dynamic quorum. */
  readonly initialControllers?: InitialControllers | undefined
}

/** The cluster id of the node's directories, if all of them are formatted and agree. @throws StartProblem */
export function storedClusterId(disk: StoragePorts['disk'], config: ServerConfig): string | null {
  const [first = null, ...others] = new Set(directoriesOf(config).map((it) => readIdentity(disk, it)?.clusterId))
  return others.length === 0 ? first : null
}

/** The result for one directory. */
export interface FormattedDirectory {
  readonly directory: string
  readonly what: 'formatted' | 'already formatted'
  readonly metadataVersion: string
}

/**
 * Like `kafka-storage format`: writes `meta.properties` to each log directory, and the first controller's initial records
 * (`bootstrap.checkpoint`) and the initial voters to the metadata log directory. Checks all directories before writing to any.
 * @throws StartProblem
 */
export function formatStorage(ports: StoragePorts, config: ServerConfig, options: FormatOptions): readonly FormattedDirectory[] {
  const { clock, disk, entropy } = ports
  checkClusterId(options.clusterId)
  const voters = initialVoters(entropy, config, options.initialControllers)
  const { release, levels } = initialFeatures(options.releaseVersion, options.features ?? [], hasDynamicQuorum(config))
  const records = [
    ...featureLevelRecords(levels),
    ...scramRecords(entropy, options.addScram ?? [], release.level),
    ...(options.scramCredentials ?? []).map((it) => encodeRecord(newRecord('userScramCredential', release.level, it))),
  ]
  const hasOtherVoters = config.processRoles.includes('controller') && Math.max(voters.length, config.controllerQuorumVoters.length) > 1
  const directories = directoriesOf(config)
  const fresh = directories.filter((directory) => isFresh(disk, directory, config, options))
  checkMounted(disk, config)
  for (const directory of fresh) {
    const created = missingAncestors(disk, directory)
    disk.makeDirectory(directory)
    const isMetadataDirectory = directory === config.metadataLogDir
    if (isMetadataDirectory) {
      writeBootstrap(disk, directory, records, clock.wall())
      writeInitialVoters(ports, directory, voters)
      if (options.kind !== undefined && hasOtherVoters) writeFormattedMarker(disk, directory, options.kind)
    }
    const givenId = isMetadataDirectory ? (voters.find((it) => it.id === config.nodeId)?.directoryId ?? options.directoryId) : undefined
    const own = { clusterId: options.clusterId, nodeId: config.nodeId, directoryId: givenId ?? entropy.uuid() }
    const identity = config.zookeeper === null ? own : ({ ...own, quorum: 'zookeeper' } as const)
    // Written last, so that a directory with meta.properties is complete.
    disk.replaceSmallSync(join(directory, metaPropertiesName), formatMetaProperties(identity))
    // Otherwise a power loss could remove the directory of a node that has already voted.
    for (const path of created) disk.syncDirectoryNow(dirname(path))
  }
  return directories.map((directory) => ({
    directory,
    what: fresh.includes(directory) ? 'formatted' : 'already formatted',
    metadataVersion: release.name,
  }))
}

/** With a broker for each directory, a node runs while a disk is away. Formatting another disk must not recreate it. @throws StartProblem */
export function checkMounted(disk: StoragePorts['disk'], config: ServerConfig): void {
  const missing = config.serverBrokers.isPerDirectory ? config.logDirs.find((it) => !disk.exists(it)) : undefined
  if (missing !== undefined)
    throw new StartProblem(exitCodes.directory, `${missing} is missing. Mount its disk. On a new disk, create the directory.`)
}

function writeInitialVoters({ clock, disk }: StoragePorts, metadataLogDir: string, voters: readonly InitialVoter[]): void {
  const directory = join(metadataLogDir, `${metadataTopic}-0`)
  const path = join(directory, bootstrapSnapshotName)
  if (voters.length > 0) {
    disk.makeDirectory(directory)
    disk.replaceSmallSync(path, encodeBootstrapSnapshot(voters, clock.wall()))
    disk.syncDirectoryNow(metadataLogDir)
  } else if (disk.exists(path) && disk.list(directory).length === 1) {
    // An interrupted format with other flags left these voters. They could start a second quorum.
    disk.remove(path)
    disk.syncDirectoryNow(directory)
  }
}

/** The directory and its ancestors, as far as they do not exist yet. */
function missingAncestors(disk: StoragePorts['disk'], directory: string): readonly string[] {
  if (disk.exists(directory) || dirname(directory) === directory) return []
  return [...missingAncestors(disk, dirname(directory)), directory]
}

/** Kafka accepts any text, but clients and tools expect the format that `random-uuid` generates. */
function checkClusterId(clusterId: string): void {
  if (!/^[A-Za-z0-9_-]{1,64}$/.test(clusterId)) {
    throw usageProblem(
      `'${clusterId}' is not a valid cluster id. Generate one with 'odradek storage random-uuid', and use it on all nodes.`,
    )
  }
}

function isFresh(disk: Ports['disk'], directory: string, config: ServerConfig, options: FormatOptions): boolean {
  const identity = readIdentity(disk, directory)
  if (identity === null) return true
  if (identity.clusterId !== options.clusterId) {
    throw new StartProblem(
      exitCodes.directory,
      `${directory} belongs to cluster ${identity.clusterId}, not to ${options.clusterId}. It was not changed.`,
    )
  }
  if (identity.nodeId !== config.nodeId) {
    throw new StartProblem(
      exitCodes.directory,
      `${directory} belongs to node ${identity.nodeId}, not to node ${config.nodeId}. It was not changed.`,
    )
  }
  if (!options.ignoreFormatted) {
    throw new StartProblem(
      exitCodes.directory,
      `${directory} is already formatted. Use --ignore-formatted to skip it and format the others.`,
    )
  }
  return false
}

/** Like `kafka-storage info`: returns the output lines, and whether all directories are formatted for this node. */
export function describeStorage(disk: Ports['disk'], config: ServerConfig): { readonly lines: readonly string[]; readonly ok: boolean } {
  const lines: string[] = []
  let ok = true
  for (const directory of directoriesOf(config)) {
    const identity = readIdentity(disk, directory)
    ok &&= identity !== null && identity.nodeId === config.nodeId
    lines.push(
      identity === null
        ? `${directory}: not formatted`
        : `${directory}: cluster.id=${identity.clusterId} node.id=${identity.nodeId} directory.id=${identity.directoryId}`,
    )
    if (identity !== null && identity.nodeId !== config.nodeId)
      lines.push(`  belongs to another node: this configuration sets node.id=${config.nodeId}`)
    if (identity !== null) lines.push(...describeJournals(disk, directory).map((it) => `  ${it}`))
  }
  return { lines, ok }
}

function describeJournals(disk: Ports['disk'], directory: string): readonly string[] {
  const setAside = setAsideJournals(disk, directory).map(({ path }) => `has a set-aside journal: ${path}`)
  if (!needsReplay(disk, directory)) return setAside
  if (findJournal(disk, directory) === undefined)
    return ['its journal is missing or corrupt, so it may lack acknowledged records', ...setAside]
  return ["has a journal: if the node is stopped, its next start or 'odradek storage replay-journal' must replay it", ...setAside]
}

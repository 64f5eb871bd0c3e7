import type { Disk } from '../base/ports.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { type DirectoryOwner, foreignOwnerOf, restoreOwner } from '../node/directory-owners.ts'
import { failureOf } from '../node/failures.ts'
import { featureDependencies, versionMapping } from '../node/feature-arguments.ts'
import { downgradeBootstrap } from '../node/feature-check.ts'
import type { InitialControllers } from '../node/initial-controllers.ts'
import { checkDirectories, directoriesOf, lockDirectories } from '../node/log-directories.ts'
import { namedDirectories, replayNodeJournals } from '../node/replay-journals.ts'
import { logLinesFromEnvironment } from '../node/system/log-lines.ts'
import { systemPorts } from '../node/system/ports.ts'
import { loadServerConfig } from '../node/server-properties.ts'
import { describeStorage, formatStorage, storedClusterId } from '../node/storage-format.ts'
import { consentOf, decideConsent } from '../admin/loss/consent.ts'
import { journalLossName } from '../log/journal/replay.ts'

export interface FormatFlags {
  readonly clusterId: string
  readonly config: string
  readonly ignoreFormatted: boolean
  readonly releaseVersion?: string
  readonly feature: readonly string[]
  readonly addScram: readonly string[]
  readonly standalone: boolean
  /** False for `--no-initial-controllers`. */
  readonly initialControllers?: string | false
}

/** Prints a new cluster id, like `kafka-storage random-uuid`. */
export function randomUuid(): void {
  process.stdout.write(`${systemPorts(logLinesFromEnvironment()).entropy.uuid()}\n`)
}

/** Like `kafka-storage format`. On failure, prints the error and exits with its status. */
export function format(flags: FormatFlags): void {
  attempt(() => {
    // No file with credentials may be readable by other users, even while it is being written.
    if (flags.addScram.length > 0) process.umask(process.umask(0o077) | 0o007)
    const log = logLinesFromEnvironment()
    const config = loadServerConfig(flags.config, [], log)
    const owners = new Map(directoriesOf(config).map((it) => [it, foreignOwnerOf(it)]))
    const ports = systemPorts(log)
    const done = formatStorage(ports, config, {
      ...flags,
      clusterId: clusterIdToFormat(ports.disk, config, flags),
      features: flags.feature,
      // Scripts that format before every start pass this flag.
      kind: flags.ignoreFormatted ? 'automatic' : 'manual',
      initialControllers: initialControllersOf(flags),
    })
    for (const { directory, what, metadataVersion } of done) {
      if (what === 'formatted') keepOwner(owners.get(directory) ?? null)
      process.stdout.write(
        what === 'formatted'
          ? `Formatted ${directory} with metadata.version ${metadataVersion}.\n`
          : `${directory} is already formatted.\n`,
      )
    }
    const isStored = done.some((it) => it.directory === config.metadataLogDir && it.what === 'formatted')
    if (flags.addScram.length > 0 && !isStored)
      process.stderr.write(
        '--add-scram had no effect, because the metadata log directory was formatted before. Use "odradek user create".\n',
      )
  })
}

/**
 * Scripts for older images format with a new random id at each start, because Kafka 3.3 skips a formatted directory without comparing ids.
 * Only the image's `kafka-storage` tolerates that, and only if nothing is left to format, so that no node is split between two clusters.
 */
function clusterIdToFormat(disk: Disk, config: ServerConfig, { clusterId, ignoreFormatted }: FormatFlags): string {
  const stored = ignoreFormatted && process.env['ODRADEK_TOOL'] === 'kafka-storage' ? storedClusterId(disk, config) : null
  if (stored === null || stored === clusterId) return clusterId
  process.stderr.write(`The directories belong to cluster ${stored}, so the cluster id ${clusterId} is ignored.\n`)
  return stored
}

function keepOwner(owner: DirectoryOwner | null): void {
  if (owner === null) return
  try {
    restoreOwner(owner)
  } catch {
    process.stderr.write(`The new files belong to root. If the node runs as another user, run: chown -R ${owner.uid} ${owner.path}\n`)
  }
}

function initialControllersOf({ standalone, initialControllers }: FormatFlags): InitialControllers | undefined {
  if (standalone) return 'standalone'
  if (initialControllers === undefined) return undefined
  return initialControllers === false ? 'none' : { list: initialControllers }
}

/** Like `kafka-storage version-mapping`. */
export function printVersionMapping(releaseVersion: string | undefined): void {
  attempt(() => {
    process.stdout.write(`${versionMapping(releaseVersion).join('\n')}\n`)
  })
}

/** Like `kafka-storage feature-dependencies`. */
export function printFeatureDependencies(features: readonly string[]): void {
  attempt(() => void process.stdout.write(`${featureDependencies(features).join('\n')}\n`))
}

/** Lowers the levels in the bootstrap records. The locks keep a running node, Kafka's or ours, from reading the file meanwhile. */
export function downgrade(configFile: string, features: readonly string[]): void {
  attempt(() => {
    const log = logLinesFromEnvironment()
    const config = loadServerConfig(configFile, [], log)
    const ports = systemPorts(log)
    checkDirectories(ports.disk, config, configFile)
    lockDirectories((path) => void ports.disk.lock(path), config)
    downgradeBootstrap(ports, config, features)
    process.stdout.write(`Set ${features.join(', ')} in ${config.metadataLogDir}.\n`)
  })
}

/** Completes the segments of a node that stopped uncleanly, so that Kafka and earlier releases can open its directories. */
export async function replayJournal(
  configFile: string | undefined,
  directories: readonly string[],
  allowLoss: readonly string[] | undefined,
): Promise<void> {
  const acceptsLoss = decideConsent(consentOf(allowLoss), [{ subject: journalLossName }]).refused.length === 0
  try {
    const log = logLinesFromEnvironment()
    const ports = systemPorts(log)
    const config = configFile === undefined ? namedDirectories(ports.disk, directories) : loadServerConfig(configFile, [], log)
    await replayNodeJournals(ports, config, (line) => process.stdout.write(`${line}\n`), acceptsLoss)
  } catch (error) {
    exitWith(error)
  }
}

export function info(configFile: string): void {
  attempt(() => {
    const log = logLinesFromEnvironment()
    const { lines, ok } = describeStorage(systemPorts(log).disk, loadServerConfig(configFile, [], log))
    process.stdout.write(`${lines.join('\n')}\n`)
    if (!ok) process.exitCode = 1
  })
}

function attempt(work: () => void): void {
  try {
    work()
  } catch (error) {
    exitWith(error)
  }
}

function exitWith(error: unknown): never {
  const { exitCode, message } = failureOf(error)
  process.stderr.write(`${message}\n`)
  process.exit(exitCode)
}

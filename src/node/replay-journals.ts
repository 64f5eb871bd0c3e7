import { join, resolve } from 'node:path'
import { type Disk, isOutOfSpace } from '../base/ports.ts'
import { version } from '../base/version.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { Ballast } from '../log/ballast/ballast.ts'
import { BallastedDisk } from '../log/ballast/ballasted-disk.ts'
import { parseBrokerDirectoryName } from '../log/directory-names.ts'
import { DirectoryProblem } from '../log/directory/directory-problem.ts'
import { MarkedLogs } from '../log/journal/marked-logs.ts'
import { acceptJournalLoss, type Replayed, replayJournal } from '../log/journal/replay.ts'
import { needsReplay } from '../log/journal/version-guard.ts'
import type { LogPorts } from '../log/options.ts'
import { exitCodes, StartProblem } from './exit-codes.ts'
import { directoriesOf, lockExistingDirectories } from './log-directories.ts'
import { metaPropertiesName } from './meta-properties-name.ts'

type Print = (line: string) => void
type Directories = Pick<ServerConfig, 'logDirs' | 'metadataLogDir' | 'metadataBallastBytes'>

/** Replays the journals of a stopped node, and of the further brokers that it has ever run. Rejects with StartProblem or DiskError. */
export async function replayNodeJournals(ports: LogPorts, config: Directories, print: Print, acceptsLoss = false): Promise<void> {
  const logDirs = directoriesOf(config).flatMap((it) => [it, ...brokerDirectoriesIn(ports.disk, it)])
  const release = lockExistingDirectories(ballastedDisk(ports, config), { ...config, logDirs })
  try {
    for (const it of await replayJournals(ports, { ...config, logDirs }, print, acceptsLoss)) print(`${it} needs no replay.`)
  } finally {
    release()
  }
}

/**
 * Replays the journals of locked `logDirs`. Only a broker can report damage to the controller, so a damaged directory stays closed to
 * Kafka. Resolves with the directories that needed nothing. Rejects with StartProblem, DirectoryProblem or DiskError.
 */
export async function replayJournals(ports: LogPorts, config: Directories, print: Print, acceptsLoss = false): Promise<readonly string[]> {
  const disk = ballastedDisk(ports, config)
  const existing = config.logDirs.filter((it) => disk.exists(it))
  const logs = new MarkedLogs(disk, existing)
  const problems: string[] = []
  const complete: string[] = []
  for (const directory of existing) {
    const isNeeded = needsReplay(ports.disk, directory)
    const { bytes, segments, damage } = await replayJournal({ ...ports, disk }, directory, () => false, logs).catch(
      async (error: unknown): Promise<Replayed> => {
        if (isOutOfSpace(error)) throw diskFull(directory)
        if (!(acceptsLoss && error instanceof DirectoryProblem)) throw error
        await acceptJournalLoss(disk, directory)
        return { bytes: 0, segments: 0, damage: 'it is missing' }
      },
    )
    if (damage !== null && acceptsLoss)
      print(`${directory} may lack acknowledged records. Start the node with Odradek ${version}; it fetches them from other replicas.`)
    else if (damage !== null) problems.push(`The journal of ${directory} is corrupt: ${damage}.`)
    else if (isNeeded || bytes > 0) print(`Replayed the journal of ${directory}: ${bytes} bytes in ${segments} segments.`)
    else complete.push(directory)
  }
  const remedy =
    'Acknowledged records may be missing. ' + `Start the node with Odradek ${version}, wait until it has caught up, and stop it cleanly.`
  if (problems.length > 0) throw new StartProblem(exitCodes.directory, [...problems, remedy])
  return complete
}

/** For a node without a configuration file, such as an embedded one. The first directory has the ballast. Throws StartProblem. */
export function namedDirectories(disk: Disk, paths: readonly string[]): Directories {
  const logDirs = [...new Set(paths.map((it) => resolve(it)))]
  const unformatted = logDirs.find((it) => !disk.exists(join(it, metaPropertiesName)))
  if (unformatted !== undefined)
    throw new StartProblem(exitCodes.directory, `${unformatted} is not a log directory: it has no ${metaPropertiesName}.`)
  return { logDirs, metadataLogDir: logDirs[0] ?? '', metadataBallastBytes: 0 }
}

function diskFull(directory: string): StartProblem {
  const advice = 'Free disk space without deleting the journal or any segment, and run the command again.'
  return new StartProblem(exitCodes.directory, `Cannot replay the journal of ${directory}, because its disk is full. ${advice}`)
}

function ballastedDisk(ports: LogPorts, config: Directories): Disk {
  return new BallastedDisk(ports.disk, new Ballast(ports, config.metadataLogDir, config.metadataBallastBytes), 'all')
}

function brokerDirectoriesIn(disk: Disk, directory: string): readonly string[] {
  if (!disk.exists(directory)) throw new StartProblem(exitCodes.directory, `${directory} does not exist. Check its mount and log.dirs.`)
  return disk.list(directory).flatMap((name) => (parseBrokerDirectoryName(name) === null ? [] : join(directory, name)))
}

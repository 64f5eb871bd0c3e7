import { join } from 'node:path'
import { type Disk, isOutOfSpace } from '../base/ports.ts'
import { version } from '../base/version.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { Ballast } from '../log/ballast/ballast.ts'
import { BallastedDisk } from '../log/ballast/ballasted-disk.ts'
import { parseBrokerDirectoryName } from '../log/directory-names.ts'
import { replayJournal } from '../log/journal/replay.ts'
import { needsReplay } from '../log/journal/version-guard.ts'
import type { LogPorts } from '../log/options.ts'
import { exitCodes, StartProblem } from './exit-codes.ts'
import { directoriesOf, lockExistingDirectories } from './log-directories.ts'

type Print = (line: string) => void

/** Replays the journals of a stopped node, and of the further brokers that it has ever run. Rejects with StartProblem or DiskError. */
export async function replayNodeJournals(ports: LogPorts, config: ServerConfig, print: Print): Promise<void> {
  const logDirs = directoriesOf(config).flatMap((it) => [it, ...brokerDirectoriesIn(ports.disk, it)])
  const release = lockExistingDirectories(ballastedDisk(ports, config), { ...config, logDirs })
  try {
    for (const it of logDirs) if (!needsReplay(ports.disk, it)) print(`${it} needs no replay.`)
    await replayJournals(ports, { ...config, logDirs }, print)
  } finally {
    release()
  }
}

/**
 * Replays the journals of locked `logDirs`. Only a broker can report damage to the controller, so a damaged directory stays closed to
 * Kafka. Rejects with StartProblem or DiskError.
 */
export async function replayJournals(ports: LogPorts, config: ServerConfig, print: Print): Promise<void> {
  const disk = ballastedDisk(ports, config)
  const problems: string[] = []
  for (const directory of config.logDirs) {
    const isNeeded = needsReplay(ports.disk, directory)
    const { bytes, segments, damage } = await replayJournal({ ...ports, disk }, directory, () => false).catch((error: unknown) => {
      if (!isOutOfSpace(error)) throw error
      const advice = 'Free disk space without deleting the journal or any segment, and run the command again.'
      throw new StartProblem(exitCodes.directory, `Cannot replay the journal of ${directory}, because its disk is full. ${advice}`)
    })
    if (damage !== null) problems.push(`The journal of ${directory} is corrupt: ${damage}.`)
    else if (isNeeded) print(`Replayed the journal of ${directory}: ${bytes} bytes in ${segments} segments.`)
  }
  const remedy =
    'Acknowledged records may be missing. ' + `Start the node with Odradek ${version}, wait until it has caught up, and stop it cleanly.`
  if (problems.length > 0) throw new StartProblem(exitCodes.directory, [...problems, remedy])
}

function ballastedDisk(ports: LogPorts, config: ServerConfig): Disk {
  return new BallastedDisk(ports.disk, new Ballast(ports, config.metadataLogDir, config.metadataBallastBytes), 'all')
}

function brokerDirectoriesIn(disk: Disk, directory: string): readonly string[] {
  if (!disk.exists(directory)) throw new StartProblem(exitCodes.directory, `${directory} does not exist. Check its mount and log.dirs.`)
  return disk.list(directory).flatMap((name) => (parseBrokerDirectoryName(name) === null ? [] : join(directory, name)))
}

import type { Log } from '../base/ports.ts'
import { isDeletedName, isStrayName, parseFutureName, parsePartitionName } from '../log/directory-names.ts'
import { journalFileName, visibleFileName } from '../log/journal/files.ts'
import { lockName } from './log-directories.ts'
import { closeDirectory } from './system/private-directory.ts'

/** Closes a node's locked directories to other local accounts. One that stays open does not stop the start, which would protect nothing. */
export function closeLogDirectories(directories: readonly string[], log: Log): void {
  for (const directory of directories) {
    // The lock file shows a file system without modes before the first record is stored.
    const [open] = closeDirectory(directory, (name) => name === lockName || holdsRecords(name))
    if (open === undefined) continue
    const message =
      `Other local accounts can read the logs in ${directory}, because this user cannot change the mode of ${open}. ` +
      'Run "chmod o-rwx" on the directory as its owner. If its file system has no modes, restrict the mount.'
    log.write('warn', 'log-directory-readable', message)
  }
}

function holdsRecords(name: string): boolean {
  const isLog = (parsePartitionName(name) ?? parseFutureName(name)) !== null || isStrayName(name) || isDeletedName(name)
  return isLog || name.startsWith(journalFileName) || name.startsWith(visibleFileName)
}

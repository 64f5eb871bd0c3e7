/** The names that a journal has in its log directory. They are plain files, because Kafka rejects unknown directories there. */
import type { Disk } from '../../base/ports.ts'
import type { Timestamp } from '../../base/units.ts'
import { tryLink } from '../try-link.ts'

export const journalFileName = '.odradek_journal'
/** A hard link, which `ls` shows and `mv old/* new` takes along. Release 0.6.0 knows only the hidden name. */
export const visibleFileName = 'odradek-journal'
/** A larger ring, while it is allocated. It has no entries. */
export const successorFileName = `${journalFileName}.tmp`
/** A damaged journal, or an empty file for a lost one, until the broker has reported that to the controller. */
export const corruptFileName = `${visibleFileName}.corrupt`

const setAsideName = /^odradek-journal\.(\d+)\.set-aside$/

export function findJournal(disk: Disk, directory: string): string | undefined {
  return [journalFileName, visibleFileName].map((it) => `${directory}/${it}`).find((it) => disk.exists(it))
}

/** Throws DiskError. */
export function removeVisibleName(disk: Disk, directory: string): void {
  disk.remove(`${directory}/${visibleFileName}`)
}

/** A file system without hard links keeps only the hidden name. Throws DiskError. */
export function addVisibleName(disk: Disk, directory: string): void {
  removeVisibleName(disk, directory)
  tryLink(disk, `${directory}/${journalFileName}`, `${directory}/${visibleFileName}`)
}

/** Throws DiskError. */
export function removeJournalFiles(disk: Disk, directory: string): void {
  removeVisibleName(disk, directory)
  disk.remove(`${directory}/${journalFileName}`)
}

/** Leaves the journal at `path` with only the new name. Throws DiskError. */
export function renameJournal(disk: Disk, directory: string, path: string, name: string): void {
  if (path === `${directory}/${journalFileName}`) removeVisibleName(disk, directory)
  disk.rename(path, `${directory}/${name}`)
}

/** Returns the new path. Throws DiskError. */
export function setJournalAside(disk: Disk, directory: string, path: string, now: Timestamp): string {
  const name = `${visibleFileName}.${Math.round(now)}.set-aside`
  if (disk.exists(`${directory}/${name}`)) return setJournalAside(disk, directory, path, now + 1)
  renameJournal(disk, directory, path, name)
  return `${directory}/${name}`
}

export interface SetAsideJournal {
  readonly path: string
  readonly since: Timestamp
}

/** Throws DiskError. */
export function setAsideJournals(disk: Disk, directory: string): readonly SetAsideJournal[] {
  return disk.list(directory).flatMap((name) => {
    const since = setAsideName.exec(name)?.[1]
    return since === undefined ? [] : { path: `${directory}/${name}`, since: Number(since) }
  })
}

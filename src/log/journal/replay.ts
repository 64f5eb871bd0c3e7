/**
 * Decides what a start does with the journal of a log directory, before any log is loaded (decision 0189). Neither the journal nor a marker
 * changes until every segment is durable, so a power loss only repeats the replay.
 */
import type { Disk } from '../../base/ports.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import { withFile } from '../../base/with-file.ts'
import { DirectoryProblem } from '../directory/directory-problem.ts'
import type { LogPorts } from '../options.ts'
import {
  corruptFileName,
  findJournal,
  journalFileName,
  removeJournalFiles,
  setAsideJournals,
  setJournalAside,
  successorFileName,
  visibleFileName,
} from './files.ts'
import { newestHeader } from './format.ts'
import { MarkedLogs } from './marked-logs.ts'
import { type ReplayMode, SegmentReplay } from './segment-replay.ts'
import { clearReplay, needsReplay, requireReplay } from './version-guard.ts'

export interface Replayed {
  /** Includes the bytes that the segments still had. */
  readonly bytes: number
  readonly segments: number
  /** Why acknowledged records may be missing, or null. */
  readonly damage: string | null
}

/**
 * Replays the journals of a log directory into `logs`, whose locks the caller holds. A damaged journal is replayed as far as possible, and
 * stays. Once `isAbandoned` is true, nothing more is written. Rejects with DiskError or DirectoryProblem.
 */
export async function replayJournal(
  ports: LogPorts,
  directory: string,
  isAbandoned: () => boolean,
  logs = new MarkedLogs(ports.disk, [directory]),
): Promise<Replayed> {
  const { clock, disk, log } = ports
  const totals = { bytes: 0, segments: 0, damage: null }
  const run = async (path: string, mode: ReplayMode): Promise<SegmentReplay> => {
    const startedAt = clock.mono()
    const replay = await new SegmentReplay(disk, mode, isAbandoned).run(directory, path, logs)
    if (mode === 'current' || replay.bytes > 0) logReplayed(ports, directory, replay, Math.round(clock.mono() - startedAt))
    totals.bytes += replay.bytes
    totals.segments += replay.written.size
    return replay
  }
  const path = findJournal(disk, directory)
  const isNeeded = needsReplay(disk, directory)
  const corruptPath = `${directory}/${corruptFileName}`
  const wasDamaged = disk.exists(corruptPath)
  if (isNeeded && path === undefined && !wasDamaged) throw missingJournal(directory)
  if (disk.exists(`${directory}/${successorFileName}`)) disk.remove(`${directory}/${successorFileName}`)
  if (path !== undefined) setSecondJournalAside(ports, directory, path)
  for (const late of setAsideJournals(disk, directory)) {
    const { markers } = await run(late.path, 'late')
    if (isAbandoned()) return totals
    logs.remove(markers)
  }
  const earlierDamage = wasDamaged ? 'it was damaged or missing at an earlier start' : null
  if (path === undefined) return { ...totals, damage: earlierDamage }
  const replay = await run(path, isNeeded ? 'current' : 'verify')
  if (!isNeeded && replay.missingBytes > 0) throw unexpectedJournal(directory, path)
  const replayed = { ...totals, damage: (isNeeded ? replay.damage : null) ?? earlierDamage }
  if (isAbandoned() || replayed.damage !== null) return replayed
  await clearReplay(disk, directory)
  if (isAbandoned()) return replayed
  if (replay.unapplied.size > 0) {
    const kept = setJournalAside(disk, directory, path, clock.wall())
    const finding = isNeeded
      ? `has records of ${replay.unapplied.size} segment(s) that are missing`
      : 'was already replayed, for example by release 0.6.0'
    const message = `The journal of ${directory} ${finding}. Keeping it for seven days as ${kept}. If you have moved a partition's directory away, stop the node and put it back; the next start completes it.`
    log.write('warn', 'journal-set-aside', message)
  } else {
    removeJournalFiles(disk, directory)
    const message = `Deleted the journal of ${directory} without a replay: meta.properties says version=1, and no segment lacks its records. A crash can leave such an unused journal.`
    if (!isNeeded) log.write('warn', 'journal-discarded', message)
  }
  // A journal that returned without its markers would be set aside for no reason.
  await disk.syncDirectory(directory)
  if (!isAbandoned()) logs.remove(replay.markers)
  return replayed
}

/** The two names hold different journals if files were moved there and back, or if release 0.6.0 ran in between. Either may be the newer. */
function setSecondJournalAside({ clock, disk, log }: LogPorts, directory: string, path: string): void {
  const visible = `${directory}/${visibleFileName}`
  const saltOf = (it: string): string | undefined => withFile(disk, it, { create: false }, newestHeader)?.salt
  if (!disk.exists(visible) || saltOf(visible) === saltOf(path)) return
  const kept = setJournalAside(disk, directory, visible, clock.wall())
  log.write(
    'warn',
    'journal-set-aside',
    `${directory} has two different journals. Replaying both, and keeping one for seven days as ${kept}.`,
  )
}

/** Lets a directory open that `replayJournal` has refused. The broker then reports possible data loss. Rejects with DiskError. */
export async function acceptJournalLoss(disk: Disk, directory: string): Promise<void> {
  await disk.replaceSmall(`${directory}/${corruptFileName}`, '')
  removeJournalFiles(disk, directory)
  await disk.syncDirectory(directory)
  await requireReplay(disk, directory)
}

function logReplayed({ log }: LogPorts, directory: string, { bytes, written, missingBytes }: SegmentReplay, ms: number): void {
  log.write(
    'info',
    'journal-replayed',
    `Replayed the journal of ${directory} in ${ms} ms: wrote ${bytes} bytes to ${written.size} segments, which grew by ${missingBytes} bytes`,
    { bytes, segments: written.size, missingBytes, ms },
  )
}

function missingJournal(directory: string): DirectoryProblem {
  return new DirectoryProblem(
    `The journal of ${directory} is missing, and it may hold the only copy of acknowledged records. If you have moved or copied the directory, bring ${visibleFileName} or ${journalFileName} too. ${lossRemedy(directory)}`,
  )
}

function unexpectedJournal(directory: string, path: string): DirectoryProblem {
  return new DirectoryProblem(
    `The journal ${path} has records that the segments lack, although meta.properties says version=1. If no broker has run here since the crash, set version=J. ${lossRemedy(directory)}`,
  )
}

function lossRemedy(directory: string): string {
  return `To continue without those records, run: odradek storage replay-journal ${shellQuoted(directory)} --accept-data-loss`
}

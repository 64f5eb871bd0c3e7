import { type Disk, DiskError, type Ports } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import { DelayedNames, isGone, journalPrefix, journalWriters, unlessBusy } from './delayed-names.ts'

export const busyRetryMs: Millis = 100

/**
 * Carries out the changes that an earlier run has left in a locked log directory. Returns a directory in which a file is still in use, or
 * null. Nothing may read the logs until it has returned null. Throws DiskError.
 */
export function finishDelayedChanges(disk: Disk, root: string): string | null {
  const children = disk.list(root).map((name) => `${root}/${name}`)
  return [...children.filter((it) => isOwnDirectory(disk, it)), root].find((it) => !finishIn(disk, it)) ?? null
}

/** A subdirectory with an identity belongs to another node, which has its own lock. Windows refuses lookups in its system directories. */
function isOwnDirectory(disk: Disk, path: string): boolean {
  let isOwn = false
  unlessBusy(() => void (isOwn = disk.isDirectory(path) && !disk.exists(`${path}/meta.properties`)))
  return isOwn
}

function finishIn(disk: Disk, directory: string): boolean {
  let names: readonly string[] = []
  // A drive's root has system directories that no user may list.
  unlessBusy(() => void (names = disk.list(directory)))
  const own = names.filter((it) => it.startsWith(journalPrefix))
  if (own.length === 0) return true
  for (const writer of journalWriters) {
    const delayed = new DelayedNames(disk, directory, writer)
    if (!unlessBusy(() => delayed.load(disk.list(directory)))) return false
    delayed.retry(
      () => false,
      (path) => unlessBusy(() => disk.removeTree(path)) && isGone(disk, path),
    )
    if (!delayed.isFinished) return false
  }
  // A crash can leave a spare file that no journal lists.
  return own.every((name) => unlessBusy(() => disk.removeTree(`${directory}/${name}`)))
}

/** Repeats `finishDelayedChanges` until it succeeds for each of `roots`. Rejects with DiskError. */
export async function awaitDelayedChanges(
  { clock, disk, log }: Pick<Ports, 'clock' | 'disk' | 'log'>,
  roots: readonly string[],
  isStopped = () => false,
): Promise<void> {
  for (const root of roots.filter((it) => canList(disk, it))) {
    let reported: string | null = null
    for (let busy = finishDelayedChanges(disk, root); busy !== null; busy = finishDelayedChanges(disk, root)) {
      if (busy !== reported)
        log.write(
          'warn',
          'file-busy',
          `Waiting to start: another program holds a file in ${busy} that must be renamed or deleted. Close it.`,
        )
      reported = busy
      await new Promise<void>((resolve) => clock.after(busyRetryMs, resolve))
      if (isStopped()) return
    }
  }
}

/** The broker reports a failed disk, and starts without it. */
function canList(disk: Disk, directory: string): boolean {
  try {
    disk.list(directory)
    return true
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return false
  }
}

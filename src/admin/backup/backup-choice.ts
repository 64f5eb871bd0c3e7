// Decides which backup a restore uses if the user names none.
//
// The promise: it is the newest good backup up to the time of `--at`, or the backup whose interrupted restore the command repeats. A timer
// that kept running after a disaster does not change that. If a later backup may be the wanted one, because it is unreadable or may belong
// to a cluster in use, the user has to choose. Beyond that: `--at` trusts a wrong clock unless the order of the backups contradicts it.
import { assert } from '../../base/assert.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { startOf } from './keys.ts'
import type { BackupSummary } from './manifest.ts'
import { isWorse, selectsSame, seriesOf } from './series.ts'
import type { UnreadableBackup } from './summaries.ts'

/** A cluster that has run this long without the lost parts may be the one that the operator wants back. */
const worseSkippedMsMax: Millis = 7 * 24 * 3_600_000

/** A backup is *worse* if it has lost something of the last good one, as that of a rebuilt, empty cluster has. */
export type ListedBackup = Pick<BackupSummary, 'id' | 'clusterId' | 'selection' | 'cutAt' | 'sizeBytes' | 'worseThan'>

export interface BackupFacts {
  /** Oldest first, in the order of series.ts, which does not depend on clocks. */
  readonly backups: readonly ListedBackup[]
  /** The backups without a readable header, oldest first. */
  readonly unreadable: readonly UnreadableBackup[]
  /** The backups from which the cluster has begun to restore one of the command's topics. */
  readonly interruptedIds: readonly string[]
  /** `--at`. */
  readonly at: Timestamp | undefined
  readonly now: Timestamp
}

/** `newest` is the newest backup up to the time of `--at`. */
export type BackupChoice =
  /** The location has no backup, or none that is old enough. */
  | { readonly kind: 'none' }
  /** An unreadable backup may be newer than the one that would be used. */
  | { readonly kind: 'unreadable'; readonly backup: UnreadableBackup }
  /** The restore continues, because a topic cannot be finished from another backup. */
  | { readonly kind: 'interrupted'; readonly id: string; readonly newest: ListedBackup }
  /** The newest backup is good. */
  | { readonly kind: 'newest'; readonly newest: ListedBackup }
  /** The backups after `good` only show a disaster. */
  | { readonly kind: 'last-good'; readonly good: ListedBackup; readonly newest: ListedBackup }
  /** The newest backup is worse, but its good one is gone, or one after that may be wanted. `otherGood` is of another cluster id. */
  | { readonly kind: 'ambiguous'; readonly newest: ListedBackup; readonly otherGood: ListedBackup | undefined }

export function chooseBackup(facts: BackupFacts): BackupChoice {
  const choice = classify(facts)
  assertSafeBackup(choice, facts.at)
  return choice
}

function classify(facts: BackupFacts): BackupChoice {
  const candidates = notAfter(facts.backups, facts.at, facts.now)
  const newest = candidates.at(-1)
  const good = newest && lastGoodOf(newest, candidates)
  const unreadable = unreadableAfter((good ?? newest)?.id, facts)
  if (unreadable !== undefined) return { kind: 'unreadable', backup: unreadable }
  if (newest === undefined) return { kind: 'none' }

  // A restore of the newest good backup continues without being a special case.
  const id = facts.interruptedIds.find((it) => isWorse(newest) || it !== newest.id)
  if (id !== undefined && facts.at === undefined) return { kind: 'interrupted', id, newest }

  if (good === newest) return { kind: 'newest', newest }
  if (good === undefined) return { kind: 'ambiguous', newest, otherGood: undefined }
  const skipped = candidates.slice(candidates.indexOf(good) + 1).filter((it) => selectsSame(it, good))
  if (skipped.some(mayBeWanted)) return { kind: 'ambiguous', newest, otherGood: skipped.findLast((it) => !isWorse(it)) }
  return { kind: 'last-good', good, newest }
}

export function assertSafeBackup(choice: BackupChoice, at: Timestamp = Infinity): void {
  if (choice.kind !== 'newest' && choice.kind !== 'last-good') return
  const backup = choice.kind === 'newest' ? choice.newest : choice.good
  assert(!isWorse(backup), `the restore takes backup ${backup.id}, which is worse`)
  assert(backup.cutAt <= at, `the restore takes backup ${backup.id}, which is too late`)
}

/** The backups that `--at` allows. Leaves out a backup that is dated before its predecessor, because its true time may be after `at`. */
export function notAfter(backups: readonly ListedBackup[], at: Timestamp | undefined, now: Timestamp): readonly ListedBackup[] {
  if (at === undefined) return backups
  const latestOfSeries = new Map<string, Timestamp>()
  return backups.filter((it) => {
    if (it.cutAt < (latestOfSeries.get(seriesOf(it)) ?? 0)) return false
    // A date in the future is wrong itself, and says nothing about later backups.
    if (it.cutAt <= now) latestOfSeries.set(seriesOf(it), it.cutAt)
    return it.cutAt <= at
  })
}

/** The last unreadable backup after `id` that `--at` may allow. Only its id shows its time. */
export function unreadableAfter(
  id: string | undefined,
  { unreadable, at = Infinity }: Pick<BackupFacts, 'unreadable' | 'at'>,
): UnreadableBackup | undefined {
  const last = unreadable.findLast((it) => startOf(it.id) <= at)
  if (last === undefined || id === undefined) return last
  // Stryker disable next-line EqualityOperator: `id` is of a readable backup, so the two differ
  return last.id > id ? last : undefined
}

/** A rebuilt cluster can have a new id. Its good backup is then in another series, and the first of its losses names it. */
function lastGoodOf(newest: ListedBackup, backups: readonly ListedBackup[]): ListedBackup | undefined {
  const standardId = newest.worseThan?.[0]?.id
  return backups.filter((it) => !isWorse(it)).findLast((it) => seriesOf(it) === seriesOf(newest) || it.id === standardId)
}

/** Whether a backup after the last good one may be of a cluster in use, and not just of the remains of a disaster. */
function mayBeWanted({ sizeBytes, worseThan = [] }: ListedBackup): boolean {
  if (sizeBytes === 0) return false
  const [loss] = worseThan
  if (loss === undefined) return true
  return loss.isUnrelated === true || (loss.lastedMs ?? 0) > worseSkippedMsMax
}

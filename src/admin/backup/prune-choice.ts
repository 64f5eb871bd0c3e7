// Decides which backups and unfinished runs `prune` removes, and which topics lose their last copy by that.
//
// The promise: a backup goes only if the user has named its id, or if retention.ts finds no reason to keep it and a later backup of its
// series stays. An execution removes no backup or run that its confirmed plan did not show, whatever has happened in between.
// Each topic that loses its last usable copy is named, and so is each drop of records that loses its backup, and each topic whose
// deleted records may go without a drop. An id overrides every reason, so it can remove the last good backup.
import { assert } from '../../base/assert.ts'
import { type Millis, NO_UUID, type Timestamp } from '../../base/units.ts'
import { topicKey } from './drops.ts'
import { type BackupSummary, dropsTopic, type LastCopy, type StoredDrop } from './manifest.ts'
import { hasRetention, type Keep, reasonsToKeep, type RetentionFacts, stateOf, type StoredBackup } from './retention.ts'
import { seriesOf } from './series.ts'
import type { TopicCopies } from './topic-copies.ts'

const dayMs: Millis = 24 * 3_600_000
/** An inactive run is abandoned after a day, or after this time if a later run can continue it. Fencing a live run only fails that run. */
const resumableRunKeptMs: Millis = 7 * dayMs

export type LostCopy = LastCopy & Pick<BackupSummary, 'clusterId'>

export interface Removal {
  /** Backup ids. */
  readonly removed: readonly string[]
  readonly abandonedRuns: readonly string[]
}

export interface PruneFacts extends Omit<RetentionFacts, 'droppedRecords'> {
  readonly drops: readonly StoredDrop[]
  readonly topics: readonly (RetentionFacts['topics'][number] & Omit<LostCopy, 'backupId'> & Pick<TopicCopies, 'trimmedIn'>)[]
  /** The ids of all manifests. One with an unreadable header is not in `backups`, so only its id can remove it. */
  readonly listedIds: readonly string[]
  readonly runs: readonly { readonly id: string; readonly activeAt: Timestamp; readonly isResumable: boolean }[]
  /** The backups and runs that the user has named. */
  readonly namedIds: readonly string[]
  /** The plan that the user has confirmed; null while planning. */
  readonly confirmed: Removal | null
}

export interface PruneChoice extends Removal {
  readonly kept: readonly string[]
  /** The reasons why the `--keep` options spare a backup. Empty without such options. */
  readonly keeps: readonly Keep[]
  /** The topics of which no usable copy remains. */
  readonly lastCopies: readonly LostCopy[]
  /** The drops of records whose backup goes. */
  readonly lostDrops: readonly StoredDrop[]
  /** The names of the topics whose deleted records may lose their last copy, although no drop lists them. */
  readonly trimmedTopics: readonly string[]
}

export function choosePrune(facts: PruneFacts): PruneChoice {
  const { listedIds, confirmed } = facts
  const named = new Set(facts.namedIds)
  // A named backup is about to go, so it must not stand in for another one.
  const candidates = hasRetention(facts.retention) ? facts.backups.filter((it) => !named.has(it.id)) : []
  const candidateIds = new Set(candidates.map((it) => it.id))
  // A deleted topic has a last copy like any other.
  const drops = facts.drops.filter((it) => !dropsTopic(it))
  const keeps = reasonsToKeep({ ...facts, backups: candidates, droppedRecords: copiesOf(drops, facts) }).filter((it) =>
    candidateIds.has(it.id),
  )
  const spared = new Set(keeps.map((it) => it.id))
  const isExpired = (id: string): boolean => candidateIds.has(id) && !spared.has(id)

  const unwanted = listedIds.filter((id) => named.has(id) || isExpired(id))
  const removed = new Set(onlyConfirmed(unwanted, confirmed?.removed))
  assertReplaced(removed, facts)
  return {
    removed: [...removed],
    kept: listedIds.filter((id) => !removed.has(id)),
    abandonedRuns: onlyConfirmed(abandonedRuns(facts), confirmed?.abandonedRuns),
    keeps,
    lastCopies: lostCopies(facts, removed),
    lostDrops: drops.filter((it) => removed.has(it.holderId)),
    trimmedTopics: trimmedTopics(facts, removed),
  }
}

/** A wrong deletion in a trimmed topic looks like one of its application. */
function trimmedTopics({ topics }: PruneFacts, removed: ReadonlySet<string>): string[] {
  const trimmed = topics.filter(({ copies, trimmedIn }) => trimmedIn && copies.ids().some((id) => id < trimmedIn && removed.has(id)))
  return [...new Set(trimmed.map((it) => it.name))]
}

/** An older copy has a part of the records, which matters if the drop's own backup is damaged. */
function copiesOf(drops: readonly StoredDrop[], { topics }: PruneFacts): RetentionFacts['droppedRecords'] {
  const copies = new Map(topics.map((it) => [topicKey(it, it), it.copies]))
  return drops.flatMap((drop) => {
    const all = copies.get(topicKey(drop, drop))
    // Stryker disable next-line ArrayDeclaration: an entry without copies keeps nothing
    const known = all === undefined ? [] : [{ ids: () => all.ids().filter((id) => id <= drop.holderId) }]
    // Without a topic id, nothing links a hidden name to the topic's name in a backup with another key or format.
    return [...known, ...(drop.topicId === NO_UUID ? [{ ids: () => [drop.holderId] }] : [])].map((it) => ({ name: drop.name, copies: it }))
  })
}

function onlyConfirmed(ids: readonly string[], confirmedIds: readonly string[] = ids): string[] {
  const confirmed = new Set(confirmedIds)
  return ids.filter((id) => confirmed.has(id))
}

export function assertReplaced(removed: ReadonlySet<string>, { backups, namedIds }: PruneFacts): void {
  const unnamed = backups.filter((it) => !namedIds.includes(it.id))
  const newestOfSeries = new Map(unnamed.map((it) => [seriesOf(it), it.id]))
  for (const id of newestOfSeries.values()) assert(!removed.has(id), `prune removes backup ${id}, which no later one replaces`)
}

function abandonedRuns({ runs, namedIds, now }: PruneFacts): string[] {
  return runs
    .filter(({ id, activeAt, isResumable }) => namedIds.includes(id) || now - activeAt > (isResumable ? resumableRunKeptMs : dayMs))
    .map((it) => it.id)
}

/** Looks at the whole location, because a copy in another series restores the topic as well. */
function lostCopies({ backups, topics }: PruneFacts, removed: ReadonlySet<string>): LostCopy[] {
  const byId = new Map(backups.map((it) => [it.id, it]))
  return topics.flatMap(({ name, topicId, clusterId, copies }) => {
    const all = copies.ids().flatMap((id) => byId.get(id) ?? [])
    const usable = all.filter((it) => stateOf(it, name) !== 'doubtful')
    const allGo = (some: readonly StoredBackup[]): boolean => some.every((it) => removed.has(it.id))
    // A doubtful copy may restore in part, so its removal is a loss too if nothing else is left.
    const last = [all, usable].find(allGo)?.at(-1)
    return last === undefined ? [] : [{ name, topicId, clusterId, backupId: last.id }]
  })
}

// Decides which backups the `--keep` options of `prune` keep. A backup stays if it has at least one `KeepReason`.
//
// The promise, for each series (one cluster id and one selection of topics): its newest backup stays, and so does the newest good one
// that can be restored. The best copy of each topic stays for as long as any option reaches back, even if the topic was deleted. So does
// that of dropped records (drops.ts). A backup that is damaged, unfinished, dated in the future or worse than an earlier one (series.ts)
// never uses up the count of good backups.
//
// Beyond that: corruption that `verify` has not found is invisible. Periods count back from the newest counted backup, so a pause removes
// nothing until the next backup. That backup, or a jump of both the timer's and this command's clock, can end `--keep-within` at once.
import { assert } from '../../base/assert.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import type { BackupSummary, Loss } from './manifest.ts'
import { clockSkewMaxMs, isWorse, seriesOf } from './series.ts'
import type { UnreadableBackup } from './summaries.ts'

const dayMs: Millis = 24 * 3_600_000
const monthDaysMax = 31
/** No timer pauses for longer: it exceeds the interval of a monthly one. */
export const timerIntervalMsMax: Millis = 32 * dayMs

/** Each applies to each series. A backup stays if any of them keeps it. Counts are at least 1. */
export interface Retention {
  /** Default: 1. */
  readonly keepLast?: number | undefined
  /** Counts back from the newest counted backup, or from now if that is earlier. */
  readonly keepWithinMs?: Millis | undefined
  /** The last backup of each of this many days in UTC. Days without a backup do not count. */
  readonly keepDaily?: number | undefined
  readonly keepMonthly?: number | undefined
}

export function hasRetention({ keepLast, keepWithinMs, keepDaily, keepMonthly }: Retention): boolean {
  return (keepLast ?? keepWithinMs ?? keepDaily ?? keepMonthly) !== undefined
}

/** The state of one topic in one backup. A partial copy has an unreadable partition. A doubtful one may not restore at all. */
export type CopyState = 'complete' | 'partial' | 'doubtful'

/** Makes all copies in a backup doubtful: its run may still withdraw it, or its manifest is damaged, or another command has removed it. */
export type Defect = 'unfinished' | 'damaged' | 'removed'

export interface StoredBackup extends Pick<
  BackupSummary,
  'id' | 'clusterId' | 'selection' | 'cutAt' | 'sizeBytes' | 'worseThan' | 'keyId'
> {
  readonly defect: Defect | null
  /** The copies that are not complete, by topic name. */
  readonly flaws: ReadonlyMap<string, CopyState>
}

/** Lists backup ids, oldest first. The lists of all topics would not fit into memory at once. */
interface BackupIds {
  ids(): string[]
}

export interface RetentionFacts {
  readonly retention: Retention
  readonly now: Timestamp
  /** Oldest first, in the order of series.ts, which does not depend on clocks. So `cutAt` can go backwards. */
  readonly backups: readonly StoredBackup[]
  /** One entry for each topic id, with the backups that have records of it. */
  readonly topics: readonly { readonly name: string; readonly copies: BackupIds }[]
  /** One entry for each drop of records, with the topic's copies up to the one that the drop names. */
  readonly droppedRecords: RetentionFacts['topics']
  /** The backups whose runs left a topic out on purpose, by its name. */
  readonly excluded: ReadonlyMap<string, BackupIds>
  /** The backups whose manifests could not be read beyond the header. */
  readonly unreadable: readonly UnreadableBackup[]
  /** The backups with a part that later good ones lack, although no header says so. */
  readonly overlookedLosses: readonly Loss[]
}

export type KeepReason =
  /** An option selects it. */
  | { readonly kind: 'selected' }
  /** It cannot stand in for older backups, so the options pass over it. It may still have the only copy of some records. */
  | { readonly kind: 'not-counted'; readonly doubt: Defect | 'future' }
  /** The last good backup without unreadable partitions. Later ones may have incomplete transactions. */
  | { readonly kind: 'last-whole' }
  /** The series' newest backup has lost something that this one has. */
  | { readonly kind: 'better-than-newest' }
  /** An option selects it among the copies of a topic that other runs exclude. */
  | { readonly kind: 'rare-timer' }
  /** No later backup has an equally good copy of the topic, or of its dropped records. */
  | { readonly kind: 'last-copy'; readonly topic: string }
  /** It follows a last copy, and so dates the topic's deletion. If a newer backup took its place each time, the copy would never expire. */
  | { readonly kind: 'dates-last-copy' }
  /** The next backup has another key or none, so its run could not look for dropped records. */
  | { readonly kind: 'last-of-key' }
  /** Its manifest may become readable again, and may hold a last copy. */
  | { readonly kind: 'topics-unknown'; readonly message: string }
  /** See `overlookedLosses`. */
  | { readonly kind: 'overlooked-loss'; readonly loss: string }

export type Keep = KeepReason & { readonly id: string }

/** A backup can have several reasons. Those of the options come first. The result can name backups that no longer exist. */
export function reasonsToKeep(facts: RetentionFacts): Keep[] {
  const allSeries = [...Map.groupBy(facts.backups, seriesOf).values()]
  const keeps = [...allSeries.flatMap((series) => keepInSeries(series, facts)), ...keepUnknown(facts)]
  const kept = idsOf(keeps)
  for (const series of allSeries) assertRestorable(series, kept)
  return keeps
}

export function stateOf({ defect, flaws }: StoredBackup, topic: string): CopyState {
  if (defect !== null) return 'doubtful'
  return flaws.get(topic) ?? 'complete'
}

export function isFuture({ cutAt }: StoredBackup, now: Timestamp): boolean {
  return cutAt > now + clockSkewMaxMs
}

function assertRestorable(series: readonly StoredBackup[], kept: ReadonlySet<string>): void {
  const lastRestorable = series.findLast((it) => isGood(it) && damageOf(it) === null)
  for (const backup of [series.at(-1), lastRestorable])
    assert(backup === undefined || kept.has(backup.id), `retention drops backup ${backup?.id}, which its series needs`)
}

function keepInSeries(series: readonly StoredBackup[], facts: RetentionFacts): Keep[] {
  // Worse backups after the last good one hold the only copy of the newest records, so the options apply to them separately.
  const headLength = series.findLastIndex(isGood) + 1
  const head = applyOptions(series.slice(0, headLength), facts, isGood)
  const tail = applyOptions(series.slice(headLength), facts)
  // The same was true of earlier worse backups in their time, so they stay while the good ones around them do.
  const worseWithRecords = head.reach.filter((it) => isWorse(it) && it.sizeBytes > 0)
  const ofOptions = [...head.keeps, ...applyOptions(worseWithRecords, facts).keeps, ...tail.keeps, ...keepLastWhole(series)]
  const ofTopics = keepTopics(series, [head, tail], idsOf(ofOptions), facts)
  return [...ofOptions, ...ofTopics, ...keepBetterThanNewest(series), ...keepLastOfKey([...head.reach, ...tail.reach])]
}

function keepLastOfKey(reach: readonly StoredBackup[]): Keep[] {
  const last = reach.filter(({ keyId }, index) => keyId !== undefined && keyId !== (reach[index + 1] ?? { keyId }).keyId)
  return last.map(({ id }) => ({ id, kind: 'last-of-key' }))
}

function keepLastWhole(series: readonly StoredBackup[]): Keep[] {
  const whole = series.filter(isGood).findLast((it) => it.defect === null && it.flaws.size === 0)
  return whole === undefined ? [] : [{ id: whole.id, kind: 'last-whole' }]
}

/** These can belong to another series, such as that of a lost cluster. */
function keepBetterThanNewest(series: readonly StoredBackup[]): Keep[] {
  const losses = series.slice(-1).flatMap((it) => it.worseThan ?? [])
  return losses.map(({ id }) => ({ id, kind: 'better-than-newest' }))
}

/** Corrupt content never becomes readable again, so such a backup expires as usual. */
function keepUnknown({ unreadable, overlookedLosses }: RetentionFacts): Keep[] {
  const mayReturn = unreadable.filter((it) => it.code !== 'CORRUPT_MESSAGE')
  return [
    ...mayReturn.map(({ id, message }): Keep => ({ id, kind: 'topics-unknown', message })),
    ...overlookedLosses.map(({ id, reason }): Keep => ({ id, kind: 'overlooked-loss', loss: reason })),
  ]
}

// The options, applied to one list of backups

interface Selection {
  readonly keeps: readonly Keep[]
  /** All backups from the oldest one that an option reaches. Only some are selected, but any of them stays if it has a last copy. */
  readonly reach: readonly StoredBackup[]
  /**
   * The newest day or month may just have begun, so N of them can reach back less than N whole ones. These are the backups of the N whole
   * ones, and the backup before them. Their last copies stay too.
   */
  readonly recent: readonly StoredBackup[]
}

/** An option that keeps the last backup of each of `count` periods. */
interface CountRule {
  readonly count: number
  readonly periodOf: (backup: StoredBackup) => string | number
  /** A rule of time also reaches the backup just before its periods, because a topic of that backup may have been deleted within them. */
  readonly reachesPredecessor: boolean
}

function countRulesOf({ keepLast = 1, keepDaily = 0, keepMonthly = 0 }: Retention): CountRule[] {
  return [
    { count: keepLast, periodOf: (it) => it.id, reachesPredecessor: false },
    { count: keepDaily, periodOf: (it) => Math.floor(it.cutAt / dayMs), reachesPredecessor: true },
    { count: keepMonthly, periodOf: monthOf, reachesPredecessor: true },
  ]
}

/** Only the backups that `counts` accepts fill a count. The others lie between them, and can be within a duration or the reach. */
function applyOptions(
  backups: readonly StoredBackup[],
  { retention, now }: RetentionFacts,
  counts: (backup: StoredBackup) => boolean = () => true,
): Selection {
  const counting = backups.filter(counts)
  const counted = countRulesOf(retention).map((rule) => applyCountRule(rule, counting, backups, now))
  // Neither a clock that is ahead nor a timer that has stopped may move a duration past the backups.
  const newestAt = counting.findLast((it) => doubtAbout(it, now) === null)?.cutAt ?? now
  const within = (durationMs: Millis) => backupsAfter(backups, Math.min(now, newestAt) - durationMs, now)

  const { keepWithinMs, keepDaily = 0, keepMonthly = 0 } = retention
  // Stryker disable next-line ConditionalExpression: no backup is after a time that is not a number
  const kept = keepWithinMs === undefined ? [] : within(keepWithinMs)
  const reaches = [...counted.map((it) => it.reach), withPredecessor(kept, backups)]
  const wholeDays = Math.max(keepDaily, monthDaysMax * keepMonthly)
  return {
    keeps: [...counted.flatMap((it) => it.keeps), ...kept.map(({ id }): Keep => ({ id, kind: 'selected' }))],
    reach: backups.slice(backups.length - Math.max(...reaches.map((it) => it.length))),
    // Stryker disable next-line ArrayDeclaration: an entry that is no backup matches no copy
    recent: wholeDays === 0 ? [] : withPredecessor(within(wholeDays * dayMs), backups),
  }
}

/** Walks back from the newest backup, until the rule has a trustworthy one for each of its periods. */
function applyCountRule(rule: CountRule, counting: readonly StoredBackup[], backups: readonly StoredBackup[], now: Timestamp) {
  const keeps: Keep[] = []
  const filled = new Set<string | number>()
  for (const backup of counting.toReversed()) {
    const doubt = doubtAbout(backup, now)
    const isWanted = filled.size < rule.count && !filled.has(rule.periodOf(backup))
    // Either the backup's clock or this one is wrong, so its age is unknown, and it stays wherever it stands.
    if (!isWanted && doubt !== 'future') continue
    if (doubt === null) filled.add(rule.periodOf(backup))
    keeps.push(doubt === null ? { id: backup.id, kind: 'selected' } : { id: backup.id, kind: 'not-counted', doubt })
  }
  if (filled.size < rule.count) return { keeps, reach: backups }
  const inPeriods = fromFirst(backups, (it) => filled.has(rule.periodOf(it)))
  return { keeps, reach: rule.reachesPredecessor ? withPredecessor(inPeriods, backups) : inPeriods }
}

/** The backups that follow the first one after `time` are later too, even if their clock was behind. */
function backupsAfter(backups: readonly StoredBackup[], time: Timestamp, now: Timestamp): readonly StoredBackup[] {
  return fromFirst(backups, (it) => it.cutAt > time && !isFuture(it, now))
}

function fromFirst(backups: readonly StoredBackup[], matches: (backup: StoredBackup) => boolean): readonly StoredBackup[] {
  const first = backups.findIndex(matches)
  return first < 0 ? [] : backups.slice(first)
}

/** `newest` is an end of `backups`. */
function withPredecessor(newest: readonly StoredBackup[], backups: readonly StoredBackup[]): readonly StoredBackup[] {
  return newest.length === 0 ? [] : backups.slice(-newest.length - 1)
}

// The copies of each topic

/** Keeps a topic that is deleted, emptied or excluded from disappearing before the others. `selected` stay in any case. */
function keepTopics(
  series: readonly StoredBackup[],
  selections: readonly Selection[],
  selected: ReadonlySet<string>,
  facts: RetentionFacts,
): Keep[] {
  const byId = new Map(series.map((it) => [it.id, it]))
  const inSeries = (ids: BackupIds | undefined) => ids?.ids().flatMap((id) => byId.get(id) ?? []) ?? []
  const reach = new Set(selections.flatMap((it) => it.reach))
  const recentToNext = new Map(selections.flatMap(({ recent }) => recent.map((it, index) => [it, recent[index + 1]] as const)))

  const keepCopies = (name: string, copies: readonly StoredBackup[], excluding: readonly StoredBackup[]): Keep[] => {
    const reached = copies.filter((it) => reach.has(it))
    const keeps = excluding.length > 0 ? keepRareTimer(reached, facts) : []

    const awaitedSince = awaitsRareTimerSince(series, excluding, facts.retention)
    const isYoung = (copy: StoredBackup): boolean => recentToNext.has(copy) || copy.cutAt >= awaitedSince
    const unexpired = copies.filter((it) => reach.has(it) || isYoung(it))
    for (const copy of bestCopies(unexpired, name)) {
      if (selected.has(copy.id)) continue
      keeps.push({ id: copy.id, kind: 'last-copy', topic: name })
      const next = reach.has(copy) ? undefined : recentToNext.get(copy)
      if (next !== undefined) keeps.push({ id: next.id, kind: 'dates-last-copy' })
    }
    return keeps
  }
  return [
    ...facts.topics.flatMap(({ name, copies }) => keepCopies(name, inSeries(copies), inSeries(facts.excluded.get(name)))),
    ...facts.droppedRecords.flatMap(({ name, copies }) => keepCopies(name, inSeries(copies), [])),
  ]
}

/** An hourly timer that excludes a topic must not displace the nightly one that has it, so the options count its copies separately. */
function keepRareTimer(copies: readonly StoredBackup[], facts: RetentionFacts): Keep[] {
  return applyOptions(copies, facts).keeps.map((it) => (it.kind === 'selected' ? { id: it.id, kind: 'rare-timer' } : it))
}

/**
 * The last N backups of a frequent timer may span less than the interval of a rare one. So while the newest backup excludes a topic, its
 * copies since the returned time have not expired. `--keep-within` is a promise of erasure, which this must not extend.
 */
function awaitsRareTimerSince(series: readonly StoredBackup[], excluding: readonly StoredBackup[], retention: Retention): Timestamp {
  if (retention.keepLast === undefined || retention.keepWithinMs !== undefined) return Infinity
  const newest = excluding.find((it) => it === series.at(-1))
  return newest === undefined ? Infinity : newest.cutAt - timerIntervalMsMax
}

const qualityOf: Readonly<Record<CopyState, number>> = { doubtful: 1, partial: 2, complete: 3 }

/** The newest copy, and each older one that is in a better state than all after it. */
function bestCopies(copies: readonly StoredBackup[], topic: string): StoredBackup[] {
  const best: StoredBackup[] = []
  let bestQuality = 0
  for (const copy of copies.toReversed()) {
    const quality = qualityOf[stateOf(copy, topic)]
    if (quality <= bestQuality) continue
    best.push(copy)
    bestQuality = quality
  }
  return best
}

// Single backups

function isGood(backup: StoredBackup): boolean {
  return !isWorse(backup)
}

/** The reason why a backup cannot stand in for older ones, or null. */
function doubtAbout(backup: StoredBackup, now: Timestamp): Defect | 'future' | null {
  return isFuture(backup, now) ? 'future' : damageOf(backup)
}

function damageOf({ defect, flaws }: StoredBackup): Defect | null {
  if (defect !== null) return defect
  return [...flaws.values()].includes('doubtful') ? 'damaged' : null
}

function monthOf({ cutAt }: StoredBackup): string {
  const date = new Date(cutAt)
  return `${date.getUTCFullYear()}-${date.getUTCMonth()}`
}

function idsOf(keeps: readonly Keep[]): ReadonlySet<string> {
  return new Set(keeps.map((it) => it.id))
}

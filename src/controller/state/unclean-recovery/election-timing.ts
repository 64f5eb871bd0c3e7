// Decides whether a partition without an eligible leader holds its election now, or waits for more logs (decision 0013).
//
// Promise: an election has the log of every replica, and the directory of one that was last in sync. If it may lose records, it has the
// directory of every replica. There are three exceptions:
//
//  - The logs show that nothing is lost, half of the replicas are back, and the others have had `odradek.unclean.recovery.wait.ms`. Only
//    the logs of a durable topic can show that.
//  - The topic allows unclean elections, and the replicas have had `reportWaitMs`.
//  - A running broker cannot report, and has had `reportWaitMs`. Only a sole replica may then lead.
//
// Otherwise the partition waits without limit, for its replicas or for an operator. With `odradek.unclean.recovery.enable=false`, so does
// every election that may lose records. A winner first gets `reportWaitMs` to delete the records that other replicas have deleted.
import { assert } from '../../../base/assert.ts'
import { type Millis, NEVER, NO_NODE, type NodeId } from '../../../base/units.ts'
import type { Comparison } from './compare-logs.ts'

/** The time that a running broker needs at most to act on a request and report its log. */
export const reportWaitMs: Millis = 5_000
/** Lengthens the wait if further logs are likely to come, or would be worth much. */
const longWaitFactor = 10

export interface Replica {
  readonly broker: NodeId
  /** A `starting` broker has registered and is still fenced. */
  readonly status: 'active' | 'starting' | 'down'
  /**
   * The broker's reports, of any partition. `none`: it is not active, or runs Kafka. `finished`: it still ran
   * `reportWaitMs` after it had begun and this log could be asked for, so a log that it has not reported is corrupt or offline.
   */
  readonly reporting: 'none' | 'begun' | 'finished'
  /** It has not reported this log, and can be expected to. */
  readonly isAwaited: boolean
}

export interface TimingFacts {
  readonly now: Millis
  readonly replicas: readonly Replica[]
  /** Of the logs that are reported so far; null if there is none. */
  readonly comparison: Comparison | null
  /** A replica that was last in sync still has its directory. Otherwise the records may be on disks that are not mounted. */
  readonly hasInSyncDirectory: boolean
  /** No replica has reported from another directory than its original one, which may hold further records. */
  readonly hasAllDirectories: boolean
  /** `odradek.unclean.recovery.enable` */
  readonly isEnabled: boolean
  /** `odradek.unclean.recovery.wait.ms`; -1 for no limit. */
  readonly waitMs: Millis
  /** The topic's `unclean.leader.election.enable` */
  readonly allowsUnclean: boolean
}

/** When the condition of each timeout began to hold; NEVER while it does not. */
export interface Timers {
  /** A replica can be asked for its log. */
  readonly askedAt: Millis
  /** The reports suffice for an election without the other replicas. */
  readonly sufficientAt: Millis
  /** The election of `winner` is due. */
  readonly decidedAt: Millis
  readonly winner: NodeId
}

/** For a new state of the partition, and under a new active controller. */
export const noTimers: Timers = { askedAt: NEVER, sufficientAt: NEVER, decidedAt: NEVER, winner: NO_NODE }

/** The situations in which the winner of the comparison leads now. */
export type ReasonToElect =
  /** Waiting would bring no further log. */
  | 'all-reported'
  /** The missing replicas have had their time. Nothing is lost, unless the topic allows unclean elections. */
  | 'wait-expired'
  /** The topic allows unclean elections, and every running replica has reported. */
  | 'unclean-allowed'

export type Timing =
  | { readonly situation: ReasonToElect; readonly comparison: Comparison }
  /** The election is due, but the winner still has records that another replica has deleted. */
  | { readonly situation: 'winner-deletes' }
  /** The topic allows unclean elections, and the logs do not decide. Any running replica may lead. */
  | { readonly situation: 'unclean-without-logs' }
  /** A running broker cannot report. It may lead if it has the sole replica. */
  | { readonly situation: 'cannot-report' }
  /** The election is held at `until` at the latest, which may be NEVER. */
  | { readonly situation: 'waiting'; readonly until: Millis }

/** Call it in every round, with the timers that the previous round returned. */
export function timeElection(facts: TimingFacts, previous: Timers): { readonly timing: Timing; readonly timers: Timers } {
  const { now, replicas } = facts
  const since = (holds: boolean, start: Millis): Millis => (holds ? Math.min(start, now) : NEVER)
  const askedAt = since(replicas.some(isActive), previous.askedAt)
  const sufficientAt = since(areReportsSufficient(facts), previous.sufficientAt)
  const due = classify(facts, askedAt, sufficientAt)
  const winner = facts.comparison?.best.broker ?? NO_NODE
  const decidedAt = since('comparison' in due, winner === previous.winner ? previous.decidedAt : NEVER)
  // The wait is limited, because a full disk cannot store the new log start offset.
  const isDeleting = 'comparison' in due && mustDelete(due.comparison) && now < decidedAt + reportWaitMs
  const timing: Timing = isDeleting ? { situation: 'winner-deletes' } : due
  const timers = { askedAt, sufficientAt, decidedAt, winner }
  assertPromise(timing, timers, facts)
  return { timing, timers }
}

export function mustDelete({ best, startOffset }: Comparison): boolean {
  return best.startOffset < startOffset
}

function isActive({ status }: Replica): boolean {
  return status === 'active'
}

/** Hosts take minutes longer to boot than others, so a minority starts no timeout. A broker with an unusable log counts as back. */
function areReportsSufficient({ comparison, replicas }: TimingFacts): boolean {
  if (comparison === null || comparison.intact.length === 0) return false
  const away = missingReplicas(comparison, replicas).filter((it) => it.reporting === 'none')
  return 2 * away.length <= replicas.length
}

function missingReplicas({ missing }: Comparison, replicas: readonly Replica[]): readonly Replica[] {
  return replicas.filter((it) => missing.includes(it.broker))
}

function classify(facts: TimingFacts, askedAt: Millis, sufficientAt: Millis): Timing {
  const { now, comparison } = facts
  const isOverdue = facts.isEnabled && now >= askedAt + reportWaitMs
  if (comparison === null || needsOperator(comparison, facts)) return classifyWithoutLogs(facts, isOverdue)
  const awaited = facts.replicas.filter((it) => it.isAwaited)
  if (awaited.length === 0 && hasDirectoriesFor(comparison, facts)) return { situation: 'all-reported', comparison }
  const until = sufficientAt + waitFor(comparison, facts)
  if (now >= until) return { situation: 'wait-expired', comparison }
  const mayBeUnclean = isOverdue && facts.allowsUnclean
  if (mayBeUnclean && !awaited.some(isActive)) return { situation: 'unclean-allowed', comparison }
  // An election by the logs is certain to come, and is better than one without them.
  if (until !== NEVER) return { situation: 'waiting', until }
  return classifyWithoutLogs(facts, isOverdue)
}

function hasDirectoriesFor({ verdict }: Comparison, facts: TimingFacts): boolean {
  return facts.hasInSyncDirectory && (verdict !== 'lossy' || facts.hasAllDirectories)
}

function needsOperator({ verdict }: Comparison, { isEnabled }: TimingFacts): boolean {
  return verdict === 'lossy' && !isEnabled
}

/** How long the missing replicas are awaited, once the reports suffice. */
function waitFor(comparison: Comparison, { replicas, waitMs, allowsUnclean }: TimingFacts): Millis {
  if (waitMs < 0) return NEVER
  const missing = missingReplicas(comparison, replicas)
  const longWaitMs = longWaitFactor * waitMs
  // A missing replica may have the records that this election would lose.
  if (comparison.verdict === 'lossy') return allowsUnclean ? longWaitMs : NEVER
  // With most logs missing, the fault is beyond one bad disk.
  if (2 * missing.length > replicas.length) return longWaitMs
  // The broker will report when it has recovered its logs.
  if (missing.some((it) => it.status === 'starting')) return longWaitMs
  // Every broker is back, and the missing logs are unusable.
  if (missing.every((it) => it.reporting === 'finished')) return Math.min(waitMs, reportWaitMs)
  return waitMs
}

/** No election by the logs is in sight. `isOverdue`: the replicas have had the time to report, and an election may lose records. */
function classifyWithoutLogs({ replicas, allowsUnclean, hasInSyncDirectory }: TimingFacts, isOverdue: boolean): Timing {
  if (!isOverdue) return { situation: 'waiting', until: NEVER }
  if (allowsUnclean) return { situation: 'unclean-without-logs' }
  const silent = replicas.filter((it) => isActive(it) && it.reporting === 'none')
  if (hasInSyncDirectory && silent.some((it) => it.isAwaited)) return { situation: 'cannot-report' }
  return { situation: 'waiting', until: NEVER }
}

/** Checks the result against the facts and timers alone. No reports or settings can break it. */
export function assertPromise(timing: Timing, { askedAt, sufficientAt }: Timers, facts: TimingFacts): void {
  if (timing.situation === 'waiting' || timing.situation === 'winner-deletes') return
  const { now, waitMs } = facts
  const mayLose = !('comparison' in timing) || timing.comparison.verdict === 'lossy'
  assert(facts.isEnabled || !mayLose, 'an election that may lose records needs unclean recovery')
  const hasAllLogs = facts.hasInSyncDirectory && !facts.replicas.some((it) => it.isAwaited)
  const needsConsent = mayLose && timing.situation !== 'cannot-report' && !(hasAllLogs && facts.hasAllDirectories)
  assert(facts.allowsUnclean || !needsConsent, 'only an unclean election gives up records that an absent replica may hold')
  const shortestWaitMs = mayLose ? longWaitFactor * waitMs : Math.min(waitMs, reportWaitMs)
  const hasWaited = waitMs >= 0 && now >= sufficientAt + shortestWaitMs
  const isExempt = facts.allowsUnclean || timing.situation === 'cannot-report'
  const hasAsked = isExempt && now >= askedAt + reportWaitMs
  assert(hasAllLogs || hasWaited || hasAsked, 'an election without a log needs a timeout')
}

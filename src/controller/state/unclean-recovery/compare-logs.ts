import type { NodeId, Offset } from '../../../base/units.ts'
import { membersOf } from '../../../metadata/last-isr.ts'
import { type PartitionImage, RECOVERING } from '../../../metadata/partition-image.ts'
import type { ChangeContext } from '../partitions/partition-change.ts'
import type { ReportedLog } from './reported-logs.ts'

/**
 * - `complete`: an intact replica had every committed record, and no log is ahead of the leader's. The election is clean.
 * - `partial`: the same, but a replica's log was not considered. That replica sets aside any records that the leader lacks.
 * - `lossy`: committed records may be lost. The election is unclean.
 */
export type Verdict = 'complete' | 'partial' | 'lossy'

export interface Comparison {
  readonly best: ReportedLog
  readonly logs: readonly ReportedLog[]
  /** The undamaged logs of the replicas in `lastIsr`. */
  readonly intact: readonly ReportedLog[]
  /** The replicas without a report, or without their directory. */
  readonly missing: readonly NodeId[]
  readonly verdict: Verdict
  /** The records below this offset were deleted on a replica, so `best` must not serve them. */
  readonly startOffset: Offset
}

/**
 * Finds the most complete log: the one with the latest epoch, and then the highest end offset (KIP-966). Null if there is no report.
 * The `finished` brokers have reported every log that they can read.
 */
export function compareLogs(
  partition: PartitionImage,
  reports: readonly ReportedLog[],
  context: ChangeContext,
  finished: readonly NodeId[],
): Comparison | null {
  const isIntact = (log: ReportedLog): boolean =>
    wasInSync(partition, log, context) && !log.isDamaged && log.highestEpoch <= partition.leaderEpoch
  // A log start offset was once committed, so a log that ends below one is behind, even if the other log is empty and has no epoch.
  // That does not hold for a log from before an unclean election, whose offsets may have been used again.
  const committed = Math.max(...reports.map((it) => (it.lastEpoch >= 0 && it.lastEpoch < partition.lossyEpoch ? 0 : it.startOffset)))
  const preferred = context.chooseLeader(reports.map((it) => it.broker))
  const logs = reports.toSorted(
    (a, b) =>
      Number(b.endOffset >= committed) - Number(a.endOffset >= committed) ||
      b.lastEpoch - a.lastEpoch ||
      b.endOffset - a.endOffset ||
      Number(a.isDamaged) - Number(b.isDamaged) ||
      Number(isIntact(b)) - Number(isIntact(a)) ||
      Number(context.hasReplica(b.broker)) - Number(context.hasReplica(a.broker)) ||
      b.startOffset - a.startOffset ||
      Number(b.broker === preferred) - Number(a.broker === preferred),
  )
  const intact = logs.filter(isIntact)
  const isComplete = (log: ReportedLog): boolean => partition.lastIsr.complete.includes(log.broker)
  const rivals = rivalsOfFirst(intact, logs)
  const isOutvoted = rivals.length > 1 && rivals.some(isComplete)
  const reference = intact.some(isComplete) ? (isOutvoted ? rivals : intact)[0] : undefined
  // An epoch that the controller never issued comes from older metadata, or from a flipped bit.
  const isFirstRefuted = (logs[0]?.lastEpoch ?? 0) > partition.leaderEpoch && rivalsOfFirst(logs, logs).length > 1
  const candidates = isFirstRefuted ? logs.slice(1) : logs
  // Only a longer, undamaged log beats one with every committed record. No CRC covers an epoch, and followers cannot fetch past corruption.
  const best = candidates.find((it) => reference === undefined || it === reference || (it.endOffset > reference.endOffset && !it.isDamaged))
  if (best === undefined) return null
  const missing = partition.replicas.filter((id) => !context.hasReplica(id) || !logs.some((it) => it.broker === id))
  // One disk cannot show that it has kept what it fsynced.
  const isUnconfirmed =
    (intact.length < 2 || (rivals.length > 0 && !isOutvoted)) &&
    missing.some((id) => context.hasReplica(id) && !finished.includes(id) && membersOf(partition.lastIsr).includes(id))
  const mayLose =
    reference === undefined || isUnconfirmed || best.highestEpoch > partition.leaderEpoch || partition.leaderRecoveryState === RECOVERING
  const lossless = missing.length + rivals.length === 0 && best === logs[0] ? 'complete' : 'partial'
  // The offsets of another log may belong to records that an unclean election has replaced.
  const related = logs.filter((it) => it === best || isIntact(it) || (context.tracksLastIsr && it.lastEpoch === best.lastEpoch))
  const startOffset = Math.min(best.endOffset, Math.max(...related.map((it) => it.startOffset)))
  return { best, logs, intact, missing, verdict: mayLose ? 'lossy' : lossless, startOffset }
}

/** The logs that are longer than the first one, if no other log confirms that one's later epoch. A flipped bit may have raised it. */
function rivalsOfFirst(logs: readonly ReportedLog[], all: readonly ReportedLog[]): readonly ReportedLog[] {
  const [first] = logs
  if (first === undefined || all.some((it) => it !== first && it.lastEpoch === first.lastEpoch)) return []
  return logs.filter((it) => it.endOffset > first.endOffset)
}

/** Without ELR, brokers can have a lower `min.insync.replicas` than the controller, and then commit with an ISR that it considers too small. */
function wasInSync({ lastIsr, replicas }: PartitionImage, { broker, minIsr }: ReportedLog, context: ChangeContext): boolean {
  const agrees = minIsr < 0 || minIsr >= Math.min(context.minIsr, replicas.length)
  return agrees && membersOf(lastIsr).includes(broker) && context.hasReplica(broker)
}

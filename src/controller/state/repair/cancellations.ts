import { unreachable } from '../../../base/assert.ts'
import type { Millis, NodeId } from '../../../base/units.ts'
import { isInMaintenance } from '../../../metadata/maintenance.ts'
import type { PartitionImage } from '../../../metadata/partition-image.ts'
import type { MoveKind } from '../../../metadata/repair-state.ts'
import { hasSpaceFor } from '../balancer/placement-rules.ts'
import type { PartitionKey } from '../partitions/partition-index.ts'
import { hasOnlineDirectory } from '../state.ts'
import { incompleteCopies, keyOf } from './moves.ts'
import type { RoundInput } from './round.ts'

/** A target that restarts within this time, and within the repair delay, keeps what it has copied. */
const targetMissingMsMax: Millis = 60_000
const withoutProgressMsMax: Millis = 300_000
/** A partition is not copied to the same broker again for this long after a copy has stalled. */
const retryDelayMs: Millis = 900_000

interface Copy {
  readonly kind: MoveKind
  readonly partition: PartitionImage
  readonly target: NodeId
}

/** Cancels the automatic moves that are useless or cannot finish, and keeps cancelled moves from starting again at once. */
export class Cancellations {
  /** By target. Its copies share one quota, so a single copy may rightly wait for a long time. */
  private progress = new Map<NodeId, { readonly sizes: string; readonly since: Millis }>()
  private readonly failedUntil = new Map<string, Millis>()
  private readonly postponedUntil = new Map<string, Millis>()

  hasFailed(partition: PartitionKey, target: NodeId): boolean {
    return this.failedUntil.size > 0 && this.failedUntil.has(`${keyOf(partition)}:${target}`)
  }

  isPostponed(partition: PartitionKey): boolean {
    return this.postponedUntil.size > 0 && this.postponedUntil.has(keyOf(partition))
  }

  postpone(partition: PartitionKey, until: Millis): void {
    this.postponedUntil.set(keyOf(partition), until)
  }

  /** Returns the reason for each cancelled move. A partition without a leader keeps its partial copy, which may be all that is left. */
  review(now: Millis, input: RoundInput): readonly string[] {
    for (const deadlines of [this.failedUntil, this.postponedUntil]) for (const [key, at] of deadlines) if (at <= now) deadlines.delete(key)
    const { moves } = input
    const copies = [...moves.ongoing]
      .filter(([partition]) => partition.leader >= 0)
      .flatMap(([partition, { kind }]) => incompleteCopies(partition).map((target) => ({ kind, partition, target })))
    this.trackProgress(now, input, copies)
    const reasons: string[] = []
    for (const copy of copies) {
      const { partition, kind, target } = copy
      const isStalled = now - (this.progress.get(target)?.since ?? now) >= withoutProgressMsMax
      const reason =
        whyUnwanted(input, copy) ??
        whyTargetUnfit(input, copy) ??
        (isStalled ? `broker ${target} has copied nothing for ${withoutProgressMsMax / 1000} s` : null)
      if (reason === null || moves.isChanged(partition) || !moves.cancel(partition, kind, target)) continue
      if (isStalled) this.failedUntil.set(`${keyOf(partition)}:${target}`, now + retryDelayMs)
      reasons.push(reason)
    }
    return reasons
  }

  private trackProgress(now: Millis, { state, reports }: RoundInput, copies: readonly Copy[]): void {
    const before = this.progress
    this.progress = new Map()
    for (const [target, own] of Map.groupBy(copies, (it) => it.target)) {
      if (!state.image.brokers.isActive(target)) continue
      const sizes = own.map(({ partition }) => `${keyOf(partition)}:${reports.replicaOn(target, partition)?.bytes}`).join()
      const known = before.get(target)
      this.progress.set(target, known?.sizes === sizes ? known : { sizes, since: now })
    }
  }
}

function whyUnwanted({ settings, missing }: RoundInput, { kind, partition }: Copy): string | null {
  switch (kind) {
    case 'repair':
      if (settings.repairDelayMs === Infinity) return 'repair is disabled'
      return partition.removingReplicas.some((id) => partition.isr.includes(id)) ? 'the lost replica is in sync again' : null
    case 'grow':
      return settings.isGrowthEnabled ? null : 'growth is disabled'
    case 'fill':
    case 'relieve':
      if (settings.balanceDelayMs === Infinity) return 'balancing is disabled'
      return missing.lost.size > 0 ? 'a repair takes precedence' : null
    default:
      return unreachable(kind)
  }
}

function whyTargetUnfit({ state, missing, reports }: RoundInput, { partition, target }: Copy): string | null {
  if (missing.lost.has(target) || missing.forMs(target) >= targetMissingMsMax) return `broker ${target} is missing`
  if (isInMaintenance(state.image, target)) return `broker ${target} is in maintenance`
  if (!hasOnlineDirectory(state, partition, target)) return `the log directory on broker ${target} is offline`
  const directories = reports.directoriesOf(target)
  // Half of the reserve may be used, so that a copy that barely fits is not cancelled just before its end.
  const hasSpace = directories.some((it) => it.takesReplicas && hasSpaceFor({ ...it, freeBytes: 2 * it.freeBytes }, 0))
  return hasSpace || directories.length === 0 ? null : `broker ${target} is cordoned or short of disk space`
}

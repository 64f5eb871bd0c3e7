import type { Millis, NodeId } from '../../../base/units.ts'
import { bytesAbove, planFills, planRelief } from './plan-balance.ts'
import { Round, type RoundInput } from './round.ts'

/** The files of a moved replica may take a minute to be deleted, and the freed space must then be reported. */
const reliefIntervalMs: Millis = 90_000
/** The time between attempts that start nothing. */
const retryMs: Millis = 10_000

/** Decides when balancing runs, and which brokers are new. */
export class Balancing {
  /** A broker stays here until it is lost or unregistered, so balancing does not undo a drain or an operator's placement. */
  readonly filled: Set<NodeId>
  private stableSince: Millis
  private activeBrokers = ''
  private nextAttemptAt: Millis = -Infinity
  private nextReliefAt: Millis = -Infinity

  constructor(now: Millis, filled: Iterable<NodeId>) {
    this.stableSince = now
    this.filled = new Set(filled)
  }

  onOperatorReassignment(now: Millis, removing: readonly NodeId[]): void {
    this.stableSince = now
    for (const id of removing) this.filled.add(id)
  }

  run(now: Millis, input: RoundInput, hasReports: boolean): void {
    const { state, settings, missing, moves, reports } = input
    const { image, index } = state
    const isEnabled = settings.balanceDelayMs !== Infinity
    for (const id of this.filled) if (!isEnabled || missing.lost.has(id) || image.brokers.byId(id) === undefined) this.filled.delete(id)
    const active = [...image.brokers.all()].map((it) => it.id).filter((id) => image.brokers.isActive(id))
    const isStable = missing.all.length === 0 && index.reassigning.size === moves.ongoing.size && active.join() === this.activeBrokers
    this.activeBrokers = active.join()
    if ([...moves.ongoing.values(), ...moves.completed].some((it) => it.kind !== 'repair')) this.nextReliefAt = now + reliefIntervalMs
    if (!isEnabled || !isStable) {
      this.stableSince = now
      return
    }
    const most = Math.max(0, ...index.replicaCounts.values())
    if (moves.ongoing.size === 0) for (const id of active) if ((index.replicaCounts.get(id) ?? 0) + 1 >= most) this.filled.add(id)
    if (!hasReports || now < this.stableSince + settings.balanceDelayMs || (now < this.nextAttemptAt && moves.completed.length === 0))
      return
    const newBrokers = active.filter((id) => !this.filled.has(id))
    const isFull = (id: NodeId): boolean => reports.directoriesOf(id).some((it) => bytesAbove(it, settings.diskPercentMax) > 0)
    this.plan(now, input, newBrokers, active.some(isFull))
  }

  private plan(now: Millis, input: RoundInput, newBrokers: readonly NodeId[], hasFullDisk: boolean): void {
    if (newBrokers.length === 0 && !hasFullDisk) return
    this.nextAttemptAt = now + retryMs
    // Filling waits too, because relief needs reports that no move has outdated.
    if (hasFullDisk && now < this.nextReliefAt) return
    const round = new Round(input)
    if (hasFullDisk) planRelief(round)
    const finished = planFills(round, newBrokers)
    if (input.moves.ongoing.size === 0) for (const id of finished) this.filled.add(id)
  }
}

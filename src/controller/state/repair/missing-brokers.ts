import type { Millis, NodeId } from '../../../base/units.ts'
import { hostOf } from '../../../metadata/hosts.ts'
import { isInMaintenance } from '../../../metadata/maintenance.ts'
import type { ControllerState } from '../state.ts'
import type { RepairSettings } from './repair-settings.ts'

/** The time is stored this many times per delay, so a controller change repeats at most one such part. */
const checkpointsPerDelay = 4

/**
 * Measures how long each broker that has replicas has been fenced or unregistered.
 *
 *   up --fenced--> missing --the repair delay has passed--> lost --unfenced, or in maintenance--> up
 *
 * The time does not count during a pause or without an active controller. The last broker to return from an outage of the whole cluster
 * therefore gets the full delay.
 */
export class MissingBrokers {
  lost: ReadonlySet<NodeId> = new Set()
  /** Missing, but registered and neither lost nor in maintenance. */
  expected: readonly NodeId[] = []
  /** So many brokers are missing that a network or power failure is likelier than their loss, and copies would overload the rest. */
  isPaused = false
  /** Without the pause, a repair would be due. */
  isOverdue = false
  private missingMs: Map<NodeId, Millis>
  private pausedMs: Millis = 0

  constructor(stored: ReadonlyMap<NodeId, Millis>) {
    this.missingMs = new Map(stored)
  }

  get all(): readonly NodeId[] {
    return [...this.missingMs.keys()]
  }

  /** 0 for a broker that is up or in maintenance. */
  forMs(id: NodeId): Millis {
    return this.missingMs.get(id) ?? 0
  }

  forget(id: NodeId): void {
    this.missingMs.delete(id)
  }

  advance({ image, index }: ControllerState, { repairDelayMs, missingPercentMax }: RepairSettings, elapsedMs: Millis): void {
    const missing = [...index.replicaCounts.keys()].filter((id) => image.brokers.byId(id)?.fenced !== false).sort((a, b) => a - b)
    // Unregistering a broker confirms its loss, so it does not count towards a pause.
    const counted = [...image.brokers.all()].filter((it) => !it.fenced || missing.includes(it.id))
    const fenced = counted.filter((it) => it.fenced)
    this.isPaused = new Set(fenced.map(hostOf)).size > 1 && 100 * fenced.length > missingPercentMax * counted.length
    this.pausedMs = this.isPaused ? this.pausedMs + elapsedMs : 0
    const unplanned = missing.filter((id) => !isInMaintenance(image, id))
    const timeOf = (id: NodeId): Millis =>
      this.missingMs.has(id) && unplanned.includes(id) ? this.forMs(id) + (this.isPaused ? 0 : elapsedMs) : 0
    this.missingMs = new Map(missing.map((id) => [id, timeOf(id)]))
    this.lost = new Set(unplanned.filter((id) => this.forMs(id) >= repairDelayMs))
    this.expected = unplanned.filter((id) => !this.lost.has(id) && image.brokers.byId(id) !== undefined)
    this.isOverdue = this.isPaused && unplanned.some((id) => this.forMs(id) + this.pausedMs >= repairDelayMs)
  }

  /** Rounded down, so that an ordinary restart writes nothing. */
  toStore(delayMs: Millis): ReadonlyMap<NodeId, Millis> {
    const stepMs = Math.max(1, Math.ceil(delayMs / checkpointsPerDelay))
    const due = [...this.missingMs].filter(([, ms]) => ms >= stepMs)
    return new Map(due.map(([id, ms]) => [id, ms >= delayMs ? delayMs : Math.floor(ms / stepMs) * stepMs]))
  }
}

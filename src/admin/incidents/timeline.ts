import type { Clock } from '../../base/ports.ts'
import { TimeSlices, yieldToEventLoop } from '../../base/time-slices.ts'
import type { Timestamp } from '../../base/units.ts'
import type { RecentChanges } from '../../metadata/recent-changes.ts'
import { IncidentFold, incidentsMax } from './fold.ts'
import type { Incident } from './incident.ts'
import { SwitchFold } from './switch-fold.ts'

export interface Timeline {
  readonly now: Timestamp
  /** The list of changes is complete from this time. */
  readonly since: Timestamp | null
  /** Newest first. */
  readonly incidents: readonly Incident[]
}

export interface Viewer {
  readonly mayDescribe: (topic: string) => boolean
  /** May read why a promotion was cancelled. The reason can name any topic or group. */
  readonly isOperator: boolean
}

/** Folds a broker's recent changes in time slices. Rejects once `signal` aborts. */
export async function readTimeline(
  recentChanges: RecentChanges,
  clock: Clock,
  viewer: Viewer = { mayDescribe: () => true, isOperator: true },
  signal?: AbortSignal,
): Promise<Timeline> {
  const decisions = new Map<string, boolean>()
  const isVisible = (topic: string): boolean => {
    const decision = decisions.getOrInsertComputed(topic, () => viewer.mayDescribe(topic))
    return decision
  }
  const fold = new IncidentFold(isVisible)
  const switches = new SwitchFold(isVisible, viewer.isOperator)
  const { since } = recentChanges
  let slices = new TimeSlices(clock)
  for (const entry of recentChanges.entries()) {
    fold.apply(entry)
    switches.apply(entry)
    if (!slices.isOver) continue
    await yieldToEventLoop(clock)
    signal?.throwIfAborted()
    slices = new TimeSlices(clock)
  }
  const now = Math.round(clock.wall())
  const incidents = [...switches.incidents().slice(0, incidentsMax), ...fold.incidents(now)]
  return { now, since, incidents: incidents.sort((a, b) => b.id - a.id) }
}

import type { Clock } from '../../base/ports.ts'
import { TimeSlices, yieldToEventLoop } from '../../base/time-slices.ts'
import type { Timestamp } from '../../base/units.ts'
import type { ClusterHistory } from '../../metadata/history-entry.ts'
import { IncidentFold } from './fold.ts'
import type { Incident } from './incident.ts'

export interface Timeline {
  readonly now: Timestamp
  /** The history is complete from this time. */
  readonly since: Timestamp | null
  /** Newest first. */
  readonly incidents: readonly Incident[]
}

/** Folds a broker's history in time slices, for a user who may see the topics that `isVisible` accepts. Rejects once `signal` aborts. */
export async function readTimeline(
  history: ClusterHistory,
  clock: Clock,
  isVisible: (topic: string) => boolean = () => true,
  signal?: AbortSignal,
): Promise<Timeline> {
  const decisions = new Map<string, boolean>()
  const fold = new IncidentFold((topic) => {
    let decision = decisions.get(topic)
    if (decision === undefined) decisions.set(topic, (decision = isVisible(topic)))
    return decision
  })
  const { since } = history
  let slices = new TimeSlices(clock)
  for (const entry of history.entries()) {
    fold.apply(entry)
    if (!slices.isOver) continue
    await yieldToEventLoop(clock)
    signal?.throwIfAborted()
    slices = new TimeSlices(clock)
  }
  const now = Math.round(clock.wall())
  return { now, since, incidents: fold.incidents(now) }
}

import type { Millis, NodeId } from '../../../base/units.ts'
import type { LoopDelay } from '../../../protocol/loop-delays.ts'
import { isShortageShared } from './compare-with-peers.ts'

/** A heartbeat that is this late counts as a delay of the event loop, which the broker cannot report until it resumes. */
const overdueMsMin: Millis = 1_300
/** A broker that is silent for longer is down. */
const silenceMsMax: Millis = 30_000

/** The delays of the brokers' event loops, from their latest heartbeats. */
export class LateBrokers {
  private readonly isActive: (broker: NodeId) => boolean
  private readonly latest = new Map<NodeId, LoopDelay & { readonly dueAt: Millis }>()

  constructor(isActive: (broker: NodeId) => boolean) {
    this.isActive = isActive
  }

  clear(): void {
    this.latest.clear()
  }

  /** `intervalMs`: the broker's heartbeat interval. */
  onHeartbeat(now: Millis, broker: NodeId, intervalMs: Millis, reported: LoopDelay | undefined): void {
    this.latest.set(broker, { broker, delayMs: reported?.delayMs ?? 0, cpuWaitMs: reported?.cpuWaitMs ?? 0, dueAt: now + intervalMs })
    for (const [id, { dueAt }] of this.latest) if (now - dueAt > silenceMsMax) this.latest.delete(id)
  }

  /** For the unfenced brokers only, because no other broker is probed. */
  delays(now: Millis): readonly LoopDelay[] {
    return [...this.latest.values()]
      .filter((it) => this.isActive(it.broker))
      .map(({ dueAt, ...it }) => (now - dueAt < overdueMsMin ? it : { ...it, delayMs: Math.max(it.delayMs, now - dueAt) }))
  }

  arePeersStarved(broker: NodeId): boolean {
    return isShortageShared([...this.latest.values()].filter((it) => it.broker !== broker).map((it) => it.cpuWaitMs))
  }
}

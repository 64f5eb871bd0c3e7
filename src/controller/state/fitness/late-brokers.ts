import type { Millis, NodeId } from '../../../base/units.ts'
import type { LoopDelay } from '../../../protocol/loop-delays.ts'
import { isShortageShared } from './compare-with-peers.ts'

/** A longer time without a heartbeat counts as a delay of the event loop, which the broker cannot report until it resumes. */
const silenceMsMin: Millis = 1_500
/** A broker that is silent for longer is down. */
const silenceMsMax: Millis = 30_000

/** The delays of the brokers' event loops, from their latest heartbeats. */
export class LateBrokers {
  private readonly isActive: (broker: NodeId) => boolean
  private readonly latest = new Map<NodeId, LoopDelay & { readonly at: Millis }>()

  constructor(isActive: (broker: NodeId) => boolean) {
    this.isActive = isActive
  }

  clear(): void {
    this.latest.clear()
  }

  onHeartbeat(now: Millis, broker: NodeId, reported: LoopDelay | undefined): void {
    this.latest.set(broker, { broker, delayMs: reported?.delayMs ?? 0, cpuWaitMs: reported?.cpuWaitMs ?? 0, at: now })
    for (const [id, { at }] of this.latest) if (now - at > silenceMsMax) this.latest.delete(id)
  }

  /** For the unfenced brokers only, because no other broker is probed. */
  delays(now: Millis): readonly LoopDelay[] {
    return [...this.latest.values()]
      .filter((it) => this.isActive(it.broker))
      .map(({ at, ...it }) => (now - at < silenceMsMin ? it : { ...it, delayMs: Math.max(it.delayMs, now - at) }))
  }

  arePeersStarved(broker: NodeId): boolean {
    return isShortageShared([...this.latest.values()].filter((it) => it.broker !== broker).map((it) => it.cpuWaitMs))
  }
}

import { AdaptiveTimeout } from '../../../base/adaptive-timeout.ts'
import { BulkChanges } from '../../../base/bulk-changes.ts'
import type { Log } from '../../../base/ports.ts'
import type { Millis, NodeId } from '../../../base/units.ts'

/** A sound broker's heartbeats are sometimes this late. */
const delayMsMin: Millis = 250
/** A longer silence is an outage. It shows nothing about the load, and the broker does not count towards a majority. */
const outageMs: Millis = 9_000
/** The comparison of all brokers is repeated at this interval, and after each late heartbeat. */
const comparisonIntervalMs: Millis = 1_000

/**
 * Decides by how much sessions are extended, because fencing an overloaded broker adds to the load of all (decision 0120).
 *
 *  1. The extension is the longer of two times: the allowance for large metadata changes, and a multiple of the heartbeat delay that most
 *     brokers have had at least twice.
 *  2. Silence, one pause of the whole cluster, and the delays of a minority extend nothing.
 *  3. Both times expire by themselves.
 */
export class Overload {
  extensionMs: Millis = 0
  private readonly maxMs: Millis
  private readonly log: Log | undefined
  private readonly bulkChanges = new BulkChanges()
  private readonly brokers = new Map<NodeId, { heardAt: Millis; readonly delays: AdaptiveTimeout }>()
  private sharedMs: Millis = 0
  private comparedAt: Millis = -Infinity

  constructor(maxMs: Millis, log?: Log) {
    this.maxMs = Math.max(0, maxMs)
    this.log = log
  }

  onBatch(now: Millis, records: number): void {
    this.bulkChanges.onBatch(now, records)
    this.update(now)
  }

  onHeartbeat(now: Millis, id: NodeId, delayMs: Millis): void {
    const broker = this.brokers.getOrInsertComputed(id, () => ({ heardAt: now, delays: new AdaptiveTimeout(this.maxMs) }))
    broker.heardAt = now
    if (delayMs >= delayMsMin && delayMs < outageMs) {
      broker.delays.onDeadlineMissed(now)
      broker.delays.onDelay(now, delayMs)
      this.comparedAt = -Infinity
    }
    this.update(now)
  }

  private update(now: Millis): void {
    if (now >= this.comparedAt + comparisonIntervalMs) this.compareBrokers(now)
    const wasExtended = this.extensionMs > 0
    const extensionMs = Math.min(this.maxMs, Math.max(this.sharedMs, this.bulkChanges.allowanceMs(now)))
    this.extensionMs = extensionMs
    if (wasExtended && extensionMs === 0)
      this.log?.write('info', 'sessions-restored', 'The configured broker session timeout applies again')
    if (wasExtended || extensionMs === 0) return
    const cause =
      this.sharedMs > 0
        ? "most brokers send their heartbeats late. Check the nodes' CPUs, disks and links"
        : 'thousands of partitions are changing'
    this.log?.write('info', 'sessions-extended', `Extending broker sessions by up to ${this.maxMs} ms, because ${cause}`, { extensionMs })
  }

  private compareBrokers(now: Millis): void {
    this.comparedAt = now
    for (const [id, { heardAt }] of this.brokers) if (now - heardAt > outageMs) this.brokers.delete(id)
    const longestFirst = Array.from(this.brokers.values(), (it) => it.delays.floorMs(now)).sort((a, b) => b - a)
    this.sharedMs = longestFirst[Math.max(1, Math.floor(longestFirst.length / 2))] ?? 0
  }
}

import type { Offset } from '../../base/units.ts'
import { MalformedError } from '../../protocol/reader.ts'
import type { OffsetAndEpoch } from '../raft/log-shape.ts'
import { eachValueOf, leaderIdOf } from './metadata-batch.ts'
import type { MetadataLog } from './metadata-log.ts'
import { emptySnapshot, type QuorumListener } from './metadata-quorum.ts'

/**
 * Queues notifications for the listener and delivers them in order. Delivery happens between steps of the Raft machine, so the listener may
 * append from a callback.
 */
export class QuorumDelivery {
  private readonly log: () => MetadataLog
  /** False for an observer, which drops batches after delivering them. */
  private readonly retainsLog: boolean
  private readonly notifications: (() => void)[] = []
  private listener: QuorumListener | null = null
  private isDelivering = false
  private deliveredEnd: Offset = 0
  private bytes = 0

  constructor(log: () => MetadataLog, retainsLog: boolean) {
    this.log = log
    this.retainsLog = retainsLog
  }

  /** All records below this offset have been delivered. */
  get deliveredOffset(): Offset {
    return this.deliveredEnd
  }

  get bytesSinceSnapshot(): number {
    return this.bytes
  }

  listen(listener: QuorumListener): void {
    this.listener = listener
  }

  enqueue(notifications: (listener: QuorumListener) => void): void {
    this.notifications.push(() => this.listener !== null && notifications(this.listener))
  }

  enqueueSnapshot(id: OffsetAndEpoch): void {
    this.notifications.push(() => this.snapshot(id))
  }

  enqueueCommitted(upTo: Offset): void {
    this.notifications.push(() => this.committed(upTo))
  }

  /** Drains the queue. Notifications that the listener causes from a callback go to the end of the queue. */
  run(): void {
    if (this.isDelivering) return
    this.isDelivering = true
    try {
      for (let notifications = this.notifications.shift(); notifications !== undefined; notifications = this.notifications.shift())
        notifications()
    } finally {
      this.isDelivering = false
    }
  }

  redeliver(): void {
    const upTo = this.deliveredEnd
    const { latestSnapshot } = this.log()
    this.deliveredEnd = 0
    this.bytes = 0
    if (latestSnapshot === null) this.listener?.onSnapshot(emptySnapshot)
    else this.snapshot(latestSnapshot)
    this.committed(upTo)
  }

  onSnapshotCreated(endOffset: Offset): void {
    this.bytes = this.log().bytesBetween(endOffset, this.deliveredEnd)
  }

  private snapshot(id: OffsetAndEpoch): void {
    const found = this.log().withSnapshot((snapshot) => {
      this.listener?.onSnapshot(snapshot)
      return snapshot.endOffset
    })
    if (found !== id.offset) throw new MalformedError(`the snapshot at offset ${id.offset} is missing`)
    this.deliveredEnd = id.offset
    this.bytes = 0
    if (!this.retainsLog) this.log().release(id.offset)
  }

  private committed(upTo: Offset): void {
    for (const batch of this.log().committed(this.deliveredEnd, upTo)) {
      const { header } = batch
      this.deliveredEnd = header.lastOffset + 1
      this.bytes += batch.bytes.length
      this.listener?.onCommitted({
        baseOffset: header.baseOffset,
        lastOffset: header.lastOffset,
        epoch: header.leaderEpoch,
        appendTime: header.maxTimestamp,
        leaderId: leaderIdOf(batch),
        values: eachValueOf(batch),
      })
    }
    if (!this.retainsLog) this.log().release(this.deliveredEnd)
  }
}

interface Tracked {
  isAcknowledged: boolean
  /** Null until the reader has reached the record's place in the log. */
  outcome: 'read' | 'lost' | null
}

/**
 * Counts the demo load's records. Order numbers increase within a partition, so a record is missing once a later one has been read.
 *
 * A record is tracked from `onSent` until it is abandoned, or both acknowledged and reached by the reader, in either order. Only acknowledged
 * records count, so acknowledged = read + lost + those still tracked.
 */
export class LoadTally {
  acknowledged = 0
  read = 0
  lost = 0
  private readonly partitions = new Map<number, Map<number, Tracked>>()

  get unread(): number {
    return this.acknowledged - this.read - this.lost
  }

  onSent(partition: number, order: number): void {
    const tracked = this.partitions.get(partition) ?? new Map<number, Tracked>()
    this.partitions.set(partition, tracked.set(order, { isAcknowledged: false, outcome: null }))
  }

  onAcknowledged(partition: number, order: number): void {
    const record = this.partitions.get(partition)?.get(order)
    if (record === undefined) return
    record.isAcknowledged = true
    this.acknowledged += 1
    this.maybeCount(partition, order, record)
  }

  /** The producer gave up, so the record may or may not be in the log. */
  onAbandoned(partition: number, order: number): void {
    this.partitions.get(partition)?.delete(order)
  }

  onRead(partition: number, order: number): void {
    for (const [earlier, record] of this.partitions.get(partition) ?? []) {
      if (earlier > order) return
      record.outcome ??= earlier === order ? 'read' : 'lost'
      this.maybeCount(partition, earlier, record)
    }
  }

  /** The producer has stopped, and the reader has reached the end of the partition. */
  onEnd(partition: number): void {
    this.onRead(partition, Infinity)
  }

  /** The log has lost records that were already read, as after an unclean leader election. */
  onTruncated(count: number): void {
    const removed = Math.min(count, this.read)
    this.read -= removed
    this.lost += removed
  }

  private maybeCount(partition: number, order: number, { isAcknowledged, outcome }: Tracked): void {
    if (!isAcknowledged || outcome === null) return
    this[outcome] += 1
    this.partitions.get(partition)?.delete(order)
  }
}

import type { GroupKey, GroupValue, PendingOffsetRecord } from '../records/group-record.ts'

type Key = GroupKey<'offsetCommit'>
type Value = GroupValue<'offsetCommit'>

/** An offset in an open transaction. */
export interface PendingOffset {
  readonly producerId: number
  readonly key: Key
  readonly value: Value
  /** Increases in log order, to compare two pending offsets. */
  readonly order: number
  /** Set when a later record for the partition has taken effect. Committing the transaction then leaves the partition unchanged. */
  superseded: boolean
}

type ByProducer = Map<number, PendingOffset>
type ByPartition = Map<number, ByProducer>
type ByTopic = Map<string, ByPartition>

/**
 * The offsets of open transactions (OffsetMetadataManager.pendingTransactionalOffsets and openTransactions). The order of the records, not
 * of the markers, decides which offset wins, so a transaction that commits late cannot move an offset back. Kafka compares record offsets.
 * Here a later write marks earlier pending offsets as superseded, which avoids storing a record offset with every committed offset.
 */
export class PendingOffsets {
  private readonly byGroup = new Map<string, ByTopic>()
  private readonly byProducer = new Map<number, Set<PendingOffset>>()
  private nextOrder = 0

  put({ producerId, key }: PendingOffsetRecord, value: Value): void {
    const pending = { producerId, key, value, order: this.nextOrder, superseded: false }
    this.nextOrder += 1
    const byProducer = this.getOrCreate(key)
    const before = byProducer.get(producerId)
    if (before !== undefined) this.byProducer.get(producerId)?.delete(before)
    byProducer.set(producerId, pending)
    let all = this.byProducer.get(producerId)
    if (all === undefined) this.byProducer.set(producerId, (all = new Set()))
    all.add(pending)
  }

  /** Removes and returns the pending offsets of the producer's transaction. */
  end(producerId: number): readonly PendingOffset[] {
    const ended = [...(this.byProducer.get(producerId) ?? [])]
    this.byProducer.delete(producerId)
    for (const { key } of ended) this.removeAt(key, producerId)
    return ended
  }

  /** Marks the key's earlier pending offsets as superseded by a plain commit, or by a committed transactional record with this `order`. */
  supersede(key: Key, order = this.nextOrder): void {
    for (const pending of this.at(key.group, key.topic, key.partition)?.values() ?? []) {
      if (pending.order < order) pending.superseded = true
    }
  }

  /** Drops the key's pending offsets, for a tombstone. */
  drop(key: Key): void {
    for (const pending of this.at(key.group, key.topic, key.partition)?.values() ?? []) {
      const all = this.byProducer.get(pending.producerId)
      all?.delete(pending)
      if (all?.size === 0) this.byProducer.delete(pending.producerId)
    }
    this.removeAt(key, null)
  }

  hasGroup(groupId: string): boolean {
    return this.byGroup.has(groupId)
  }

  has(groupId: string, topic: string, partition: number): boolean {
    return this.at(groupId, topic, partition) !== undefined
  }

  *groups(): Generator<string> {
    yield* this.byGroup.keys()
  }

  /** The topic's partitions with pending offsets, and the pending offsets of each. */
  *ofTopic(groupId: string, topic: string): Generator<readonly [partition: number, pending: Iterable<PendingOffset>]> {
    for (const [partition, byProducer] of this.byGroup.get(groupId)?.get(topic) ?? []) yield [partition, byProducer.values()]
  }

  *topics(groupId: string): Generator<string> {
    yield* this.byGroup.get(groupId)?.keys() ?? []
  }

  private at(groupId: string, topic: string, partition: number): ByProducer | undefined {
    return this.byGroup.get(groupId)?.get(topic)?.get(partition)
  }

  private getOrCreate({ group, topic, partition }: Key): ByProducer {
    let byTopic = this.byGroup.get(group)
    if (byTopic === undefined) this.byGroup.set(group, (byTopic = new Map()))
    let byPartition = byTopic.get(topic)
    if (byPartition === undefined) byTopic.set(topic, (byPartition = new Map()))
    let byProducer = byPartition.get(partition)
    if (byProducer === undefined) byPartition.set(partition, (byProducer = new Map()))
    return byProducer
  }

  /** A null `producerId` removes the offsets of all producers. */
  private removeAt({ group, topic, partition }: Key, producerId: number | null): void {
    const byTopic = this.byGroup.get(group)
    const byPartition = byTopic?.get(topic)
    const byProducer = byPartition?.get(partition)
    if (byTopic === undefined || byPartition === undefined || byProducer === undefined) return
    if (producerId !== null) byProducer.delete(producerId)
    if (producerId !== null && byProducer.size > 0) return
    byPartition.delete(partition)
    if (byPartition.size === 0) byTopic.delete(topic)
    if (byTopic.size === 0) this.byGroup.delete(group)
  }
}

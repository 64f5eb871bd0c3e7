import type { TopicDeletion } from '../commands.ts'
import type { EndTransactionRecord, GroupKey, GroupValue, PendingOffsetRecord } from '../records/group-record.ts'
import { KeptOffsets } from './kept-offsets.ts'
import { PendingOffsets } from './pending-offsets.ts'
import { type CommittedOffset, TopicOffsets } from './topic-offsets.ts'

type Topics = Map<string, TopicOffsets>

const noTopics: ReadonlyMap<string, TopicOffsets> = new Map()

/**
 * The committed offsets of one coordinator partition, built by replaying offset records and transaction markers.
 *
 *  1. `groups` contains no group without topics and no topic without offsets.
 *  2. Pending offsets are never returned to clients, which can only learn that one exists (`isPending`).
 */
export class OffsetStore {
  readonly kept = new KeptOffsets()
  /** The changed topics whose cleanup needs further batches, with their deletions. Not in the log: a new coordinator compares topic ids. */
  readonly changedTopics = new Map<string, TopicDeletion[]>()
  private readonly groups = new Map<string, Topics>()
  private readonly pending = new PendingOffsets()
  private count = 0

  /** The number of committed offsets, excluding pending ones. */
  get size(): number {
    return this.count
  }

  /** Replays a commit or a tombstone (null). A tombstone also drops the partition's pending offsets. */
  replay(key: GroupKey<'offsetCommit'>, value: GroupValue<'offsetCommit'> | null): void {
    if (value === null) {
      this.delete(key)
      this.pending.drop(key)
      return
    }
    this.pending.supersede(key)
    this.set(key, value)
  }

  replayPending(record: PendingOffsetRecord): void {
    if (record.value === null) this.replay(record.key, null)
    else this.pending.put(record, record.value)
  }

  /** A commit applies the transaction's offsets, except those superseded by a later record. An abort discards them. */
  endTransaction(record: EndTransactionRecord): void {
    const ended = this.pending.end(record.producerId)
    if (!record.committed) return
    for (const { key, value, order, superseded } of ended) {
      if (superseded) continue
      this.pending.supersede(key, order)
      this.set(key, value)
    }
  }

  /** Null if the offset was never committed, was deleted or has expired. */
  get(groupId: string, topic: string, partition: number): CommittedOffset | null {
    return this.groups.get(groupId)?.get(topic)?.get(partition) ?? null
  }

  has(groupId: string, topic: string, partition: number): boolean {
    return this.groups.get(groupId)?.get(topic)?.has(partition) ?? false
  }

  /** The group's committed offsets by topic, excluding pending ones. */
  topicsOf(groupId: string): ReadonlyMap<string, TopicOffsets> {
    return this.groups.get(groupId) ?? noTopics
  }

  /** Whether the group has committed or pending offsets. */
  hasGroup(groupId: string): boolean {
    return this.groups.has(groupId) || this.pending.hasGroup(groupId)
  }

  /** Groups with committed offsets. */
  groupIds(): Iterable<string> {
    return this.groups.keys()
  }

  /** Whether an open transaction has an offset for the partition. */
  isPending(groupId: string, topic: string, partition: number): boolean {
    return this.pending.has(groupId, topic, partition)
  }

  isPendingInGroup(groupId: string): boolean {
    return this.pending.hasGroup(groupId)
  }

  /** The offsets of open transactions. */
  get transactional(): PendingOffsets {
    return this.pending
  }

  private set({ group, topic, partition }: GroupKey<'offsetCommit'>, value: GroupValue<'offsetCommit'>): void {
    let topics = this.groups.get(group)
    if (topics === undefined) this.groups.set(group, (topics = new Map()))
    const offsets = topics.get(topic)
    if (offsets === undefined) topics.set(topic, new TopicOffsets(partition, value))
    if (offsets === undefined || offsets.set(partition, value)) this.count += 1
  }

  private delete({ group, topic, partition }: GroupKey<'offsetCommit'>): void {
    const topics = this.groups.get(group)
    const offsets = topics?.get(topic)
    if (topics === undefined || offsets === undefined || !offsets.delete(partition)) return
    this.count -= 1
    if (offsets.size === 0) topics.delete(topic)
    if (topics.size === 0) this.groups.delete(group)
  }
}

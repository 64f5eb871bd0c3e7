import type { Millis, NodeId, Uuid } from '../../../base/units.ts'
import type { StorageReport } from '../../../protocol/repair-fields.ts'
import type { PartitionKey } from '../partitions/partition-index.ts'

/** A broker that ignores this many requests runs Kafka. */
const unansweredMax = 3
const reportAgeMsMax: Millis = 60_000

type Replica = StorageReport['directories'][number]['replicas'][number]

interface Received {
  readonly at: Millis
  readonly directories: StorageReport['directories']
  readonly replicas: ReadonlyMap<Uuid, ReadonlyMap<number, Replica>>
}

/** The latest storage report of each unfenced broker. */
export class StorageReports {
  private readonly received = new Map<NodeId, Received>()
  private readonly unanswered = new Map<NodeId, number>()

  onReport(now: Millis, broker: NodeId, { directories }: StorageReport): void {
    const replicas = new Map<Uuid, Map<number, Replica>>()
    for (const replica of directories.flatMap((it) => it.replicas))
      replicas.set(replica.topicId, (replicas.get(replica.topicId) ?? new Map<number, Replica>()).set(replica.partition, replica))
    this.received.set(broker, { at: now, directories, replicas })
    this.unanswered.delete(broker)
  }

  /** Returns whether to ask the broker for a report now. */
  maybeRequest(now: Millis, broker: NodeId, intervalMs: Millis): boolean {
    if (now < (this.received.get(broker)?.at ?? -Infinity) + intervalMs) return false
    this.unanswered.set(broker, (this.unanswered.get(broker) ?? 0) + 1)
    return true
  }

  expire(now: Millis, isActive: (broker: NodeId) => boolean): void {
    for (const [id, { at }] of this.received) if (!isActive(id) || now - at > reportAgeMsMax) this.received.delete(id)
    for (const id of this.unanswered.keys()) if (!isActive(id)) this.unanswered.delete(id)
  }

  /** The broker has no report yet, but may still send one. */
  isAwaited(broker: NodeId): boolean {
    return !this.received.has(broker) && (this.unanswered.get(broker) ?? 0) <= unansweredMax
  }

  directoriesOf(broker: NodeId): StorageReport['directories'] {
    return this.received.get(broker)?.directories ?? []
  }

  replicaOn(broker: NodeId, { topicId, partition }: PartitionKey): Replica | undefined {
    return this.received.get(broker)?.replicas.get(topicId)?.get(partition)
  }
}

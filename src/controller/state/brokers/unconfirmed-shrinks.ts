import type { Epoch, NodeId, Uuid } from '../../../base/units.ts'
import type { PartitionImage } from '../../../metadata/partition-image.ts'

interface Shrink {
  /** The partition's epoch after the change. */
  readonly partitionEpoch: Epoch
  inSync: readonly NodeId[]
}

/**
 * After a power loss on all brokers, the controller removes them from the ISR one by one, and the ISR in between only seems able to commit.
 * This class remembers the earlier members until the leader of that ISR sends a heartbeat. It is no proof: a leader can commit, and then
 * fail before its next heartbeat.
 */
export class UnconfirmedShrinks {
  private readonly byLeader = new Map<NodeId, Map<Uuid, Map<number, Shrink>>>()

  /** `leader` leads after the change of `before`. */
  add(before: PartitionImage, leader: NodeId, inSync: readonly NodeId[]): void {
    const topics = this.byLeader.getOrInsertComputed(leader, () => new Map<Uuid, Map<number, Shrink>>())
    const partitions = topics.getOrInsertComputed(before.topicId, () => new Map<number, Shrink>())
    partitions.set(before.partition, { partitionEpoch: before.partitionEpoch + 1, inSync })
  }

  /** The ISR before the shrinks; the current one if there are none. */
  inSync({ leader, topicId, partition, partitionEpoch, isr }: PartitionImage): readonly NodeId[] {
    const shrink = this.byLeader.get(leader)?.get(topicId)?.get(partition)
    return shrink?.partitionEpoch === partitionEpoch ? shrink.inSync : isr
  }

  onHeartbeat(leader: NodeId): void {
    this.byLeader.delete(leader)
  }

  onDataLoss(broker: NodeId, isLost: (topicId: Uuid) => boolean): void {
    for (const topics of this.byLeader.values()) {
      for (const [topicId, partitions] of topics)
        if (isLost(topicId)) for (const it of partitions.values()) it.inSync = it.inSync.filter((id) => id !== broker)
    }
  }

  clear(): void {
    this.byLeader.clear()
  }
}

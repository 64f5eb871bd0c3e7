import { type Epoch, type Millis, NEVER, type NodeId } from '../../../base/units.ts'
import { partitionAfter, type PartitionImage } from '../../../metadata/partition-image.ts'
import { needsLeaderConfirmation } from '../../../protocol/transfer-readiness.ts'
import type { ApiCommand, ControllerRequest } from '../commands.ts'
import { keyOf } from '../repair/moves.ts'
import { electionsPerRoundMax } from '../settings.ts'
import { changeContext, type ControllerState, partitionsAt, type RecordBatch } from '../state.ts'
import { partitionChange } from './partition-change.ts'
import type { PartitionKey } from './partition-index.ts'

/** Twice Kafka's default `replica.lag.time.max.ms`. By then a follower has the records, or the leader has removed it from the ISR. */
const confirmationMsMax: Millis = 60_000
/** ElectLeaders requests wait this long for the confirmations. Later, the elections of unconfirmed partitions are refused. */
const electionDelayMsMax: Millis = 2_000

interface Transfer extends PartitionKey {
  readonly leader: NodeId
  /** The epoch that the reassignment gave the partition. */
  readonly partitionEpoch: Epoch
  readonly deadline: Millis
}

/**
 * The reassignments that let an ISR member replace the leader at once (decision 0201). The leader sends AlterPartition when the ISR has
 * its acks=1 records. Until then it is not removed, and no preferred election replaces it.
 */
export class UnconfirmedTransfers {
  /** In the order of their deadlines. */
  private readonly transfers = new Map<string, Transfer>()
  /** The time of the round that releases the waiting ElectLeaders requests. */
  private releaseAt: Millis = NEVER

  get nextRoundAt(): Millis {
    return Math.min(this.transfers.values().next().value?.deadline ?? NEVER, this.releaseAt)
  }

  get delaysElections(): boolean {
    return this.releaseAt !== NEVER
  }

  awaitsLeaderOf(partition: PartitionImage): boolean {
    return this.transfers.get(keyOf(partition))?.leader === partition.leader
  }

  /** `out` has the records of the command, which the image does not show yet. */
  onDecided(state: ControllerState, now: Millis, command: ApiCommand, out: RecordBatch): void {
    if (command.api === 'alterPartitionReassignments') this.onReassigned(state, now, out)
    else if (command.api === 'alterPartition' && this.transfers.size > 0) this.onAlterPartition(now, command.request)
  }

  /** Stops waiting for the overdue leaders, and completes the reassignments that remove them. */
  runRound(state: ControllerState, now: Millis, out: RecordBatch): void {
    if (this.releaseAt <= now) this.releaseAt = NEVER
    for (const [key, { topicId, partition, leader }] of this.transfers) {
      if (state.image.partition(topicId, partition)?.leader !== leader) this.transfers.delete(key)
    }
    const overdue = [...this.transfers.values()].filter((it) => it.deadline <= now).slice(0, electionsPerRoundMax)
    for (const it of overdue) this.transfers.delete(keyOf(it))
    for (const { topic, partition } of partitionsAt(state, overdue)) {
      if (!partition.removingReplicas.includes(partition.leader)) continue
      const draft = partitionChange(partition, {}, changeContext(state, topic, partition))
      if (draft !== null) out.add('partitionChange', draft)
    }
  }

  clear(): void {
    this.transfers.clear()
    this.releaseAt = NEVER
  }

  private onReassigned({ image, transferReadiness }: ControllerState, now: Millis, out: RecordBatch): void {
    for (const record of out.records) {
      if (record.type !== 'partitionChange') continue
      const before = image.partition(record.message.topicId, record.message.partitionId)
      if (before === undefined || !transferReadiness.has(before.leader)) continue
      const after = partitionAfter(before, record.message)
      if (after.leader !== before.leader || !needsLeaderConfirmation(before, after)) continue
      const { topicId, partition, leader, partitionEpoch } = after
      this.transfers.delete(keyOf(after))
      this.transfers.set(keyOf(after), { topicId, partition, leader, partitionEpoch, deadline: now + confirmationMsMax })
      this.releaseAt = now + electionDelayMsMax
    }
  }

  private onAlterPartition(now: Millis, { topics }: ControllerRequest<'alterPartition'>): void {
    for (const { topicId, partitions } of topics) {
      for (const { partitionIndex, partitionEpoch } of partitions) {
        const key = keyOf({ topicId, partition: partitionIndex })
        if (partitionEpoch >= (this.transfers.get(key)?.partitionEpoch ?? Infinity)) this.transfers.delete(key)
      }
    }
    if (this.transfers.size === 0) this.releaseAt = now
  }
}

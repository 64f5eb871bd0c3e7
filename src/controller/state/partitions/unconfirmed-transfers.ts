import { type Epoch, type Millis, NEVER } from '../../../base/units.ts'
import { partitionAfter } from '../../../metadata/partition-image.ts'
import { needsLeaderConfirmation } from '../../../protocol/transfer-readiness.ts'
import type { ApiCommand, ControllerRequest } from '../commands.ts'
import { keyOf } from '../repair/moves.ts'
import { electionsPerRoundMax } from '../settings.ts'
import { changeContext, type ControllerState, partitionsAt, type RecordBatch } from '../state.ts'
import { partitionChange } from './partition-change.ts'
import type { PartitionKey } from './partition-index.ts'

/** A leader that needs longer has a failed follower, or has failed itself. */
const waitMsMax: Millis = 2_000

interface Transfer extends PartitionKey {
  /** The epoch that the reassignment gave the partition. */
  readonly partitionEpoch: Epoch
  readonly deadline: Millis
}

/**
 * The reassignments that let an ISR member replace the leader at once (decision 0201). The leader sends AlterPartition when the ISR has
 * its acks=1 records. Until then it is not removed, and elections by request or by rebalancing wait.
 */
export class UnconfirmedTransfers {
  /** In the order of their deadlines. */
  private readonly transfers = new Map<string, Transfer>()
  /** The last confirmation has arrived, and a round must release the waiting elections. */
  private releaseAt: Millis = NEVER

  get nextRoundAt(): Millis {
    return this.transfers.values().next().value?.deadline ?? this.releaseAt
  }

  get delaysElections(): boolean {
    return this.nextRoundAt !== NEVER
  }

  /** `out` has the records of the command, which the image does not show yet. */
  onDecided(state: ControllerState, now: Millis, command: ApiCommand, out: RecordBatch): void {
    if (command.api === 'alterPartitionReassignments') this.onReassigned(state, now, out)
    else if (command.api === 'alterPartition' && this.transfers.size > 0) this.onAlterPartition(now, command.request)
  }

  /** Stops waiting for the overdue leaders, and completes the reassignments that remove them. */
  runRound(state: ControllerState, now: Millis, out: RecordBatch): void {
    const overdue = [...this.transfers.values()].filter((it) => it.deadline <= now).slice(0, electionsPerRoundMax)
    for (const it of overdue) this.transfers.delete(keyOf(it))
    this.releaseAt = NEVER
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
      const { topicId, partition, partitionEpoch } = after
      this.transfers.delete(keyOf(after))
      this.transfers.set(keyOf(after), { topicId, partition, partitionEpoch, deadline: now + waitMsMax })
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

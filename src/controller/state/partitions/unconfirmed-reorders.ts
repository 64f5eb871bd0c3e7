import { type Epoch, type Millis, NEVER } from '../../../base/units.ts'
import type { ApiCommand, ControllerRequest } from '../commands.ts'
import { keyOf } from '../repair/moves.ts'
import type { ControllerState, RecordBatch } from '../state.ts'

/** A leader that needs longer has a failed follower, or has failed itself. */
const waitMsMax: Millis = 2_000

/**
 * Delays preferred elections after a reassignment has made an in-sync follower the preferred replica (decision 0201). Tools move a
 * leadership that way, and ask for the election at once. The leader sends AlterPartition when the ISR has its acks=1 records.
 */
export class UnconfirmedReorders {
  /** When the delayed elections may run; NEVER while none has to wait. */
  endsAt: Millis = NEVER
  /** The partition epoch of each reorder. */
  private readonly epochs = new Map<string, Epoch>()

  get delaysElections(): boolean {
    return this.endsAt !== NEVER
  }

  /** `out` has the records of the command, which the image does not show yet. */
  onDecided(state: ControllerState, now: Millis, command: ApiCommand, out: RecordBatch): void {
    if (command.api === 'alterPartitionReassignments') this.onReassigned(state, now, out)
    else if (command.api === 'alterPartition' && this.delaysElections) this.onAlterPartition(now, command.request)
  }

  clear(): void {
    this.epochs.clear()
    this.endsAt = NEVER
  }

  private onReassigned({ image, transferReadiness }: ControllerState, now: Millis, out: RecordBatch): void {
    for (const record of out.records) {
      if (record.type !== 'partitionChange') continue
      const before = image.partition(record.message.topicId, record.message.partitionId)
      const preferred = record.message.replicas?.[0]
      if (before === undefined || preferred === undefined || !transferReadiness.has(before.leader)) continue
      if (preferred === before.replicas[0] || preferred === before.leader || !before.isr.includes(preferred)) continue
      if (this.epochs.size === 0) this.endsAt = now + waitMsMax
      this.epochs.set(keyOf(before), before.partitionEpoch + 1)
    }
  }

  private onAlterPartition(now: Millis, { topics }: ControllerRequest<'alterPartition'>): void {
    for (const { topicId, partitions } of topics) {
      for (const { partitionIndex, partitionEpoch } of partitions) {
        const key = keyOf({ topicId, partition: partitionIndex })
        if (partitionEpoch >= (this.epochs.get(key) ?? Infinity)) this.epochs.delete(key)
      }
    }
    if (this.epochs.size === 0) this.endsAt = now
  }
}

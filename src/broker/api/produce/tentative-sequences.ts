import type { Clock } from '../../../base/ports.ts'
import { TurnoverMap } from '../../../base/turnover-map.ts'
import type { Millis, Uuid } from '../../../base/units.ts'
import type { BatchHeader } from '../../../protocol/records/batch-header.ts'

/** One entry per producer and partition. Beyond this number, the oldest is forgotten. */
export const tentativeSequencesMax = 10_000
/** The default `delivery.timeout.ms` of producers, after which they do not retry a batch. */
export const tentativeSequenceKeptMs: Millis = 120_000

interface Partition {
  readonly topicId: Uuid
  readonly partition: number
}

type Batch = Pick<BatchHeader, 'producerId' | 'producerEpoch' | 'baseSequence'>

/**
 * The lowest sequence number that a producer has sent to a partition whose log has no state for it (Kafka's VerificationStateEntry). Such a
 * log accepts any sequence number, so a batch whose verification failed could be overtaken by the next one, and never be accepted.
 */
export class TentativeSequences {
  private readonly clock: Clock
  /** Least recently used first. */
  private readonly entries = new TurnoverMap<string, { readonly sequence: number; readonly expiresAt: Millis }>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** Records the batch, and returns the lowest sequence number of its producer and epoch. */
  lowestWith(partition: Partition, batch: Batch): number {
    const now = this.clock.mono()
    const key = keyOf(partition, batch)
    const known = this.entries.get(key)
    const sequence = known === undefined || known.expiresAt <= now ? batch.baseSequence : Math.min(known.sequence, batch.baseSequence)
    this.entries.delete(key)
    this.entries.set(key, { sequence, expiresAt: now + tentativeSequenceKeptMs })
    for (const [oldest, { expiresAt }] of this.entries) {
      if (expiresAt > now && this.entries.size <= tentativeSequencesMax) break
      this.entries.delete(oldest)
    }
    return sequence
  }

  /** The log has state for the producer, and checks its sequence numbers itself. */
  forget(partition: Partition, batch: Batch): void {
    if (this.entries.size > 0) this.entries.delete(keyOf(partition, batch))
  }
}

function keyOf({ topicId, partition }: Partition, { producerId, producerEpoch }: Batch): string {
  return `${producerId} ${producerEpoch} ${partition} ${topicId}`
}

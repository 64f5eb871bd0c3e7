import { DiskError } from '../../../base/ports.ts'
import { NO_EPOCH, type Offset } from '../../../base/units.ts'
import { batchChecksumAt, type ReadableLog } from '../../../log/batch-checksum.ts'
import { CorruptLogError } from '../../../log/outcomes.ts'
import type { PartitionLog } from '../../../log/partition-log.ts'
import type { LastBatch, LeaderLog } from './leader-offsets.ts'

/**
 * Replication assumes that an epoch and an offset identify a record. A cluster that has run on restored metadata breaks this: it elects
 * other leaders in the same epochs. This compares the last common batch of each epoch with the leader's, from the latest epoch down.
 *
 * Resolves with the offset to truncate to. The ordinary truncation cannot finish this work, because it trusts the follower's latest epoch,
 * even one without records. A string is the reason for a failure.
 */
export async function findCommonEnd(
  { log }: { readonly log: ReadableLog & Pick<PartitionLog, 'epochs'> },
  leader: Pick<LeaderLog, 'lastBatchOf'>,
): Promise<{ readonly commonEnd: Offset } | string> {
  let commonEnd = log.logEndOffset
  for (const { epoch, startOffset } of log.epochs.toReversed()) {
    if (startOffset >= commonEnd) continue
    const theirs = await leader.lastBatchOf(epoch, commonEnd)
    if (theirs === null) return 'the leader did not respond'
    if (theirs.epoch === NO_EPOCH) break
    try {
      if (theirs.epoch === epoch && !(await differs(log, theirs.batch))) return { commonEnd: Math.min(commonEnd, theirs.endOffset) }
    } catch (error) {
      if (error instanceof DiskError || error instanceof CorruptLogError) return error.message
      throw error
    }
    commonEnd = startOffset
  }
  return { commonEnd }
}

/** A batch that retention or compaction has changed in either log proves nothing. */
async function differs(log: ReadableLog, theirs: LastBatch['batch']): Promise<boolean> {
  const crc = theirs === null ? null : await batchChecksumAt(log, theirs.offset)
  return crc !== null && crc !== theirs?.crc
}

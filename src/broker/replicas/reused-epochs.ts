import { DiskError } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import { batchChecksumAt, type ReadableLog } from '../../log/batch-checksum.ts'
import { CorruptLogError } from '../../log/outcomes.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import type { LeaderLog } from './leader-offsets.ts'

/**
 * Replication assumes that an epoch and an offset identify a record. A cluster that has run on restored metadata breaks this: it elects
 * other leaders in the same epochs. This compares the last common batch of each epoch with the leader's, from the latest epoch down.
 *
 * Resolves with the start of the first epoch in which the logs differ, or with the log end offset. Epochs that the leader lacks are left to
 * the ordinary truncation. A string is the reason for a failure.
 */
export async function findCommonEnd(
  { log }: { readonly log: ReadableLog & Pick<PartitionLog, 'epochs'> },
  leader: Pick<LeaderLog, 'lastBatchOf'>,
): Promise<{ readonly commonEnd: Offset } | string> {
  let commonEnd = log.logEndOffset
  let endOffset = commonEnd
  for (const { epoch, startOffset } of log.epochs.toReversed()) {
    if (endOffset <= log.localLogStartOffset) break
    const theirs = startOffset < endOffset ? await leader.lastBatchOf(epoch, endOffset) : 'none'
    if (theirs === null) return 'the leader did not respond'
    endOffset = startOffset
    if (theirs === 'none') continue
    try {
      const crc = await batchChecksumAt(log, theirs.offset)
      if (crc === theirs.crc) break
      if (crc !== null) commonEnd = startOffset
    } catch (error) {
      if (error instanceof DiskError || error instanceof CorruptLogError) return error.message
      throw error
    }
  }
  return { commonEnd }
}

import type { Offset } from '../base/units.ts'
import { readBatchHeader } from '../protocol/records/batch-header.ts'
import type { PartitionLog } from './partition-log.ts'

export type ReadableLog = Pick<PartitionLog, 'read' | 'localLogStartOffset' | 'logEndOffset'>

/**
 * The CRC of the batch with this offset. Null if retention or compaction has removed any of its records, because other replicas may still
 * have them. Rejects with DiskError or CorruptLogError.
 */
export async function batchChecksumAt(log: ReadableLog, offset: Offset): Promise<number | null> {
  if (offset < log.localLogStartOffset || offset >= log.logEndOffset) return null
  const outcome = await log.read(offset, 1, log.logEndOffset, true)
  const bytes = outcome.kind === 'read' ? outcome.records[0] : undefined
  if (bytes === undefined) return null
  const { baseOffset, lastOffsetDelta, recordCount, hasDeleteHorizon, crc } = readBatchHeader(bytes, 0)
  return baseOffset <= offset && recordCount === lastOffsetDelta + 1 && !hasDeleteHorizon ? crc : null
}

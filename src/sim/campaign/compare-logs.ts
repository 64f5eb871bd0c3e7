import type { Offset } from '../../base/units.ts'
import { type BatchHeader, batchHeaders } from '../../protocol/records/batch-header.ts'

/** Compaction has removed records from the batch or set its delete horizon. Each replica compacts on its own schedule. */
export function wasCleaned({ baseOffset, lastOffset, recordCount, hasDeleteHorizon }: BatchHeader): boolean {
  return hasDeleteHorizon || recordCount < lastOffset - baseOffset + 1
}

/** The batches before an offset. */
export function before(bytes: Buffer, end: Offset): Buffer {
  let size = 0
  for (const { at, header } of batchHeaders(bytes)) {
    if (header.lastOffset >= end) break
    size = at + header.sizeBytes
  }
  return bytes.subarray(0, size)
}

/**
 * Describes where two logs differ; null if they match. With `mayBeCleaned`, compares only batches that both logs have and that compaction
 * has not changed.
 */
export function difference(one: Buffer, other: Buffer, mayBeCleaned: boolean): string | null {
  if (one.equals(other)) return null
  const ours = headersOf(one)
  const theirs = headersOf(other)
  for (const [offset, header] of ours) {
    const found = theirs.get(offset)
    if (found === undefined && mayBeCleaned) continue
    if (found === undefined) return `offset ${offset}, which is missing`
    if (mayBeCleaned && (wasCleaned(header) || wasCleaned(found))) continue
    if (found.crc !== header.crc || found.leaderEpoch !== header.leaderEpoch) return `offset ${offset}`
  }
  return mayBeCleaned || theirs.size === ours.size ? null : 'its end'
}

function headersOf(bytes: Buffer): ReadonlyMap<Offset, BatchHeader> {
  return new Map([...batchHeaders(bytes)].map(({ header }) => [header.baseOffset, header]))
}

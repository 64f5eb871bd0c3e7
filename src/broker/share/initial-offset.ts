import type { Offset, Timestamp } from '../../base/units.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { ShareSettings } from './share-settings.ts'

/**
 * The offset at which a share group starts to read a partition, by `share.auto.offset.reset`. Null while a new leader's high watermark
 * may be behind that of the previous one. Rejects with DiskError or CorruptLogError.
 */
export async function initialOffset(hosted: HostedPartition, { offsetReset }: ShareSettings, now: Timestamp): Promise<Offset | null> {
  if (offsetReset.kind === 'earliest') return hosted.log.logStartOffset
  // Read before the search, so that a record appended during it is not skipped.
  const { highWatermark, epochStartOffset } = hosted.replica
  if (highWatermark < epochStartOffset) return null
  if (offsetReset.kind !== 'by-duration') return highWatermark
  const found = await hosted.log.offsetForTimestamp(Math.max(0, Math.floor(now - offsetReset.durationMs)))
  return Math.min(found?.offset ?? highWatermark, highWatermark)
}

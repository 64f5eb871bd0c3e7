import type { Offset } from '../../../base/units.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { commonEnd, epochsIn } from '../../../network/client/queue-retry.ts'
import { retryGroupsOf } from '../../../protocol/queues/layout.ts'
import type { BrokerRequests } from '../../channels/broker-channel.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import { epochEnd, fetchCommits } from './committed-offsets.ts'

/** The offset of a dead-letter partition below which `queue retry` has sent the jobs again. Null if a coordinator is unavailable. */
export async function retriedOffset(
  brokers: BrokerRequests,
  image: ClusterImage,
  queue: string,
  hosted: HostedPartition,
): Promise<Offset | null> {
  let retried = hosted.log.logStartOffset
  if (retried >= hosted.replica.highWatermark) return retried
  for (const groupId of retryGroupsOf(queue)) {
    const commits = await fetchCommits(brokers, image, groupId, [hosted])
    if (commits === 'unavailable') return null
    // A broker without the right to describe the groups counts every dead letter, so that dead jobs still raise their alert.
    if (commits === 'forbidden') continue
    const { committedOffset = -1, metadata } = commits[0] ?? {}
    const offset = await commonEnd(committedOffset, epochsIn(metadata ?? ''), (epoch) => epochEnd(hosted, epoch))
    // An offset beyond the end belongs to records that the log has lost, and must not hide their successors.
    if (offset <= hosted.replica.highWatermark) retried = Math.max(retried, offset)
  }
  return retried
}

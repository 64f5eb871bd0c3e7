import type { ClusterImage } from '../../../metadata/image.ts'
import { type RetryProgress, verifiedProgress } from '../../../network/client/queue-retry.ts'
import { retryGroupsOf } from '../../../protocol/queues/layout.ts'
import type { BrokerRequests } from '../../channels/broker-channel.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import { epochEnd, fetchCommits } from './committed-offsets.ts'

/** The retried and discarded letters of a dead-letter partition. Null if a coordinator is unavailable. */
export async function retryProgress(
  brokers: BrokerRequests,
  image: ClusterImage,
  queue: string,
  hosted: HostedPartition,
): Promise<RetryProgress | null> {
  const { logStartOffset } = hosted.log
  if (logStartOffset >= hosted.replica.highWatermark) return { offset: logStartOffset, handled: [] }
  const all = []
  for (const groupId of retryGroupsOf(queue)) {
    const commits = await fetchCommits(brokers, image, groupId, [hosted])
    if (commits === 'unavailable') return null
    // A broker without the right to describe the groups counts every dead letter, so that dead jobs still raise their alert.
    if (commits === 'forbidden') continue
    all.push(...commits.map((it) => ({ offset: it.committedOffset, metadata: it.metadata ?? '' })))
  }
  return verifiedProgress(all, { logStartOffset, endOffset: hosted.replica.highWatermark }, (epoch) => epochEnd(hosted, epoch))
}

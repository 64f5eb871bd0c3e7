import { type Epoch, type Millis, NO_NODE, type Offset } from '../../../base/units.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { PeerError } from '../../../network/client/peer.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { commonEnd, epochsIn, retryGroupsOf } from '../../../network/client/queue-retry.ts'
import type { BrokerRequests } from '../../channels/broker-channel.ts'
import { partitionOfKey } from '../../../protocol/partition-of-key.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'

const requestTimeoutMs: Millis = 2_000
/** A broker without the right to describe the groups counts every dead letter, so that dead jobs still raise their alert. */
const withoutOffset: readonly number[] = [ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.GROUP_AUTHORIZATION_FAILED]

/** The offset of a dead-letter partition below which `queue retry` has sent the jobs again. Null if a coordinator is unavailable. */
export async function retriedOffset(
  brokers: BrokerRequests,
  image: ClusterImage,
  queue: string,
  hosted: HostedPartition,
): Promise<Offset | null> {
  const coordinators = image.topics.byName(OFFSETS_TOPIC)?.partitions
  let retried = hosted.log.logStartOffset
  if (coordinators === undefined || retried >= hosted.replica.highWatermark) return retried
  const topics = [{ name: hosted.topic, topicId: hosted.topicId, partitionIndexes: [hosted.partition] }]
  try {
    for (const groupId of retryGroupsOf(queue)) {
      const coordinator = coordinators[partitionOfKey(groupId, coordinators.length)]?.leader ?? NO_NODE
      const body = { groups: [{ groupId, topics }] }
      const [group] = (await brokers.request(coordinator, apis.offsetFetch, body, { timeoutMs: requestTimeoutMs })).groups
      if (group === undefined || (group.errorCode !== ErrorCode.NONE && !withoutOffset.includes(group.errorCode))) return null
      const { committedOffset = -1, metadata } = group.topics[0]?.partitions[0] ?? {}
      const offset = await commonEnd(committedOffset, epochsIn(metadata ?? ''), (epoch) => epochEnd(hosted, epoch))
      // An offset beyond the end belongs to records that the log has lost, and must not hide their successors.
      if (offset <= hosted.replica.highWatermark) retried = Math.max(retried, offset)
    }
    return retried
  } catch (error) {
    if (error instanceof PeerError) return null
    throw error
  }
}

function epochEnd({ log }: HostedPartition, leaderEpoch: Epoch): Offset | null {
  const { epoch, endOffset } = log.endOffsetForEpoch(leaderEpoch)
  return epoch === leaderEpoch ? endOffset : null
}

// Decides whether records that a replica is about to drop may have been committed (decision 0108).
import type { Epoch, Offset, Uuid } from '../../base/units.ts'
import { firstEpochOf } from '../../metadata/deleted-epochs.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { mirrorOf, promotionEpochGap, type TopicMirror } from '../../metadata/mirrors.ts'
import { recoveryGaps, recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import type { HostedPartition } from './hosted-partition.ts'
import { followsSource } from './features/mirror-rules.ts'

/**
 * Whether the partition's leader may lack records that were committed in `epoch`. A clean election keeps them all, so this takes an unclean
 * election since then, or metadata that was restored or recovered.
 */
export function mayHaveLostRecords(image: ClusterImage, topicId: Uuid, partition: number, epoch: Epoch): boolean {
  const state = image.partition(topicId, partition)
  if (state === undefined || recoveryOffsetOf(image) !== null) return true
  return epoch > state.leaderEpoch || hasUncleanChangeSince(image, topicId, partition, epoch)
}

/** Whether an unclean election or a recovery of the metadata has followed `epoch`. */
export function hasUncleanChangeSince(image: ClusterImage, topicId: Uuid, partition: number, epoch: Epoch): boolean {
  const topic = image.topics.byId(topicId)
  const state = topic?.partitions[partition]
  if (topic === undefined || state === undefined) return false
  return epoch < state.uncleanEpoch || hasRecoveryGap(epoch, state.leaderEpoch, mirrorOf(image, topic.name))
}

/**
 * Whether only elections without this replica's log have followed `epoch`, in which other replicas showed that they had every committed
 * record. Records that the leader lacks were then never acknowledged, unless those disks have lost fsynced data.
 */
export function hasOnlyMissedElections(image: ClusterImage, topicId: Uuid, partition: number, epoch: Epoch): boolean {
  const topic = image.topics.byId(topicId)
  const state = topic?.partitions[partition]
  if (topic === undefined || state === undefined || recoveryOffsetOf(image) !== null) return false
  return state.lossyEpoch <= epoch && epoch < state.uncleanEpoch && !hasRecoveryGap(epoch, state.leaderEpoch, mirrorOf(image, topic.name))
}

/** Whether the partition was created in `epoch`. False if that is no longer known. */
export function isFirstEpoch(image: ClusterImage, { topic, topicId, partition }: HostedPartition, epoch: Epoch): boolean {
  if (epoch === 0) return true
  // Kafka and older releases start a recreated topic at 0, so an unclean election may have led to this epoch.
  return epoch === firstEpochOf(image, topic) && !mayHaveLostRecords(image, topicId, partition, epoch - 1)
}

/** A mirror's epochs have gaps of the same size without a recovery: those of its source, and that of its promotion. */
function hasRecoveryGap(epoch: Epoch, leaderEpoch: Epoch, mirror: TopicMirror | null): boolean {
  if (followsSource(mirror)) return false
  const promotionGap = mirror !== null && epoch < mirror.promotionEpoch ? promotionEpochGap : 0
  // A recovery adds its gap to an outdated epoch, so the distance may be smaller than the gap.
  return leaderEpoch - epoch - promotionGap > recoveryGaps.epochs / 2
}

/**
 * Whether a follower's records from `offset` on, which its leader lacks, may have been committed. The high watermark alone cannot tell: a
 * follower learns it late, and after a crash it is as old as the last checkpoint.
 */
export function mayBeCommitted(image: ClusterImage, hosted: HostedPartition, offset: Offset): boolean {
  const { log, replica, topicId, partition, matchedEpoch } = hosted
  const from = Math.max(offset, log.localLogStartOffset)
  if (from >= log.logEndOffset) return false
  return from < replica.highWatermark || mayHaveLostRecords(image, topicId, partition, Math.max(matchedEpoch, log.epochForOffset(from)))
}

/** Whether the replica may have committed records that the leader never had. If not, the leader's log or its retention accounts for all. */
export function mayOutliveLeader(image: ClusterImage, { log, topicId, partition, matchedEpoch }: HostedPartition): boolean {
  const hasRecords = log.localLogStartOffset < log.logEndOffset
  return hasRecords && mayHaveLostRecords(image, topicId, partition, Math.max(matchedEpoch, log.latestEpoch))
}

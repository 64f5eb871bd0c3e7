import { NO_EPOCH, NO_NODE } from '../../base/units.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import type { LogEnd, RequestedLogs } from '../../protocol/log-end-fields.ts'
import type { ReplicaManager } from './replica-manager.ts'

/** Describes logs for an unclean recovery. A replica without a leader neither appends nor truncates, so its log end stays as reported. */
export function logEnds(requested: RequestedLogs, image: ClusterImage, { hosted, corruptReplicas }: ReplicaManager): readonly LogEnd[] {
  return requested.flatMap(({ topicId, partition }) => {
    const state = image.partition(topicId, partition)
    const replica = hosted.get(topicId, partition)
    if (state?.leader !== NO_NODE || replica === undefined || replica.log.failure !== null) return []
    // Corruption of unknown extent may include the offsets and epochs that the comparison relies on.
    if (corruptReplicas.isCorrupt(replica) && state.replicas.length > 1 && (replica.log.corruption?.endOffset ?? null) === null) return []
    const { logStartOffset: startOffset, validEndOffset: endOffset, latestEpoch: highestEpoch } = replica.log
    // A log that retention has emptied keeps the epoch of its start offset.
    const lastEpoch = endOffset === 0 ? NO_EPOCH : replica.log.epochForOffset(Math.max(startOffset, endOffset - 1))
    return { topicId, partition, partitionEpoch: state.partitionEpoch, startOffset, endOffset, lastEpoch, highestEpoch }
  })
}

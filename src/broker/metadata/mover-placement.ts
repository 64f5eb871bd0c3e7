// Which broker moves the delayed jobs of a queue, and when (decision 0188).
import { NO_NODE, type NodeId } from '../../base/units.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { isWritable, mirrorOf } from '../../metadata/mirrors.ts'
import { recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import { partitionOfKey } from '../../protocol/partition-of-key.ts'
import { moverGroupOf, timerTopicOf } from '../../protocol/queues/job-timers.ts'

/** The coordinator of the movers' group. Until there are coordinators, another broker starts, and its lookup creates them. */
export function moverHostOf({ topics }: ClusterImage, queue: string): NodeId {
  const offsets = topics.byName(OFFSETS_TOPIC)?.partitions
  const partition = offsets?.[partitionOfKey(moverGroupOf(queue), offsets.length)] ?? topics.byName(timerTopicOf(queue))?.partitions[0]
  return partition?.leader ?? NO_NODE
}

/** A mirror or a restore commits the movers' offsets, which needs an empty group. During a recovery, the settings may have reverted. */
export function acceptsMoves(image: ClusterImage, queue: string): boolean {
  return recoveryOffsetOf(image) === null && [queue, timerTopicOf(queue)].every((it) => isWritable(mirrorOf(image, it)))
}

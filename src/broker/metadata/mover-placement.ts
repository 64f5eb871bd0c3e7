// Which broker moves the delayed jobs of a queue, and when (decision 0188).
import { NO_NODE, type NodeId } from '../../base/units.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { isWritable, mirrorOf } from '../../metadata/mirrors.ts'
import { recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import { partitionOfKey } from '../../protocol/partition-of-key.ts'
import { moverGroupOf, timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { queuesOf } from './queues.ts'
import { runsTimers } from '../../metadata/supported-features.ts'
import type { PartitionTransition } from '../../metadata/recent-changes.ts'

/** The coordinator of the movers' group. Until there are coordinators, another broker starts, and its lookup creates them. */
export function moverHostOf({ topics, brokers }: ClusterImage, queue: string): NodeId {
  const offsets = topics.byName(OFFSETS_TOPIC)?.partitions
  const partition = offsets?.[partitionOfKey(moverGroupOf(queue), offsets.length)] ?? topics.byName(timerTopicOf(queue))?.partitions[0]
  const host = brokers.byId(partition?.leader ?? NO_NODE)
  return host !== undefined && runsTimers(host) ? host.id : NO_NODE
}

/** A mirror or a restore commits the movers' offsets, which needs an empty group. During a recovery, the settings may have reverted. */
export function acceptsMoves(image: ClusterImage, queue: string): boolean {
  return recoveryOffsetOf(image) === null && [queue, timerTopicOf(queue)].every((it) => isWritable(mirrorOf(image, it)))
}

/** The queues that these elections give another host. */
export function newMoversOf(image: ClusterImage, transitions: readonly PartitionTransition[]): { queue: string; broker: NodeId }[] {
  const elections = transitions.filter((it) => it.topic === OFFSETS_TOPIC && it.leader !== it.leaderBefore)
  if (elections.length === 0) return []
  const count = image.topics.byName(OFFSETS_TOPIC)?.partitions.length ?? 1
  return [...queuesOf(image)].flatMap(({ queueTopic: queue, timerTopic }) => {
    const partition = partitionOfKey(moverGroupOf(queue), count)
    const broker = timerTopic !== null && elections.some((it) => it.partition === partition) ? moverHostOf(image, queue) : NO_NODE
    return broker !== NO_NODE && acceptsMoves(image, queue) ? { queue, broker } : []
  })
}

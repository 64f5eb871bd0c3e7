import type { PartitionState } from '../../health/cluster-state.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import type { Caller } from '../access/caller.ts'

/** The partitions of the topics that the caller may describe, ordered by topic and partition. Their sizes are 0. */
export function visiblePartitions(image: ClusterImage, caller: Pick<Caller, 'may'>): PartitionState[] {
  const topics = [...image.topics.all()].filter((it) => caller.may('DESCRIBE', 'Topic', it.name)).sort((a, b) => (a.name < b.name ? -1 : 1))
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions
      .filter((it) => it !== undefined)
      .map(({ partition, leader, replicas, isr, addingReplicas: adding, removingReplicas: removing }) => {
        return { topic, partition, leader, replicas, isr, adding, removing, bytes: 0 }
      }),
  )
}

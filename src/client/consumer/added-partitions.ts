import { partitionName } from '../../base/units.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import { firstAddedOf } from '../../network/client/offset-origin.ts'
import { fetchOffsets } from './offsets.ts'
import type { AssignedPartition } from './types.ts'

interface TopicState {
  /** At first the partition count. The highest number in the group's commits replaces that. */
  firstAdded: number
  /** Whether a commit with the number was seen. */
  isRecorded: boolean
  /** The partitions that were seen with a commit. */
  readonly committed: Set<number>
}

/**
 * Finds the partitions that were added after a group began to read their topic, which `from: 'end'` must not skip (decision 0166).
 * Kafka does not report a partition's age, so each commit's metadata names the first added partition that has had no commit yet.
 * That number passes a partition after its first commit. An offset that expires later therefore does not make the partition new again.
 */
export class AddedPartitions {
  private readonly view: ClusterView
  private readonly group: string
  /** By topic id. */
  private readonly topics = new Map<string, TopicState>()

  constructor(view: ClusterView, group: string) {
    this.view = view
    this.group = group
  }

  /** One attempt to read the commits in all partitions of the given ones' topics. Returns whether there are any. */
  async read(partitions: readonly AssignedPartition[]): Promise<boolean> {
    const { view } = this
    const all = [...new Map(partitions.map((it) => [it.topicId, it.topic]))].flatMap(([topicId, topic]) => {
      const length = view.partitionCount(topic)
      if (length === 0 || view.topic(topic)?.id !== topicId) return []
      const state = this.topics.get(topicId) ?? { firstAdded: length, isRecorded: false, committed: new Set<number>() }
      this.topics.set(topicId, state)
      return Array.from({ length }, (_, partition) => ({ topic, topicId, partition, state }))
    })
    if (all.length === 0) return false
    // An open transaction would hide the commit before it.
    const results = await fetchOffsets(view, this.group, all, { requireStable: false })
    for (const { topic, topicId, partition, state } of all) {
      const { offset = -1, metadata = null } = results.get(partitionName(topic, partition)) ?? {}
      if (offset < 0) continue
      state.committed.add(partition)
      const recorded = firstAddedOf(metadata, { clusterId: view.clusterId, topicId })
      if (recorded === undefined) continue
      state.firstAdded = state.isRecorded ? Math.max(recorded, state.firstAdded) : recorded
      state.isRecorded = true
    }
    return all.some((it) => it.state.committed.size > 0)
  }

  onCommitted({ topicId, partition }: AssignedPartition): void {
    this.topics.get(topicId)?.committed.add(partition)
  }

  /** The number for the metadata of this topic's commits. The partition need not exist yet. */
  firstAdded(topicId: string): number | undefined {
    const state = this.topics.get(topicId)
    if (state === undefined) return undefined
    while (state.committed.has(state.firstAdded)) state.firstAdded += 1
    return state.firstAdded
  }

  /** Whether the partition was added, and has had no commit. */
  isNew({ topicId, partition }: AssignedPartition): boolean {
    return partition >= (this.firstAdded(topicId) ?? Infinity) && this.topics.get(topicId)?.committed.has(partition) === false
  }
}

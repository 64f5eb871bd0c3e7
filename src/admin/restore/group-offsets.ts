import type { NodeId } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode, isRetriableError } from '../../network/client/admin-error.ts'
import { type OffsetsRestore, stagedOffsetsField, type StagedOnBroker, stageOffsetsField } from '../../protocol/deleted-topics.ts'
import { alterDeletedReplicas } from './deleted-topics.ts'

export interface StagedGroups {
  /** The groups that get offsets. */
  readonly groups: readonly string[]
  /** The groups whose running consumers could skip restored records. */
  readonly skippingGroups: readonly string[]
  /** False if further groups may have had offsets. */
  readonly isComplete: boolean
  /** The brokers that run Kafka, and so keep no offsets. */
  readonly unsupported: readonly NodeId[]
}

/**
 * Has every group coordinator stage the deleted topic's offsets (decision 0079). It asks all brokers until each partition of
 * `__consumer_offsets` has responded, because the user may lack the right to look up that topic's leaders.
 */
export async function stageGroupOffsets(client: AdminClient, restore: OffsetsRestore): Promise<StagedGroups> {
  const finished = new Set<number>()
  const groups = new Map<string, StagedOnBroker['groups'][number]>()
  const unsupported = new Set<NodeId>()
  let partitionCount: number | undefined
  const askBroker = async (broker: NodeId) => {
    try {
      const field = stageOffsetsField.write(restore)
      const staged = stagedOffsetsField.read(
        await alterDeletedReplicas(client, broker, `restore topic ${restore.name}`, field, { retry: false }),
      )
      if (staged === null) return void unsupported.add(broker)
      partitionCount = Math.max(partitionCount ?? 0, staged.partitionCount)
      for (const partition of staged.partitions) finished.add(partition)
      for (const group of staged.groups) groups.set(group.groupId, group)
    } catch (error) {
      // A broker that skips the field tries to move the replica that the request names.
      if (hasCode(error, 'LOG_DIR_NOT_FOUND')) unsupported.add(broker)
      else if (!isRetriableError(error)) throw error
    }
  }
  const isComplete = () => finished.size === partitionCount
  await client.retrying(
    {},
    async () => Promise.all((await client.metadata([])).brokers.map((it) => askBroker(it.nodeId))),
    () => !isComplete() && unsupported.size === 0,
  )
  const ids = [...groups.keys()].sort()
  return {
    groups: ids.filter((it) => groups.get(it)?.hasOffsets),
    skippingGroups: ids.filter((it) => groups.get(it)?.maySkip),
    isComplete: isComplete(),
    unsupported: [...unsupported],
  }
}

import { type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import { restoreLink } from '../../metadata/mirrors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { describeMirrors } from './describe-mirrors.ts'

/**
 * The end of the copied records, by partition name. Omits the partitions of topics that were not switched to this cluster.
 * Rejects if none remains.
 */
export async function switchOffsets(client: AdminClient, partitions: readonly TopicPartition[]): Promise<Map<string, Offset>> {
  const { topics } = await describeMirrors(client, { topics: [...new Set(partitions.map((it) => it.topic))], includeEpochs: true })
  const switched = new Map(topics.filter((it) => it.state === 'stopped' && it.link !== restoreLink).map((it) => [it.name, it.partitions]))
  const offsets = new Map<string, Offset>()
  for (const { topic, partition } of partitions) {
    const state = switched.get(topic)?.[partition]
    const name = partitionName(topic, partition)
    if (state === undefined) continue
    if (state.switchOffset === null && !state.isReady)
      throw new AdminError('LEADER_NOT_AVAILABLE', `Cannot read the switch offset of ${name}: its leader is not ready. Repeat the command.`)
    // A partition that was added after the switch has no copied records.
    offsets.set(name, state.switchOffset ?? 0)
  }
  if (offsets.size === 0)
    throw new AdminError('INVALID_ARGUMENT', 'None of the partitions was switched to this cluster by a failover or a promotion.')
  return offsets
}

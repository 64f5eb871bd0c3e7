import { tieredStorageFamilies as families } from '../../base/metrics/families/tiered-storage.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import type { RemoteReader } from '../../log/remote/remote-reader.ts'
import type { TieringCounters } from './context.ts'
import type { TieredPartition } from './tiered-partition.ts'

const summedByTopic = ['remoteBytes', 'remoteSegments', 'uploadLagBytes', 'uploadLagSegments'] as const
const counted = ['copyBytes', 'copyRequests', 'copyErrors', 'deleteRequests', 'deleteErrors', 'damagedSegments'] as const

export function collectTiering(
  writer: MetricWriter,
  partitions: readonly TieredPartition[],
  counters: TieringCounters,
  reader: RemoteReader,
): void {
  for (const name of counted) writer.add(families[name], counters[name])
  writer.add(families.fetchBytes, reader.stats.bytes)
  writer.add(families.fetchRequests, reader.stats.requests)
  writer.add(families.fetchErrors, reader.stats.errors)
  writer.add(families.cachedBytes, reader.cachedBytes)
  for (const [topic, replicas] of Map.groupBy(partitions, (it) => it.hosted.topic)) {
    const pairs = labels({ topic })
    const statuses = replicas.map((it) => it.status())
    const leaders = statuses.filter((it) => it.isLeader)
    for (const name of summedByTopic) {
      const total = leaders.reduce((sum, it) => sum + it[name], 0)
      writer.add(families[name], total, pairs)
    }
    writer.add(families.uploadLagSeconds, leaders.reduce((max, it) => Math.max(max, it.uploadLagMs), 0) / 1000, pairs)
    writer.add(families.unsafe, statuses.filter((it) => it.isUnsafe).length, pairs)
    writer.add(families.failing, statuses.filter((it) => it.problem !== '').length, pairs)
  }
}

import { type Millis, NO_NODE } from '../../base/units.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import type { BusyPartitions } from '../../protocol/busy-partitions.ts'
import { type HostedPartition, isBusy } from './hosted-partition.ts'

const partitionsPerReportMax = 500

/** The busy partitions that still wait for an inactive broker's removal, most recently written first. */
export function busyPartitions(now: Millis, image: ClusterImage, hosted: Iterable<HostedPartition>): BusyPartitions {
  const waiting: HostedPartition[] = []
  for (const replica of hosted) {
    if (!isBusy(now, replica)) continue
    const state = image.partition(replica.topicId, replica.partition)
    if (state !== undefined && state.leader !== NO_NODE && state.isr.some((id) => !image.brokers.isActive(id))) waiting.push(replica)
  }
  return waiting
    .sort((a, b) => b.lastAppendAt - a.lastAppendAt)
    .slice(0, partitionsPerReportMax)
    .map(({ topicId, partition }) => ({ topicId, partition }))
}

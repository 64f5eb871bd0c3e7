import { assert } from '../../../base/assert.ts'
import { needsLogComparison, type PartitionImage } from '../../../metadata/partition-image.ts'
import { partitionToRecord, type TopicImage } from '../../../metadata/topics-image.ts'
import { partitionChange } from '../partitions/partition-change.ts'
import { changeContext, type ControllerState, type RecordBatch } from '../state.ts'
import { awaitedReplicas } from './obstacles.ts'
import type { ReportedLog } from './reported-logs.ts'

/**
 * Elects the most complete log of the active replicas: the one with the latest epoch, and then the highest end offset (KIP-966). Returns the
 * logs with the leader's first, or null if an active replica has not reported.
 */
export function electByLogs(
  state: ControllerState,
  topic: TopicImage,
  partition: PartitionImage,
  out: RecordBatch,
): readonly ReportedLog[] | null {
  if (!needsLogComparison(partition)) return null
  const context = changeContext(state, topic, partition)
  const active = partition.replicas.filter(context.isActive)
  const logs = active.flatMap((broker) => state.reportedLogs.of(partition, broker) ?? [])
  // A log start offset was once committed, so a log that ends below one is behind, even if the other log is empty and has no epoch.
  const committed = Math.max(...logs.map((it) => it.startOffset))
  const preferred = context.chooseLeader(active)
  const [best] = logs.sort(
    (a, b) =>
      Number(b.endOffset >= committed) - Number(a.endOffset >= committed) ||
      b.lastEpoch - a.lastEpoch ||
      b.endOffset - a.endOffset ||
      Number(context.hasReplica(b.broker)) - Number(context.hasReplica(a.broker)) ||
      Number(b.broker === preferred) - Number(a.broker === preferred),
  )
  if (best === undefined || awaitedReplicas(state, partition).some(context.isActive)) return null
  // Restored logs can be newer than the metadata, and the new epoch must exceed theirs. Only a PartitionRecord can skip epochs.
  const leaderEpoch = Math.max(...logs.map((it) => it.highestEpoch))
  if (leaderEpoch > partition.leaderEpoch) {
    const advanced = { ...partition, leaderEpoch, partitionEpoch: partition.partitionEpoch + 1 }
    out.records.push(partitionToRecord(advanced, context.metadataVersion))
  }
  const change = partitionChange(partition, { mostComplete: best.broker }, context)
  assert(change !== null, 'an election changes a leaderless partition')
  out.add('partitionChange', change)
  return logs
}

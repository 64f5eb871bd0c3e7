import { assert } from '../../../base/assert.ts'
import type { NodeId } from '../../../base/units.ts'
import { allowsLogComparison, type PartitionImage, RECOVERING } from '../../../metadata/partition-image.ts'
import { partitionToRecord, type TopicImage } from '../../../metadata/topics-image.ts'
import { partitionChange } from '../partitions/partition-change.ts'
import { changeContext, type ControllerState, type RecordBatch } from '../state.ts'
import { compareLogs, type Comparison } from './compare-logs.ts'

/** Compares the logs that the active replicas have reported. */
export function comparisonOf(
  state: ControllerState,
  topic: TopicImage,
  partition: PartitionImage,
  finished: readonly NodeId[] = [],
): Comparison | null {
  if (!allowsLogComparison(partition)) return null
  const { replicas, lastIsr, leaderEpoch, lossyEpoch } = partition
  const logs = replicas.flatMap((broker) => state.reportedLogs.of(partition, broker) ?? [])
  const { tracksLastIsr, minIsr, hasReplica, chooseLeader } = changeContext(state, topic, partition)
  return compareLogs({
    replicas,
    logs,
    lastIsr,
    tracksLastIsr,
    leaderEpoch,
    lossyEpoch,
    isRecovering: partition.leaderRecoveryState === RECOVERING,
    minIsr,
    withoutDirectory: replicas.filter((broker) => !hasReplica(broker)),
    finished,
    preferred: chooseLeader(logs.map((it) => it.broker)),
  })
}

export function electByLogs(
  state: ControllerState,
  topic: TopicImage,
  partition: PartitionImage,
  { best, logs, verdict }: Comparison,
  out: RecordBatch,
): void {
  const context = changeContext(state, topic, partition)
  // Restored logs can be newer than the metadata, and the new epoch must exceed theirs.
  const leaderEpoch = Math.max(partition.leaderEpoch, ...logs.map((it) => it.highestEpoch))
  const uncleanEpoch = verdict === 'partial' ? leaderEpoch + 1 : partition.uncleanEpoch
  // Only a PartitionRecord can set these epochs.
  if (leaderEpoch > partition.leaderEpoch || verdict === 'partial') {
    const advanced = { ...partition, leaderEpoch, uncleanEpoch, partitionEpoch: partition.partitionEpoch + 1 }
    out.records.push(partitionToRecord(advanced, context.metadataVersion))
  }
  const change = partitionChange(partition, { mostComplete: best.broker, isLossless: verdict !== 'lossy' }, context)
  assert(change !== null, 'an election changes a leaderless partition')
  out.add('partitionChange', change)
}

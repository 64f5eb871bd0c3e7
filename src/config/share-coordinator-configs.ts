import type { Millis } from '../base/units.ts'
import type { ServerValues } from './server-values.ts'

/** The share coordinator's settings (ShareCoordinatorConfig). Field names are Kafka's keys in camel case. */
export interface ShareCoordinatorConfigs {
  readonly shareCoordinatorColdPartitionSnapshotIntervalMs: Millis
  readonly shareCoordinatorLoadBufferSize: number
  readonly shareCoordinatorSnapshotUpdateRecordsPerSnapshot: number
  readonly shareCoordinatorStateTopicCompressionCodec: number
  readonly shareCoordinatorStateTopicMinIsr: number | null
  readonly shareCoordinatorStateTopicNumPartitions: number
  readonly shareCoordinatorStateTopicPruneIntervalMs: Millis
  readonly shareCoordinatorStateTopicReplicationFactor: number | null
  readonly shareCoordinatorStateTopicSegmentBytes: number
  readonly shareCoordinatorWriteTimeoutMs: Millis
}

/** Builds the typed settings from validated values. */
export function shareCoordinatorConfigsOf(values: ServerValues): ShareCoordinatorConfigs {
  return {
    shareCoordinatorColdPartitionSnapshotIntervalMs: values.number('share.coordinator.cold.partition.snapshot.interval.ms'),
    shareCoordinatorLoadBufferSize: values.number('share.coordinator.load.buffer.size'),
    shareCoordinatorSnapshotUpdateRecordsPerSnapshot: values.number('share.coordinator.snapshot.update.records.per.snapshot'),
    shareCoordinatorStateTopicCompressionCodec: values.number('share.coordinator.state.topic.compression.codec'),
    shareCoordinatorStateTopicMinIsr: values.numberIfSet('share.coordinator.state.topic.min.isr'),
    shareCoordinatorStateTopicNumPartitions: values.number('share.coordinator.state.topic.num.partitions'),
    shareCoordinatorStateTopicPruneIntervalMs: values.number('share.coordinator.state.topic.prune.interval.ms'),
    shareCoordinatorStateTopicReplicationFactor: values.numberIfSet('share.coordinator.state.topic.replication.factor'),
    shareCoordinatorStateTopicSegmentBytes: values.number('share.coordinator.state.topic.segment.bytes'),
    shareCoordinatorWriteTimeoutMs: values.number('share.coordinator.write.timeout.ms'),
  }
}

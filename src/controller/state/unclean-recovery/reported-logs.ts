import type { NodeId, Offset } from '../../../base/units.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import type { PartitionImage } from '../../../metadata/partition-image.ts'
import { recoveryGaps } from '../../../metadata/quorum-recovery.ts'
import type { LogEnd } from '../../../protocol/log-end-fields.ts'

export interface ReportedLog extends LogEnd {
  readonly broker: NodeId
  readonly brokerEpoch: Offset
}

/** The log ends that brokers have reported. A report holds only while the partition's state and the broker's registration stay the same. */
export class ReportedLogs {
  private readonly image: ClusterImage
  /** Every change replaces the partition's image, and so drops its reports. */
  private byPartition = new WeakMap<PartitionImage, readonly ReportedLog[]>()
  private finished = new WeakMap<PartitionImage, readonly NodeId[]>()

  constructor(image: ClusterImage) {
    this.image = image
  }

  /** Returns whether the report is usable. */
  add(report: ReportedLog): boolean {
    const partition = this.image.partition(report.topicId, report.partition)
    if (partition?.partitionEpoch !== report.partitionEpoch || partition.leader >= 0) return false
    // No CRC covers a batch's epoch. A corrupt one would win the election, and could use up the range of epochs.
    if (report.highestEpoch > partition.leaderEpoch + recoveryGaps.epochs) return false
    const others = this.byPartition.get(partition)?.filter((it) => it.broker !== report.broker) ?? []
    this.byPartition.set(partition, [...others, report])
    return true
  }

  /** Undefined unless the broker is active. */
  of(partition: PartitionImage, broker: NodeId): ReportedLog | undefined {
    const { brokers } = this.image
    if (!brokers.isActive(broker)) return undefined
    return this.byPartition.get(partition)?.find((it) => it.broker === broker && it.brokerEpoch === brokers.byId(broker)?.epoch)
  }

  /** The brokers that have had the time to report this log. */
  setFinished(partition: PartitionImage, brokers: readonly NodeId[]): void {
    this.finished.set(partition, brokers)
  }

  hasFinished(partition: PartitionImage, broker: NodeId): boolean {
    return this.finished.get(partition)?.includes(broker) === true
  }

  clear(): void {
    this.finished = new WeakMap()
    this.byPartition = new WeakMap()
  }
}

// A broker in maintenance leads only the partitions that no other replica can lead, and its absence is planned (decision 0082).
import type { NodeId } from '../base/units.ts'
import { maintenanceKey } from '../config/tables/maintenance.ts'
import type { ClusterImage } from './image.ts'

const none: readonly NodeId[] = []

/** Skips entries that are not ids: Kafka's controller stores the value without validation. */
export function brokersInMaintenance(image: ClusterImage): readonly NodeId[] {
  return image.configs.clusterDefaults().get(maintenanceKey.name)?.split(',').filter(isBrokerId).map(Number) ?? none
}

export function isInMaintenance(image: ClusterImage, broker: NodeId): boolean {
  return brokersInMaintenance(image).includes(broker)
}

/** Leading zeros are invalid, because SUBTRACT compares entries as text. */
export function isBrokerId(entry: string): boolean {
  return /^(0|[1-9]\d*)$/.test(entry.trim()) && Number(entry) < 2 ** 31
}

import type { NodeId } from '../base/units.ts'
import { ResourceType } from './configs-image.ts'
import type { ClusterImage } from './image.ts'

/** A dynamic config of one broker. */
export const MAINTENANCE = 'odradek.broker.maintenance'

/** Whether an operator has declared the broker's absence as planned. */
export function isInMaintenance(image: ClusterImage, broker: NodeId): boolean {
  return image.configs.of(ResourceType.BROKER, String(broker)).get(MAINTENANCE) === 'true'
}

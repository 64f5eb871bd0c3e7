import type { NodeId } from '../../../base/units.ts'
import { maintenanceKey } from '../../../config/tables/maintenance.ts'
import { type ConfigResource, ResourceType } from '../../../metadata/configs-image.ts'
import { brokersInMaintenance, isBrokerId, isInMaintenance } from '../../../metadata/maintenance.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import type { ControllerState, RecordBatch } from '../state.ts'

/** Only a registered broker can enter maintenance, so a mistyped id cannot affect a broker that is added later. */
export function maintenanceRefusal({ image }: ControllerState, resource: ConfigResource, name: string, value: string | null): Outcome {
  if (name !== maintenanceKey.name || value === null) return done
  if (resource.name !== '') return refused('INVALID_REQUEST', `${name} can be set only as a cluster default.`)
  const isKnown = (id: NodeId): boolean => image.brokers.byId(id) !== undefined || isInMaintenance(image, id)
  const unknown = value.split(',').find((it) => !isBrokerId(it) || !isKnown(Number(it)))
  return unknown === undefined ? done : refused('BROKER_ID_NOT_REGISTERED', `${name} must list only the ids of registered brokers.`)
}

export function maybeEndMaintenance({ image }: ControllerState, broker: NodeId, out: RecordBatch): void {
  if (!isInMaintenance(image, broker)) return
  const others = brokersInMaintenance(image).filter((id) => id !== broker)
  out.add('config', { resourceType: ResourceType.BROKER, resourceName: '', name: maintenanceKey.name, value: others.join() || null })
}

// The mark of a cluster whose first controller stored its durability (decision 0006). The config APIs do not show its resource.
import type { ClusterImage } from './image.ts'
import { timelineResource } from './timeline.ts'

export const createdDurableKey = 'odradek.created.durable'

export function isCreatedDurable(image: ClusterImage): boolean {
  return image.configs.of(timelineResource.type, timelineResource.name).has(createdDurableKey)
}

export function createdDurableRecord(isSet: boolean) {
  return { resourceType: timelineResource.type, resourceName: timelineResource.name, name: createdDurableKey, value: isSet ? 'true' : null }
}

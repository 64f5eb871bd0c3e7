// The broker's view of a failover that the controller writes in slices (decision 0022).
import { isActive } from '../../metadata/brokers-image.ts'
import { changedPartitions, type ClusterChanges } from '../../metadata/changes.ts'
import type { ClusterImage } from '../../metadata/image.ts'

/** Whether a broker was fenced or began a controlled shutdown. */
export function startsFailover(changes: ClusterChanges): boolean {
  return [...changes.brokers.values()].some(({ before, after }) => isActive(before) && !isActive(after))
}

/** Whether a partition changed that had an inactive broker in its ISR. */
export function advancesFailover(changes: ClusterChanges, image: ClusterImage): boolean {
  for (const { before } of changedPartitions(changes)) if (before?.isr.some((id) => !image.brokers.isActive(id)) === true) return true
  return false
}

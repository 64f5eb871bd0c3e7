import type { NodeId } from '../../../base/units.ts'
import { sharedHost } from '../../../metadata/hosts.ts'
import { type ControllerState, hostIn } from '../state.ts'

/** Validates a manual assignment (ReplicationControlManager.validateManualPartitionAssignment). Returns Kafka's message, or null. */
export function manualAssignmentProblem(
  state: ControllerState,
  brokers: readonly NodeId[],
  replicationFactor: number | null,
): string | null {
  if (brokers.length === 0) return 'The manual partition assignment includes an empty replica list.'
  const seen = new Set<NodeId>()
  for (const broker of brokers) {
    if (state.image.brokers.byId(broker) === undefined) {
      return `The manual partition assignment includes broker ${broker}, but no such broker is registered.`
    }
    if (seen.has(broker)) return `The manual partition assignment includes the broker ${broker} more than once.`
    seen.add(broker)
  }
  const shared = sharedHostIn(state, brokers)
  if (shared !== null) return `The manual partition assignment includes ${shared}. Two replicas of a partition never share a host.`
  if (replicationFactor === null || brokers.length === replicationFactor) return null
  return (
    `The manual partition assignment includes a partition with ${brokers.length} replica(s), but this is not consistent with previous ` +
    `partitions, which have ${replicationFactor} replica(s).`
  )
}

/** Names two of `brokers` that share a host, or returns null. */
export function sharedHostIn(state: ControllerState, brokers: readonly NodeId[]): string | null {
  return sharedHost(brokers, (id) => hostIn(state, id))
}

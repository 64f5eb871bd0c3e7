import type { NodeId } from '../base/units.ts'
import type { QuorumState } from './health/cluster-state.ts'

/**
 * Picks one of the reports that the brokers have relayed from each controller, so that one broken link hides none of them.
 * A voter that no broker has asked gets null. Pure.
 */
export function reportsByController<T extends { readonly nodeId: NodeId; readonly failure: string | null }>(
  quorum: QuorumState,
  reports: readonly T[],
): (readonly [NodeId, T | null])[] {
  const voters = quorum.kind === 'kraft' ? quorum.voters.map((it) => it.id) : []
  const relayed = Map.groupBy(reports, (it) => it.nodeId)
  return [...new Set([...voters, ...relayed.keys()])].flatMap((id) => {
    const own = relayed.get(id) ?? []
    const reached = own.find((it) => it.failure === null)
    // A retired controller stays registered.
    if (reached === undefined && quorum.kind !== 'unavailable' && !voters.includes(id)) return []
    return [[id, reached ?? own[0] ?? null] as const]
  })
}

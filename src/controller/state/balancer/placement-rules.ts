// The rules for the target of a move. The planner and the controller's automatic moves both follow them.
import type { NodeId } from '../../../base/units.ts'

export interface Topology {
  readonly hostOf: (id: NodeId) => NodeId
  readonly rackOf: (id: NodeId) => string | null | undefined
}

export interface DiskSpace {
  readonly totalBytes: number
  readonly freeBytes: number
}

const nobody: ReadonlySet<NodeId> = new Set()

/** A move leaves this share of the target's disk free, or `reserveBytesMax` if that is less. */
const reserveShare = 0.1
const reserveBytesMax = 10 * 1024 ** 3

/** Whether `id` can replace `leaving` without sharing a host with another replica. `evicted` replicas are about to leave too. */
export function isHostFree({ hostOf }: Topology, holders: readonly NodeId[], id: NodeId, leaving: NodeId, evicted = nobody): boolean {
  return holders.every((holder) => holder !== id && (holder === leaving || evicted.has(holder) || hostOf(holder) !== hostOf(id)))
}

/** The replicas in the rack of `id`, not counting the one on `leaving` or an evicted one. */
export function inRack({ rackOf }: Topology, holders: readonly NodeId[], id: NodeId, leaving: NodeId, evicted = nobody): number {
  const rack = rackOf(id)
  let sum = 0
  for (const holder of holders) if (holder !== leaving && rackOf(holder) === rack && !evicted.has(holder)) sum += 1
  return sum
}

/** Whether a replica may move for the sake of balance: it shares no host afterwards, and its rack is no more crowded. */
export function keepsSpread(topology: Topology, holders: readonly NodeId[], from: NodeId, to: NodeId): boolean {
  return inRack(topology, holders, to, from) <= inRack(topology, holders, from, from) && isHostFree(topology, holders, to, from)
}

export function hasSpaceFor({ totalBytes, freeBytes }: DiskSpace, bytes: number): boolean {
  return freeBytes - bytes >= Math.min(reserveShare * totalBytes, reserveBytesMax)
}

import { Prng } from '../../../base/prng.ts'
import type { Millis } from '../../../base/units.ts'
import type { CampaignOptions } from '../options.ts'

/**
 * The connections that a fault blocks:
 * - `toPeer`, `fromPeer`, `pair`: from the target to one peer, the reverse, or both.
 * - `outbound`, `inbound`, `isolated`: the same with all other nodes.
 * - `minority`: between two of five nodes and the other three.
 * - `zookeeper`, `zookeeperServer`: from the target to all ZooKeeper servers, or to one.
 */
export type Shape = 'toPeer' | 'fromPeer' | 'pair' | 'outbound' | 'inbound' | 'isolated' | 'minority' | 'zookeeper' | 'zookeeperServer'

/** One lasting network fault that leaves a connected majority, and the cluster settings that matter to it. */
export interface PartialFaultOptions {
  readonly shape: Shape
  readonly target: 'controller' | 'leader'
  readonly port: 'broker' | 'controller' | 'all'
  readonly action: 'drop' | 'reject'
  readonly newOnly: boolean
  /** The producers send nothing for this long after the fault begins. */
  readonly idleMs: Millis
  /** Nodes with a higher id are only brokers. */
  readonly controllers: number
  readonly hasInternalListener: boolean
  readonly minIsr: number
}

const nodeShapes: readonly Shape[] = ['toPeer', 'fromPeer', 'pair', 'outbound', 'inbound', 'isolated']

/** Default timeouts, few records and no other clients or faults, so that a seed is cheap and a stall has one cause. */
export const defaultClientsOnly: Partial<CampaignOptions> = {
  partitions: 3,
  pieceBytesMax: 65_536,
  durable: false,
  hasBoundarySettings: false,
  producers: 0,
  readers: 0,
  classicMembers: 0,
  consumerMembers: 0,
  hasAdmin: false,
  transactions: null,
  faults: [],
  healsInTwoSteps: false,
}

export function partialWorkloadOf({ seed, ensemble }: CampaignOptions): Partial<CampaignOptions> {
  const prng = new Prng(seed + 37_000_039)
  const nodes = prng.pick([3, 3, 3, 4, 5])
  const controllers = ensemble === null && prng.chance(0.4) ? 3 : nodes
  const replicationFactor = prng.pick([3, 3, 3, 2])
  const shapes = [...nodeShapes]
  if (controllers === 5) shapes.push('minority', 'minority')
  if (ensemble !== null) shapes.push('zookeeper', 'zookeeperServer')
  const partial: PartialFaultOptions = {
    shape: prng.pick(shapes),
    target: prng.pick(['controller', 'leader'] as const),
    port: prng.pick(['broker', 'controller', 'all'] as const),
    action: prng.pick(['drop', 'reject'] as const),
    newOnly: prng.chance(0.15),
    idleMs: prng.chance(0.15) ? prng.between(1_000, 12_000) : 0,
    controllers,
    hasInternalListener: prng.chance(0.5),
    minIsr: prng.chance(replicationFactor === 2 ? 0.7 : 0.15) ? 1 : 2,
  }
  return {
    ...defaultClientsOnly,
    nodes,
    replicationFactor,
    partial,
    // A long fault outlasts the request timeout and the first backoffs, after which leadership could move again.
    faultsMs: prng.chance(0.05) ? 70_000 : 16_000,
    ensemble: ensemble === null ? null : { ...ensemble, servers: 3, sessionMs: 6_000, tickMs: 2_000, faults: [] },
  }
}

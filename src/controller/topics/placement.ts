import type { Entropy } from '../../base/ports.ts'
import type { NodeId } from '../../base/units.ts'
import type { BrokerImage } from '../../metadata/brokers-image.ts'

/** A broker that replicas may be placed on. */
export interface UsableBroker {
  readonly id: NodeId
  readonly rack: string | null
  readonly fenced: boolean
}

/** The registered brokers, except those whose directories are all cordoned. */
export function usableBrokers(brokers: Iterable<BrokerImage>): UsableBroker[] {
  return [...brokers]
    .filter(({ logDirs, cordonedLogDirs }) => logDirs.length === 0 || !logDirs.every((directory) => cordonedLogDirs?.includes(directory)))
    .map(({ id, rack, fenced, inControlledShutdown }) => ({ id, rack, fenced: fenced || inControlledShutdown }))
    .sort((a, b) => a.id - b.id)
}

export type Placement = { readonly replicas: readonly (readonly NodeId[])[] } | { readonly problem: string }

/**
 * Places replicas like org.apache.kafka.metadata.placement.StripedReplicaPlacer: round-robin over shuffled racks and brokers. Leaders
 * spread over all brokers, and a partition's replicas over as many racks as possible. A fenced broker never leads, and gets a replica only
 * when its rack has no other broker left. A problem is Kafka's message for INVALID_REPLICATION_FACTOR.
 */
export function placeReplicas(
  brokers: readonly UsableBroker[],
  partitions: number,
  replicationFactor: number,
  entropy: Entropy,
): Placement {
  const active = brokers.filter((broker) => !broker.fenced).length
  if (replicationFactor <= 0)
    return { problem: `Invalid replication factor ${replicationFactor}: the replication factor must be positive.` }
  if (active === 0) return { problem: 'All brokers are currently fenced, or have all their log directories cordoned.' }
  if (replicationFactor > brokers.length) {
    return {
      problem:
        `The target replication factor of ${replicationFactor} cannot be reached because only ${brokers.length} broker(s) are registered ` +
        'or some brokers have all their log directories cordoned.',
    }
  }
  const placer = new StripedPlacer(brokers, active, entropy)
  return { replicas: Array.from({ length: partitions }, () => placer.place(replicationFactor)) }
}

interface Rack {
  readonly active: NodeId[]
  readonly inactive: NodeId[]
  /** Leaders placed in this rack since the last shuffle. */
  leaders: number
}

class StripedPlacer {
  private readonly racks: Rack[]
  private readonly activeCount: number
  private readonly entropy: Entropy
  /** Partitions placed since the last shuffle. Rotates the choice of followers within the other racks. */
  private round = 0
  /** The rack that the next leader comes from. */
  private first = 0

  constructor(brokers: readonly UsableBroker[], activeCount: number, entropy: Entropy) {
    const byRack = new Map<string | null, Rack>()
    for (const { id, rack, fenced } of brokers) {
      let of = byRack.get(rack)
      if (of === undefined) byRack.set(rack, (of = { active: [], inactive: [], leaders: 0 }))
      ;(fenced ? of.inactive : of.active).push(id)
    }
    this.racks = [...byRack.values()]
    this.activeCount = activeCount
    this.entropy = entropy
    this.shuffle()
  }

  place(replicationFactor: number): NodeId[] {
    // Reshuffle once every active broker has been a leader, so that the same brokers do not always share partitions.
    if (this.round === this.activeCount) {
      this.shuffle()
      this.round = 0
    }
    const leaderRack = this.nextRackWithActive()
    const replicas: NodeId[] = []
    for (let step = 0; replicas.length < replicationFactor; step += 1) {
      const at = (leaderRack + step) % this.racks.length
      const rack = this.racks[at]
      const next =
        rack === undefined ? undefined : nthOf(rack, Math.floor(step / this.racks.length), at === leaderRack ? rack.leaders : this.round)
      if (next !== undefined) replicas.push(next)
    }
    const leaders = this.racks[leaderRack]
    if (leaders !== undefined) leaders.leaders += 1
    this.first = (leaderRack + 1) % this.racks.length
    this.round += 1
    return replicas
  }

  private nextRackWithActive(): number {
    let at = this.first
    while (this.racks[at]?.active.length === 0) at = (at + 1) % this.racks.length
    return at
  }

  private shuffle(): void {
    shuffle(this.racks, this.entropy)
    for (const rack of this.racks) {
      shuffle(rack.active, this.entropy)
      shuffle(rack.inactive, this.entropy)
      rack.leaders = 0
    }
    this.first = 0
  }
}

/** The `n`th broker of a rack, rotated by `shift`, with fenced brokers last. Undefined if the rack has too few brokers. */
function nthOf({ active, inactive }: Rack, n: number, shift: number): NodeId | undefined {
  if (n < active.length) return active[(n + shift) % active.length]
  const ofInactive = n - active.length
  return ofInactive < inactive.length ? inactive[(ofInactive + shift) % inactive.length] : undefined
}

function shuffle<T>(items: T[], entropy: Entropy): void {
  for (let at = items.length - 1; at > 0; at -= 1) {
    const other = entropy.uint32() % (at + 1)
    const held = items[at] as T
    items[at] = items[other] as T
    items[other] = held
  }
}

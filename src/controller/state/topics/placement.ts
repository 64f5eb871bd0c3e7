import { assert } from '../../../base/assert.ts'
import type { Entropy } from '../../../base/ports.ts'
import type { NodeId } from '../../../base/units.ts'
import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import { hostOf } from '../../../metadata/hosts.ts'

/** A broker that replicas may be placed on. */
export interface UsableBroker {
  readonly id: NodeId
  readonly host: NodeId
  readonly rack: string | null
  readonly fenced: boolean
}

/** The registered brokers, except those whose directories are all cordoned. */
export function usableBrokers(brokers: Iterable<BrokerImage>): UsableBroker[] {
  return [...brokers]
    .filter(({ logDirs, cordonedLogDirs }) => logDirs.length === 0 || !logDirs.every((directory) => cordonedLogDirs?.includes(directory)))
    .map((it) => ({ id: it.id, host: hostOf(it), rack: it.rack, fenced: it.fenced || it.inControlledShutdown }))
    .sort((a, b) => a.id - b.id)
}

/** Omits the brokers in maintenance, unless that costs a partition a running replica or a rack. */
export function preferredBrokers(
  brokers: readonly UsableBroker[],
  inMaintenance: readonly NodeId[],
  replicationFactor: number,
): readonly UsableBroker[] {
  if (inMaintenance.length === 0) return brokers
  const others = brokers.filter((it) => !inMaintenance.includes(it.id))
  const running = others.filter((it) => !it.fenced)
  const spread = (some: readonly UsableBroker[], key: 'host' | 'rack'): number =>
    Math.min(replicationFactor, new Set(some.map((it) => it[key])).size)
  return spread(running, 'host') === replicationFactor && spread(running, 'rack') === spread(brokers, 'rack') ? others : brokers
}

export type Placement = { readonly replicas: readonly (readonly NodeId[])[] } | { readonly problem: string }

/**
 * Places replicas round-robin over shuffled racks and brokers, like org.apache.kafka.metadata.placement.StripedReplicaPlacer. The racks
 * take turns to lead, and a partition's replicas spread over as many racks as possible. Within a rack, the active brokers' numbers of
 * replicas differ by at most one, and so do their numbers of leaders. A fenced broker never leads, and gets a replica only when its rack has
 * no other broker left. A problem is Kafka's message for INVALID_REPLICATION_FACTOR.
 *
 * If brokers share hosts, these rules apply to the hosts instead, so a partition never has two replicas on one.
 */
export function placeReplicas(
  brokers: readonly UsableBroker[],
  partitions: number,
  replicationFactor: number,
  entropy: Entropy,
): Placement {
  if (replicationFactor <= 0)
    return { problem: `Invalid replication factor ${replicationFactor}: the replication factor must be positive.` }
  if (brokers.every((broker) => broker.fenced))
    return { problem: 'All brokers are currently fenced, or have all their log directories cordoned.' }
  if (replicationFactor > brokers.length) {
    return {
      problem:
        `The target replication factor of ${replicationFactor} cannot be reached because only ${brokers.length} broker(s) are registered ` +
        'or some brokers have all their log directories cordoned.',
    }
  }
  const hosts = Map.groupBy(brokers, (it) => it.host)
  if (hosts.size === brokers.length) return { replicas: stripe(brokers, partitions, replicationFactor, entropy) }
  if (replicationFactor > hosts.size) {
    return {
      problem:
        `The target replication factor of ${replicationFactor} cannot be reached because the ${brokers.length} usable brokers are on only ` +
        `${hosts.size} host(s), and two replicas of a partition never share a host.`,
    }
  }
  return { replicas: stripeOverHosts(hosts, partitions, replicationFactor, entropy) }
}

/** A host counts as fenced if all its brokers are. Otherwise its active brokers share its leaders and its replicas evenly. */
function stripeOverHosts(
  hosts: ReadonlyMap<NodeId, readonly UsableBroker[]>,
  partitions: number,
  replicationFactor: number,
  entropy: Entropy,
): NodeId[][] {
  const rotations = new Map<NodeId, Rotation>()
  const candidates = [...hosts].map(([host, brokers]): UsableBroker => {
    const fenced = brokers.every((it) => it.fenced)
    const members = brokers.filter((it) => it.fenced === fenced)
    const ids = members.map((it) => it.id)
    rotations.set(host, new Rotation(ids, entropy))
    return { id: host, host, rack: members[0]?.rack ?? null, fenced }
  })
  const brokersOn = (chosen: readonly NodeId[]): NodeId[] => chosen.flatMap((host) => rotations.get(host)?.take(1) ?? [])
  const layouts = stripe(candidates, partitions, replicationFactor, entropy)
  // All leaders come first, so that they get an uninterrupted part of each rotation.
  const leaders = layouts.map((layout) => brokersOn(layout.slice(0, 1)))
  return layouts.map((layout, at) => [...(leaders[at] ?? []), ...brokersOn(layout.slice(1))])
}

function stripe(brokers: readonly UsableBroker[], partitions: number, replicationFactor: number, entropy: Entropy): NodeId[][] {
  const racks = racksOf(brokers, entropy)
  const [rack] = racks
  // The same result as below, at a fraction of the time for which a large topic blocks the controller.
  if (rack !== undefined && racks.length === 1)
    return Array.from({ length: partitions }, () => brokersFor({ rack, count: replicationFactor }, true))
  const layouts = rackLayouts(racks, partitions, replicationFactor, entropy)
  // Each rack fills the partitions that it leads first, because `takeWithLeader` needs an uninterrupted rotation.
  const led = layouts.map(([first]) => (first === undefined ? [] : brokersFor(first, true)))
  return layouts.map((layout, at) => interleave([led[at] ?? [], ...layout.slice(1).map((it) => brokersFor(it, false))]))
}

interface Rack {
  readonly active: Rotation
  readonly fenced: Rotation
}

/** The number of one partition's replicas that are in one rack. */
interface RackShare {
  readonly rack: Rack
  count: number
}

function racksOf(brokers: readonly UsableBroker[], entropy: Entropy): Rack[] {
  return [...new Set(brokers.map((it) => it.rack))].map((name) => {
    const ids = (fenced: boolean) => brokers.filter((it) => it.rack === name && it.fenced === fenced).map((it) => it.id)
    return { active: new Rotation(ids(false), entropy), fenced: new Rotation(ids(true), entropy) }
  })
}

/** The racks of each partition, starting with the leader's. The racks are shuffled again after each of them has led. */
function rackLayouts(racks: Rack[], partitions: number, replicationFactor: number, entropy: Entropy): RackShare[][] {
  const layouts: RackShare[][] = []
  while (layouts.length < partitions) {
    shuffle(racks, entropy)
    for (const [at, { active }] of racks.entries()) {
      if (active.size === 0 || layouts.length === partitions) continue
      layouts.push(spread([...racks.slice(at), ...racks.slice(0, at)], replicationFactor))
    }
  }
  return layouts
}

/** Gives the racks one replica at a time, in order, and skips a rack that has no broker left. */
function spread(racks: readonly Rack[], replicationFactor: number): RackShare[] {
  const shares = racks.slice(0, replicationFactor).map((rack) => ({ rack, count: 0 }))
  for (let step = 0, left = replicationFactor; left > 0; step += 1) {
    const share = shares[step % shares.length]
    if (share === undefined || share.count === share.rack.active.size + share.rack.fenced.size) continue
    share.count += 1
    left -= 1
  }
  return shares
}

function brokersFor({ rack, count }: RackShare, leads: boolean): NodeId[] {
  const activeCount = Math.min(count, rack.active.size)
  const active = leads ? rack.active.takeWithLeader(activeCount) : rack.active.take(activeCount)
  return activeCount === count ? active : active.concat(rack.fenced.take(count - activeCount))
}

/** The first broker of each rack, then the second of each, and so on. */
function interleave(byRack: readonly (readonly NodeId[])[]): NodeId[] {
  const replicas: NodeId[] = []
  for (let depth = 0; byRack.some((ids) => depth < ids.length); depth += 1) {
    for (const { [depth]: id } of byRack) if (id !== undefined) replicas.push(id)
  }
  return replicas
}

/**
 * Hands out brokers in a cycle, so no broker is more than one replica ahead of another. The order is shuffled between cycles, so that the
 * same brokers do not always share partitions.
 */
class Rotation {
  private readonly ids: NodeId[]
  private readonly entropy: Entropy
  /** The brokers that have led since the last shuffle. */
  private readonly leaders = new Set<NodeId>()
  private next = 0

  constructor(ids: NodeId[], entropy: Entropy) {
    this.ids = ids
    this.entropy = entropy
  }

  get size(): number {
    return this.ids.length
  }

  take(count: number): NodeId[] {
    if (count > 0 && this.next === 0) shuffle(this.ids, this.entropy)
    return this.advance(count)
  }

  /**
   * Like `take`, but the first broker is one that has not led since the last shuffle. Such a broker exists if all calls have the same
   * `count` and precede `take`: the groups then repeat gcd(size, count) times per shuffle, and each repetition leads from the next position.
   */
  takeWithLeader(count: number): NodeId[] {
    if (this.leaders.size === this.size) this.leaders.clear()
    if (this.leaders.size === 0) shuffle(this.ids, this.entropy)
    const group = this.advance(count)
    const leader = group.find((id) => !this.leaders.has(id))
    assert(leader !== undefined, 'every group of a rotation has a broker that has not led')
    this.leaders.add(leader)
    const at = group.indexOf(leader)
    return at === 0 ? group : group.slice(at).concat(group.slice(0, at))
  }

  private advance(count: number): NodeId[] {
    const end = this.next + count
    const group = end <= this.size ? this.ids.slice(this.next, end) : this.ids.slice(this.next).concat(this.ids.slice(0, end - this.size))
    this.next = end < this.size ? end : end - this.size
    return group
  }
}

function shuffle<T>(items: T[], entropy: Entropy): void {
  for (let at = items.length - 1; at > 0; at -= 1) {
    const other = entropy.uint32() % (at + 1)
    const held = items[at] as T
    items[at] = items[other] as T
    items[other] = held
  }
}

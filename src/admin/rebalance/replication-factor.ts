import type { NodeId } from '../../base/units.ts'
import { sharedHost } from '../../metadata/hosts.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import {
  added,
  hostLookup,
  type Move,
  type Plan,
  type PlannedBroker,
  type PlannedPartition,
  summarize,
} from '../../controller/state/balancer/planner.ts'
import { SpaceBudget } from '../../controller/state/balancer/space-budget.ts'

type Partition = PlannedPartition & { readonly isr: readonly NodeId[] }

/**
 * Gives each of one topic's partitions `factor` replicas, only by adding or only by removing some. Pure and deterministic. A new replica goes
 * to the rack, and then to the broker, that has the fewest, on a host without one. The leader stays; replicas outside the ISR are removed first, and then those
 * of the rack and the broker that have the most.
 */
export function planReplicationFactor(brokers: readonly PlannedBroker[], partitions: readonly Partition[], factor: number): Plan {
  const targets = brokers.filter((it) => it.isUp && !it.isCordoned).map((it) => it.id)
  const budget = new SpaceBudget(brokers.filter((it) => targets.includes(it.id)))
  const racks = new Map(brokers.map((it) => [it.id, it.rack]))
  const hostOf = hostLookup(brokers)
  const hostCount = new Set(targets.map(hostOf)).size
  const onHosts = hostCount === targets.length ? '' : `, on ${hostCount} host(s), and two replicas never share a host`
  const load = new Map<NodeId, number>()
  const count = (id: NodeId, change: number): void => void load.set(id, (load.get(id) ?? 0) + change)
  for (const { replicas } of partitions) for (const id of replicas) count(id, 1)
  const moves: Move[] = []
  for (const { topic, partition, replicas, leader, isr, bytes } of partitions) {
    if (replicas.length === factor) continue
    const refusal = `Cannot change the replication factor of topic ${topic} to ${factor}`
    if (leader < 0) throw new AdminError('LEADER_NOT_AVAILABLE', `${refusal}: partition ${partition} has no leader.`)
    let to = replicas
    const inRack = (id: NodeId): number => to.filter((it) => racks.get(it) === racks.get(id)).length
    const byCrowding = (a: NodeId, b: NodeId): number => inRack(a) - inRack(b) || (load.get(a) ?? 0) - (load.get(b) ?? 0) || a - b
    const byUsefulness = (a: NodeId, b: NodeId): number =>
      Number(isr.includes(a)) - Number(isr.includes(b)) || Number(a === replicas[0]) - Number(b === replicas[0]) || byCrowding(b, a)
    const bySuitability = (a: NodeId, b: NodeId): number =>
      inRack(a) - inRack(b) || Number(budget.fits(b, bytes)) - Number(budget.fits(a, bytes)) || byCrowding(a, b)
    while (to.length !== factor) {
      const grows = to.length < factor
      const taken = new Set(to.map(hostOf))
      const free = targets.filter((it) => !taken.has(hostOf(it)))
      const [id] = grows
        ? free.filter((it) => budget.fitsIfRequired(it, bytes)).sort(bySuitability)
        : to.filter((it) => it !== leader).sort(byUsefulness)
      if (id === undefined && grows && free.length > 0)
        throw new AdminError('INVALID_REPLICA_ASSIGNMENT', `${refusal}: broker ${free.join(', ')} has too little free disk space.`)
      if (id === undefined)
        throw new AdminError('INVALID_REPLICATION_FACTOR', `${refusal}: the number of available brokers is ${targets.length}${onHosts}.`)
      to = grows ? [...to, id] : to.filter((it) => it !== id)
      count(id, grows ? 1 : -1)
      if (grows) budget.add(id, bytes)
    }
    const shared = sharedHost(to, hostOf)
    if (shared !== null)
      throw new AdminError(
        'INVALID_REPLICA_ASSIGNMENT',
        `${refusal}: partition ${partition} would stay on ${shared}. Run "odradek rebalance apply --topic ${topic}" first.`,
      )
    moves.push({ topic, partition, from: replicas, to, bytes: bytes * added(replicas, to).length })
  }
  return summarize(brokers, partitions, moves)
}

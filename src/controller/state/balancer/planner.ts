// Plans a reassignment. Pure and deterministic. The goals, in order of priority:
//
// 1. Excluded brokers hold no replica, no host holds two replicas of a partition, and the copies fit on the disks. A plan that cannot
//    meet this goal is refused.
// 2. Each partition is spread over the racks as evenly as possible.
// 3. Brokers hold equally many replicas, and then about equally many bytes.
// 4. As few replicas as possible are copied. Among equal choices, topics are spread evenly and small partitions move first.
// 5. Brokers are the preferred leader of equally many partitions, with as few changes as possible. This copies nothing.
//
// A fenced or cordoned broker gets no replica, and keeps its own unless it is excluded. A partition without a leader cannot be copied.
import { byTopicAndPartition, type NodeId, partitionName, type TopicPartition } from '../../../base/units.ts'
import type { ErrorName } from '../../../protocol/errors.ts'
import { balance, type Item } from './balancer.ts'
import { balanceBytes } from './byte-balancer.ts'
import { type DiskSpace, inRack, isHostFree, keepsSpread, type Topology } from './placement-rules.ts'
import { SpaceBudget } from './space-budget.ts'

export interface PlannedBroker {
  readonly id: NodeId
  /** Defaults to `id`. */
  readonly host?: NodeId
  readonly rack: string | null
  /** Registered, unfenced and reachable. */
  readonly isUp: boolean
  /** None of its log directories takes new replicas, or it is in maintenance. */
  readonly isCordoned: boolean
  /** Of the log directories that take new replicas, if the broker reports it. */
  readonly space?: DiskSpace | undefined
}

export interface PlannedPartition extends TopicPartition {
  readonly replicas: readonly NodeId[]
  readonly leader: NodeId
  readonly bytes: number
}

export interface PlanOptions {
  /** Brokers that must end without replicas. */
  readonly exclude?: readonly NodeId[]
  /** Moves only the replicas of the excluded brokers. */
  readonly onlyExcluded?: boolean
  readonly ignoreRacks?: boolean
}

export interface Move extends TopicPartition {
  readonly from: readonly NodeId[]
  readonly to: readonly NodeId[]
  /** The bytes to copy to all new replicas; 0 if only the preferred leader changes. */
  readonly bytes: number
}

export interface BrokerLoad {
  readonly replicas: number
  readonly preferredLeaders: number
  readonly bytes: number
}

export interface Plan {
  readonly moves: readonly Move[]
  readonly replicasToCopy: number
  readonly bytesToCopy: number
  readonly brokers: readonly (PlannedBroker & { readonly before: BrokerLoad; readonly after: BrokerLoad })[]
}

/** No plan meets the first goal. The message says what the operator can do. */
export class PlanError extends Error {
  override readonly name = 'PlanError'
  readonly code: ErrorName
  constructor(code: ErrorName, message: string) {
    super(message)
    this.code = code
  }
}

interface Placement extends Item {
  readonly source: PlannedPartition
}

export function planRebalance(cluster: readonly PlannedBroker[], partitions: readonly PlannedPartition[], options: PlanOptions = {}): Plan {
  const brokers = cluster.toSorted((a, b) => a.id - b.id)
  const excluded = new Set(options.exclude)
  const staying = brokers.filter((it) => it.isUp && !excluded.has(it.id))
  const targets = staying.filter((it) => !it.isCordoned)
  if (options.ignoreRacks !== true) requireRacks(targets)
  const racks = new Map(brokers.map((it) => [it.id, options.ignoreRacks === true ? null : it.rack]))
  const placements = interleaved(partitions).map((source) => {
    return { source, topic: source.topic, bytes: source.bytes, original: source.replicas, holders: [...source.replicas] }
  })
  const onlyExcluded = options.onlyExcluded === true
  const topology: Topology = { hostOf: hostLookup(brokers), rackOf: (id) => racks.get(id) }
  const sharesHosts = brokers.some(({ id }) => topology.hostOf(id) !== id)
  const rules = { targets: targets.map((it) => it.id), excluded, topology, sharesHosts, onlyExcluded, budget: new SpaceBudget(targets) }
  placeByCount(placements, rules)
  fitOnDisks(placements, rules)
  placeByBytes(placements, rules)
  for (const placement of placements) restoreOrder(placement)
  placeLeaders(
    placements.filter((it) => it.source.leader >= 0),
    staying.map((it) => it.id),
    onlyExcluded,
  )
  const moves = placements
    .filter((it) => it.holders.join() !== it.original.join())
    .map(({ source: { topic, partition, replicas, bytes }, holders }) => {
      return { topic, partition, from: replicas, to: holders, bytes: bytes * added(replicas, holders).length }
    })
  return summarize(brokers, partitions, moves)
}

/** The totals and the load of each broker before and after `moves`. */
export function summarize(brokers: readonly PlannedBroker[], partitions: readonly PlannedPartition[], moves: readonly Move[]): Plan {
  const targets = new Map(moves.map((it) => [partitionName(it.topic, it.partition), it.to]))
  const before = loads(partitions, (it) => it.replicas)
  const after = loads(partitions, (it) => targets.get(partitionName(it.topic, it.partition)) ?? it.replicas)
  return {
    moves: moves.toSorted(byTopicAndPartition),
    replicasToCopy: moves.reduce((sum, it) => sum + added(it.from, it.to).length, 0),
    bytesToCopy: moves.reduce((sum, it) => sum + it.bytes, 0),
    brokers: brokers.map(({ id, rack, isUp, isCordoned }) => {
      return { id, rack, isUp, isCordoned, before: before.get(id) ?? noLoad, after: after.get(id) ?? noLoad }
    }),
  }
}

export function hostLookup(brokers: readonly PlannedBroker[]): (id: NodeId) => NodeId {
  const hosts = new Map(brokers.map((it) => [it.id, it.host]))
  return (id) => hosts.get(id) ?? id
}

/** The brokers that are in `to` and not in `from`. */
export function added(from: readonly NodeId[], to: readonly NodeId[]): readonly NodeId[] {
  return to.filter((id) => !from.includes(id))
}

const noLoad: BrokerLoad = { replicas: 0, preferredLeaders: 0, bytes: 0 }

function loads(partitions: readonly PlannedPartition[], replicasOf: (it: PlannedPartition) => readonly NodeId[]): Map<NodeId, BrokerLoad> {
  const result = new Map<NodeId, BrokerLoad>()
  for (const partition of partitions) {
    for (const [index, id] of replicasOf(partition).entries()) {
      const { replicas, preferredLeaders, bytes } = result.get(id) ?? noLoad
      result.set(id, { replicas: replicas + 1, preferredLeaders: preferredLeaders + Number(index === 0), bytes: bytes + partition.bytes })
    }
  }
  return result
}

/** Brokers without a rack would count as one rack, and a single broker with a rack would then get a replica of every partition. */
function requireRacks(targets: readonly PlannedBroker[]): void {
  const without = targets.filter((it) => it.rack === null).map((it) => it.id)
  if (without.length === 0 || without.length === targets.length) return
  throw new PlanError(
    'INVALID_REPLICA_ASSIGNMENT',
    `Only some brokers have a rack. Set broker.rack on broker ${without.join(', ')}, or pass --disable-rack-aware.`,
  )
}

/** Spreads each topic's partitions over the whole list, so that any stretch of it samples all topics. */
function interleaved(partitions: readonly PlannedPartition[]): readonly PlannedPartition[] {
  const goldenRatio = 0.618033988749895
  return [...Map.groupBy(partitions.toSorted(byTopicAndPartition), (it) => it.topic).values()]
    .flatMap((list, topicIndex) => list.map((it, index) => ({ it, at: (index + ((topicIndex * goldenRatio) % 1)) / list.length })))
    .sort((a, b) => a.at - b.at)
    .map(({ it }) => it)
}

interface Rules {
  readonly targets: readonly NodeId[]
  readonly excluded: ReadonlySet<NodeId>
  readonly topology: Topology
  readonly sharesHosts: boolean
  readonly budget: SpaceBudget
  readonly onlyExcluded: boolean
}

function isMovable({ source, original }: Placement, id: NodeId, { onlyExcluded }: Rules): boolean {
  return source.leader >= 0 && !(onlyExcluded && original.includes(id))
}

function mayBalance(placement: Placement, from: NodeId, to: NodeId, rules: Rules): boolean {
  const { holders, original, bytes } = placement
  if (!isMovable(placement, from, rules) || !keepsSpread(rules.topology, holders, from, to)) return false
  return original.includes(to) || rules.budget.fits(to, bytes)
}

/** Leaves the budget unchanged, because `balance` needs constant constraints. `fitOnDisks` checks the sum of the copies. */
function placeByCount(placements: readonly Placement[], rules: Rules): void {
  const { targets, excluded, topology, sharesHosts, onlyExcluded } = rules
  const { hostOf } = topology
  const load = new Map(targets.map((id) => [id, 0]))
  const topicLoad = new Map<string, number>()
  const count = ({ topic }: Placement, id: NodeId, change: number): void => {
    if (load.has(id)) load.set(id, (load.get(id) ?? 0) + change)
    topicLoad.set(`${id}:${topic}`, (topicLoad.get(`${id}:${topic}`) ?? 0) + change)
  }
  for (const placement of placements) for (const id of placement.holders) count(placement, id, 1)

  /** The replicas of the current partition that must move and have not moved yet. */
  const evicted = new Set<NodeId>()
  const canReplace = ({ holders }: Placement, id: NodeId, leaving: NodeId): boolean => isHostFree(topology, holders, id, leaving, evicted)
  const rackLoad = ({ holders }: Placement, id: NodeId, leaving: NodeId): number => inRack(topology, holders, id, leaving, evicted)
  const bestTarget = (placement: Placement, leaving: NodeId): NodeId | undefined =>
    targets
      .filter((id) => canReplace(placement, id, leaving))
      .map((id) => ({ id, rack: rackLoad(placement, id, leaving), topic: topicLoad.get(`${id}:${placement.topic}`) ?? 0 }))
      .sort((a, b) => a.rack - b.rack || a.topic - b.topic || (load.get(a.id) ?? 0) - (load.get(b.id) ?? 0))[0]?.id
  const replace = (placement: Placement, from: NodeId, to: NodeId): void => {
    placement.holders[placement.holders.indexOf(from)] = to
    count(placement, from, -1)
    count(placement, to, 1)
  }

  for (const placement of placements) {
    for (const id of placement.original) if (excluded.has(id)) evicted.add(id)
    // Replicas share a host only if `odradek.host.id` changed, or if a controller without the rule placed them.
    if (placement.source.leader >= 0 && (!onlyExcluded || evicted.size > 0))
      for (const id of placement.original.toReversed())
        if (placement.original.some((other) => other !== id && !evicted.has(other) && hostOf(other) === hostOf(id))) evicted.add(id)
    for (const from of evicted) {
      const to = bestTarget(placement, from)
      if (to === undefined || placement.source.leader < 0) throw cannotLeave(placement.source, from, to !== undefined, sharesHosts)
      replace(placement, from, to)
      evicted.delete(from)
    }
    // The most crowded rack gives up a replica first, so that no replica moves twice.
    for (;;) {
      const [from] = placement.holders
        .filter((id) => load.has(id) && isMovable(placement, id, rules))
        .sort((a, b) => rackLoad(placement, b, b) - rackLoad(placement, a, a))
      const crowding = from === undefined ? 0 : rackLoad(placement, from, from)
      if (from === undefined || !targets.some((id) => rackLoad(placement, id, from) < crowding && canReplace(placement, id, from))) break
      replace(placement, from, bestTarget(placement, from) ?? from)
    }
  }
  balance(targets, placements, (it, from, to) => mayBalance(it, from, to, rules))
}

/** Charges the copies to the budget. A replica that does not fit stays where it was, or else goes to another broker. */
function fitOnDisks(placements: readonly Placement[], { targets, excluded, topology, budget }: Rules): void {
  const mustMove = (it: Placement): number => Number(it.original.some((id) => excluded.has(id)))
  const load = new Map(targets.map((id) => [id, placements.filter((it) => it.holders.includes(id)).length]))
  for (const { source, original, holders, bytes } of placements.toSorted((a, b) => mustMove(b) - mustMove(a) || b.bytes - a.bytes)) {
    for (const planned of added(original, holders)) {
      const rackLoad = (id: NodeId): number => inRack(topology, holders, id, planned)
      const cost = (id: NodeId): number => (original.includes(id) ? 0 : budget.fits(id, bytes) ? 1 : 2)
      const [to] = budget.fits(planned, bytes)
        ? [planned]
        : targets
            .filter((id) => id === planned || isHostFree(topology, holders, id, planned))
            .filter((id) => original.includes(id) || budget.fitsIfRequired(id, bytes))
            .sort((a, b) => rackLoad(a) - rackLoad(b) || cost(a) - cost(b) || (load.get(a) ?? 0) - (load.get(b) ?? 0))
      if (to === undefined) {
        const reason = `no broker that can take it has free disk space for its ${bytes} bytes. Free disk space, or add a broker.`
        throw new PlanError('INVALID_REPLICA_ASSIGNMENT', `Cannot move ${partitionName(source.topic, source.partition)}: ${reason}`)
      }
      holders[holders.indexOf(planned)] = to
      load.set(planned, (load.get(planned) ?? 0) - 1)
      load.set(to, (load.get(to) ?? 0) + 1)
      if (!original.includes(to)) budget.add(to, bytes)
    }
  }
}

function placeByBytes(placements: readonly Placement[], rules: Rules): void {
  const move = ({ holders, original, bytes }: Placement, from: NodeId, to: NodeId): void => {
    holders[holders.indexOf(from)] = to
    if (!original.includes(from)) rules.budget.add(from, -bytes)
    if (!original.includes(to)) rules.budget.add(to, bytes)
  }
  balanceBytes(rules.targets, placements, (it, from, to) => mayBalance(it, from, to, rules), move)
}

/** A replica that stays keeps its position in the list. */
function restoreOrder({ holders, original }: Placement): void {
  const fresh = [...added(original, holders)]
  holders.splice(0, holders.length, ...original.flatMap((id) => (holders.includes(id) ? [id] : fresh.splice(0, 1))))
}

function cannotLeave(
  { topic, partition, replicas }: PlannedPartition,
  broker: NodeId,
  hasTarget: boolean,
  sharesHosts: boolean,
): PlanError {
  const start = `Cannot move ${partitionName(topic, partition)} off broker ${broker}`
  if (hasTarget)
    return new PlanError('LEADER_NOT_AVAILABLE', `${start}: the partition has no leader to copy from. Start one of its replicas.`)
  return new PlanError(
    'INVALID_REPLICATION_FACTOR',
    `${start}: its replication factor is ${replicas.length}, and too few other brokers are running and not cordoned or in maintenance. ` +
      `${sharesHosts ? 'Two replicas never share a host. Add a host' : 'Add a broker'}, or lower the replication factor.`,
  )
}

function placeLeaders(placements: readonly Placement[], brokers: readonly NodeId[], onlyExcluded: boolean): void {
  const leaders = placements.map(({ topic, original, holders }) => ({
    topic,
    bytes: 0,
    original: original.slice(0, 1),
    holders: holders.slice(0, 1),
    replicas: holders,
    isFixed: onlyExcluded && added(original, holders).length === 0,
  }))
  balance(brokers, leaders, (it, _, to) => !it.isFixed && it.replicas.includes(to))
  for (const { holders, replicas } of leaders) replicas.splice(0, replicas.length, ...holders, ...added(holders, replicas))
}

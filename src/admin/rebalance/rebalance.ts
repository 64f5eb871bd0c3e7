// Plans, starts, follows and cancels a rebalance. The cluster holds all state, so each step may be run by another process.
import { type Backoff, backoffMs } from '../../base/backoff.ts'
import { type Millis, type NodeId, partitionName, type TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { type ClusterState, isReassigning, isUp } from '../health/cluster-state.ts'
import { describeLogs } from '../log-dirs.ts'
import { describeTopics } from '../topics.ts'
import { plannedBrokers, targetOf } from './plan-file.ts'
import { added, type Plan, PlanError, type PlanOptions, planRebalance } from '../../controller/state/balancer/planner.ts'
import { electPreferredLeaders, listReassignments, nameOf, reassign, type Reassignment } from './reassignments.ts'
import type { Copy, ThrottleEntry } from './throttle-changes.ts'
import { applySteps, maybeReleaseThrottles, prepareThrottle, type Released } from './throttles.ts'

export interface RebalanceScope extends PlanOptions {
  /** Balances only these topics. */
  readonly topics?: readonly string[]
}

export interface MoveProgress extends Reassignment {
  readonly bytesCopied: number
  readonly bytesTotal: number
}

export interface Progress {
  readonly partitionsDone: number
  readonly partitionsTotal: number
  readonly bytesCopied: number
  readonly bytesTotal: number
}

export interface Started {
  readonly moves: readonly Copy[]
  readonly throttleEntries: readonly ThrottleEntry[]
  /** Brokers on which the operator's own rate applies. */
  readonly keptRates: readonly NodeId[]
}

export interface Finished extends Progress {
  readonly leadersElected: number
  readonly ratesLeft: readonly NodeId[]
  /** Partitions that ended on other replicas, because their move was cancelled or replaced. */
  readonly notMoved: readonly string[]
}

const pollBackoff: Backoff = { firstMs: 50, maxMs: 1000 }
const sizesTimeoutMs: Millis = 2000
/** How long a broker's metadata may trail the controller's. */
export const metadataDelayMs: Millis = 2000

/** Changes nothing. */
export function planFor(state: ClusterState, scope: RebalanceScope): Plan {
  const { topics, exclude = [] } = scope
  const missing = topics?.find((name) => !state.partitions.some((it) => it.topic === name))
  if (missing !== undefined) throw new AdminError('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${missing} does not exist.`)
  for (const id of exclude) requireBroker(state, id)
  const moving = state.partitions.filter(isReassigning).length
  if (moving > 0) {
    const remedy = 'Follow them with "odradek rebalance status", or stop them with "odradek rebalance cancel".'
    throw new AdminError('REASSIGNMENT_IN_PROGRESS', `Cannot plan while reassignments are in progress (${moving} left). ${remedy}`)
  }
  const partitions = state.partitions.filter((it) => topics?.includes(it.topic) ?? true)
  try {
    return planRebalance(plannedBrokers(state), partitions, scope)
  } catch (error) {
    throw error instanceof PlanError ? new AdminError(error.code, error.message) : error
  }
}

export function requireBroker({ brokers }: ClusterState, id: NodeId): void {
  if (brokers.some((it) => it.id === id)) return
  throw new AdminError('BROKER_ID_NOT_REGISTERED', `Broker ${id} does not exist. The brokers are ${brokers.map((it) => it.id).join(', ')}.`)
}

/** The reassignments that are under way, as moves. */
export function ongoingMoves({ partitions }: ClusterState): Copy[] {
  return partitions.filter(isReassigning).map((it) => {
    return { topic: it.topic, partition: it.partition, from: added(it.adding, it.replicas), to: targetOf(it) }
  })
}

/** Starts `fresh`. The throttle also covers `ongoing`, so a second call changes the rate. If a move is refused, the others continue. */
export async function startMoves(
  client: AdminClient,
  state: ClusterState,
  {
    fresh,
    ongoing,
    bytesPerSecond,
  }: { readonly fresh: readonly Copy[]; readonly ongoing: readonly Copy[]; readonly bytesPerSecond?: number },
): Promise<Started> {
  const moves = [...ongoing, ...fresh]
  const running = state.brokers.filter(isUp).map((it) => it.id)
  const throttle = bytesPerSecond === undefined ? null : await prepareThrottle(client, moves, bytesPerSecond, running)
  const { steps = [], entries = [], keptRates = [] } = throttle ?? {}
  try {
    await applySteps(client, steps)
    const errors = await reassign(client, fresh)
    // Until the moves had started, a concurrent command could take their throttle for a leftover.
    await applySteps(client, steps)
    const [first] = errors.values()
    if (first !== undefined)
      throw new AdminError(first.code, `${first.message} ${fresh.length - errors.size} of ${fresh.length} moves have started.`)
  } catch (error) {
    // The first error is the one to report, and the next command removes what is left.
    await maybeReleaseThrottles(client, entries).catch(() => {})
    throw error
  }
  return { moves, throttleEntries: entries, keptRates }
}

/** Waits until the moves are over, removes their throttles and elects their preferred leaders. */
export async function followMoves(client: AdminClient, started: Started, onProgress: (progress: Progress) => void): Promise<Finished> {
  const { moves } = started
  const names = new Set(moves.map(nameOf))
  const totals = new Map<string, number>()
  let entries = started.throttleEntries
  let leadersElected = 0
  let left = moves.length
  for (let polls = 0; ; polls += 1) {
    const ongoing = (await listReassignments(client)).filter((it) => names.has(nameOf(it)))
    const measured = await measureMoves(client, ongoing)
    for (const it of measured) totals.set(nameOf(it), it.bytesTotal)
    const bytesTotal = [...totals.values()].reduce((sum, it) => sum + it, 0)
    const bytesCopied = bytesTotal - measured.reduce((sum, it) => sum + it.bytesTotal - it.bytesCopied, 0)
    const progress = { partitionsDone: moves.length - ongoing.length, partitionsTotal: moves.length, bytesCopied, bytesTotal }
    if (ongoing.length === 0) {
      const released = await maybeReleaseThrottles(client, entries)
      leadersElected += released.leadersElected + (await electPreferredLeaders(client, moves))
      return { ...progress, leadersElected, ratesLeft: released.ratesLeft, notMoved: await findNotMoved(client, moves) }
    }
    onProgress(progress)
    if (ongoing.length < left && entries.length > 0) {
      const released = await maybeReleaseThrottles(client, entries)
      entries = released.kept
      leadersElected += released.leadersElected
    }
    left = ongoing.length
    await client.sleep(backoffMs(pollBackoff, polls))
  }
}

/** Adds the bytes that the new replicas have and need. Changes nothing. */
export async function measureMoves(client: AdminClient, ongoing: readonly Reassignment[]): Promise<MoveProgress[]> {
  const brokers = [...new Set(ongoing.flatMap((it) => it.replicas))]
  const measure = async (id: NodeId) => {
    const own = ongoing.filter((it) => it.replicas.includes(id))
    return [id, (await describeLogs(client, id, own, { retry: false, timeoutMs: sizesTimeoutMs })).sizes] as const
  }
  const sizes = new Map(await Promise.all(brokers.map(measure)))
  return ongoing.map((move) => {
    const sizeOn = (id: NodeId): number => sizes.get(id)?.get(nameOf(move)) ?? 0
    const bytesTotal = Math.max(...move.replicas.map(sizeOn)) * move.adding.length
    return { ...move, bytesCopied: move.adding.reduce((sum, id) => sum + sizeOn(id), 0), bytesTotal }
  })
}

/** Reverts the partitions to their previous replicas, and removes the throttles. */
export async function cancelMoves(client: AdminClient, moves: readonly TopicPartition[]): Promise<Released> {
  const [first] = (
    await reassign(
      client,
      moves.map(({ topic, partition }) => ({ topic, partition, to: null })),
    )
  ).values()
  const released = await maybeReleaseThrottles(client)
  if (first !== undefined) throw first
  return released
}

function findNotMoved(client: AdminClient, moves: readonly Copy[]): Promise<string[]> {
  const find = async (): Promise<string[]> => {
    const topics = await describeTopics(client, null)
    const current = new Map(
      topics.flatMap(({ name, partitions }) => partitions.map((it) => [partitionName(name, it.partition), it.replicas])),
    )
    return moves.filter((it) => (current.get(nameOf(it)) ?? it.to).join() !== it.to.join()).map(nameOf)
  }
  return client.retrying({ timeoutMs: metadataDelayMs }, find, (names) => names.length > 0)
}

// Plans, measures and cancels a rebalance. mover.ts carries it out.
import type { Millis, NodeId } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { type ClusterState, isReassigning } from '../health/cluster-state.ts'
import { readMinIsr } from '../health/read-state.ts'
import { describeLogs } from '../log-dirs.ts'
import { nameOf } from '../topics.ts'
import { plannedBrokers, targetOf } from './plan-file.ts'
import { added, type Move, type Plan, PlanError, type PlanOptions, planRebalance } from '../../controller/state/balancer/planner.ts'
import { listReassignments, reassign, type Reassignment } from './reassignments.ts'
import { maybeReleaseThrottles, type Released } from './throttles.ts'

export interface RebalanceScope extends PlanOptions {
  /** Balances only these topics. */
  readonly topics?: readonly string[]
}

export interface MoveProgress extends Reassignment {
  readonly bytesCopied: number
  readonly bytesTotal: number
}

/** A running plan starts its next wave within this time after the last one has ended. */
const waveGapMs: Millis = 1500
const watchPollMs: Millis = 20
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

/**
 * The moves during which a leader that runs Kafka refuses acks=all. It caps `min.insync.replicas` at the number of
 * replicas, and a new replica raises that cap before it is in sync (Partition.effectiveMinIsr). Empty if the user may not describe the
 * topics' configs.
 */
export async function movesUnderMinIsr(client: AdminClient, moves: readonly Move[]): Promise<Move[]> {
  const copying = moves.filter((it) => added(it.from, it.to).length > 0)
  try {
    const minIsr = await readMinIsr(client, copying)
    return copying.filter((it) => it.from.length < (minIsr.get(it.topic) ?? 1))
  } catch (error) {
    if (!hasCode(error, 'TOPIC_AUTHORIZATION_FAILED')) throw error
    return []
  }
}

/** The reassignments that are under way, as moves. */
export function ongoingMoves({ partitions }: ClusterState): Move[] {
  return partitions.filter(isReassigning).map((it) => {
    return {
      topic: it.topic,
      partition: it.partition,
      from: added(it.adding, it.replicas),
      to: targetOf(it),
      bytes: it.bytes * it.adding.length,
    }
  })
}

/** The state after the ongoing `moves` have completed (`to`) or were cancelled (`from`). */
export function assuming(state: ClusterState, moves: readonly Move[], outcome: 'from' | 'to'): ClusterState {
  const outcomes = new Map(moves.map((it) => [nameOf(it), { replicas: it[outcome], adding: [], removing: [] }]))
  return { ...state, partitions: state.partitions.map((it) => ({ ...it, ...outcomes.get(nameOf(it)) })) }
}

/** Whether the ongoing moves are a part of a rebalance of the whole cluster: each of their copies saves one, and more are needed. */
export function isPartialRebalance(state: ClusterState): boolean {
  const moves = ongoingMoves(state)
  const copiesLeft = (outcome: 'from' | 'to'): number => planFor(assuming(state, moves, outcome), {}).replicasToCopy
  try {
    const left = copiesLeft('to')
    return left > 0 && copiesLeft('from') - left >= moves.flatMap((it) => added(it.from, it.to)).length
  } catch (error) {
    if (error instanceof AdminError) return false
    throw error
  }
}

/** Lists the reassignments repeatedly, for long enough to see the next wave of a plan that another process runs. */
export async function* watchReassignments(client: AdminClient): AsyncGenerator<readonly Reassignment[]> {
  const { clock } = client.ports
  yield await listReassignments(client)
  const deadline = clock.mono() + waveGapMs
  while (clock.mono() < deadline) {
    await client.sleep(watchPollMs)
    yield await listReassignments(client)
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

/** Reverts all ongoing moves, and removes their throttles. A running plan stops when it sees one of its moves reverted. */
export async function cancelMoves(client: AdminClient): Promise<Released & { readonly cancelled: readonly string[] }> {
  const cancelled = new Set<string>()
  let firstError: AdminError | undefined
  for await (const ongoing of watchReassignments(client)) {
    const targets = ongoing.filter((it) => !cancelled.has(nameOf(it))).map((it) => ({ ...it, to: null }))
    const [error] = (await reassign(client, targets)).values()
    firstError ??= error
    for (const target of targets) cancelled.add(nameOf(target))
  }
  const released = await maybeReleaseThrottles(client)
  if (firstError !== undefined) throw firstError
  return { ...released, cancelled: [...cancelled] }
}

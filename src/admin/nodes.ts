// Maintenance of one broker: moving its leadership away, waiting for it after a restart, and unregistering it.
import type { NodeId } from '../base/units.ts'
import { apis } from '../protocol/apis.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError, check, isBrokerUnavailable } from '../network/client/admin-error.ts'
import { type BrokerState, type ClusterState, type HealthState, isReassigning, isUp, isVoter } from './health/cluster-state.ts'
import { evaluateStop, partitionList, type StopCheck } from './health/evaluate.ts'
import { probeTimeoutMs, readClusterState } from './health/read-state.ts'
import type { Move } from '../controller/state/balancer/planner.ts'
import { electPreferredLeaders, reassign } from './rebalance/reassignments.ts'
import { metadataDelayMs } from './rebalance/rebalance.ts'
import { describeTopics, nameOf } from './topics.ts'

export interface NodeSummary extends Omit<BrokerState, 'report'> {
  readonly controller: 'active' | 'voter' | null
  readonly leaders: number
  readonly replicas: number
  readonly outOfSync: number
  readonly bytes: number
  readonly stop: StopCheck
}

/** The brokers, with their load and whether each may be stopped. Pure. */
export function summarizeNodes(state: HealthState): NodeSummary[] {
  return state.brokers.map(({ report: _report, ...broker }) => {
    const held = state.partitions.filter((it) => it.replicas.includes(broker.id))
    return {
      ...broker,
      controller: controllerRoleOf(state, broker.id),
      leaders: held.filter((it) => it.leader === broker.id).length,
      replicas: held.length,
      outOfSync: held.filter((it) => !it.isr.includes(broker.id)).length,
      bytes: held.reduce((sum, it) => sum + it.bytes, 0),
      stop: evaluateStop(state, broker.id),
    }
  })
}

export function controllerRoleOf(state: HealthState, id: NodeId): NodeSummary['controller'] {
  if (state.quorum.kind !== 'unavailable' && state.quorum.leader === id) return 'active'
  return isVoter(state, id) ? 'voter' : null
}

/** For each partition that the broker leads, a replica order that prefers the in-sync replica with the fewest leaderships. Pure. */
export function planLeaderDrain(state: ClusterState, id: NodeId): Move[] {
  const successors = state.brokers.filter((it) => isUp(it) && it.id !== id && it.inMaintenance !== true)
  const leaders = new Map(successors.map((it) => [it.id, 0]))
  const count = (broker: NodeId): void => {
    if (leaders.has(broker)) leaders.set(broker, (leaders.get(broker) ?? 0) + 1)
  }
  for (const { leader } of state.partitions) count(leader)
  return state.partitions.flatMap((it) => {
    // A new replica order would replace the target of an ongoing reassignment.
    if (it.leader !== id || isReassigning(it)) return []
    const [next] = it.isr.filter((other) => leaders.has(other)).sort((a, b) => (leaders.get(a) ?? 0) - (leaders.get(b) ?? 0))
    if (next === undefined) return []
    count(next)
    const to = [next, ...it.replicas.filter((other) => other !== next)]
    return [{ topic: it.topic, partition: it.partition, from: it.replicas, to, bytes: 0 }]
  })
}

/**
 * Transfers leadership as planned, and returns the partitions that the broker still leads. The protocol can elect only the first replica,
 * so this changes the replica order, elects, and restores the order. Pass a client that an interrupt does not cancel.
 */
export async function drainLeaders(client: AdminClient, id: NodeId, moves: readonly Move[]): Promise<string[]> {
  const reordered = moves.filter((it) => it.from[0] !== it.to[0])
  // Outdated metadata can list the old and new replicas of a move together. The controller then refuses the list.
  const options = { keepFactor: true }
  const restore = async (refused: ReadonlyMap<string, unknown>): Promise<void> => {
    const targets = reordered.filter((it) => !refused.has(nameOf(it))).map((it) => ({ ...it, to: it.from }))
    const [error] = (await reassign(client, targets, options)).values()
    if (error !== undefined) throw error
  }
  let refused = new Map<string, AdminError>()
  try {
    refused = await reassign(client, reordered, options)
    await electPreferredLeaders(client, moves)
  } finally {
    await restore(refused)
  }
  const planned = new Map(moves.filter((it) => !refused.has(nameOf(it))).map((it) => [nameOf(it), it.from.join()]))
  const read = async () =>
    (await describeTopics(client, null)).flatMap(({ name, partitions }) => partitions.map((it) => ({ topic: name, ...it })))
  const partitions = await client.retrying({ timeoutMs: metadataDelayMs }, read, (all) =>
    all.some((it) => planned.has(nameOf(it)) && (it.leader === id || it.replicas.join() !== planned.get(nameOf(it)))),
  )
  return partitions.filter((it) => it.leader === id).map(nameOf)
}

/**
 * Why the node is not in sync, or null if it is.
 *
 * After a crash, other brokers list a broker in its ISRs until its session expires or it registers again. The broker itself responds only
 * once it has applied its new registration, which removes it from those ISRs. Its own metadata therefore decides, together with `state`.
 */
export async function findSyncProblem(client: AdminClient, state: HealthState, id: NodeId): Promise<string | null> {
  const { quorum } = state
  if (quorum.kind === 'unavailable') return 'the metadata quorum has no active controller'
  const voter = quorum.kind === 'kraft' ? quorum.voters.find((it) => it.id === id) : undefined
  const voterProblem = voter === undefined || voter.isCaughtUp ? null : 'its controller has not caught up with the quorum leader'
  const broker = state.brokers.find((it) => it.id === id)
  if (broker === undefined) return voter === undefined ? 'it is not registered' : voterProblem
  if (broker.isFenced) return 'it is fenced'
  if (broker.failure !== null) return 'it does not respond'
  const held = state.partitions.filter((it) => it.replicas.includes(id) && !it.adding.includes(id))
  const lagging = (names: readonly string[]): string | null =>
    names.length === 0 ? null : `it is not in the ISR of ${partitionList(names)}`
  const problem = lagging(held.filter((it) => !it.isr.includes(id)).map(nameOf)) ?? voterProblem
  if (problem !== null) return problem
  try {
    const body = { topics: null, allowAutoTopicCreation: false }
    const own = await client.toBroker(id, apis.metadata, body, { retry: false, timeoutMs: probeTimeoutMs(client) })
    if (!own.brokers.some((it) => it.nodeId === id)) return 'it is fenced'
    const inSync = new Set(
      own.topics.flatMap(({ name, partitions }) =>
        partitions.filter((it) => it.isrNodes.includes(id)).map((it) => nameOf({ topic: name ?? '', partition: it.partitionIndex })),
      ),
    )
    return lagging(held.map(nameOf).filter((name) => !inSync.has(name)))
  } catch (error) {
    if (!isBrokerUnavailable(error)) throw error
    return 'it does not respond'
  }
}

/** Gives the broker back the partitions that prefer it, and returns their number. */
export function restoreLeaders(client: AdminClient, { partitions }: ClusterState, id: NodeId): Promise<number> {
  return electPreferredLeaders(
    client,
    partitions.filter((it) => it.replicas[0] === id && it.leader !== id),
  )
}

/** Rejects unless the broker is stopped and has no replicas. Waits for a broker that has just died to be fenced. Changes nothing. */
export async function checkRemovable(client: AdminClient, id: NodeId): Promise<void> {
  const holds = ({ partitions }: ClusterState): string[] => partitions.filter((it) => it.replicas.includes(id)).map(nameOf)
  const state = await client.retrying(
    {},
    () => readClusterState(client),
    (it) => holds(it).length === 0 && it.brokers.some((broker) => broker.id === id && broker.failure !== null),
  )
  if (holds(state).length > 0) {
    const remedy = `Move them first with "odradek node drain ${id} --replicas".`
    throw new AdminError('INVALID_REQUEST', `Broker ${id} still has replicas of ${partitionList(holds(state))}. ${remedy}`)
  }
  if (state.brokers.some((it) => it.id === id && !it.isFenced))
    throw new AdminError('INVALID_REQUEST', `Broker ${id} is still running. Stop it first.`)
}

export async function unregisterBroker(client: AdminClient, id: NodeId): Promise<void> {
  const response = await client.toAny(apis.unregisterBroker, { brokerId: id }, { errorCodes: (it) => [it.errorCode] })
  check(response.errorCode, `remove broker ${id}`, response.errorMessage)
}

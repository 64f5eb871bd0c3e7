// Finds the replicas that a drain has yet to move. The controller may place new partitions on a broker while its replicas move away.
import type { Millis, NodeId } from '../../base/units.ts'
import type { Move } from '../../controller/state/balancer/planner.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { type ClusterState, isInMaintenance, isReassigning, type PartitionState } from '../health/cluster-state.ts'
import { partitionList } from '../health/evaluate.ts'
import { readClusterState, readHealthState } from '../health/read-state.ts'
import { startMaintenance } from '../maintenance.ts'
import { nameOf } from '../topics.ts'
import { assuming, ongoingMoves, planFor, type RebalanceScope } from './rebalance.ts'

export interface Drain extends RebalanceScope {
  readonly exclude: readonly NodeId[]
}

/** Further plans after the first. Each covers only the partitions that were created during the previous one. */
export const drainRoundsMax = 20
/** A broker that still gets replicas after this many further plans goes into maintenance, which keeps new partitions off it. */
const roundsWithoutMaintenance = 1
const reassignmentPollMs: Millis = 500

/**
 * Empty only if the brokers have no replicas. Waits while another command moves one of their partitions, and rejects if a replica cannot
 * move. `rounds` counts the earlier calls that returned moves.
 */
export async function nextDrainMoves(client: AdminClient, drain: Drain, rounds: number, onWait: () => void): Promise<readonly Move[]> {
  let state = await readClusterState(client)
  while (state.partitions.some((it) => isLeft(drain, it) && isReassigning(it) && it.leader >= 0)) {
    onWait()
    await client.sleep(reassignmentPollMs)
    state = await readClusterState(client)
  }
  const moves = planLeftMoves(state, drain, rounds)
  if (moves.length > 0 && rounds >= roundsWithoutMaintenance) await maybeStartMaintenance(client, drain)
  return moves
}

/**
 * For a drain that nobody follows: lets the controller keep new partitions off the brokers. Returns the moves of the partitions that
 * were placed there after `planned` was computed.
 */
export async function prepareDetachedDrain(client: AdminClient, drain: Drain, planned: readonly Move[]): Promise<readonly Move[]> {
  await maybeStartMaintenance(client, drain)
  const state = await readClusterState(client)
  const names = new Set(planned.map(nameOf))
  const others = ongoingMoves(state).filter((it) => !names.has(nameOf(it)))
  return planLeftMoves(assuming(state, [...others, ...planned], 'to'), drain, 0).filter((it) => !names.has(nameOf(it)))
}

function isLeft(drain: Drain, { topic, replicas }: PartitionState): boolean {
  return (drain.topics?.includes(topic) ?? true) && replicas.some((id) => drain.exclude.includes(id))
}

function planLeftMoves(state: ClusterState, drain: Drain, rounds: number): readonly Move[] {
  const left = state.partitions.filter((it) => isLeft(drain, it))
  if (left.length === 0) return []
  // An earlier round may have started the maintenance, which outlasts a failed drain.
  const maintenanceNotes = state.brokers
    .filter((it) => drain.exclude.includes(it.id) && it.inMaintenance === true)
    .map(({ id }) => `Broker ${id} stays in maintenance until you run "odradek node undrain ${id}".`)
  const problem = [
    `Broker ${drain.exclude.join(', ')} still has replicas of ${partitionList(left.map(nameOf))}.`,
    ...maintenanceNotes,
  ].join(' ')
  if (rounds >= drainRoundsMax)
    throw new AdminError(
      'INVALID_REPLICA_ASSIGNMENT',
      `${problem} It gets new ones as fast as they move. Stop creating topics, and drain it again.`,
    )
  // The other partitions count as load, also while they move.
  const partitions = state.partitions.map((it) => ({ ...it, adding: [], removing: [] }))
  const topics = drain.topics && [...new Set(left.map((it) => it.topic))]
  let moves: readonly Move[]
  try {
    moves = planFor({ ...state, partitions }, { ...drain, ...(topics && { topics }), onlyExcluded: true }).moves
  } catch (error) {
    throw error instanceof AdminError ? new AdminError(error.code, `${problem} ${error.message}`) : error
  }
  const names = new Set(left.map(nameOf))
  const own = moves.filter((it) => names.has(nameOf(it)))
  if (own.length === 0) throw new AdminError('LEADER_NOT_AVAILABLE', `${problem} They cannot move without a leader.`)
  return own
}

/** Does nothing for a drain of single topics, without the right, or with Kafka's controller. Further rounds may still empty the brokers. */
async function maybeStartMaintenance(client: AdminClient, { exclude, topics }: Drain): Promise<void> {
  if (topics !== undefined) return
  try {
    const state = await readHealthState(client)
    for (const id of exclude) if (!isInMaintenance(state, id)) await startMaintenance(client, state, id)
  } catch (error) {
    if (!hasCode(error, 'UNSUPPORTED_VERSION', 'CLUSTER_AUTHORIZATION_FAILED', 'TOPIC_AUTHORIZATION_FAILED')) throw error
  }
}

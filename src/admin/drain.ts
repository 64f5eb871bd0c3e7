// Moves leadership off a broker before it stops.
import type { NodeId } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { type HealthState, isVoter } from './health/cluster-state.ts'
import { evaluateStop, type StopCheck } from './health/evaluate.ts'
import { readHealthState, waitForVoterFetches } from './health/read-state.ts'
import { checkMaintenance, startMaintenance } from './maintenance.ts'
import { drainLeaders, planLeaderDrain } from './nodes.ts'
import { requireBroker } from './rebalance/rebalance.ts'

export interface DrainRequest {
  readonly id: NodeId
  /** Puts the broker into maintenance. */
  readonly hold: boolean
}

export interface DrainOutcome extends StopCheck {
  readonly leadersMoved: number
  readonly leadersLeft: number
  /** The partitions that the broker still leads, or null without an active controller. */
  readonly stillLed: readonly string[] | null
}

/** Rejects if the node cannot be drained. Changes nothing. */
export async function readDrainState(client: AdminClient, { id, hold }: DrainRequest): Promise<HealthState> {
  await waitForVoterFetches(client)
  const state = await readHealthState(client)
  if (!isVoter(state, id)) requireBroker(state, id)
  if (hold && state.quorum.kind !== 'unavailable') checkMaintenance(state, id)
  return state
}

/** Without `hold`, this reorders replicas and then restores their order, so pass a client that is not cancelled in between. */
export async function drainBroker(client: AdminClient, state: HealthState, request: DrainRequest): Promise<DrainOutcome> {
  const led = state.partitions.filter((it) => it.leader === request.id).length
  const stillLed = await moveLeaders(client, state, request)
  const leadersMoved = Math.max(0, led - (stillLed?.length ?? led))
  return { ...evaluateStop(state, request.id), leadersMoved, leadersLeft: led - leadersMoved, stillLed }
}

async function moveLeaders(client: AdminClient, state: HealthState, { id, hold }: DrainRequest): Promise<string[] | null> {
  if (hold) return startMaintenance(client, state, id)
  return state.quorum.kind === 'unavailable' ? null : drainLeaders(client, id, planLeaderDrain(state, id))
}

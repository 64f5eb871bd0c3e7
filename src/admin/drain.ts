// Moves leadership off a broker, and checks whether the broker is then safe to stop.
import type { NodeId } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError } from '../network/client/admin-error.ts'
import { type HealthState, isVoter } from './health/cluster-state.ts'
import { evaluateStop, type StopCheck } from './health/evaluate.ts'
import { readFreshHealthState } from './health/read-state.ts'
import { checkMaintenance, hasSuccessor, startMaintenance } from './maintenance.ts'
import { drainLeaders, planLeaderDrain } from './nodes.ts'
import { requireBroker } from './rebalance/rebalance.ts'

export interface DrainRequest {
  readonly id: NodeId
  /** Puts the broker into maintenance. */
  readonly hold: boolean
}

export interface DrainClients {
  readonly reader: AdminClient
  /** Without `hold`, a drain reorders replicas and then restores their order, so this client must not be cancelled in between. */
  readonly writer: AdminClient
}

export interface DrainSummary extends StopCheck {
  readonly leadersMoved: number
  readonly leadersLeft: number
}

export interface DrainOutcome extends DrainSummary {
  /** The partitions that the broker still leads, or null without an active controller. */
  readonly stillLed: readonly string[] | null
}

/** Rejects if the node cannot be drained. Changes nothing. `id` may be a controller without the broker role. */
export async function readDrainState(client: AdminClient, { id, hold }: DrainRequest): Promise<HealthState> {
  const state = await readFreshHealthState(client)
  // Only an active controller lists the voters.
  if (state.quorum.kind === 'unavailable') return state
  if (!isVoter(state, id)) requireBroker(state, id)
  if (hold) checkMaintenance(state, id)
  return state
}

export function previewDrain(state: HealthState, { id, hold }: DrainRequest): DrainSummary {
  if (hold) checkMaintenance(state, id)
  const led = state.partitions.filter((it) => it.leader === id)
  const moved = hold ? led.filter((it) => hasSuccessor(state, id, it.isr)) : planLeaderDrain(state, id)
  return { ...evaluateStop(state, id), leadersMoved: moved.length, leadersLeft: led.length - moved.length }
}

/** `state` plans the moves. The verdict comes from a state that is read afterwards, because another node may have failed meanwhile. */
export async function drainBroker({ reader, writer }: DrainClients, state: HealthState, request: DrainRequest): Promise<DrainOutcome> {
  const led = state.partitions.filter((it) => it.leader === request.id).length
  const stillLed = await moveLeaders(writer, state, request)
  if (stillLed === null) return { ...evaluateStop(state, request.id), leadersMoved: 0, leadersLeft: led, stillLed }
  const check = await checkAfterDrain(reader, request.id)
  return { ...check, leadersMoved: Math.max(0, led - stillLed.length), leadersLeft: stillLed.length, stillLed }
}

async function moveLeaders(client: AdminClient, state: HealthState, { id, hold }: DrainRequest): Promise<string[] | null> {
  if (hold) return startMaintenance(client, state, id)
  return state.quorum.kind === 'unavailable' ? null : drainLeaders(client, id, planLeaderDrain(state, id))
}

/** A failed read is a reason and not an error, so that the caller still learns what the drain has changed. */
async function checkAfterDrain(client: AdminClient, id: NodeId): Promise<StopCheck> {
  try {
    return evaluateStop(await readFreshHealthState(client), id)
  } catch (error) {
    if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
    const message = `The state of the cluster after the drain is unknown. ${error.message}`
    return { safe: false, reasons: [{ kind: 'other', message, nodes: [], partitions: [] }] }
  }
}

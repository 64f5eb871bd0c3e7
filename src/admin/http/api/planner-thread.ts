// The entry point of the thread that computes one rebalance plan.
import { parentPort, workerData } from 'node:worker_threads'
import { AdminError, type AdminErrorCode } from '../../../network/client/admin-error.ts'
import type { ClusterState } from '../../health/cluster-state.ts'
import type { Plan } from '../../../controller/state/balancer/planner.ts'
import { planFor, type RebalanceScope } from '../../rebalance/rebalance.ts'

export interface PlannerInput {
  readonly state: ClusterState
  readonly scope: RebalanceScope
}

export type PlannerOutput = { readonly plan: Plan } | { readonly code: AdminErrorCode; readonly message: string }

function compute({ state, scope }: PlannerInput): PlannerOutput {
  try {
    return { plan: planFor(state, scope) }
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    return { code: error.code, message: error.message }
  }
}

parentPort?.postMessage(compute(workerData as PlannerInput))

// The interface between a node's API and the `odradek dev` process that started the node, and their IPC messages.

export const nodeStates = ['starting', 'running', 'paused', 'stopping', 'down'] as const
export type NodeState = (typeof nodeStates)[number]

export const nodeActions = ['kill', 'pause', 'resume', 'restart'] as const
export type NodeAction = (typeof nodeActions)[number]

export const loadStates = ['stopped', 'starting', 'running', 'waiting', 'stopping'] as const

export interface DevNode {
  readonly id: number
  readonly state: NodeState
  /** The origin of the node's console. */
  readonly url: string
}

export interface LoadStatus {
  /** `waiting`: the cluster has not accepted records for a second. `stopping`: the reader is catching up with the producer. */
  readonly state: (typeof loadStates)[number]
  readonly topic: string
  readonly group: string
  readonly acknowledged: number
  /** Acknowledged records that the reader has received. */
  readonly read: number
  /** Acknowledged records that are missing from the log. */
  readonly lost: number
  /** The longest wait for an acknowledgement, including the current one. */
  readonly longestPauseMs: number
  /** The error that ended the last run. */
  readonly error: string | null
}

export interface DevStatus {
  readonly nodes: readonly DevNode[]
  readonly load: LoadStatus
}

export interface ActionPlan {
  /** The keys with the same effect in the terminal of `odradek dev`. */
  readonly keys: string
  readonly impact: readonly string[]
  /** The consequences that make a part of the cluster unavailable. */
  readonly warnings: readonly string[]
  /** The reason why the action is not possible; null if it is. */
  readonly refusal: string | null
}

export type DevRequest =
  | { readonly type: 'status' }
  | { readonly type: 'node'; readonly id: number; readonly action: NodeAction; readonly dryRun: boolean }
  | { readonly type: 'load'; readonly action: 'start' | 'stop'; readonly dryRun: boolean }

export interface DevResponse {
  readonly status: DevStatus
  /** Null for a status request, and for an unknown node. */
  readonly plan: ActionPlan | null
}

export interface ToSupervisor {
  readonly requestId: number
  readonly request: DevRequest
}

export type FromSupervisor = { readonly requestId: number; readonly response: DevResponse } | { readonly origins: readonly string[] }

export interface DevSupervisor {
  /** The console origins of all nodes. */
  readonly origins: readonly string[]
  /** Resolves with null if the supervisor does not respond. */
  request(request: DevRequest): Promise<DevResponse | null>
}

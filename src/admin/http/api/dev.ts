// The routes of `odradek dev`. The supervisor that started this node executes them.
import * as v from 'valibot'
import { CLUSTER_NAME } from '../../../network/security/acls/acl.ts'
import { type ActionPlan, type DevRequest, type DevResponse, loadStates, nodeActions, nodeStates } from '../dev-supervisor.ts'
import type { ConsoleNode, RequestContext } from './context.ts'
import { ApiError } from './errors.ts'
import { change, described, integerParam, type Route, route, type Shape } from './route.ts'

const devCluster = v.object({
  servingNodeId: v.number(),
  nodes: v.array(v.object({ id: v.number(), state: v.picklist(nodeStates), url: described(v.string(), "The node's console.") })),
  load: v.object({
    state: described(v.picklist(loadStates), '`waiting`: no record has been acknowledged for a second.'),
    topic: v.string(),
    group: v.string(),
    acknowledged: v.number(),
    read: described(v.number(), 'Acknowledged records that the reader has received.'),
    lost: described(v.number(), 'Acknowledged records that are missing from the log.'),
    longestPauseMs: described(v.number(), 'The longest wait for an acknowledgement, including the current one.'),
    error: described(v.nullable(v.string()), 'The error that ended the last run.'),
  }),
})
export type DevCluster = Shape<typeof devCluster>

const devImpact = v.object({
  command: described(v.string(), 'The keys with the same effect in the terminal of `odradek dev`.'),
  effects: v.array(v.string()),
  warnings: v.array(v.string()),
})
export type DevImpact = Shape<typeof devImpact>

async function ask({ node, caller }: RequestContext, request: DevRequest): Promise<DevResponse> {
  if (!caller.may('ALTER', 'Cluster', CLUSTER_NAME))
    throw new ApiError(403, 'CLUSTER_AUTHORIZATION_FAILED', 'Controlling the development cluster needs ALTER on the cluster.')
  const response = (await node.supervisor?.request(request)) ?? null
  if (response === null) throw new ApiError(504, 'REQUEST_TIMED_OUT', "'odradek dev' did not respond. Check that it is not suspended.")
  return response
}

function acceptedPlan({ plan, status }: DevResponse): ActionPlan {
  if (plan === null) throw new ApiError(404, 'NOT_FOUND', `Unknown node. The cluster has ${status.nodes.map((it) => it.id).join(', ')}.`)
  if (plan.refusal !== null) throw new ApiError(409, 'INVALID_STATE', plan.refusal)
  return plan
}

async function preview(context: RequestContext, request: DevRequest): Promise<DevImpact> {
  const { keys, impact, warnings } = acceptedPlan(await ask(context, request))
  return { command: keys, effects: impact, warnings }
}

async function apply(context: RequestContext, request: DevRequest): Promise<DevCluster> {
  const response = await ask(context, request)
  acceptedPlan(response)
  return { servingNodeId: context.node.config.nodeId, ...response.status }
}

export const devRoutes: readonly Route[] = [
  route({
    id: 'getDevCluster',
    method: 'GET',
    path: '/dev/cluster',
    summary: 'Only under odradek dev: describe the node processes and the demo load',
    response: devCluster,
    handle: async (context) => ({ servingNodeId: context.node.config.nodeId, ...(await ask(context, { type: 'status' })).status }),
  }),
  change({
    id: 'controlDevNode',
    method: 'POST',
    path: '/dev/nodes/{id}/{action}',
    summary: 'Only under odradek dev: kill, pause, resume or restart a node',
    params: v.object({ id: integerParam(0), action: v.picklist(nodeActions) }),
    impact: devImpact,
    response: devCluster,
    preview: (context, { params }) => preview(context, { type: 'node', ...params, dryRun: true }),
    apply: (context, { params }) => apply(context, { type: 'node', ...params, dryRun: false }),
  }),
  change({
    id: 'controlDevLoad',
    method: 'POST',
    path: '/dev/load/{action}',
    summary: 'Only under odradek dev: start or stop the demo load',
    params: v.object({ action: v.picklist(['start', 'stop']) }),
    impact: devImpact,
    response: devCluster,
    preview: (context, { params }) => preview(context, { type: 'load', ...params, dryRun: true }),
    apply: (context, { params }) => apply(context, { type: 'load', ...params, dryRun: false }),
  }),
]

/** A node without a supervisor has no development routes. */
export function servedRoutes(routes: readonly Route[], { supervisor }: Pick<ConsoleNode, 'supervisor'>): readonly Route[] {
  return supervisor === null ? routes.filter((it) => !devRoutes.includes(it)) : routes
}

import * as v from 'valibot'
import { CLUSTER_NAME } from '../../../network/security/acls/acl.ts'
import type { RequestContext } from './context.ts'
import { ApiError } from './errors.ts'
import { route, type Shape } from './route.ts'

const permissions = v.object({ describeCluster: v.boolean(), describeClusterConfigs: v.boolean() })
export type Permissions = Shape<typeof permissions>

export const permissionsRoute = route({
  id: 'getPermissions',
  method: 'GET',
  path: '/permissions',
  summary: 'Report whether the caller has DESCRIBE and DESCRIBE_CONFIGS on the cluster.',
  response: permissions,
  handle: ({ caller }) => ({
    describeCluster: caller.mayDescribeCluster(),
    describeClusterConfigs: caller.may('DESCRIBE_CONFIGS', 'Cluster', CLUSTER_NAME),
  }),
})

/** For the preview of a change whose Kafka request cannot be sent for validation only. */
export function requireAlterCluster({ caller }: RequestContext, action: string): void {
  if (!caller.may('ALTER', 'Cluster', CLUSTER_NAME))
    throw new ApiError(403, 'CLUSTER_AUTHORIZATION_FAILED', `Cannot ${action}: this user lacks ALTER on the cluster.`)
}

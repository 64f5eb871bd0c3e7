import * as v from 'valibot'
import { securityProtocols } from '../../../config/listeners.ts'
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

/** As `requireAlterCluster`, for a topic. */
export function requireOnTopic({ caller }: RequestContext, operation: 'READ' | 'WRITE' | 'DELETE', topic: string, action: string): void {
  if (!caller.may(operation, 'Topic', topic))
    throw new ApiError(403, 'TOPIC_AUTHORIZATION_FAILED', `Cannot ${action}: this user lacks ${operation} on topic ${topic}.`)
}

/**
 * The console admits anonymous callers by this broker's file alone, but users, ACLs and broker settings affect the whole cluster. Another
 * node may use SASL, and a dynamic `ssl.client.auth` may require certificates on any TLS listener.
 */
export function requireLoginIfSecured({ caller, node, broker }: RequestContext): void {
  if (caller.user !== null) return
  const { brokers, controllers } = broker.metadata.image
  const registered = [...brokers.all(), ...controllers.all()].flatMap((it) => it.endpoints)
  const protocols = [...node.config.listeners.map((it) => it.protocol), ...registered.map((it) => securityProtocols[it.securityProtocol])]
  if (protocols.every((it) => it === 'PLAINTEXT')) return
  throw new ApiError(
    403,
    'ACCESS_DENIED',
    'The cluster has a TLS or SASL listener, so changing users, ACLs or broker settings needs a login. ' +
      'Use the command line, or the console of a broker with a SASL listener.',
  )
}

// The principals of the brokers, and whether a set of ACLs leaves them ClusterAction.
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError, check } from '../network/client/admin-error.ts'
import { CLUSTER_NAME, WILDCARD } from '../network/security/acls/acl.ts'
import { mayActAsNode } from '../network/security/acls/authorizer.ts'
import { userPrincipal } from '../network/security/principal.ts'
import { apis } from '../protocol/apis.ts'
import { forwardingBrokerField } from '../protocol/forwarding-broker.ts'
import type { AclBinding } from './acl-bindings.ts'
import { authorizerOf } from './acls.ts'
import { liveBrokers } from './broker-settings.ts'

export async function brokerIdentities(client: AdminClient) {
  return Promise.all((await liveBrokers(client)).map((it) => identityOf(client, it)))
}

/** Empty if the cluster does not report them, as Kafka does not. */
export async function nodePrincipals(client: AdminClient): Promise<string[]> {
  try {
    return (await brokerIdentities(client)).map((it) => it.principal)
  } catch (error) {
    if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
    return []
  }
}

/** Returns their principals. */
export function lockedOutBrokers(brokers: Awaited<ReturnType<typeof brokerIdentities>>, acls: readonly AclBinding[]): string[] {
  const authorizer = authorizerOf(acls.filter(isOnCluster), false)
  const lockedOut = brokers.filter(
    (it) =>
      !it.isSuperUser && !mayActAsNode(authorizer, { principal: userPrincipal(it.principal.replace(/^User:/, '')), clientHost: it.host }),
  )
  return [...new Set(lockedOut.map((it) => it.principal))]
}

export function isOnCluster({ resourceType, patternType, resourceName }: AclBinding): boolean {
  if (resourceType !== 'CLUSTER') return false
  return patternType === 'PREFIXED' ? CLUSTER_NAME.startsWith(resourceName) : [CLUSTER_NAME, WILDCARD].includes(resourceName)
}

/** Only the controller knows the principal that a broker's credentials map to. */
async function identityOf(client: AdminClient, broker: number) {
  const request = {
    topics: [],
    timeoutMs: client.options.timeoutMs,
    ...forwardingBrokerField.write({ principal: '', host: '', isSuperUser: false }),
  }
  const response = await client.toBroker(broker, apis.listPartitionReassignments, request, { errorCodes: (it) => [it.errorCode] })
  check(response.errorCode, `find the principal of broker ${broker}`, response.errorMessage)
  const identity = forwardingBrokerField.read(response)
  if (identity === null) throw new AdminError('UNSUPPORTED_VERSION', 'The controller runs Kafka.')
  return identity
}

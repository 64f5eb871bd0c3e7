// Finds restored ACLs that would take ClusterAction from the brokers. They could then not even forward the request that repairs the ACLs.
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, check } from '../../network/client/admin-error.ts'
import { hostsOverlap } from '../../network/security/acls/acl-host.ts'
import { CLUSTER_NAME, WILDCARD, WILDCARD_PRINCIPAL } from '../../network/security/acls/acl.ts'
import { apis } from '../../protocol/apis.ts'
import { forwardingBrokerField } from '../../protocol/forwarding-broker.ts'
import { abbreviated } from '../abbreviated.ts'
import type { AclBinding } from '../acl-bindings.ts'
import { listAcls } from '../acls.ts'
import { liveBrokers } from '../broker-settings.ts'
import { type Finding, warnIfUnchecked } from '../restore-engine/findings.ts'

export function nodeRightsFindings(client: AdminClient, added: readonly AclBinding[]): Promise<Finding[]> {
  return warnIfUnchecked(
    'node-rights',
    'that super.users has the nodes, which the restored ACLs could lock out',
    findLockOut(client, added),
  )
}

async function findLockOut(client: AdminClient, added: readonly AclBinding[]): Promise<Finding[]> {
  if (!added.some(isOnCluster)) return []
  const acls = [...added, ...(await listAcls(client, [{ resourceType: 'CLUSTER' }]))].filter(isOnCluster)
  const brokers = await Promise.all((await liveBrokers(client)).map((it) => identityOf(client, it)))
  const lockedOut = brokers.filter(({ principal, host, isSuperUser }) => {
    const own = acls
      .filter((it) => it.operation === 'ALL' || it.operation === 'CLUSTER_ACTION')
      .filter((it) => [principal, WILDCARD_PRINCIPAL].includes(it.principal) && (it.host === WILDCARD || hostsOverlap(it.host, host)))
    return !isSuperUser && (own.length === 0 || own.some((it) => it.permission === 'DENY'))
  })
  if (lockedOut.length === 0) return []
  const principals = abbreviated([...new Set(lockedOut.map((it) => it.principal))])
  const cause = `The restored ACLs would lock the nodes out, because ${principals} would lose ClusterAction on the cluster.`
  const remedy = `Add ${principals} to super.users on every node and restart them, or pass --skip-acls.`
  return [{ kind: 'node-rights', isRefusal: true, cause, remedy }]
}

function isOnCluster({ resourceType, patternType, resourceName }: AclBinding): boolean {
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
  if (identity === null) throw new AdminError('UNSUPPORTED_VERSION', 'The controller runs an earlier release.')
  return identity
}

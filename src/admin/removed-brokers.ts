// Removes a broker so that it cannot register again, and undoes that. See controller/state/brokers/removed-brokers.ts.
import { NO_NODE, type NodeId, type Uuid } from '../base/units.ts'
import { AlterOp, ResourceType } from '../config/alter.ts'
import { removedBrokersKey } from '../config/tables/maintenance.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError, check, hasCode } from '../network/client/admin-error.ts'
import { apis } from '../protocol/apis.ts'
import { describeCluster } from './cluster.ts'
import { readClusterState } from './health/read-state.ts'
import { unregisterBroker } from './nodes.ts'

const clusterDefaults = { resourceType: ResourceType.BROKER, resourceName: '' }

/**
 * Safe to repeat. `directoryId` identifies a broker that may be unregistered already. Returns null, or the reason why the broker is only
 * unregistered and can register again.
 */
export async function removeBroker(client: AdminClient, id: NodeId, directoryId?: Uuid): Promise<string | null> {
  const isRegistered = (await describeCluster(client)).brokers.some((it) => it.id === id)
  const entry = isRegistered ? String(id) : directoryId === undefined ? null : `${id}:${directoryId}`
  const problem = entry === null ? null : await alterList(client, AlterOp.APPEND, [entry]).then(() => null, reasonOf)
  try {
    await unregisterBroker(client, id)
  } catch (error) {
    if (!hasCode(error, 'BROKER_ID_NOT_REGISTERED')) throw error
    if (entry === null && (await entriesOf(client, id)).length === 0) throw error
  }
  return problem
}

/**
 * Keeps a replaced disk from taking the id back while its successor restarts. Returns null, or the reason why that disk can still register.
 */
export async function excludeReplacedDisk(client: AdminClient, id: NodeId, directoryId: Uuid): Promise<string | null> {
  const { partitions } = await readClusterState(client)
  if (partitions.some((it) => it.leader === NO_NODE && it.replicas.includes(id)))
    return 'it may hold the last copy of a partition that has no leader'
  return alterList(client, AlterOp.APPEND, [`${id}:${directoryId}`]).then(() => null, reasonOf)
}

/** Returns whether the broker was listed as removed. */
export async function readmitBroker(client: AdminClient, id: NodeId): Promise<boolean> {
  const entries = await entriesOf(client, id)
  if (entries.length > 0) await alterList(client, AlterOp.SUBTRACT, entries)
  return entries.length > 0
}

function reasonOf(error: unknown): string {
  if (hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')) return 'you lack ALTER_CONFIGS on the cluster'
  if (error instanceof AdminError && ['INVALID_CONFIG', 'INVALID_REQUEST', 'POLICY_VIOLATION'].includes(error.code))
    return `a node rejects ${removedBrokersKey.name}, as Kafka does`
  throw error
}

async function entriesOf(client: AdminClient, id: NodeId): Promise<readonly string[]> {
  return (await readRemovedBrokers(client)).filter((it) => it.split(':')[0] === String(id))
}

/** Each entry is `id` or `id:directory-id`. */
export async function readRemovedBrokers(client: AdminClient): Promise<readonly string[]> {
  const resources = [{ ...clusterDefaults, configurationKeys: [removedBrokersKey.name] }]
  const { results } = await client.toAny(apis.describeConfigs, { resources })
  for (const it of results) check(it.errorCode, 'read the removed brokers', it.errorMessage)
  const value = results[0]?.configs.find((it) => it.name === removedBrokersKey.name)?.value
  // A broker hides the value of a key that it does not know.
  if (value === null) throw new AdminError('UNSUPPORTED_VERSION', 'Cannot read the removed brokers from Kafka. Replace its brokers first.')
  return value?.split(',') ?? []
}

async function alterList(client: AdminClient, configOperation: number, entries: readonly string[]): Promise<void> {
  const configs = [{ name: removedBrokersKey.name, configOperation, value: entries.join() }]
  const body = { resources: [{ ...clusterDefaults, configs }], validateOnly: false }
  const { responses } = await client.toAny(apis.incrementalAlterConfigs, body, {
    errorCodes: (response) => response.responses.map((it) => it.errorCode),
  })
  for (const it of responses) check(it.errorCode, 'change the list of removed brokers', it.errorMessage)
}

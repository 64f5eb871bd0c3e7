// ListTransactions silently omits the ids that have no coordinator at present, and those that the user may not describe. This file rules
// out both before it reports that no coordinator knows a producer.
import type { NodeId } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, check, onlyResult } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import { listTransactions, type Transaction, transactionsOf } from './coordinators.ts'

const action = 'tell whether a coordinator owns the transaction'
/** Resource type TRANSACTIONAL_ID, with any pattern type, operation and permission. */
const transactionalIdAcls = {
  resourceTypeFilter: 5,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
}

/** The latest transaction of each producer id that a coordinator knows. Rejects if it could have missed one. */
export async function findOwners(client: AdminClient, producerIds: readonly number[]): Promise<Map<number, Transaction>> {
  const byProducer = (all: readonly Transaction[]) => new Map(all.map((it) => [it.producerId, it]))
  const found = byProducer(await listTransactions(client, { producerIds }))
  if (producerIds.every((it) => found.has(it))) return found
  await requireAllIdsVisible(client)
  return byProducer(await listFromEveryCoordinator(client, producerIds))
}

/** Tries an id that no ACL names, and for each ACL its name and an id with that prefix. */
async function requireAllIdsVisible(client: AdminClient): Promise<void> {
  const { errorCode, errorMessage, resources } = await client.toAny(apis.describeAcls, transactionalIdAcls)
  if (errorCode === ErrorCode.SECURITY_DISABLED) return
  check(errorCode, action, errorMessage)
  const unused = client.randomUuid()
  const transactionalIds = [unused, ...resources.flatMap((it) => [it.resourceName, it.resourceName + unused])]
  const { transactionStates } = await client.toAny(apis.describeTransactions, { transactionalIds })
  if (transactionStates.some((it) => it.errorCode === ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED))
    throw new AdminError('TRANSACTIONAL_ID_AUTHORIZATION_FAILED', `Cannot ${action}: this user may not describe every transactional id.`)
}

/** Each partition of the transaction log must be loaded on one broker, both before and after that broker lists its transactions. */
async function listFromEveryCoordinator(client: AdminClient, producerIds: readonly number[]): Promise<Transaction[]> {
  const { brokers, topics } = await client.metadata([TRANSACTIONS_TOPIC])
  const { errorCode, partitions } = onlyResult(topics, action)
  if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return []
  check(errorCode, `describe topic ${TRANSACTIONS_TOPIC}`)
  // The hash of a one-character id is its character code, so consecutive characters reach every partition.
  const probes = partitions.map((_, at) => String.fromCharCode('A'.charCodeAt(0) + at))
  const loadedOn = async (broker: NodeId, transactionalIds: readonly string[]): Promise<string[]> =>
    (await client.toBroker(broker, apis.describeTransactions, { transactionalIds })).transactionStates
      .filter((it) => it.errorCode === ErrorCode.NONE || it.errorCode === ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
      .map((it) => it.transactionalId)
  const lists = await Promise.all(
    brokers.map(async ({ nodeId }) => {
      const before = await loadedOn(nodeId, probes)
      const transactions = await transactionsOf(client, nodeId, { producerIds })
      return { transactions, loaded: await loadedOn(nodeId, before) }
    }),
  )
  if (new Set(lists.flatMap((it) => it.loaded)).size < probes.length)
    throw new AdminError(
      'COORDINATOR_NOT_AVAILABLE',
      `Cannot ${action}: a partition of ${TRANSACTIONS_TOPIC} is offline or changing its leader. Try again when it has one.`,
    )
  return lists.flatMap((it) => it.transactions)
}

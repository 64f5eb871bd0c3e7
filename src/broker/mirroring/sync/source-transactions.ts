// Reads and aborts the source's transactions, and copies its transactional ids (decision 0086).
import { type Millis, NO_NODE, type NodeId } from '../../../base/units.ts'
import { type AdminClient, isTransient } from '../../../network/client/admin-client.ts'
import { check, hasCode } from '../../../network/client/admin-error.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'
import { allOwners, type ListedOwner, type moveTransactionsRequest } from '../../../protocol/messages/move-transactions.ts'
import type { Draft } from '../../../protocol/schema.ts'
import { partitionOfKey } from '../../../protocol/partition-of-key.ts'
import type { MirrorContext } from '../context.ts'
import { SourceError } from '../source-error.ts'
import { oneAttempt } from './cluster-state.ts'
import { locally } from './problems.ts'
import type { SourceRound } from './round.ts'

type Request = Partial<Draft<typeof moveTransactionsRequest>>

/** Consecutive copies overlap by this much, because the clocks of the source's coordinators differ. */
const overlapMs: Millis = 10_000
/** The final copy includes the commits that a producer may still retry: the default `transaction.max.timeout.ms`. */
const finalOverlapMs: Millis = 900_000
const copiesPerRequest = 500
/** The source logs each denial, and its brokers are seldom upgraded. */
const unavailablePauseMs: Millis = 60_000
const transactionKeyType = 1

/** By the client of a link's source. A new client copies all ids. */
const progress = new WeakMap<AdminClient, { readonly copiedAt?: Millis; readonly pausedUntil?: Millis }>()

/**
 * The transactions that are ongoing or lack markers in any of the topics; null selects all. With `abort`, their producers must abort too,
 * but are not fenced. Returns null if a broker runs Kafka.
 */
export function openTransactions(
  client: AdminClient,
  topics: readonly string[] | null,
  { abort = false } = {},
): Promise<ListedOwner[] | null> {
  return listOwners(client, { openOnly: true, topics, abort })
}

/** Does nothing if either site lacks support, or if the link's user lacks `ALTER` on the source cluster. */
export async function copyTransactionalIds(
  { context, client }: Pick<SourceRound, 'context' | 'client'>,
  { isFinal = false } = {},
): Promise<void> {
  const now = context.ports.clock.mono()
  const { copiedAt, pausedUntil = now } = progress.get(client) ?? {}
  if (now < pausedUntil && !isFinal) return
  const changedWithinMs = copiedAt === undefined ? -1 : Math.ceil(now - copiedAt) + (isFinal ? finalOverlapMs : overlapMs)
  try {
    const owners = await listOwners(client, { changedWithinMs })
    const isCopied = owners !== null && (await locally(storeOwners(context, owners, isFinal)))
    progress.set(client, isCopied ? { copiedAt: now } : { pausedUntil: now + unavailablePauseMs })
  } catch (error) {
    if (hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')) progress.set(client, { pausedUntil: now + unavailablePauseMs })
    else if (isFinal || !(error instanceof SourceError && error.problem === 'waiting')) throw error
  }
}

/** The link's user cannot describe `__transaction_state`, so each broker reports which of its partitions it has listed. */
async function listOwners(client: AdminClient, request: Request): Promise<ListedOwner[] | null> {
  const { brokers } = await client.metadata([])
  const responses = await Promise.all(brokers.map(({ nodeId }) => send(client, nodeId, request)))
  if (!responses.every((it) => it !== null)) return null
  const owners = allOwners(responses)
  if (owners === null) throw waiting()
  return owners
}

/** False if this cluster cannot store them. */
async function storeOwners({ local, view }: MirrorContext, owners: readonly ListedOwner[], isFinal: boolean): Promise<boolean> {
  const [first] = owners
  if (first === undefined) return true
  if (view.image.topics.byName(TRANSACTIONS_TOPIC) === undefined) {
    if ([...view.image.brokers.all()].length < (view.config.transactionStateLogReplicationFactor ?? 1)) return false
    // This request creates the topic.
    await local.toAny(apis.findCoordinator, { keyType: transactionKeyType, coordinatorKeys: [first.transactionalId] }, oneAttempt)
  }
  const partitions = view.image.topics.byName(TRANSACTIONS_TOPIC)?.partitions ?? []
  const byCoordinator = Map.groupBy(owners, (it) => partitions[partitionOfKey(it.transactionalId, partitions.length)]?.leader ?? NO_NODE)
  for (const [broker, all] of byCoordinator) {
    if (broker === NO_NODE) throw waiting()
    for (let at = 0; at < all.length; at += copiesPerRequest)
      if ((await send(local, broker, { copies: all.slice(at, at + copiesPerRequest), isFinal })) === null) return false
  }
  return true
}

/** Null if the broker lacks the API. */
async function send(client: AdminClient, broker: NodeId, request: Request) {
  try {
    const response = await client.toBroker(broker, apis.moveTransactions, { copies: [], ...request }, oneAttempt)
    if (isTransient(response.errorCode) || response.errorCode === ErrorCode.CONCURRENT_TRANSACTIONS) throw waiting()
    check(response.errorCode, `reach the transaction coordinator on broker ${broker}`)
    return response
  } catch (error) {
    if (hasCode(error, 'UNSUPPORTED_VERSION')) return null
    throw error
  }
}

function waiting(): SourceError {
  return new SourceError('waiting', 'The switch waits for a transaction coordinator.')
}

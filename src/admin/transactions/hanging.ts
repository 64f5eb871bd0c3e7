// A hanging transaction is open in a partition, but no coordinator will end it there.
import type { Offset, TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { nameOf } from '../topics.ts'
import { endingError, fenceProducer, isEnding, type Transaction } from './coordinators.ts'
import { findOwners } from './owners.ts'
import { describeProducers, type PartitionProducer, writeMarker } from './producers.ts'

export interface OpenTransaction extends PartitionProducer {
  /** The latest transaction of the same producer id; null if no coordinator knows that id. */
  readonly latest: Transaction | null
}

export interface AbortRequest extends TopicPartition {
  readonly startOffset: Offset
  /** Accepts that the records may belong to a transaction whose commit is complete. */
  readonly force: boolean
}

export async function findHanging(client: AdminClient, partitions: readonly TopicPartition[]): Promise<OpenTransaction[]> {
  const mirrors = await mirrorTopics(client)
  const local = partitions.filter((it) => !mirrors.has(it.topic))
  return (await openTransactions(client, local)).filter((it) => !isOwned(it))
}

/** Rejects unless the transaction may be aborted in this partition alone. Changes nothing. */
export async function planAbort(client: AdminClient, request: AbortRequest): Promise<OpenTransaction> {
  if ((await mirrorTopics(client)).has(request.topic))
    throw new AdminError('POLICY_VIOLATION', `Topic ${request.topic} is a mirror. Abort the transaction at the source.`)
  const open = (await openTransactions(client, [request])).find((it) => it.startOffset === request.startOffset)
  if (open === undefined)
    throw new AdminError('INVALID_TXN_STATE', `No open transaction starts at offset ${request.startOffset} of ${nameOf(request)}.`)
  checkAbort(open, request.force)
  return open
}

function checkAbort(open: OpenTransaction, force: boolean): void {
  const { latest } = open
  if (latest === null) return
  if (isEnding(latest)) throw endingError(latest)
  const id = latest.transactionalId
  if (isOwned(open) || (latest.state === 'Ongoing' && producerToFence(open) !== null))
    throw new AdminError(
      'INVALID_TXN_STATE',
      `The coordinator still owns a transaction of ${id}, and an abort in one partition could split it. Abort it by its transactional id.`,
    )
  // Transaction version 2 raises the epoch when a transaction ends. A lost commit marker looks the same as a write after the commit.
  if (!force && latest.state === 'CompleteCommit' && latest.producerEpoch <= open.producerEpoch + 1)
    throw new AdminError(
      'INVALID_TXN_STATE',
      `The last transaction of ${id} is committed, and these records may belong to it. Copy them if you need them, and then pass --force.`,
    )
}

/** A producer that still has the records' epoch could begin a transaction just before the marker, which would then abort a part of it. */
export function producerToFence({ latest, producerEpoch }: OpenTransaction): Transaction | null {
  return latest !== null && latest.producerEpoch <= producerEpoch ? latest : null
}

/** The marker has an epoch that no producer holds any more, so the leader refuses it once a later transaction has written to the partition. */
export async function abortHanging(client: AdminClient, request: AbortRequest): Promise<void> {
  const open = await planAbort(client, request)
  const producer = producerToFence(open)
  if (producer !== null) await fenceProducer(client, producer)
  const { producerId, producerEpoch, coordinatorEpoch } = open
  await writeMarker(client, open, { producerId, producerEpoch, coordinatorEpoch: Math.max(0, coordinatorEpoch), committed: false })
}

/** The topics whose transactions belong to another cluster's coordinators. Empty if the user may not describe the cluster. */
async function mirrorTopics(client: AdminClient): Promise<Set<string>> {
  if ((await client.version(apis.describeMirrors)) === undefined) return new Set()
  const { topics } = await client.toAny(apis.describeMirrors, {})
  return new Set(topics.filter((it) => it.state !== 'stopped' && it.state !== 'fenced').map((it) => it.name))
}

function isOwned({ latest, ...at }: OpenTransaction): boolean {
  return latest !== null && (latest.state === 'Ongoing' || isEnding(latest)) && latest.partitions.some((it) => nameOf(it) === nameOf(at))
}

/** Asks the leaders before and after the coordinators, because a transaction that ends in between would appear to hang. */
async function openTransactions(client: AdminClient, partitions: readonly TopicPartition[]): Promise<OpenTransaction[]> {
  const open = (await describeProducers(client, partitions)).filter((it) => it.startOffset !== null)
  if (open.length === 0) return []
  const owners = await findOwners(client, [...new Set(open.map((it) => it.producerId))])
  return (await stillOpen(client, open)).map((it) => ({ ...it, latest: owners.get(it.producerId) ?? null }))
}

async function stillOpen(client: AdminClient, open: readonly PartitionProducer[]): Promise<PartitionProducer[]> {
  const keyOf = (it: PartitionProducer): string => `${nameOf(it)} ${it.producerId} ${it.startOffset}`
  const partitions = [...new Map(open.map((it) => [nameOf(it), it])).values()]
  const current = new Set((await describeProducers(client, partitions)).map(keyOf))
  return open.filter((it) => current.has(keyOf(it)))
}

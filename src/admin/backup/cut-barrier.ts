// The steps of a cut that ask every broker: the barrier, and the check that no leader has changed.
import { chunked } from '../../base/grouped.ts'
import type { NodeId, TopicPartition, Uuid } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { type AdminError, check, hasCode } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import type { MetadataResponse } from '../../protocol/messages/metadata.ts'
import { partitionsIn } from '../topics.ts'
import { PartitionError, voidCut } from './cut-errors.ts'

export interface Leaders {
  readonly brokers: readonly NodeId[]
  /** Ordered by name and partition. */
  readonly topics: readonly {
    readonly name: string
    readonly topicId: string
    readonly partitionCount: number
    /** Without the unreadable ones. */
    readonly partitions: readonly { readonly partition: number; readonly leader: NodeId; readonly leaderEpoch: number }[]
  }[]
}

export interface CutScope {
  readonly topicIds: ReadonlyMap<string, Uuid>
  readonly isRelevant: (topic: string) => boolean
  readonly isReadable: (at: TopicPartition) => boolean
  /** Collects the topics that a broker denies during the cut, for `doubtAboutDeletions`. With null, a deletion voids the cut. */
  readonly deleted: Set<string> | null
}

const idsPerRequestMax = 1_000
const once = { retry: false }

/**
 * The leaders of the relevant topics. The cut is void unless every broker reports the same ones, and the same as `earlier`. A deposed
 * leader has stale offsets, and a broker that does not yet know that it is a coordinator lists no groups or transactions, without an error.
 */
export async function agreedLeaders(client: AdminClient, scope: CutScope, earlier?: Leaders): Promise<Leaders> {
  const { topicIds, isRelevant, isReadable, deleted } = scope
  const topicsOf = ({ topics }: MetadataResponse): Leaders['topics'] =>
    topics
      .filter((it) => isRelevant(it.name ?? ''))
      .map(({ name, topicId, partitions }) => ({
        name: name ?? '',
        topicId,
        partitionCount: partitions.length,
        partitions: partitions
          .filter((it) => isReadable({ topic: name ?? '', partition: it.partitionIndex }))
          .map((it) => ({ partition: it.partitionIndex, leader: it.leaderId, leaderEpoch: it.leaderEpoch }))
          .sort((a, b) => a.partition - b.partition),
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1))
  const { brokers, responses } = await metadataOfAllBrokers(client)
  for (const response of responses) {
    const ids = new Map(response.topics.map((it) => [it.name, it.topicId]))
    for (const [name, id] of topicIds) if (ids.get(name) !== id) deleted?.add(name)
  }
  const remains = ({ name }: { readonly name: string }): boolean => deleted?.has(name) !== true
  const views = responses.map((it) => topicsOf(it).filter(remains))
  const topics = earlier?.topics.filter(remains) ?? views[0]
  const expected = JSON.stringify(topics)
  if (topics === undefined || views.some((it) => JSON.stringify(it) !== expected))
    throw voidCut('Topics or leaders changed during the cut.')
  for (const { name, partitions } of topics) {
    const offline = partitions.find((it) => !brokers.includes(it.leader))
    if (offline !== undefined) throw voidCut(`Partition ${name}-${offline.partition} has no leader.`)
  }
  return { brokers, topics }
}

/** Sorted. A topic's leader can learn of it before the other brokers do. */
export async function topicNamesOfAllBrokers(client: AdminClient): Promise<string[]> {
  const { responses } = await metadataOfAllBrokers(client)
  return [...new Set(responses.flatMap(({ topics }) => topics.flatMap((it) => it.name ?? [])))].sort()
}

/**
 * The reason why `deleted` cannot count as deleted, or null. A broker with stale metadata denies a live topic, so a deletion counts only if
 * no broker lists the topic any more.
 */
export async function doubtAboutDeletions(
  client: AdminClient,
  deleted: readonly { readonly name: string; readonly id: Uuid }[],
): Promise<string | null> {
  if (deleted.length === 0) return null
  const { responses } = await metadataOfAllBrokers(client)
  // A Kafka broker that has just started lists no brokers.
  if (responses.length === 0) return 'no broker has confirmed the deletion of a topic'
  const listed = responses.flatMap((it) => it.topics)
  const live = deleted.find(({ name, id }) => listed.some((it) => it.name === name && it.topicId === id))
  return live === undefined ? null : `the brokers disagree on whether topic ${live.name} exists`
}

async function metadataOfAllBrokers(client: AdminClient) {
  const brokers = (await client.metadata([])).brokers.map((it) => it.nodeId)
  const body = { topics: null, allowAutoTopicCreation: false }
  return { brokers, responses: await Promise.all(brokers.map((id) => client.toBroker(id, apis.metadata, body, once))) }
}

function isCoordinatorError(error: unknown): error is AdminError {
  return hasCode(error, 'COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_LOAD_IN_PROGRESS')
}

/** A broker lists nothing if it cannot load one partition of `topic`, so all those that it leads become unreadable together. */
export async function fromCoordinators<T>(
  { brokers, topics }: Leaders,
  topic: string,
  list: (broker: NodeId) => Promise<T[]>,
): Promise<T[]> {
  const { partitions = [], partitionCount = 0 } = topics.find((it) => it.name === topic) ?? {}
  const lists = brokers.map((broker) =>
    list(broker).catch((error: unknown) => {
      if (!isCoordinatorError(error)) throw error
      const own = partitions.filter((it) => it.leader === broker).map(({ partition }) => ({ topic, partition }))
      if (own.length === 0 && partitions.length < partitionCount) return []
      throw new PartitionError(error, own)
    }),
  )
  return (await Promise.all(lists)).flat()
}

/**
 * Waits until each commit that was decided before the call has its markers in the relevant partitions. Returns the producer id of each
 * transactional id that the user may describe.
 */
export async function barrier(
  client: AdminClient,
  leaders: Leaders,
  isRelevant: (at: TopicPartition) => boolean,
): Promise<Map<string, number>> {
  const ofBroker = async (broker: NodeId) => {
    const { errorCode, transactionStates } = await client.toBroker(
      broker,
      apis.listTransactions,
      { stateFilters: [], producerIdFilters: [] },
      once,
    )
    check(errorCode, `list the transactions of broker ${broker}`)
    const committing = transactionStates.filter((it) => it.transactionState === 'PrepareCommit').map((it) => it.transactionalId)
    for (const ids of chunked(committing, idsPerRequestMax)) await awaitMarkers(client, broker, ids, isRelevant)
    return transactionStates.map((it) => [it.transactionalId, it.producerId] as const)
  }
  return new Map(await fromCoordinators(leaders, TRANSACTIONS_TOPIC, ofBroker))
}

async function awaitMarkers(client: AdminClient, broker: NodeId, ids: readonly string[], isRelevant: (at: TopicPartition) => boolean) {
  // A busy producer can be in PrepareCommit at every check, so the wait is for the transaction that was seen first.
  const firstSeen = new Map<string, string>()
  let pending = ids
  const unmarked = new Map<string, TopicPartition[]>()
  const describe = async (): Promise<void> => {
    const { transactionStates } = await client.toBroker(broker, apis.describeTransactions, { transactionalIds: pending }, once)
    pending = transactionStates.flatMap(({ errorCode, transactionalId: id, ...it }) => {
      if (errorCode === ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) return []
      check(errorCode, `describe transactional id ${id}`)
      const transaction = `${it.producerId} ${it.producerEpoch} ${it.transactionStartTimeMs}`
      if (!firstSeen.has(id)) firstSeen.set(id, transaction)
      const isCommitting = it.transactionState === 'PrepareCommit' && firstSeen.get(id) === transaction
      const partitions = partitionsIn(it.topics).filter(isRelevant)
      unmarked.set(id, partitions)
      return isCommitting && partitions.length > 0 ? [id] : []
    })
  }
  await client.retrying({}, describe, () => pending.length > 0)
  if (pending.length === 0) return
  const reason = `The transaction of ${pending[0]} still waits for its commit markers. Restore the leaders and ISRs of its partitions.`
  throw new PartitionError(
    voidCut(reason),
    pending.flatMap((id) => unmarked.get(id) ?? []),
  )
}

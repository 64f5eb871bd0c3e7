import { type Millis, partitionName, type TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import type { AdminError } from '../../network/client/admin-error.ts'
import { isOfDeletedTopic } from '../../network/client/offset-origin.ts'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { fetchOffsets } from '../../network/client/group-offsets.ts'
import { Fetcher, type RecordPage } from '../../client/records/fetcher.ts'
import { resolvePosition, selectPartitions } from '../../client/records/positions.ts'
import type { ReadOptions } from '../records/read-records.ts'
import { type Generation, Membership, requiresRejoin } from '../../client/consumer/classic/membership.ts'
import { join, leave, memberSettings } from './joining.ts'
import { Session } from './session.ts'
import { TopicIds } from './topic-ids.ts'

export interface GroupReadOptions extends Omit<ReadOptions, 'partitions' | 'signal' | 'until'> {
  readonly groupId: string
  readonly onAssigned: (partitions: readonly TopicPartition[]) => void
  /** The group has rebalanced without this member, so the records since the last commit will be read again. */
  readonly onCommitRefused: (error: AdminError) => void
  /** The topic was deleted and created again, so the old topic's offsets do not apply. */
  readonly onRecreated: (topic: string) => void
}

const idlePage: RecordPage = { records: [], progress: { bytesFetched: 0, offsetsRead: 0, offsetsRemaining: 0 } }
const idlePageIntervalMs: Millis = 100
/** With incremental rebalancing, a new member gets partitions only after the others' next heartbeat, by default within 5 s. */
const assignmentWaitMs: Millis = 10_000

/**
 * Reads as a member of a consumer group. `from` applies to partitions without a committed offset. A page is committed only after the caller
 * has asked for the next one. When the iteration ends for any reason, the member commits and leaves.
 */
export async function* readInGroup(client: AdminClient, options: GroupReadOptions): AsyncGenerator<RecordPage, void, undefined> {
  const topics = [...new Set([options.topic].flat())]
  // A misspelled topic must not rebalance the group.
  const selected = await Promise.all(topics.map((it) => selectPartitions(client, it)))
  const initialPartitions = new Set(selected.flat().map((it) => partitionName(it.topic, it.partition)))
  const uncancelled = client.fork()
  const membership = new Membership({ groupId: options.groupId, ...memberSettings })
  const budget = { records: options.recordsMax ?? Infinity }
  const view = new ClusterView(client, topics)
  view.subscribe((change) => {
    if (change.type !== 'recreated') return
    for (const { topic, partition } of selected.flat())
      if (topic === change.topic) initialPartitions.delete(partitionName(topic, partition))
    options.onRecreated(change.topic)
  })
  try {
    await uncancelled.metadata([])
    for (;;) {
      const generation = await join(client, membership, topics)
      options.onAssigned(generation.partitions)
      await view.refresh()
      const topicIds = new TopicIds(view, topics)
      const session = new Session(uncancelled, generation, topicIds)
      try {
        if (generation.partitions.length === 0) yield* awaitRebalance(client, session, options.toEnd ? assignmentWaitMs : Infinity)
        else yield* readAssigned(await openFetcher(topicIds, generation, initialPartitions, options), view, session, budget)
        if (budget.records === 0 || !session.mustRejoin()) return
      } finally {
        await session.end().catch((error: unknown) => {
          if (!requiresRejoin(error)) throw error
          options.onCommitRefused(error)
        })
      }
    }
  } finally {
    await leave(uncancelled, membership).finally(uncancelled.close)
  }
}

async function* awaitRebalance(client: AdminClient, session: Session, timeoutMs: Millis): AsyncGenerator<RecordPage, void, undefined> {
  for (let waitedMs = 0; waitedMs < timeoutMs && !session.mustRejoin(); waitedMs += idlePageIntervalMs) {
    yield idlePage
    await client.sleep(idlePageIntervalMs)
  }
}

async function* readAssigned(
  fetcher: Fetcher,
  view: ClusterView,
  session: Session,
  budget: { records: number },
): AsyncGenerator<RecordPage, void, undefined> {
  for await (const page of fetcher.pages()) {
    // If a new topic has caused the reset, the next generation reads it.
    if (page.reset !== undefined) await view.refresh()
    if (session.mustRejoin()) return
    const records = page.records.slice(0, budget.records)
    yield { ...page, records }
    // The fetcher's positions also cover transaction markers, which would otherwise remain as lag.
    if (records.length === page.records.length) for (const at of fetcher.positions) session.advance(at, at.offset)
    else for (const record of records) session.advance(record, record.offset + 1)
    budget.records -= records.length
    if (budget.records === 0) return
  }
}

/** A partition that was added after the start has only new records, so `from` must not skip any. */
async function openFetcher(
  topicIds: TopicIds,
  generation: Generation,
  initialPartitions: ReadonlySet<string>,
  options: GroupReadOptions,
): Promise<Fetcher> {
  const { from, toEnd, readCommitted = true, decompressedBytesMax } = options
  const { view } = topicIds
  const { client } = view
  const committed = await stableOffsets(client, generation)
  const recreated = new Set<string>()
  const defaults = await resolvePosition(client, generation.partitions, from, { readCommitted })
  const ranges = defaults.map((it) => {
    const name = partitionName(it.topic, it.partition)
    const stored = committed.get(name)
    if (stored === undefined) return { ...it, offset: initialPartitions.has(name) ? it.offset : it.logStartOffset }
    const isOutdated = isOfDeletedTopic(stored.metadata, stored.leaderEpoch, topicIds.originOf(it.topic))
    if (isOutdated && initialPartitions.has(name)) recreated.add(it.topic)
    return { ...it, offset: isOutdated ? it.logStartOffset : stored.offset }
  })
  for (const topic of recreated) options.onRecreated(topic)
  return new Fetcher(client, ranges, { toEnd, readCommitted, decompressedBytesMax, view })
}

/** The committed offsets by partition name. Waits for those of a previous owner's open transaction (KIP-447). */
async function stableOffsets(client: AdminClient, { member: { groupId }, partitions }: Generation) {
  const committed = await fetchOffsets(client, groupId, { partitions, requireStable: true })
  return new Map(committed.map((it) => [partitionName(it.topic, it.partition), it]))
}

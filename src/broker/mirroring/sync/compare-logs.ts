import { type Epoch, type Offset, partitionName, type TopicPartition } from '../../../base/units.ts'
import { mirrorOf } from '../../../metadata/mirrors.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { check, hasCode } from '../../../network/client/admin-error.ts'
import { earliestTimestamp, listOffsets, possiblyRemote } from '../../../network/client/offsets.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { MirrorReplicaStatus } from '../../../protocol/messages/mirrors.ts'
import type { MirrorContext } from '../context.ts'
import { SourceError } from '../source-error.ts'
import { checkMirrorStatesAllowed, leadersAmong, readReplicas, type SourceState } from './cluster-state.ts'
import { continueSearch, type LocalLog, type Search, searchBelow, sharedEpochLimit } from './divergence.ts'
import { partitionsOf } from './link-topics.ts'
import { locally } from './problems.ts'

/** Enough for the first marker of a seal. */
const markerFetchBytes = 1024
const fetchByNameMax = 12
const readCommitted = 1
const attemptsMax = 5

export interface Comparison extends TopicPartition {
  readonly divergesAt: Offset
  readonly aborted: MirrorReplicaStatus['aborted']
}

interface ComparedLog extends TopicPartition {
  readonly log: LocalLog
  readonly sourceStart: Offset
  search: Search
}

/** One result per local partition, in order, for the named topics that both sites have. */
export async function compareLogs(
  context: MirrorContext,
  client: AdminClient,
  source: SourceState,
  names: readonly string[],
): Promise<Comparison[]> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await compareOnce(context, client, source, names)
    } catch (error) {
      // The source's retention can pass the diverging offset during a comparison.
      if (attempt === attemptsMax || !hasCode(error, 'OFFSET_OUT_OF_RANGE')) throw error
    }
  }
}

async function compareOnce(
  context: MirrorContext,
  client: AdminClient,
  source: SourceState,
  names: readonly string[],
): Promise<Comparison[]> {
  const partitions = partitionsToCompare(context, source, names)
  if (partitions.length === 0) return []
  checkMirrorStatesAllowed(source)
  const readLeaders = async () => leadersAmong(await readReplicas(context.local, names, { includeEpochs: true }))
  const leaders = await locally(context.local.retrying({}, readLeaders, (found) => partitions.some((it) => !found.has(nameOf(it)))))
  const starts = await readStartOffsets(
    client,
    partitions.filter((it) => it.isOnSource),
  )
  const logs = partitions.map((it): ComparedLog => {
    const log = leaders.get(nameOf(it))
    if (log === undefined) throw new SourceError('local-error', `Cannot compare ${nameOf(it)}: the local partition has no leader.`)
    const sourceStart = starts.get(nameOf(it)) ?? 0
    return { ...it, log, sourceStart, search: searchBelow(log, sourceStart, it.isOnSource ? it.epochLimit : 0) }
  })
  while (logs.some((it) => 'epoch' in it.search)) await advanceSearches(client, logs)
  const results = logs.flatMap(({ search, ...it }) => ('divergesAt' in search ? [{ ...it, ...search }] : []))
  const isSealed = ({ topic }: TopicPartition): boolean => (source.topics.get(topic)?.mirror?.promotionEpoch ?? -1) >= 0
  const aborted = await readAborted(
    client,
    results.filter((it) => isSealed(it) && it.divergesAt > it.sourceStart),
  )
  return results.map((it) => ({
    topic: it.topic,
    partition: it.partition,
    divergesAt: it.divergesAt,
    aborted: aborted.get(nameOf(it)) ?? [],
  }))
}

function partitionsToCompare({ view: { image }, identity }: MirrorContext, source: SourceState, names: readonly string[]) {
  return [...new Set(names)].flatMap((name) => {
    const [local, remote] = [image.topics.byName(name), source.topics.get(name)]
    if (local === undefined || remote === undefined) return []
    const own = { clusterId: identity.clusterId, topicId: local.id, mirror: mirrorOf(image, name) }
    const epochLimit: Epoch = sharedEpochLimit(own, { ...remote, clusterId: source.clusterId })
    const partitions = partitionsOf({ name, partitionCount: local.partitions.length })
    return partitions.map((it) => ({ ...it, epochLimit, isOnSource: it.partition < remote.partitionCount }))
  })
}

async function readStartOffsets(client: AdminClient, partitions: readonly TopicPartition[]): Promise<Map<string, Offset | null>> {
  const listed = await listOffsets(client, partitions, earliestTimestamp)
  for (const it of listed) check(ErrorCode[it.error ?? 'NONE'], `list the source's offsets of ${nameOf(it)}`)
  return new Map(listed.map((it) => [nameOf(it), it.offset]))
}

async function advanceSearches(client: AdminClient, logs: readonly ComparedLog[]): Promise<void> {
  const pending = logs.flatMap((it) =>
    'epoch' in it.search ? [{ topic: it.topic, partition: it.partition, leaderEpoch: it.search.epoch, compared: it }] : [],
  )
  const results = await client.toLeaders(pending, async (leader, own, attempt) => {
    const response = await client.toBroker(leader, apis.offsetForLeaderEpoch, { replicaId: -1, topics: byTopic(own) }, attempt)
    return response.topics.flatMap(({ topic, partitions }) => partitions.map((it) => ({ ...it, topic })))
  })
  for (const [index, { compared, leaderEpoch }] of pending.entries()) {
    const found = { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, leaderEpoch: -1, endOffset: -1, ...results[index] }
    check(found.errorCode, `read the source's leader epochs of ${nameOf(compared)}`)
    compared.search = continueSearch(compared.log, compared.sourceStart, leaderEpoch, found)
  }
}

/** The aborted transactions that span the diverging offset. A fetch reads them from the source's index, which outlasts restarts. */
async function readAborted(
  client: AdminClient,
  points: readonly Omit<Comparison, 'aborted'>[],
): Promise<Map<string, Comparison['aborted']>> {
  const offsets = new Map(points.map((it) => [nameOf(it), it.divergesAt]))
  const positions = points.map((it) => ({ ...it, offset: it.divergesAt }))
  const remote = new Set([...(await possiblyRemote(client, positions))].map(nameOf))
  const results = await client.toLeaders(points, async (leader, own, attempt) => {
    const topics = byTopic(own.map((it) => ({ ...it, fetchOffset: it.divergesAt, partitionMaxBytes: markerFetchBytes })))
    const request = { maxWaitMs: 0, minBytes: 0, isolationLevel: readCommitted, topics, forgottenTopicsData: [] }
    const { responses } = await client.toBroker(leader, apis.fetch, request, { ...attempt, versionMax: fetchByNameMax })
    return responses.flatMap(({ topic, partitions }) =>
      partitions.map(({ partitionIndex: partition, errorCode, lastStableOffset, abortedTransactions, records }) => {
        const offset = offsets.get(partitionName(topic, partition)) ?? 0
        const isSealing = lastStableOffset < offset
        const isDownloading = remote.has(partitionName(topic, partition)) && (records?.length ?? 0) === 0
        const mustRetry = errorCode === ErrorCode.NONE && (isSealing || isDownloading)
        const aborted = (abortedTransactions ?? []).filter((it) => it.firstOffset < offset)
        return { topic, partition, errorCode: mustRetry ? ErrorCode.OFFSET_NOT_AVAILABLE : errorCode, aborted }
      }),
    )
  })
  for (const it of results) check(it.errorCode, `read the source's aborted transactions of ${nameOf(it)}`)
  return new Map(results.map((it) => [nameOf(it), 'aborted' in it ? it.aborted : []]))
}

function byTopic<P extends TopicPartition>(all: readonly P[]) {
  return [...Map.groupBy(all, (it) => it.topic)].map(([topic, partitions]) => ({ topic, partitions }))
}

function nameOf({ topic, partition }: TopicPartition): string {
  return partitionName(topic, partition)
}

// Gathers the facts for log-continuity.ts, sends the lookups that it asks for, and turns its result into a part of a Fetch response.
import { assert, unreachable } from '../../base/assert.ts'
import { type Epoch, type Millis, NO_EPOCH, type Offset, type TopicPartition, type Uuid } from '../../base/units.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import type { ReadEpochs } from '../../network/client/read-epochs.ts'
import { isStandInId } from '../../network/client/stand-in-ids.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { FetchResponse } from '../../protocol/messages/fetch.ts'
import { classifyFetch, type FetchFacts, type Lookups } from './log-continuity.ts'
import { compareSample, firstHeader, readSample } from './log-sample.ts'

export type PartitionData = FetchResponse['responses'][number]['partitions'][number] & {
  /** With OFFSET_OUT_OF_RANGE: the log lacks records that were read, even if it reaches the position by now. */
  readonly isOtherLog?: boolean
}

export interface CheckedPosition extends TopicPartition {
  /** Null reads whichever topic has the name. */
  readonly topicId: Uuid | null
  /** The offset and the leader epoch of the latest attempt. */
  fetchOffset: Offset
  fetchEpoch: Epoch
  readonly epochs: ReadEpochs
  /** The epoch of a feed's last batch. Unlike the epoch of a commit, it is never above that of the next batch. */
  batchEpoch: Epoch
  /** Since the last check of the topic's id, successful fetches have followed each other up to this time. */
  watchedUntil: Millis
}

interface Attempt {
  readonly version: number
  readonly sentAt: Millis
  readonly waitMs: Millis
  /** A connection to the leader that carries no long poll during the checks. */
  readonly connection: string
}

/** The first version of Fetch in which the broker compares the epochs (KIP-595). */
export const divergingEpochVersion = 12
/** A deletion fails a waiting fetch. In a longer gap between fetches, a topic can be deleted, created and filled without an error. */
const gapMsMax: Millis = 1_000
/** Each can send a request, and a connection holds at most 1,000. */
const concurrentChecksMax = 500

/**
 * Replaces the feeds' parts of a response by name with those that a newer broker would have sent: an error for another topic of that name, or
 * the diverging epoch after a truncation. A feed that keeps fetching from one leader causes no request. Rejects with AdminError.
 */
export async function checkPositions(view: ClusterView, parts: Map<CheckedPosition, PartitionData>, attempt: Attempt): Promise<void> {
  for (const rest = [...parts]; rest.length > 0;)
    await Promise.all(
      rest.splice(0, concurrentChecksMax).map(async ([at, data]) => parts.set(at, await checkPosition(view, at, data, attempt))),
    )
  // Otherwise slow checks would themselves be a gap, and cause the next checks.
  const now = view.client.ports.clock.mono()
  for (const at of parts.keys()) if (at.watchedUntil > -Infinity) at.watchedUntil = now
}

async function checkPosition(view: ClusterView, at: CheckedPosition, data: PartitionData, attempt: Attempt): Promise<PartitionData> {
  const { sentAt, waitMs, connection } = attempt
  const { clock } = view.client.ports
  const hasGap = Math.max(sentAt, clock.mono() - waitMs) - at.watchedUntil > gapMsMax
  // Every result leaves a gap, unless it identifies the log.
  at.watchedUntil = -Infinity
  // Each lookup is asked for at most once.
  for (let lookups: Lookups = {}; ;) {
    const situation = classifyFetch(factsOf(view, at, data, attempt, hasGap, lookups))
    switch (situation.type) {
      case 'needs-leader':
        lookups = { ...lookups, leader: await lookUpLeader(view, at) }
        break
      case 'needs-epoch-end':
        lookups = { ...lookups, epochEnd: await lookUpEpochEnd(view, at, connection) }
        break
      case 'needs-sample-check':
        lookups = { ...lookups, sampleCheck: await checkSample(view, at, connection) }
        break
      case 'needs-first-sample':
        at.epochs.sample = (await readSample(view, at, at.fetchOffset - 1, connection)).header
        if (at.epochs.sample !== null) at.watchedUntil = clock.mono()
        return data
      case 'fetch-failed':
      case 'idle':
        return data
      case 'unverified':
        return withoutRecords(data, situation.errorCode)
      case 'other-topic':
        return withoutRecords(data, ErrorCode.UNKNOWN_TOPIC_ID)
      case 'truncated':
        return { ...withoutRecords(data, ErrorCode.NONE), divergingEpoch: situation.divergingEpoch }
      case 'other-log':
        return { ...withoutRecords(data, ErrorCode.OFFSET_OUT_OF_RANGE), isOtherLog: true }
      case 'out-of-range':
        return withoutRecords(data, ErrorCode.OFFSET_OUT_OF_RANGE)
      case 'same-log':
        at.watchedUntil = clock.mono()
        return data
      default:
        return unreachable(situation)
    }
  }
}

function withoutRecords(data: PartitionData, errorCode: number): PartitionData {
  return { ...data, records: null, errorCode, isOtherLog: false }
}

function factsOf(
  view: ClusterView,
  at: CheckedPosition,
  data: PartitionData,
  attempt: Attempt,
  hasGap: boolean,
  lookups: Lookups,
): FetchFacts {
  return {
    fetchOffset: at.fetchOffset,
    leaderEpoch: at.fetchEpoch,
    readEpoch: at.epochs.latest,
    lastBatchEpoch: at.batchEpoch,
    hasGap,
    isSameTopicId: view.topic(at.topic)?.id === at.topicId,
    sample: sampleState(at),
    errorCode: data.errorCode,
    hasRecords: data.records !== null && data.records.length > 0,
    nextBatchEpoch: firstHeader(data.records)?.leaderEpoch ?? NO_EPOCH,
    brokerComparesEpochs: attempt.version >= divergingEpochVersion,
    divergingEpoch: data.divergingEpoch,
    lookups,
  }
}

function sampleState({ epochs, topicId }: CheckedPosition): FetchFacts['sample'] {
  if (epochs.sample === undefined) return isStandInId(topicId ?? '') ? 'wanted' : 'none'
  return epochs.sample === null ? 'none' : 'kept'
}

type Lookup<Name extends keyof Lookups> = Promise<Required<Lookups>[Name]>

async function lookUpLeader(view: ClusterView, at: CheckedPosition): Lookup<'leader'> {
  await view.refresh()
  if (view.failure !== null) throw view.failure
  return view.leaderOf(at)
}

async function lookUpEpochEnd(view: ClusterView, at: CheckedPosition, connection: string): Lookup<'epochEnd'> {
  const partitions = [{ partition: at.partition, currentLeaderEpoch: at.fetchEpoch, leaderEpoch: at.epochs.latest }]
  const body = { replicaId: -1, topics: [{ topic: at.topic, partitions }] }
  try {
    const { topics } = await view.toLeader(view.leaderOf(at).id, [at], clientApis.offsetForLeaderEpoch, body, { connection })
    const end = topics[0]?.partitions[0]
    return end === undefined ? null : { errorCode: end.errorCode, epoch: end.leaderEpoch, endOffset: end.endOffset }
  } catch (error) {
    if (hasCode(error, 'UNSUPPORTED_VERSION')) return null
    throw error
  }
}

async function checkSample(view: ClusterView, at: CheckedPosition, connection: string): Lookup<'sampleCheck'> {
  const { sample } = at.epochs
  assert(sample !== null && sample !== undefined, 'only a kept sample is checked')
  const { errorCode, header } = await readSample(view, at, sample.baseOffset, connection)
  return { errorCode, verdict: compareSample(sample, header) }
}

// Counts the records that a share group has not finished.
import type { NodeId, Timestamp, TopicPartition } from '../../base/units.ts'
import type { AdminClient, RetryOptions } from '../../network/client/admin-client.ts'
import { check, hasCode } from '../../network/client/admin-error.ts'
import { earliestTimestamp, latestTimestamp, listOffsets } from '../../network/client/offsets.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName, type ErrorName } from '../../protocol/errors.ts'
import { type OutcomeCounts, outcomeCountsField, type RecentOutcomes, recentOutcomesField } from '../../protocol/queues/outcome-fields.ts'
import type { Message } from '../../protocol/schema.ts'
import { shareStallsField, surplusOffsetsField } from '../../protocol/share-status-fields.ts'
import { briefWait } from '../brief-wait.ts'
import { firstRecords } from '../records/read-records.ts'
import { describeTopic, nameOf } from '../topics.ts'
import { shareOffsets } from './share-offsets.ts'

/** A number is null if it is unknown. Kafka reports only the lag, which then counts as `waiting`. */
export interface SharePartitionCounts extends TopicPartition {
  readonly waiting: number | null
  /** In a retry back-off, or within the topic's delivery delay. */
  readonly delayed: number | null
  readonly running: number | null
  /** Failed for good, but not yet in the dead-letter topic. */
  readonly archiving: number | null
  /** Unfinished offsets that retention or DeleteRecords removed, as far as the current leader knows. */
  readonly lost: number | null
  /** Of the first unfinished record. */
  readonly oldestTimestamp: Timestamp | null
  /** If false, `waiting` and `delayed` may include transaction markers, aborted records and compacted offsets. */
  readonly isExact: boolean
  readonly error: ErrorName | null
  /** Missing if the leader does not respond, or runs Kafka. */
  readonly status?: LeaderStatus
  readonly surplus?: Message<typeof surplusOffsetsField.schema>
  /** For a queue's topic. */
  readonly outcomes?: OutcomeCounts
  /** For a queue's topic and its timer topic. */
  readonly recent?: RecentOutcomes
}

type LeaderStatus = Message<typeof shareStallsField.schema>

interface LeaderResult extends TopicPartition {
  readonly errorCode: number
  readonly counts?: Message<typeof apis.describeSharePartitions.response>['topics'][number]['partitions'][number]
}

const unknown = { waiting: null, delayed: null, running: null, archiving: null, lost: null, oldestTimestamp: null, isExact: false }

/** One entry for each partition of the topic, in order. Rejects if the topic does not exist, or if the user may not describe the group. */
export async function describeSharePartitions(client: AdminClient, groupId: string, topic: string): Promise<SharePartitionCounts[]> {
  const partitions = (await describeTopic(client, topic)).partitions.map(({ partition }) => ({ topic, partition }))
  // A leader whose coordinator is down reports its status with an error, and the last attempt may time out.
  const statuses = new Map<number, LeaderStatus>()
  const send = async (leader: NodeId, own: readonly TopicPartition[], attempt: RetryOptions): Promise<LeaderResult[]> => {
    const body = { groupId, topics: [{ name: topic, partitions: own.map((it) => ({ partitionIndex: it.partition })) }] }
    try {
      const response = await client.toBroker(leader, apis.describeSharePartitions, body, attempt)
      const described = response.topics.flatMap((it) => it.partitions)
      for (const it of described) {
        const stalls = shareStallsField.read(it)
        if (stalls !== null) statuses.set(it.partitionIndex, stalls)
      }
      return described.map((it) => ({ topic, partition: it.partitionIndex, errorCode: it.errorCode, counts: it }))
    } catch (error) {
      if (!hasCode(error, 'UNSUPPORTED_VERSION')) throw error
      return own.map((it) => ({ ...it, errorCode: ErrorCode.UNSUPPORTED_VERSION }))
    }
  }
  const results: LeaderResult[] = await client.toLeaders(partitions, send, { ...briefWait(client), waitForLeaders: false })
  const unsupported = results.filter((it) => it.errorCode === ErrorCode.UNSUPPORTED_VERSION)
  const fromLag = unsupported.length === 0 ? [] : await countsFromLag(client, groupId, unsupported)
  return results.map(({ partition, errorCode, counts }) => {
    if (errorCode === ErrorCode.GROUP_AUTHORIZATION_FAILED) check(errorCode, `describe group ${groupId}`)
    const status = statuses.get(partition)
    const known = { topic, partition, ...(status && { status }) }
    if (errorCode !== ErrorCode.NONE || counts === undefined)
      return fromLag.find((it) => it.partition === partition) ?? { ...known, ...unknown, error: errorName(errorCode) }
    const { waiting, delayed, running, archiving, lost, isExact } = counts
    const oldestTimestamp = counts.oldestTimestamp < 0 ? null : counts.oldestTimestamp
    const surplus = surplusOffsetsField.read(counts)
    const [outcomes, recent] = [outcomeCountsField.read(counts), recentOutcomesField.read(counts)]
    const ofQueue = { ...(surplus && { surplus }), ...(outcomes && { outcomes }), ...(recent && { recent }) }
    return { ...known, ...ofQueue, waiting, delayed, running, archiving, lost, oldestTimestamp, isExact, error: null }
  })
}

/** A partition without a start offset counts from the start of its log, where the group of a queue begins. */
async function countsFromLag(client: AdminClient, groupId: string, partitions: readonly TopicPartition[]): Promise<SharePartitionCounts[]> {
  const stored = await shareOffsets(client, groupId).catch((error: unknown) => {
    if (!hasCode(error, 'GROUP_ID_NOT_FOUND')) throw error
    return []
  })
  const byName = new Map(stored.map((it) => [nameOf(it), it]))
  const list = (timestamp: number) => listOffsets(client, partitions, timestamp, { ...briefWait(client), waitForLeaders: false })
  const [starts, ends] = await Promise.all([list(earliestTimestamp), list(latestTimestamp)])
  const rows = partitions.map(({ topic, partition }, index) => {
    const state = byName.get(nameOf({ topic, partition }))
    const offset = Math.max(state?.offset ?? 0, starts[index]?.offset ?? 0)
    const endOffset = ends[index]?.offset ?? 0
    const waiting = Math.max(0, Math.min(state?.lag ?? Infinity, endOffset - offset))
    return { topic, partition, offset, endOffset, waiting, error: starts[index]?.error ?? ends[index]?.error ?? null }
  })
  const lagging = rows.filter((it) => it.error === null && it.waiting > 0)
  const records = await firstRecords(client, lagging)
  return rows.map(({ topic, partition, waiting, error }) => {
    const timestamp = Number(records.get(nameOf({ topic, partition }))?.timestamp ?? -1)
    return { topic, partition, ...unknown, error, ...(error === null && { waiting, oldestTimestamp: timestamp < 0 ? null : timestamp }) }
  })
}

import type { OffsetRange } from '../../../base/offset-ranges.ts'
import type { Millis, Offset } from '../../../base/units.ts'
import { brokersRunTimers } from '../../../metadata/supported-features.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import type { Handler, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { validStartOffsetField } from '../../../protocol/finished-ranges.ts'
import { recentOutcomesField, withOutcomes } from '../../../protocol/queues/outcome-fields.ts'
import { findJobsField } from '../../../protocol/queues/job-ranges.ts'
import type { Tagged } from '../../../protocol/schema.ts'
import {
  countExceptField,
  countFromField,
  disconnectedMembersField,
  finishedFromField,
  keepsHandledField,
  recordCountField,
  shareStallsField,
  surplusOffsetsField,
} from '../../../protocol/share-status-fields.ts'
import type { MemberConnections } from '../../coordinators/member-connections.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import { isReadFailure } from '../../share/unfinished/count-records.ts'
import type { LostOffsets } from '../../share/unfinished/lost-offsets.ts'
import { bytesForEachOf, knowsEnd } from '../../share/unfinished/share-counts.ts'
import type { ShareStalls, Stall } from '../../share/unfinished/share-stalls.ts'
import { type FindJobsDeps, findQueueJobs, findTimerJobs } from './find-jobs.ts'
import { timerTopicOfQueue } from '../../metadata/queues.ts'
import { bytesForEachBacklog, type TimerPosition } from '../../share/unfinished/timer-progress.ts'

type Result = Omit<ResponseDraftOf<'describeSharePartitions'>['topics'][number]['partitions'][number], 'partitionIndex'>

interface Deps extends FindJobsDeps {
  readonly stalls: ShareStalls
  readonly memberConnections: MemberConnections
  readonly lost: LostOffsets
}

/** A description raises no alarm, so it names a stall sooner than `health` does. */
const stallMsMin: Millis = 2_000
/** Bounds the work for one partition. The offsets of the two retry groups hold fewer ranges. */
const exceptedRangesMax = 4_096
const noRecords = { waiting: 0, delayed: 0, running: 0, archiving: 0, lost: 0 }

function failed(errorCode: ErrorCode): Result {
  return { errorCode, ...noRecords, isExact: false }
}

function withoutCounts(fields: Tagged | null): Result {
  return fields === null
    ? failed(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    : { errorCode: ErrorCode.NONE, ...noRecords, isExact: false, ...fields }
}

/**
 * DescribeSharePartitions (20088): counts a share group's unfinished records on the leader of their partition. A group that has not started,
 * or does not exist, counts from where `share.auto.offset.reset` would start it. In the group's timer topic, every job that has not
 * been moved counts as delayed.
 */
export function describeSharePartitionsHandler(deps: Deps): Handler<'describeSharePartitions'> {
  return async ({ groupId, topics }, context) => {
    // An error can quote its job.
    const mayRead = accessOf(context).has(apis.shareFetch.rules.topic, groupId)
    const partitionCount = topics.reduce((sum, it) => sum + it.partitions.length, 0)
    const bytesMax = bytesForEachOf(partitionCount)
    const timerTopic = timerTopicOfQueue(deps.view.image, groupId)
    let positions: Promise<TimerPosition[]> | undefined
    const count = async (hosted: HostedPartition, fields: Tagged): Promise<Result> => {
      const from = countFromField.read(fields)?.offset
      if (from !== undefined) return countFrom(deps, hosted, from, countExceptField.read(fields)?.ranges ?? [], bytesMax)
      const query = findJobsField.read(fields)
      if (query !== null && !accessOf(context).authorize(apis.shareFetch.rules.topic, hosted.topic))
        return failed(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
      if (query !== null && hosted.topic !== timerTopic) return withoutCounts(await findQueueJobs(deps, groupId, hosted, query))
      if (hosted.topic !== timerTopic) return describe(deps, groupId, hosted, bytesMax, mayRead)
      positions ??= deps.timers.positionsOf(leadersInTopic(deps, hosted))
      if (query !== null) {
        const position = (await positions).find((it) => it.hosted === hosted)
        return withoutCounts(position === undefined ? null : await findTimerJobs(deps, position, query))
      }
      return describeTimers(deps, hosted, await positions, mayRead)
    }
    // A request may name a partition many times.
    const results = new Map<HostedPartition, Promise<Result>>()
    const resultOf = async (name: string, index: number, fields: Tagged): Promise<Result> => {
      const topic = deps.view.image.topics.byName(name)
      if (topic?.partitions[index] === undefined) return failed(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      const hosted = deps.hosted.get(topic.id, index)
      if (hosted === undefined || !knowsEnd(hosted)) return failed(ErrorCode.NOT_LEADER_OR_FOLLOWER)
      const result = results.get(hosted) ?? orError(hosted, count(hosted, fields)).then((it) => withFinishedFrom(deps, hosted, it))
      results.set(hosted, result)
      return result
    }
    const described = topics.map(async ({ name, partitions }) => ({
      name,
      partitions: await Promise.all(
        partitions.map(async (it) => ({
          partitionIndex: it.partitionIndex,
          ...(await resultOf(name, it.partitionIndex, it)),
        })),
      ),
    }))
    const memberIds = deps.memberConnections.disconnectedOf(groupId)
    const support = brokersRunTimers(deps.view.image) ? keepsHandledField.write({}) : {}
    return { topics: await Promise.all(described), ...disconnectedMembersField.write({ memberIds }, support) }
  }
}

function withFinishedFrom({ lost }: Deps, hosted: HostedPartition, result: Result): Result {
  const offset = lost.finishedFrom(hosted)
  return offset < hosted.log.logStartOffset ? { ...result, ...finishedFromField.write({ offset }, result) } : result
}

async function describe(deps: Deps, groupId: string, hosted: HostedPartition, bytesMax: number, mayRead: boolean): Promise<Result> {
  const counts = await deps.counts.unfinished(groupId, hosted, bytesMax)
  const blocked = counts?.blocked ?? 0
  const stalls = stallsOf(deps, groupId, hosted, blocked)
  const surplus = groupId === hosted.topic ? deps.shares.surplusOf(hosted) : null
  const field = shareStallsField.write({ blocked, stalls }, surplus === null ? {} : surplusOffsetsField.write(surplus))
  if (counts === null) return { ...failed(ErrorCode.COORDINATOR_NOT_AVAILABLE), ...field }
  let fields = counts.finishedBelow === null ? field : validStartOffsetField.write({ offset: counts.finishedBelow }, field)
  if (groupId === hosted.topic && deps.shares.settingsOf(groupId).deadLetters) {
    const history = deps.shares.historyOf(hosted)
    const errors = mayRead ? history.recentErrors() : null
    const recent = { ...history.recentCounts(), retrying: counts.retrying, retryingEnd: 0, errors, leaderMs: hosted.leaderMs }
    fields = recentOutcomesField.write(recent, withOutcomes(counts.outcomes, fields))
  }
  const lost = deps.lost.countOf(groupId, hosted)
  return { errorCode: ErrorCode.NONE, ...counts, lost, oldestTimestamp: counts.oldestTimestamp ?? -1, ...fields }
}

function stallsOf({ stalls }: Deps, groupId: string, hosted: HostedPartition, blocked: number): Stall[] {
  return stalls.of(groupId, hosted, stallMsMin).filter((it) => it.reason !== 'open-transaction' || blocked > 0)
}

function leadersInTopic({ view, hosted }: Deps, { topicId }: HostedPartition): HostedPartition[] {
  const partitions = view.image.topics.byId(topicId)?.partitions ?? []
  return partitions.flatMap((_, index) => hosted.get(topicId, index) ?? []).filter(knowsEnd)
}

async function describeTimers(deps: Deps, hosted: HostedPartition, positions: readonly TimerPosition[], mayRead: boolean): Promise<Result> {
  const position = positions.find((it) => it.hosted === hosted)
  if (position === undefined) return failed(ErrorCode.COORDINATOR_NOT_AVAILABLE)
  const { highWatermark } = hosted.replica
  // The index ends at an open transaction, and any later record can be a retrying job.
  const unindexedEnd = hosted.log.lastStableOffset(highWatermark) < highWatermark ? highWatermark : 0
  const { delayed, blocked, isExact } = await deps.counts.delayedFrom(hosted, position.offset, bytesForEachBacklog(positions))
  const stalls = stallsOf(deps, position.groupId, hosted, blocked)
  if (await deps.timers.isOverdue(position)) stalls.push({ reason: 'timers-overdue' })
  const retrying = delayed === 0 ? { count: 0, endOffset: 0, errors: [] } : await deps.timers.retrying(position)
  const errors = mayRead ? (retrying?.errors ?? []).map((it) => ({ ...it, stack: '' })) : null
  const retryingEnd = Math.max(unindexedEnd, retrying?.endOffset ?? 0)
  const recent =
    retrying === null
      ? {}
      : recentOutcomesField.write({ completed: 0, failed: 0, retrying: Math.min(delayed, retrying.count), retryingEnd, errors })
  // The field counts only waiting jobs as blocked.
  return {
    errorCode: ErrorCode.NONE,
    ...noRecords,
    delayed,
    isExact,
    oldestTimestamp: -1,
    ...shareStallsField.write({ blocked: 0, stalls }, recent),
  }
}

async function countFrom(
  deps: Deps,
  hosted: HostedPartition,
  offset: Offset,
  except: readonly OffsetRange[],
  bytesMax: number,
): Promise<Result> {
  const { records, isExact } = await deps.counts.committedFrom(hosted, offset, bytesMax, except.slice(0, exceptedRangesMax))
  return { errorCode: ErrorCode.NONE, ...noRecords, isExact, ...recordCountField.write({ records }) }
}

async function orError(hosted: HostedPartition, pending: Promise<Result>): Promise<Result> {
  try {
    const result = await pending
    return hosted.isLeader ? result : failed(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  } catch (error) {
    if (!hosted.isLeader) return failed(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if (isReadFailure(error)) return failed(ErrorCode.KAFKA_STORAGE_ERROR)
    throw error
  }
}

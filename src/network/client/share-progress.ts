// The progress of share groups, as mirrors and backups copy it: a start offset, and the finished ranges above it.
//
//  1. A copy may leave out a finished record, which then runs again. It never includes an unfinished one.
//  2. A copy ends within the destination's log, because other records may get the later offsets.
//  3. A range that may hold dead jobs is copied only to a destination that has their dead letters. A leader archives a record after it has
//     written the dead letter, so an end offset of the dead-letter topic that is read after the progress covers them all.
//  4. The destination stores the start offset and the ranges in one ordinary snapshot, which replaces its state.
//  5. Kafka skips the private fields, and so reports or stores only the start offset.
import type { NodeId, Offset, TopicPartition } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import {
  copiesProgressField,
  deadLetterTopicField,
  type FinishedRange,
  finishedRangesField,
  timerTopicField,
  validStartOffsetField,
} from '../../protocol/finished-ranges.ts'
import { metadataWithin } from '../../protocol/queues/handled-letters.ts'
import { timerTopicOf } from '../../protocol/queues/job-timers.ts'
import type { AdminClient, RetryOptions } from './admin-client.ts'
import { hasCode } from './admin-error.ts'

export interface DeadLetterTopic {
  readonly name: string
  readonly partitionCount: number
}

export interface ShareProgress {
  /** Sorted and disjoint. */
  readonly finished?: readonly FinishedRange[]
  readonly deadLetterTopic?: DeadLetterTopic
  /** A worker accepts a job after it has written the job's retry to this topic, so even accepted ranges depend on the topic. */
  readonly timerTopic?: { readonly name: string; readonly partitionCount: number }
}

/**
 * Returns the shape of an OffsetFetch response, with the finished ranges of the topics in `copiedTopics`. A partition that no member has
 * fetched yet has offset -1. A group has UNSUPPORTED_VERSION after share groups have been disabled.
 */
export async function fetchShareProgress(
  client: AdminClient,
  broker: NodeId,
  groupIds: readonly string[],
  copiedTopics: ReadonlySet<string> | null,
  options: RetryOptions = {},
) {
  const request = { groups: groupIds.map((groupId) => ({ groupId, topics: null })), ...(copiedTopics && copiesProgressField.write({})) }
  const { groups } = await client.toBroker(broker, apis.describeShareGroupOffsets, request, options)
  const results = groups.map(async (group) => {
    const deadLetterTopic = deadLetterTopicField.read(group)
    const timers = timerTopicField.read(group)
    const timerTopic = timers && { name: timerTopicOf(group.groupId), partitionCount: timers.partitionCount }
    const topics = group.topics.map(async ({ topicName: topic, partitions }) => {
      const entries = partitions.map(async (it) => {
        const { ranges = [], isOutdated = false } = (copiedTopics?.has(topic) === true ? finishedRangesField.read(it) : null) ?? {}
        const valid = isOutdated ? await validStartOffset(client, group.groupId, { topic, partition: it.partitionIndex }, options) : null
        const progress: ShareProgress = {
          ...(ranges.length > 0 && { finished: ranges }),
          ...(deadLetterTopic && { deadLetterTopic }),
          ...(timerTopic && { timerTopic }),
        }
        const errorCode = valid?.errorCode ?? it.errorCode
        const committedOffset = errorCode === ErrorCode.NONE ? Math.min(it.startOffset, valid?.offset ?? Infinity) : -1
        return { partitionIndex: it.partitionIndex, errorCode, committedOffset, metadata: '', progress }
      })
      return { name: topic, partitions: await Promise.all(entries) }
    })
    return { ...group, topics: await Promise.all(topics) }
  })
  return Promise.all(results)
}

interface ValidStart extends TopicPartition {
  readonly errorCode: number
  /** Missing if the leader runs Kafka. */
  readonly offset?: Offset | undefined
}

async function validStartOffset(client: AdminClient, groupId: string, at: TopicPartition, options: RetryOptions) {
  const request = { groupId, topics: [{ name: at.topic, partitions: [{ partitionIndex: at.partition }] }] }
  const send = async (leader: NodeId, _: unknown, attempt: RetryOptions): Promise<ValidStart[]> => {
    try {
      const { topics } = await client.toBroker(leader, apis.describeSharePartitions, request, attempt)
      return topics
        .flatMap((it) => it.partitions)
        .map((it) => ({ ...at, errorCode: it.errorCode, offset: validStartOffsetField.read(it)?.offset }))
    } catch (error) {
      if (!hasCode(error, 'UNSUPPORTED_VERSION')) throw error
      return [{ ...at, errorCode: ErrorCode.NONE }]
    }
  }
  const results: ValidStart[] = await client.toLeaders([at], send, options)
  return results[0]
}

/** Limits a group's offset, and its finished or handled ranges, to a log that ends at `endOffset`. */
export function withinLog<T extends ShareProgress & { readonly group: string; readonly offset: Offset; readonly metadata: string }>(
  progress: T,
  endOffset: Offset,
): T {
  const finished = progress.finished
    ?.filter((it) => it.firstOffset < endOffset)
    .map((it) => ({ ...it, lastOffset: Math.min(it.lastOffset, endOffset - 1) }))
  const metadata = metadataWithin(progress, endOffset)
  return { ...progress, offset: Math.min(progress.offset, endOffset), metadata, ...(finished && { finished }) }
}

/** For a destination without the dead letters. */
export function withoutDeadJobs<T extends ShareProgress>(progress: T): T {
  return { ...progress, finished: progress.finished?.filter((it) => it.isAccepted) ?? [] }
}

import type { Handler, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { validStartOffsetField } from '../../../protocol/finished-ranges.ts'
import type { TopicSettingsCache } from '../../metadata/topic-settings.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import { countRecords, isReadFailure, offsetCount } from '../../share/unfinished/count-records.ts'
import type { LostOffsets } from '../../share/unfinished/lost-offsets.ts'
import type { ShareProgress } from '../../share/unfinished/share-progress.ts'
import type { ShareRequestDeps } from './share-request.ts'

type Result = Omit<ResponseDraftOf<'describeSharePartitions'>['topics'][number]['partitions'][number], 'partitionIndex'>

interface Deps extends ShareRequestDeps {
  readonly settings: TopicSettingsCache
  readonly progress: ShareProgress
  readonly lost: LostOffsets
}

/** The broker reads this much of the logs for one request, and at least `partitionBytesMin` of each. */
const requestBytesMax = 4 * 1024 * 1024
const partitionBytesMin = 64 * 1024

function failed(errorCode: ErrorCode): Result {
  return { errorCode, waiting: 0, delayed: 0, running: 0, archiving: 0, lost: 0, isExact: false }
}

/**
 * DescribeSharePartitions (20088): counts a share group's unfinished records on the leader of their partition. A group that has not started,
 * or does not exist, counts from where `share.auto.offset.reset` would start it.
 */
export function describeSharePartitionsHandler(deps: Deps): Handler<'describeSharePartitions'> {
  return async ({ groupId, topics }) => {
    const partitionCount = topics.reduce((sum, it) => sum + it.partitions.length, 0)
    const bytesMax = Math.max(partitionBytesMin, requestBytesMax / partitionCount)
    // A request may name a partition many times.
    const results = new Map<HostedPartition, Promise<Result>>()
    const resultOf = async (name: string, index: number): Promise<Result> => {
      const topic = deps.view.image.topics.byName(name)
      if (topic?.partitions[index] === undefined) return failed(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      const hosted = deps.hosted.get(topic.id, index)
      if (hosted === undefined || !knowsEnd(hosted)) return failed(ErrorCode.NOT_LEADER_OR_FOLLOWER)
      const result = results.get(hosted) ?? describe(deps, groupId, hosted, bytesMax)
      results.set(hosted, result)
      return result
    }
    const described = topics.map(async ({ name, partitions }) => ({
      name,
      partitions: await Promise.all(partitions.map(async (it) => ({ ...it, ...(await resultOf(name, it.partitionIndex)) }))),
    }))
    return { topics: await Promise.all(described) }
  }
}

/** A new leader's high watermark may be behind that of the previous one. */
function knowsEnd({ isLeader, replica }: HostedPartition): boolean {
  return isLeader && replica.highWatermark >= replica.epochStartOffset
}

async function describe(deps: Deps, groupId: string, hosted: HostedPartition, bytesMax: number): Promise<Result> {
  try {
    const progress = await deps.progress.of(groupId, hosted)
    if (progress === null) return failed(ErrorCode.COORDINATOR_NOT_AVAILABLE)
    const { running = 0, delayed: inBackoff = 0, endOffset = 0 } = deps.shares.loaded(groupId, hosted)?.count() ?? {}
    const delay = { ms: deps.settings.of(hosted.topic).topic.shareDeliveryDelayMs, from: endOffset }
    const options = { clock: deps.clock, readCommitted: progress.readCommitted, bytesMax, delay }
    const { records, isExact, oldestTimestamp, delayed: inDelay } = await countRecords(hosted, progress.unfinished, options)
    if (!hosted.isLeader) return failed(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    // The stored state is a moment older than the locks, and a member may hold the offsets of markers.
    const archiving = Math.min(records, offsetCount(progress.archiving))
    const held = Math.min(records - archiving, running)
    const delayed = Math.min(records - archiving - held, inBackoff + inDelay)
    const counts = { waiting: records - archiving - held - delayed, delayed, running: held, archiving }
    return {
      errorCode: ErrorCode.NONE,
      ...counts,
      lost: deps.lost.countOf(groupId, hosted),
      oldestTimestamp: oldestTimestamp ?? -1,
      isExact,
      ...(progress.finishedBelow !== null && validStartOffsetField.write({ offset: progress.finishedBelow })),
    }
  } catch (error) {
    if (!hosted.isLeader) return failed(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if (isReadFailure(error)) return failed(ErrorCode.KAFKA_STORAGE_ERROR)
    throw error
  }
}

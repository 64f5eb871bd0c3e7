import { DiskError } from '../../../base/ports.ts'
import type { Millis, Offset } from '../../../base/units.ts'
import { isWritable } from '../../../metadata/mirrors.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler, RequestOf, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { readEpochField } from '../../../protocol/read-epoch-field.ts'
import type { HandlerContext, ServedPartition } from '../context.ts'
import { leaderPartition } from './partition-access.ts'
import { mirrorStateOf } from '../../replicas/features/replica-features.ts'

type PartitionRequest = RequestOf<'deleteRecords'>['topics'][number]['partitions'][number]
type DeletionListener = (topic: string, partition: number, offset: Offset) => void
type TopicResult = NonNullable<ResponseDraftOf<'deleteRecords'>['topics']>[number]
type Result = NonNullable<TopicResult['partitions']>[number]

/** DeleteRecordsRequest.HIGH_WATERMARK: delete all committed records. */
const toHighWatermark: Offset = -1
const noWatermark: Offset = -1

/**
 * DeleteRecords (21), versions 0–2. The leader advances its log start offset immediately, and responds when the live replicas have done the
 * same (the low watermark). Each replica of a durable topic checkpoints the offset first, and no eligible leader may be away.
 * Neither REQUEST_TIMED_OUT nor NOT_ENOUGH_REPLICAS_AFTER_APPEND undoes the deletion.
 */
export function deleteRecordsHandler(broker: HandlerContext, beforeDeletion?: DeletionListener): Handler<'deleteRecords'> {
  return async (request) => {
    const deadline = broker.clock.mono() + Math.max(0, request.timeoutMs)
    const topics = request.topics.map(async ({ name, partitions }): Promise<TopicResult> => {
      return {
        name,
        partitions: await Promise.all(partitions.map(async (it) => await deleteFrom(broker, name, it, deadline, beforeDeletion))),
      }
    })
    return { topics: await Promise.all(topics) }
  }
}

function failed(request: PartitionRequest, errorCode: ErrorCode): Result {
  return { partitionIndex: request.partitionIndex, lowWatermark: noWatermark, errorCode }
}

function deleteFrom(
  broker: HandlerContext,
  topic: string,
  request: PartitionRequest,
  deadline: Millis,
  beforeDeletion?: DeletionListener,
): Result | Promise<Result> {
  const access = leaderPartition(broker, topic, request.partitionIndex, -1)
  // Unlike in Kafka, corrupt records can be deleted from any topic. Nothing else gets a consumer or a coordinator past them.
  const corruptUntil = 'error' in access ? null : (access.partition.log.corruption?.endOffset ?? null)
  const deletesCorruption = request.offset === corruptUntil
  if (isInternalTopic(topic) && !deletesCorruption) return failed(request, ErrorCode.INVALID_TOPIC_EXCEPTION)
  if ('error' in access) return failed(request, access.error)
  const { partition } = access
  if (!isWritable(mirrorStateOf(partition))) return failed(request, ErrorCode.POLICY_VIOLATION)
  const { cleanupCompact, cleanupDelete } = partition.log.config
  if (cleanupCompact && !cleanupDelete && !deletesCorruption) return failed(request, ErrorCode.POLICY_VIOLATION)
  const { highWatermark } = partition.replica
  const target = request.offset === toHighWatermark ? highWatermark : request.offset
  if (target < 0 || target > highWatermark || hasReplacedRecords(partition, request, target))
    return failed(request, ErrorCode.OFFSET_OUT_OF_RANGE)
  beforeDeletion?.(topic, request.partitionIndex, target)
  try {
    partition.moveLogStart(target)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    broker.log.write('error', 'delete-records-failed', `Failed to delete records from ${topic}-${request.partitionIndex}: ${error.message}`)
    return failed(request, ErrorCode.KAFKA_STORAGE_ERROR)
  }
  // Followers cannot join the ISR before the corruption is deleted.
  const mustLast = partition.log.config.flushMessages === 1 && !deletesCorruption
  return lowWatermarkReached(broker, partition, target, deadline, mustLast)
}

/** Such a replica misses the deletion, and would bring the records back in a clean election. */
function isEligibleLeaderAway({ image }: HandlerContext, { topicId, partition }: ServedPartition): boolean {
  return image.partition(topicId, partition)?.eligibleLeaderReplicas.some((id) => !image.brokers.isActive(id)) === true
}

/** Whether a truncation has replaced records below `target` since the sender read them (KIP-279). */
function hasReplacedRecords({ log }: ServedPartition, request: PartitionRequest, target: Offset): boolean {
  const read = readEpochField.read(request)
  if (read === null || target <= log.logStartOffset) return false
  const { epoch, endOffset } = log.endOffsetForEpoch(read.epoch)
  return epoch !== read.epoch || endOffset < target
}

function lowWatermarkReached(
  broker: HandlerContext,
  partition: ServedPartition,
  target: Offset,
  deadline: Millis,
  mustLast: boolean,
): Result | Promise<Result> {
  const result = (errorCode: ErrorCode): Result => ({
    partitionIndex: partition.partition,
    lowWatermark: partition.isLeader ? partition.replica.lowWatermark : noWatermark,
    errorCode,
  })
  const tryComplete = (): Result | undefined => {
    if (!partition.isLeader) return result(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if (Math.min(partition.confirmLogStart(), partition.replica.lowWatermark) < target) return undefined
    return result(mustLast && isEligibleLeaderAway(broker, partition) ? ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND : ErrorCode.NONE)
  }
  const atOnce = tryComplete()
  if (atOnce !== undefined) return atOnce
  return new Promise((resolve) => {
    const finish = (final: Result): void => {
      unwatch()
      timer.cancel()
      resolve(final)
    }
    const timer = broker.clock.after(Math.max(0, deadline - broker.clock.mono()), () => finish(result(ErrorCode.REQUEST_TIMED_OUT)))
    const unwatch = partition.watchLowWatermark(() => {
      const now = tryComplete()
      if (now !== undefined) finish(now)
    })
  })
}

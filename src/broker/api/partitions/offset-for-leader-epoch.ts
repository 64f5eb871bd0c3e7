import { DiskError } from '../../../base/ports.ts'
import { type Epoch, NO_EPOCH, type Offset } from '../../../base/units.ts'
import { batchChecksumAt } from '../../../log/batch-checksum.ts'
import { CorruptLogError, type EpochEnd } from '../../../log/outcomes.ts'
import { batchBeforeField, batchChecksumField } from '../../../protocol/messages/recover-metadata.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { backlogField, backlogsIn } from '../../../protocol/group-progress.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import type { Handler, RequestOf, ResponseDraftOf } from '../../../network/server/handlers.ts'
import type { HandlerContext, ServedPartition } from '../context.ts'
import { leaderPartition } from './partition-access.ts'

type PartitionRequest = RequestOf<'offsetForLeaderEpoch'>['topics'][number]['partitions'][number]
type TopicResult = NonNullable<ResponseDraftOf<'offsetForLeaderEpoch'>['topics']>[number]
type Result = NonNullable<TopicResult['partitions']>[number]

/** OffsetForLeaderEpoch (23), versions 2–4: the end offset of an epoch in the leader's log (KIP-101, KIP-279), or (-1, -1) if unknown. */
export function offsetForLeaderEpochHandler(broker: HandlerContext): Handler<'offsetForLeaderEpoch'> {
  return (request, context) => {
    // A coordinator confirms its leadership with this request, and the Produce requests that hold the memory may wait for that coordinator.
    if (request.replicaId >= 0 && accessOf(context).has(apis.offsetForLeaderEpoch.rules.cluster)) context.connection.exemptFromBudget()
    // A follower compares one partition in a request, so that a request reads at most one batch.
    const [first] = request.topics
    const asked = first?.partitions[0]
    if (asked && backlogField.read(asked)) return measureBacklogs(broker, request)
    const before = asked && batchBeforeField.read(asked)
    if (first && asked && before && request.topics.length === 1 && first.partitions.length === 1)
      return endWithChecksum(broker, first.topic, asked, before.endOffset).then((it) => ({
        topics: [{ topic: first.topic, partitions: [it] }],
      }))
    return {
      topics: request.topics.map(({ topic, partitions }) => ({ topic, partitions: partitions.map((it) => endOf(broker, topic, it)) })),
    }
  }
}

async function measureBacklogs({ backlogs }: HandlerContext, request: RequestOf<'offsetForLeaderEpoch'>) {
  const measured = [...((await backlogs?.measure(backlogsIn(request))) ?? [])]
  const topics = [...Map.groupBy(measured, ([it]) => it.topic)].map(([topic, own]) => ({
    topic,
    partitions: own.map(([{ partition }, backlog]) => ({ partition, errorCode: ErrorCode.NONE, ...backlogField.write(backlog) })),
  }))
  return { topics }
}

async function endWithChecksum(broker: HandlerContext, topic: string, request: PartitionRequest, before: Offset): Promise<Result> {
  const result = endOf(broker, topic, request)
  const log = broker.partition(topic, request.partition)?.log
  if (log === undefined || result.leaderEpoch !== request.leaderEpoch) return result
  const offset = Math.min(before, result.endOffset ?? 0) - 1
  try {
    const crc = await batchChecksumAt(log, offset)
    return crc === null ? result : { ...result, ...batchChecksumField.write({ offset, crc }) }
  } catch (error) {
    if (!(error instanceof DiskError || error instanceof CorruptLogError)) throw error
    return { ...result, errorCode: ErrorCode.KAFKA_STORAGE_ERROR }
  }
}

/** The leader of a mirror records no epoch start, so an epoch above those of its log ends at the log end. */
function epochEnd({ log, extension }: ServedPartition, epoch: Epoch): EpochEnd {
  const end = log.endOffsetForEpoch(epoch)
  if (end.epoch !== NO_EPOCH || epoch < 0 || extension.hasOwnEpochs) return end
  const latest = log.epochForOffset(log.logEndOffset)
  return { epoch: latest === NO_EPOCH ? epoch : latest, endOffset: log.logEndOffset }
}

function endOf(broker: HandlerContext, topic: string, request: PartitionRequest): Result {
  const access = leaderPartition(broker, topic, request.partition, request.currentLeaderEpoch)
  if ('error' in access) return { errorCode: access.error, partition: request.partition, leaderEpoch: -1, endOffset: -1 }
  const end = epochEnd(access.partition, request.leaderEpoch)
  return { errorCode: ErrorCode.NONE, partition: request.partition, leaderEpoch: end.epoch, endOffset: end.endOffset }
}

import { headerOrProblem } from '../../log/segments/batch.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { RequestOf } from '../../network/server/handlers.ts'
import { mergeResponses } from '../../protocol/error-response.ts'
import type { FailurePlan } from './failure-plan.ts'
import { layoutOf } from '../../protocol/response-layout.ts'

type ProduceRequest = RequestOf<'produce'>
type TopicData = ProduceRequest['topicData'][number]
type PartitionData = TopicData['partitionData'][number]

/**
 * Keeps an idempotent producer's batches in order after an injected error. A log accepts any sequence number from a producer that it does
 * not know. If the first batch fails and the second, already in flight, is stored, the first can never be stored. The broker prevents this
 * for its own errors (`FirstBatchOrder`), but it never sees a batch that a rule fails.
 */
export class FirstBatches {
  /** The producers and partitions whose batch with sequence 0 has failed and has not been executed since. */
  private readonly failed = new Set<string>()

  /** A rule has failed all of `request` except `rest`. */
  onFailed(request: ProduceRequest, rest: ProduceRequest | null): void {
    const executed = new Set(rest === null ? [] : firstBatchesOf(rest))
    for (const key of firstBatchesOf(request)) if (!executed.has(key)) this.failed.add(key)
  }

  /** Rejects the batches that would overtake a failed first batch, as a log does for a known producer. Null if there are none. */
  beforeExecuting(request: ProduceRequest, version: number): FailurePlan | null {
    if (this.failed.size === 0) return null
    for (const key of firstBatchesOf(request)) this.failed.delete(key)
    const overtakes = (topic: TopicData, data: PartitionData): boolean => this.failed.has(batchOf(topic, data)?.key ?? '')
    const only = (isOvertaking: boolean): TopicData[] =>
      request.topicData
        .map((topic) => ({ ...topic, partitionData: topic.partitionData.filter((it) => overtakes(topic, it) === isOvertaking) }))
        .filter(({ partitionData }) => partitionData.length > 0)
    const responses = only(true).map(({ name, topicId, partitionData }) => ({
      name,
      topicId,
      partitionResponses: partitionData.map(({ index }) => ({ index, errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, baseOffset: -1 })),
    }))
    if (responses.length === 0) return null
    const layout = layoutOf(apis.produce, version)
    return { rest: { ...request, topicData: only(false) }, complete: (response) => mergeResponses(layout, response, { responses }) }
  }
}

function firstBatchesOf({ topicData }: ProduceRequest): string[] {
  const batches = topicData.flatMap((topic) => topic.partitionData.flatMap((data) => batchOf(topic, data) ?? []))
  return batches.filter((it) => it.isFirst).map((it) => it.key)
}

/** Null unless the batch comes from an idempotent producer. */
function batchOf({ name, topicId }: TopicData, { index, records }: PartitionData): { key: string; isFirst: boolean } | null {
  if (records === null) return null
  const header = headerOrProblem(records, 0)
  if (typeof header === 'string' || header.producerId < 0) return null
  return { key: `${header.producerId} ${header.producerEpoch} ${index} ${topicId} ${name}`, isFirst: header.baseSequence === 0 }
}

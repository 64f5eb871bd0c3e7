import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler, ResponseDraftOf } from '../../../network/server/handlers.ts'
import type { HandlerContext } from '../context.ts'
import { absenceError } from './partition-access.ts'

type TopicResult = NonNullable<ResponseDraftOf<'describeProducers'>['topics']>[number]
type Result = NonNullable<TopicResult['partitions']>[number]

/** DescribeProducers (61, KIP-664): the idempotent producers in a partition's producer state. Followers respond too. */
export function describeProducersHandler(broker: HandlerContext): Handler<'describeProducers'> {
  return (request) => ({
    topics: request.topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((index) => resultOf(broker, name, index)),
    })),
  })
}

function resultOf(broker: HandlerContext, topic: string, index: number): Result {
  const partition = broker.partition(topic, index)
  if (partition !== undefined) {
    return { partitionIndex: index, errorCode: ErrorCode.NONE, errorMessage: null, activeProducers: partition.log.describeProducers() }
  }
  return { partitionIndex: index, errorCode: absenceError(broker, topic, index), errorMessage: null, activeProducers: [] }
}

import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler, RequestOf, ResponseDraftOf } from '../../../network/server/handlers.ts'
import type { HandlerContext } from '../context.ts'
import { groupCommand, isGroupId } from './group-command.ts'
import type { GroupHandlersContext } from './context.ts'
import { mergedByTopic } from './offset-commit.ts'

type RequestTopic = RequestOf<'offsetDelete'>['topics'][number]
type ResponseTopic = NonNullable<ResponseDraftOf<'offsetDelete'>['topics']>[number]

/**
 * OffsetDelete (47), version 0. Unknown topics and partitions are rejected individually. A group-level error replaces all partition
 * results.
 */
export function offsetDeleteHandler(broker: GroupHandlersContext): Handler<'offsetDelete'> {
  return async (request, context) => {
    const exists = (name: string, index: number): boolean => hasPartition(broker, name, index)
    const refused = picked(request.topics, (name, index) => !exists(name, index)).map(refusal)
    const topics = picked(request.topics, exists)
    if (!isGroupId(request.groupId)) return { errorCode: ErrorCode.INVALID_GROUP_ID, topics: [] }
    const response = await broker.groups.submit(request.groupId, groupCommand('offsetDelete', { ...request, topics }, context))
    if (response.errorCode !== ErrorCode.NONE) return { ...response, topics: [] }
    return { errorCode: ErrorCode.NONE, topics: mergedByTopic([...refused, ...response.topics], (it) => it.name) }
  }
}

function hasPartition(broker: HandlerContext, name: string, index: number): boolean {
  return broker.image.topics.byName(name)?.partitions[index] !== undefined
}

function picked(topics: readonly RequestTopic[], wants: (name: string, index: number) => boolean): readonly RequestTopic[] {
  return topics
    .map(({ name, partitions }) => ({ name, partitions: partitions.filter((it) => wants(name, it.partitionIndex)) }))
    .filter((it) => it.partitions.length > 0)
}

function refusal({ name, partitions }: RequestTopic): ResponseTopic {
  const errorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  return { name, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })) }
}

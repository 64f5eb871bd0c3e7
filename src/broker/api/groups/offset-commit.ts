import { NO_UUID } from '../../../base/units.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler, RequestOf, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { groupCommand } from './group-command.ts'
import type { GroupHandlersContext } from './context.ts'

type RequestTopic = RequestOf<'offsetCommit'>['topics'][number]
type ResponseTopic = NonNullable<ResponseDraftOf<'offsetCommit'>['topics']>[number]

interface ValidatedTopic {
  readonly topic: RequestTopic
  readonly image: TopicImage | undefined
  readonly known: RequestTopic['partitions']
  readonly unknown: RequestTopic['partitions']
}

const firstVersionWithTopicIds = 10

/**
 * OffsetCommit (8), versions 2–10. Unknown topics and partitions are rejected individually and come first in the response. The rest, if
 * any, go to the coordinator (KafkaApis.handleOffsetCommitRequest). The empty group id is allowed, for clients that only store offsets.
 */
export function offsetCommitHandler(broker: GroupHandlersContext): Handler<'offsetCommit'> {
  return async (request, context) => {
    const byId = context.apiVersion >= firstVersionWithTopicIds
    const validated = request.topics.map((topic) =>
      validate(topic, byId ? broker.image.topics.byId(topic.topicId) : broker.image.topics.byName(topic.name)),
    )
    const refused = validated.filter((it) => it.image === undefined || it.unknown.length > 0).map((it) => refusal(it, byId))
    const topics = validated.flatMap(({ image, known: partitions }) =>
      image === undefined || partitions.length === 0 ? [] : [{ name: image.name, topicId: image.id, partitions }],
    )
    if (topics.length === 0) return { topics: refused }
    const response = await broker.groups.submit(request.groupId, groupCommand('offsetCommit', { ...request, topics }, context))
    return { topics: mergedByTopic([...refused, ...withIds(response.topics, topics)], (it) => (byId ? it.topicId : it.name) ?? '') }
  }
}

function validate(topic: RequestTopic, image: TopicImage | undefined): ValidatedTopic {
  const exists = ({ partitionIndex }: { readonly partitionIndex: number }): boolean => image?.partitions[partitionIndex] !== undefined
  return { topic, image, known: topic.partitions.filter(exists), unknown: topic.partitions.filter((it) => !exists(it)) }
}

function refusal({ topic, image, unknown }: ValidatedTopic, byId: boolean): ResponseTopic {
  const errorCode = byId && image === undefined ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  return { name: topic.name, topicId: topic.topicId, partitions: unknown.map(({ partitionIndex }) => ({ partitionIndex, errorCode })) }
}

/** Restores the topic ids, because the coordinator uses names. */
function withIds(results: readonly ResponseTopic[], topics: readonly RequestTopic[]): readonly ResponseTopic[] {
  const ids = new Map(topics.map((it) => [it.name, it.topicId]))
  return results.map((topic) => ({ ...topic, topicId: ids.get(topic.name ?? '') ?? NO_UUID }))
}

/** Merges results into one entry per topic, keeping the order of topics and partitions. */
export function mergedByTopic<T extends { readonly partitions: readonly unknown[] }>(
  topics: readonly T[],
  keyOf: (topic: T) => string,
): T[] {
  const byKey = new Map<string, T & { partitions: unknown[] }>()
  for (const topic of topics) {
    const partitions: unknown[] = byKey.get(keyOf(topic))?.partitions ?? []
    for (const partition of topic.partitions) partitions.push(partition)
    byKey.set(keyOf(topic), { ...topic, partitions })
  }
  return [...byKey.values()]
}

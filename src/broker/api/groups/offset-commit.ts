import { mirrorOf } from '../../../metadata/mirrors.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { mirroredOffsetsField } from '../../../protocol/mirrored-offsets.ts'
import type { Tagged } from '../../../protocol/schema.ts'
import type { Handler, RequestOf, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { groupCommand } from './group-command.ts'
import type { GroupHandlersContext } from './context.ts'
import { commitForMovedMember } from './moved-members.ts'

type RequestTopic = RequestOf<'offsetCommit'>['topics'][number]
type CommitResponse = Pick<ResponseDraftOf<'offsetCommit'>, 'topics'>
type ResponseTopic = CommitResponse['topics'][number]

interface ValidatedTopic {
  readonly topic: RequestTopic
  readonly image: TopicImage | undefined
  readonly known: RequestTopic['partitions']
  readonly unknown: RequestTopic['partitions']
}

const firstVersionWithTopicIds = 10

/** OffsetCommit (8), versions 2–10. The empty group id is allowed, for clients that only store offsets. */
export function offsetCommitHandler(broker: GroupHandlersContext): Handler<'offsetCommit'> {
  return (request, context) =>
    commitKnownPartitions(broker, request, context.apiVersion >= firstVersionWithTopicIds, (topics) =>
      isStaleCopy(broker, request)
        ? Promise.resolve({ topics: topics.map((it) => refusal(it, it.partitions, ErrorCode.INVALID_UPDATE_VERSION)) })
        : broker.groups.submit(request.groupId, groupCommand('offsetCommit', { ...request, topics }, context)),
    )
}

/** A mirror link's commit that arrives after a switch must not overwrite the progress of local consumers. */
export function isStaleCopy({ image }: GroupHandlersContext, request: Tagged & { readonly topics: readonly { name: string }[] }): boolean {
  const copied = mirroredOffsetsField.read(request)
  return copied !== null && request.topics.some((it, index) => mirrorOf(image, it.name)?.version !== copied.versions[index])
}

/**
 * Rejects unknown topics and partitions individually, and puts them first in the response (KafkaApis.handleOffsetCommitRequest). `commit`
 * gets the rest, if any, with both the name and the id of each topic.
 */
export async function commitKnownPartitions(
  broker: GroupHandlersContext,
  request: Pick<RequestOf<'offsetCommit'>, 'topics' | 'generationIdOrMemberEpoch'>,
  byId: boolean,
  commit: (topics: readonly RequestTopic[]) => Promise<CommitResponse>,
): Promise<CommitResponse> {
  const { topics } = broker.image
  const validated = request.topics.map((topic) => validate(topic, byId ? topics.byId(topic.topicId) : topics.byName(topic.name)))
  const refused = validated.filter((it) => it.image === undefined || it.unknown.length > 0).map((it) => unknownRefusal(it, byId))
  const known = validated.flatMap(({ image, known: partitions }) =>
    image === undefined || partitions.length === 0 ? [] : [{ name: image.name, topicId: image.id, partitions }],
  )
  if (known.length === 0) return { topics: refused }
  const results = commitForMovedMember(broker, request.generationIdOrMemberEpoch, (await commit(known)).topics)
  return { topics: mergedByTopic([...refused, ...results], (it) => (byId ? it.topicId : it.name) ?? '') }
}

function validate(topic: RequestTopic, image: TopicImage | undefined): ValidatedTopic {
  const exists = ({ partitionIndex }: { readonly partitionIndex: number }): boolean => image?.partitions[partitionIndex] !== undefined
  return { topic, image, known: topic.partitions.filter(exists), unknown: topic.partitions.filter((it) => !exists(it)) }
}

function unknownRefusal({ topic, image, unknown }: ValidatedTopic, byId: boolean): ResponseTopic {
  const errorCode = byId && image === undefined ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  return refusal(topic, unknown, errorCode)
}

export function refusal({ name, topicId }: RequestTopic, partitions: RequestTopic['partitions'], errorCode: ErrorCode): ResponseTopic {
  return { name, topicId, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })) }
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

import { NO_UUID, type Uuid } from '../../../base/units.ts'
import { deletedEpochsRecords } from '../../../metadata/deleted-epochs.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import type { ControllerRequest, ControllerResponse, RequestContext } from '../commands.ts'
import { mirrorDeletionRefusal } from '../mirrors/redirect.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { purgeTopicField } from '../../../protocol/deleted-topics.ts'
import { chargeMutations } from './mutation-quota.ts'
import { releaseFolder } from '../tiering/remote-folders.ts'
import { protectionRefusal } from './topic-protection.ts'

type Request = ControllerRequest<'deleteTopics'>
type Response = ControllerResponse<'deleteTopics'>

interface Named {
  readonly name: string | null
  readonly topicId: Uuid
}

/** DeleteTopics (20) v1–6, by name or (v6) by id. */
export function deleteTopics(state: ControllerState, request: Request, context: RequestContext, out: RecordBatch): Response {
  const requested: readonly Named[] = context.version >= 6 ? request.topics : request.topicNames.map((name) => ({ name, topicId: NO_UUID }))
  const twice = duplicates(state, requested)
  const purge = purgeTopicField.read(request) && purgeTopicField.write({})
  const deleted: TopicImage[] = []
  const responses = requested.map((named) => {
    const topic = find(state, named)
    const outcome = admitDeletion(state, named, topic, twice, context)
    if (outcome === done && topic !== undefined) {
      out.add('removeTopic', { topicId: topic.id, ...purge })
      releaseFolder(state, topic, { isPurged: purge !== null }, out)
      deleted.push(topic)
    }
    return { name: named.name ?? (outcome === done ? (topic?.name ?? null) : null), topicId: idOf(named, topic, outcome), ...outcome }
  })
  for (const record of deletedEpochsRecords(state.image, deleted)) out.add('config', record)
  return { responses }
}

function idOf(named: Named, topic: TopicImage | undefined, outcome: Outcome): Uuid {
  return outcome === done && topic !== undefined ? topic.id : named.topicId
}

function find(state: ControllerState, { name, topicId }: Named): TopicImage | undefined {
  return name === null ? state.image.topics.byId(topicId) : state.image.topics.byName(name)
}

/** The ids of topics that the request lists more than once, by name or by id. */
function duplicates(state: ControllerState, requested: readonly Named[]): ReadonlySet<Uuid> {
  const seen = new Set<Uuid>()
  const twice = new Set<Uuid>()
  for (const named of requested) {
    const id = find(state, named)?.id
    if (id === undefined) continue
    if (seen.has(id)) twice.add(id)
    seen.add(id)
  }
  return twice
}

function admitDeletion(
  state: ControllerState,
  { name, topicId }: Named,
  topic: TopicImage | undefined,
  twice: ReadonlySet<Uuid>,
  context: RequestContext,
): Outcome {
  if (!state.settings.deleteTopicEnable) return refused('TOPIC_DELETION_DISABLED', 'Topic deletion is disabled.')
  if (name === null && topicId === NO_UUID) return refused('INVALID_REQUEST', 'Neither topic name nor id were specified.')
  if (name !== null && topicId !== NO_UUID) return refused('INVALID_REQUEST', 'You may not specify both topic name and topic id.')
  if (topic === undefined) {
    return name === null
      ? refused('UNKNOWN_TOPIC_ID', 'This server does not host this topic ID.')
      : refused('UNKNOWN_TOPIC_OR_PARTITION', 'This server does not host this topic-partition.')
  }
  if (twice.has(topic.id)) return refused('INVALID_REQUEST', name === null ? 'Duplicate topic id.' : 'Duplicate topic name.')
  const refusal = protectionRefusal(state, topic.name) ?? mirrorDeletionRefusal(state.image, topic.name)
  return refusal ?? chargeMutations(context, topic.partitions.length) ?? done
}

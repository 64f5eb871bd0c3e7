import { chunked } from '../../../base/grouped.ts'
import type { TopicPartition } from '../../../base/units.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { mirrorOf, type MirrorUpdate, type TopicMirror } from '../../../metadata/mirrors.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import type { updateMirrorTopicsRequest } from '../../../protocol/messages/mirrors.ts'
import type { Draft } from '../../../protocol/schema.ts'
import type { MirrorContext } from '../context.ts'
import type { LinkProblem } from './problems.ts'

const updatesPerRequestMax = 100

/** A snapshot of a local topic. Updates name its version, so the controller refuses those that an operator has overtaken. */
export interface LinkTopic {
  readonly name: string
  readonly partitionCount: number
  readonly mirror: TopicMirror
}

export type TopicUpdate = Draft<typeof updateMirrorTopicsRequest>['topics'][number]

export function topicsOfLink(image: ClusterImage, link: string): LinkTopic[] {
  return [...image.topics.all()].flatMap(({ name, partitions }) => {
    const mirror = mirrorOf(image, name)
    return mirror?.link === link ? [{ name, partitionCount: partitions.length, mirror }] : []
  })
}

export function partitionsOf({ name, partitionCount }: Pick<LinkTopic, 'name' | 'partitionCount'>): TopicPartition[] {
  return Array.from({ length: partitionCount }, (_, partition) => ({ topic: name, partition }))
}

export function updateOf(
  name: string,
  { sourceTopicId, version }: Pick<TopicMirror, 'sourceTopicId' | 'version'>,
  update: MirrorUpdate,
): TopicUpdate {
  return { name, sourceTopicId, version, update, configs: [], epochs: [], gaps: [] }
}

/** Returns the refusals, except those of stale updates, which the next round replaces. */
export async function sendUpdates(context: MirrorContext, link: string, updates: readonly TopicUpdate[]): Promise<LinkProblem[]> {
  const problems: LinkProblem[] = []
  for (const topics of chunked(updates, updatesPerRequestMax)) problems.push(...refusalsOf(await context.updateTopics({ link, topics })))
  return problems
}

export function refusalsOf(response: Awaited<ReturnType<MirrorContext['updateTopics']>>): LinkProblem[] {
  return [{ ...response, name: '' }, ...response.topics]
    .filter((it) => it.errorCode !== ErrorCode.NONE && it.errorCode !== ErrorCode.INVALID_UPDATE_VERSION)
    .map((it) => ({ topic: it.name, problem: 'local-error', detail: it.errorMessage ?? errorName(it.errorCode) }))
}

import { addsTopics, isFetching, type MirrorLink, mirrorOf, type MirrorProblem, type TopicMirror } from '../../../metadata/mirrors.ts'
import { matchesTopic, mayMirrorTopic } from '../../../metadata/mirror-patterns.ts'
import type { MirrorContext } from '../context.ts'
import { isSourceOf, type SourceTopic } from './cluster-state.ts'

export type TopicPlan = 'sync' | 'ignore' | { readonly problem: MirrorProblem; readonly detail: string }

export interface LocalSide {
  readonly clusterId: string
  /** Whether this cluster has a topic with the source topic's name. */
  readonly exists: boolean
  readonly mirror: TopicMirror | null
  readonly hasSchemaRegistry: boolean
}

export function localSideOf({ identity, view: { image, config } }: MirrorContext, name: string): LocalSide {
  return {
    clusterId: identity.clusterId,
    exists: image.topics.byName(name) !== undefined,
    mirror: mirrorOf(image, name),
    hasSchemaRegistry: config.schemaRegistryListener !== null,
  }
}

/** With a schema registry here, a link also selects the source's schemas, unless a link between the two clusters already mirrors them. */
export function selectsTopic(
  link: Pick<MirrorLink, 'topics' | 'excludedTopics' | 'sourceClusterId'>,
  source: Pick<SourceTopic, 'name' | 'mirror'>,
  { clusterId, mirror, hasSchemaRegistry }: LocalSide,
): boolean {
  const follows = (it: TopicMirror | SourceTopic['mirror'], id: string): boolean =>
    it?.sourceClusterId === id && !['stopped', 'fenced'].includes(it.state)
  const isShared = follows(mirror, link.sourceClusterId) || follows(source.mirror, clusterId)
  return hasSchemaRegistry && !isShared ? mayMirrorTopic(link, source.name) : matchesTopic(link, source.name)
}

/** Mirrors keep their names and never replace a topic, so records cannot circle in a loop of any length. The loop is only reported. */
export function planTopic(link: MirrorLink, source: SourceTopic, local: LocalSide): TopicPlan {
  const { clusterId, exists, mirror } = local
  const isOwn = mirror?.link === link.name
  if (isOwn ? !isFetching(mirror) || !isSourceOf({ mirror }, source) : !selectsTopic(link, source, local)) return 'ignore'
  if (!isOwn && !addsTopics(link)) return 'ignore'
  const origin = source.mirror === null || ['stopped', 'fenced'].includes(source.mirror.state) ? null : source.mirror.sourceClusterId
  if (origin === clusterId)
    return { problem: 'loop', detail: 'The source mirrors this topic from this cluster. Exclude it from one of the links.' }
  if (isOwn || !exists) return 'sync'
  if (mirror?.state === 'fenced') return { problem: 'waiting', detail: 'The local topic is fenced. Complete the failback, or unfence it.' }
  if (origin !== null) {
    return {
      problem: 'loop',
      detail: `The topic exists here, and the source mirrors it from cluster ${origin}, which may mirror it from here. Exclude it from the link.`,
    }
  }
  const remedy =
    source.mirror?.sourceClusterId === clusterId
      ? 'Run `odradek mirror failback` to make it follow'
      : 'Exclude it from the link, or delete it'
  return { problem: 'topic-exists', detail: `A local topic has this name, and is left unchanged. ${remedy}.` }
}

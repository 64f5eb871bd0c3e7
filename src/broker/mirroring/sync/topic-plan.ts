import { addsTopics, isFetching, type MirrorLink, type MirrorProblem, type TopicMirror } from '../../../metadata/mirrors.ts'
import { matchesTopic } from '../../../metadata/mirror-patterns.ts'
import { isSourceOf, type SourceTopic } from './cluster-state.ts'

export type TopicPlan = 'sync' | 'ignore' | { readonly problem: MirrorProblem; readonly detail: string }

export interface LocalSide {
  readonly clusterId: string
  /** Whether this cluster has a topic with the source topic's name. */
  readonly exists: boolean
  readonly mirror: TopicMirror | null
}

/** Mirrors keep their names and never replace a topic, so records cannot circle in a loop of any length. The loop is only reported. */
export function planTopic(link: MirrorLink, source: SourceTopic, { clusterId, exists, mirror }: LocalSide): TopicPlan {
  const isOwn = mirror?.link === link.name
  if (isOwn ? !isFetching(mirror) || !isSourceOf({ mirror }, source) : !matchesTopic(link, source.name)) return 'ignore'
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

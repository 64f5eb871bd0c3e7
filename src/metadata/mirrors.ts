// Links and the mirror states of topics, which the controller stores as configs with JSON values. See docs/internals/mirroring.md.
import type { linkFields, topicMirrorFields } from '../protocol/messages/mirrors.ts'
import type { StructOf } from '../protocol/schema.ts'
import type { ClusterImage } from './image.ts'

/** Followed by the link's name, in the cluster defaults. */
export const linkKeyPrefix = 'odradek.mirror.link.'
export const topicMirrorKey = 'odradek.mirror.state'

/** Only an `active` link creates mirror topics. */
export type LinkState = 'active' | 'paused' | 'promoting' | 'stopped'
export type MirrorState = 'mirroring' | 'paused' | 'failed' | 'promoting' | 'stopped' | 'fenced' | 'truncating'
export type MirrorOperation =
  'create' | 'update' | 'pause' | 'resume' | 'promote' | 'failover' | 'fence' | 'unfence' | 'truncate' | 'delete'
export type MirrorUpdate = 'sync' | 'raise-epochs' | 'gaps' | 'fail' | 'promoted' | 'truncated'

export type MirrorProblem =
  | 'source-unreachable'
  | 'invalid-credentials'
  | 'authentication-failed'
  | 'not-authorized'
  | 'same-cluster'
  | 'source-cluster-changed'
  | 'loop'
  | 'topic-exists'
  | 'source-topic-deleted'
  | 'source-topic-recreated'
  | 'source-truncated'
  | 'gap-in-transaction'
  | 'missed-tombstones'
  | 'unsupported-format'
  | 'source-error'
  | 'local-error'
  | 'waiting'

export type MirrorLink = StructOf<typeof linkFields> & { readonly state: LinkState }
export type TopicMirror = StructOf<typeof topicMirrorFields> & { readonly state: MirrorState }

export function linksOf(image: ClusterImage): MirrorLink[] {
  return [...image.configs.clusterDefaults()].flatMap(([key, text]) =>
    key.startsWith(linkKeyPrefix) ? [JSON.parse(text) as MirrorLink] : [],
  )
}

/** Null for an ordinary topic. */
export function mirrorOf(image: ClusterImage, topic: string): TopicMirror | null {
  const text = image.configs.ofTopic(topic).get(topicMirrorKey)
  return text === undefined ? null : (JSON.parse(text) as TopicMirror)
}

export function isFetching(mirror: TopicMirror | null): boolean {
  return mirror?.state === 'mirroring' || mirror?.state === 'promoting'
}

export function isWritable(mirror: TopicMirror | null): boolean {
  return mirror === null || mirror.state === 'stopped'
}

// The topics and groups that a link selects.
import { compileRegex, isInvalid } from '../base/regex.ts'
import { SCHEMAS_TOPIC } from '../protocol/internal-topics.ts'
import { topicNameLengthMax } from '../protocol/topic-names.ts'
import type { MirrorLink } from './mirrors.ts'

/** The topic for the diverging records of another. `id` is an unsigned 32-bit integer. */
export function divergedTopicName(topic: string, id: number): string {
  const suffix = `.diverged-${id.toString(16).padStart(8, '0')}`
  return topic.slice(0, topicNameLengthMax - suffix.length) + suffix
}

/** Internal topics, such as `__consumer_offsets`, and the topics for diverging records belong to one cluster. */
export function isMirrorable(topic: string): boolean {
  return !topic.startsWith('__') && !/\.diverged-[0-9a-f]{8}$/.test(topic)
}

export function matchesTopic(link: Pick<MirrorLink, 'topics' | 'excludedTopics'>, name: string): boolean {
  return isMirrorable(name) && matchesPatterns(link, name)
}

/** Records need their schemas, and a queue needs its dead-letter topic. A link may therefore mirror those, unless it excludes them. */
export function mayMirrorTopic(
  link: Pick<MirrorLink, 'topics' | 'excludedTopics'>,
  name: string,
  { isDeadLetterTopic = false } = {},
): boolean {
  return name === SCHEMAS_TOPIC || isDeadLetterTopic
    ? isMirrorable(name) && !matchesAny(link.excludedTopics, name)
    : matchesTopic(link, name)
}

/** Whether only the prefix `__` keeps a topic from being mirrored. */
export function matchesReservedTopic(link: Pick<MirrorLink, 'topics' | 'excludedTopics'>, name: string): boolean {
  return name.startsWith('__') && matchesPatterns(link, name)
}

function matchesPatterns(link: Pick<MirrorLink, 'topics' | 'excludedTopics'>, name: string): boolean {
  return matchesAny(link.topics, name) && !matchesAny(link.excludedTopics, name)
}

/** The groups in which `queue retry` keeps its position go with the queue's group. */
export function matchesGroup(link: Pick<MirrorLink, 'groups'>, groupId: string): boolean {
  const queue = /^(.+):retr(?:y|ied)$/.exec(groupId)?.[1]
  return matchesAny(link.groups, groupId) || (queue !== undefined && matchesAny(link.groups, queue))
}

function matchesAny(expressions: readonly string[], name: string): boolean {
  return expressions.map(compileRegex).some((regex) => !isInvalid(regex) && regex.matches(name))
}

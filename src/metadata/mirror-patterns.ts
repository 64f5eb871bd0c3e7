// The topics and groups that a link selects.
import { compileRegex, isInvalid } from '../base/regex.ts'
import { SCHEMAS_TOPIC } from '../protocol/internal-topics.ts'
import { parseCompanionGroup } from '../protocol/queues/layout.ts'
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

/** Records need their schemas, and a queue its dead-letter and timer topics. A link may mirror those, unless it excludes them. */
export function mayMirrorTopic(link: Pick<MirrorLink, 'topics' | 'excludedTopics'>, name: string, { isPartOfQueue = false } = {}): boolean {
  return name === SCHEMAS_TOPIC || isPartOfQueue ? isMirrorable(name) && !matchesAny(link.excludedTopics, name) : matchesTopic(link, name)
}

/** Whether only the prefix `__` keeps a topic from being mirrored. */
export function matchesReservedTopic(link: Pick<MirrorLink, 'topics' | 'excludedTopics'>, name: string): boolean {
  return name.startsWith('__') && matchesPatterns(link, name)
}

function matchesPatterns(link: Pick<MirrorLink, 'topics' | 'excludedTopics'>, name: string): boolean {
  return matchesAny(link.topics, name) && !matchesAny(link.excludedTopics, name)
}

/** The groups in which `queue retry` and the movers of delayed jobs keep their positions go with the queue's group. */
export function matchesGroup(link: Pick<MirrorLink, 'groups'>, groupId: string): boolean {
  const queue = parseCompanionGroup(groupId)?.queue
  return matchesAny(link.groups, groupId) || (queue !== undefined && matchesAny(link.groups, queue))
}

function matchesAny(expressions: readonly string[], name: string): boolean {
  return expressions.map(compileRegex).some((regex) => !isInvalid(regex) && regex.matches(name))
}

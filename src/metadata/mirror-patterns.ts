// The topics and groups that a link selects.
import { compileRegex, isInvalid } from '../base/regex.ts'
import type { MirrorLink } from './mirrors.ts'

/** Internal topics, such as `__consumer_offsets`, belong to one cluster. */
export function isMirrorable(topic: string): boolean {
  return !topic.startsWith('__')
}

export function matchesTopic(link: Pick<MirrorLink, 'topics' | 'excludedTopics'>, name: string): boolean {
  return isMirrorable(name) && matchesAny(link.topics, name) && !matchesAny(link.excludedTopics, name)
}

export function matchesGroup(link: Pick<MirrorLink, 'groups'>, groupId: string): boolean {
  return matchesAny(link.groups, groupId)
}

function matchesAny(expressions: readonly string[], name: string): boolean {
  return expressions.map(compileRegex).some((regex) => !isInvalid(regex) && regex.matches(name))
}

import type { TopicRights } from '../commands.ts'
import type { GroupsState } from '../state.ts'
import { compileRegex } from '../../../base/regex.ts'
import { matchingTopics } from '../subscriptions/regex.ts'
import type { ConsumerMember } from './consumer-member.ts'
import type { GroupDraft } from './group-draft.ts'
import type { ResolvedRegex } from './records.ts'

/**
 * Regex subscriptions. The log has one record per regex and group, with the matching topics. A regex is resolved when the first member
 * subscribes to it, when a matching topic is created or deleted, and every `group.consumer.regex.refresh.interval.ms`. Resolution is part
 * of the heartbeat; Kafka resolves asynchronously, so its members learn the result one heartbeat later.
 *
 * With an authorizer, a regex matches only the topics that the sender of that heartbeat may describe, as in Kafka. Unlike in Kafka, a change
 * of ACLs also causes a refresh.
 */

/** Kafka stores its metadata version in this field. 0 makes Kafka resolve the regex again. */
const noVersion = 0

/** 'unmatched': the new regex matches no topic, so a new target is needed only if the subscribed topics change. */
export type RegexChange = 'same' | 'unmatched' | 'changed'

/** Writes the regex records for a changed subscription. The member's metadata must already be in the draft. */
export function saveRegex(draft: GroupDraft, before: ConsumerMember, after: ConsumerMember, rights: TopicRights | undefined): RegexChange {
  const old = before.subscribedTopicRegex ?? ''
  const expression = after.subscribedTopicRegex ?? ''
  if (old === expression) return 'same'
  const subscribers = draft.subscribersByRegex()
  if (old !== '' && !subscribers.has(old)) draft.removeRegex(old)
  if (expression === '' || draft.regex(expression) !== undefined) return 'changed'
  const resolved = resolve(draft.state, expression, rights)
  draft.putRegex(expression, resolved)
  // Even if the new regex matches nothing, the old one's topics may have lost their last subscriber
  draft.group.refresh.metadata = true
  return resolved.topics.size > 0 ? 'changed' : 'unmatched'
}

/** Resolves all regexes again if a refresh is due. Returns true if any result changed. */
export function refreshRegexes(draft: GroupDraft, rights: TopicRights | undefined): boolean {
  const { refresh } = draft.group
  const { state, result } = draft
  const aclVersion = rights?.aclVersion ?? 0
  if (!refresh.regexes && result.now < refresh.regexesAt && refresh.aclVersion === aclVersion) return false
  refresh.aclVersion = aclVersion
  refresh.regexes = false
  refresh.regexesAt = result.now + state.deps.settings.groupConsumerRegexRefreshIntervalMs
  let changed = false
  for (const expression of draft.subscribersByRegex().keys()) {
    const resolved = resolve(state, expression, rights)
    if (isSame(draft.regex(expression), resolved)) continue
    draft.putRegex(expression, resolved)
    changed = true
  }
  return changed
}

/** Removes the regexes that only the removed members subscribed to. */
export function removeUnusedRegexes(draft: GroupDraft, removed: Iterable<ConsumerMember>): void {
  const subscribers = draft.subscribersByRegex()
  for (const { subscribedTopicRegex: expression } of removed) {
    if (expression !== null && expression !== '' && !subscribers.has(expression)) draft.removeRegex(expression)
  }
}

function resolve({ deps }: GroupsState, expression: string, rights: TopicRights | undefined): ResolvedRegex {
  const matching = matchingTopics(compileRegex(expression), deps.topics.names())
  const topics = new Set(rights === undefined ? matching : matching.filter((name) => rights.mayDescribe(name)))
  return { topics, version: noVersion, timestamp: deps.wallTime() }
}

function isSame(one: ResolvedRegex | undefined, other: ResolvedRegex): boolean {
  if (one?.topics.size !== other.topics.size) return false
  for (const topic of one.topics) if (!other.topics.has(topic)) return false
  return true
}

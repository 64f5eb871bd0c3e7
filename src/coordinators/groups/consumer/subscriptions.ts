import { sameList } from '../../../base/lists.ts'
import type { TopicRights } from '../commands.ts'
import type { GroupTopic } from '../state.ts'
import { topicsHash } from '../subscriptions/topic-hash.ts'
import type { ConsumerMember } from './consumer-member.ts'
import type { GroupDraft } from './group-draft.ts'
import { refreshRegexes, saveRegex } from './regular-expressions.ts'
import { preferredAssignor } from './target-assignment.ts'

/** The effect of a request on the member's subscription. */
export interface SubscriptionChange {
  /** Whether the topic names or the regex changed. */
  readonly subscription: boolean
  /** Whether a new target assignment is needed. */
  readonly needsTarget: boolean
}

/**
 * Writes the member's metadata if it changed, and the resolution of its regex (hasMemberSubscriptionChanged,
 * maybeUpdateRegularExpressions). `before` is the existing member, or the result of `newMember`.
 */
export function saveMember(
  draft: GroupDraft,
  before: ConsumerMember,
  member: ConsumerMember,
  rights: TopicRights | undefined,
): SubscriptionChange {
  if (member === before && draft.member(member.memberId) === before) {
    return { subscription: false, needsTarget: refreshRegexes(draft, rights) }
  }
  const assignor = () => preferredAssignor(draft.membersByAssignor(), draft.state.deps.settings)
  const assignorBefore = assignor()
  draft.putMember(member)
  const names = !sameList(before.subscribedTopicNames, member.subscribedTopicNames)
  const regex = saveRegex(draft, before, member, rights)
  const refreshed = refreshRegexes(draft, rights)
  return {
    subscription: names || regex !== 'same',
    needsTarget: names || regex === 'changed' || refreshed || assignor() !== assignorBefore,
  }
}

/**
 * Bumps the group epoch if a new target is needed or the subscribed topics' metadata hash has changed. The hash is computed only when it
 * may have changed (updateSubscriptionMetadata).
 */
export function maybeBumpGroupEpoch(draft: GroupDraft, needsTarget: boolean): void {
  const { refresh } = draft.group
  if (!needsTarget && !refresh.metadata) return
  refresh.metadata = false
  const hash = metadataHash(draft)
  if (needsTarget || hash !== draft.metadataHash) draft.setEpoch(draft.groupEpoch + 1, hash)
}

/** The hash of all existing topics that members subscribe to, by name or regex. */
export function metadataHash(draft: GroupDraft): number {
  const names = new Set(draft.subscribersByName().keys())
  for (const [, { topics }] of draft.regexes()) for (const name of topics) names.add(name)
  const { topics } = draft.state.deps
  const found: GroupTopic[] = []
  for (const name of names) {
    const topic = topics.byName(name)
    if (topic !== undefined) found.push(topic)
  }
  return topicsHash(found)
}

import type { Uuid } from '../../base/units.ts'
import { type ConsumerMember, isReconciledTo, speaksClassic } from './consumer-member.ts'
import type { GroupDraft } from './group-draft.ts'
import { type OwnedTopic, reconcile } from './reconcile.ts'
import { awaitRevocation, hasRevoked } from './sessions.ts'

export interface Reported {
  /** The partitions that the member reports as owned; null if the request omits them. */
  readonly owned: readonly OwnedTopic[] | null
  readonly subscriptionChanged: boolean
}

/**
 * Reconciles a member towards its target, and writes its current assignment if that changed (maybeReconcile). A consumer-protocol member
 * gets its rebalance timeout to revoke partitions. Classic members have a join deadline instead.
 */
export function maybeReconcile(draft: GroupDraft, member: ConsumerMember, { owned, subscriptionChanged }: Reported): ConsumerMember {
  const { state, turn, groupId } = draft
  const targetEpoch = draft.assignmentEpoch
  if (!subscriptionChanged && isReconciledTo(member, targetEpoch)) return member
  const reconciled = reconcile(member, {
    targetEpoch,
    target: draft.target(member.memberId),
    isSubscribed: subscriptionOf(draft, member),
    owner: (topicId, partition) => draft.owner(topicId, partition),
    owned,
    subscriptionChanged,
  })
  if (reconciled === member) return member
  draft.putCurrentAssignment(reconciled)
  if (speaksClassic(reconciled)) return reconciled
  if (reconciled.state === 'unrevoked') awaitRevocation(state, turn, groupId, reconciled)
  else hasRevoked(state, groupId, reconciled.memberId)
  return reconciled
}

/** A deleted topic counts as unsubscribed. */
function subscriptionOf(draft: GroupDraft, member: ConsumerMember): (topicId: Uuid) => boolean {
  const names = new Set(member.subscribedTopicNames)
  const matched = member.subscribedTopicRegex === null ? undefined : draft.regex(member.subscribedTopicRegex)?.topics
  return (topicId) => {
    const name = draft.state.world.topics.byId(topicId)?.name
    return name !== undefined && (names.has(name) || matched?.has(name) === true)
  }
}

import type { Timestamp, Uuid } from '../../../base/units.ts'
import { assign } from '../assignors/assign.ts'
import type { AssignmentInput, AssignmentMember } from '../assignors/assignment.ts'
import type { AssignorName, GroupSettings } from '../settings.ts'
import type { ConsumerMember } from './consumer-member.ts'
import type { GroupDraft } from './group-draft.ts'
import { isMoverClientId } from '../../../protocol/senders.ts'
import { moverGroupSuffix } from '../../../protocol/queues/job-timers.ts'

/**
 * Computes the target assignment for the group epoch if it is missing and the assignment interval has passed (maybeUpdateTargetAssignment).
 * The interval batches members that join together. Until it passes, the old target stays and every heartbeat checks again.
 */
export function maybeAssign(draft: GroupDraft): void {
  const { deps } = draft.state
  const now = deps.wallTime()
  if (draft.assignmentEpoch >= draft.groupEpoch) return
  if (!isTimeToAssign(draft.assignmentTimestamp, deps.consumerConfig(draft.groupId).assignmentIntervalMs, now)) return
  const input = inputOf(draft)
  const result = assign(preferredAssignor(draft.membersByAssignor(), deps.settings), input)
  for (const [memberId, target] of result) {
    if (target !== input.members.get(memberId)?.assigned || !draft.hasTarget(memberId)) draft.putTarget(memberId, target)
  }
  draft.setAssignmentEpoch(draft.groupEpoch, now)
}

/** `last` may come from another coordinator's clock, so a time in the future is ignored. */
export function isTimeToAssign(last: Timestamp, intervalMs: number, now: Timestamp): boolean {
  return last === 0 || now < last || now - last >= intervalMs
}

/** The configured assignor that most members prefer. Ties, including no preference at all, go to the earliest in the configuration. */
export function preferredAssignor(membersByAssignor: ReadonlyMap<string, number>, settings: GroupSettings): AssignorName {
  let preferred: AssignorName = settings.groupConsumerAssignors[0] ?? 'uniform'
  let votes = 0
  for (const name of settings.groupConsumerAssignors) {
    const count = membersByAssignor.get(name) ?? 0
    if (count <= votes) continue
    preferred = name
    votes = count
  }
  return preferred
}

function inputOf(draft: GroupDraft): AssignmentInput {
  const members = new Map<string, AssignmentMember>()
  const subscriptions = new Subscriptions(draft)
  // A broker's mover gets all timer partitions, because a busy application would delay its share of the jobs.
  const mover = draft.groupId.endsWith(moverGroupSuffix) ? [...draft.members()].find((it) => isMoverClientId(it.clientId)) : undefined
  for (const member of draft.members()) {
    const { memberId, instanceId } = member
    const topicIds = mover === undefined || mover.memberId === memberId ? subscriptions.of(member) : new Set<Uuid>()
    members.set(memberId, { instanceId, topicIds, assigned: draft.target(memberId) })
  }
  return { members, partitionCounts: subscriptions.partitionCounts }
}

/** Resolves subscriptions to topic ids, once for each distinct subscription. */
class Subscriptions {
  readonly partitionCounts = new Map<Uuid, number>()
  private readonly draft: GroupDraft
  private readonly bySubscription = new Map<string, ReadonlySet<Uuid>>()

  constructor(draft: GroupDraft) {
    this.draft = draft
  }

  of(member: ConsumerMember): ReadonlySet<Uuid> {
    const key = JSON.stringify([member.subscribedTopicNames, member.subscribedTopicRegex])
    const known = this.bySubscription.get(key)
    if (known !== undefined) return known
    const ids = this.idsOf(member)
    this.bySubscription.set(key, ids)
    return ids
  }

  private idsOf({ subscribedTopicNames, subscribedTopicRegex }: ConsumerMember): ReadonlySet<Uuid> {
    const ids = new Set<Uuid>()
    for (const name of subscribedTopicNames) this.add(ids, name)
    const matched = subscribedTopicRegex === null ? undefined : this.draft.regex(subscribedTopicRegex)
    for (const name of matched?.topics ?? []) this.add(ids, name)
    return ids
  }

  private add(ids: Set<Uuid>, name: string): void {
    const topic = this.draft.state.deps.topics.byName(name)
    if (topic === undefined) return
    ids.add(topic.id)
    this.partitionCounts.set(topic.id, topic.partitionCount)
  }
}

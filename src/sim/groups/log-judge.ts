import type { Millis } from '../../base/units.ts'
import type { ApiCommand, GroupCommand } from '../../groups/commands.ts'
import type { GroupFact, GroupRecordOf } from '../../groups/records/fact.ts'
import type { GroupsOptions } from './options.ts'
import type { Signature } from './clients/member.ts'
import type { Ownership } from './ownership.ts'
import type { LogCopy } from './replicated-log.ts'
import { type PartitionKey, partitionKey, type Shadow, type ShadowMember } from './shadow.ts'
import { type Decided, judgeConsumerCommit, judgeDeletion, judgeGeneration } from './record-rules.ts'
import { hold } from './violation.ts'

/** Tolerance for floating-point times. */
const slackMs: Millis = 1
/** A coordinator that expires a session this late must have been paused. */
const standstillMs: Millis = 1_100

/** State of one leader's term: each consumer group member's last heartbeat, and the start of its pending revocation. */
class Term {
  activeSince: Millis = 0
  readonly heard = new Map<string, Millis>()
  readonly revokingSince = new Map<string, Millis>()
  /**
   * Classic groups whose generation started in this term and has no assignments, so no member may commit. Such a generation from an earlier
   * term is being rebalanced instead.
   */
  readonly begun = new Set<string>()
}

/**
 * Checks each record as it is written, against the state replayed from the records before it:
 *
 *  - G-1: a commit comes from a member with the current generation or epoch, or with an older epoch in which it already owned the
 *    partition (KIP-1251). No two members commit one partition in the same generation or epoch.
 *  - G-4: generations, group epochs and member epochs never decrease, and a generation's assignment never changes.
 *  - G-5: no partition has two owners. In a consumer group, a member loses a partition only after revoking it or being fenced, and
 *    no member times out before its session or rebalance timeout has passed.
 *  - G-8: offsets expire only under Kafka's conditions (KIP-211).
 */
export class LogJudge {
  private readonly options: GroupsOptions
  private readonly ownership: Ownership
  /**
   * Whether JoinGroup requests can be duplicated or delayed. A stale join releases partitions that the classic member got since, because
   * nothing in it shows its age.
   */
  private readonly areJoinsMixedUp: boolean
  private readonly terms = new WeakMap<LogCopy, Term>()
  /** Partitions that a stale request released while the member still believes that it owns them. */
  private readonly misled = new Set<string>()
  private readonly inherited = new Map<string, number>()
  /** The number of times each group id was deleted. */
  private readonly ended = new Map<string, number>()
  private readonly committers = new Map<string, Map<string, string>>()

  constructor(options: GroupsOptions, ownership: Ownership) {
    this.options = options
    this.ownership = ownership
    this.areJoinsMixedUp = options.duplicateChance > 0 || options.stragglerChance > 0
  }

  private term(copy: LogCopy): Term {
    let term = this.terms.get(copy)
    if (term === undefined) this.terms.set(copy, (term = new Term()))
    return term
  }

  onActive(copy: LogCopy, now: Millis): void {
    this.term(copy).activeSince = now
  }

  /** Records an accepted heartbeat at the time it was decided. Rejected heartbeats do not renew a session. */
  onHeard(copy: LogCopy, groupId: string, memberId: string, at: Millis): void {
    this.term(copy).heard.set(memberKey(groupId, memberId), at)
  }

  /** Checks the records and applies them to the shadow state. */
  onAppend(decided: Decided): void {
    const { copy, facts } = decided
    const { shadow } = copy
    const touched = new Set<string>()
    const before = ownedBefore(shadow, facts)
    this.judgeFences(decided)
    this.noteReturns(decided)
    this.judgeEnds(decided)
    for (const fact of facts) {
      this.judge(decided, fact)
      shadow.apply(fact)
      const groupId = consumerGroupOf(fact)
      if (groupId !== null) touched.add(groupId)
    }
    for (const groupId of touched) this.judgeConsumerGroup(decided, groupId, before.get(groupId) ?? new Map())
  }

  isMisled(groupId: string, memberId: string, partition: PartitionKey): boolean {
    return this.misled.has(`${memberKey(groupId, memberId)}/${partition}`)
  }

  /** Whether the generation's assignments were inherited in a downgrade, and no leader has assigned since. */
  isInherited(groupId: string, generation: number): boolean {
    return this.inherited.get(groupId) === generation
  }

  /** Counts the deletions of this group id. Each incarnation starts its epochs again. */
  incarnationOf(groupId: string): number {
    return this.ended.get(groupId) ?? 0
  }

  /**
   * Checks deletions and type conversions. A group that converts with members must not lower its epoch. An empty one starts a new
   * incarnation.
   */
  private judgeEnds({ copy: { shadow }, facts }: Decided): void {
    for (const fact of facts) {
      if (fact.type === 'groupMetadata' && fact.value === null) {
        const before = shadow.classic.get(fact.key.group)
        const next = facts.find((one) => one.type === 'consumerGroupMetadata' && one.key.groupId === fact.key.group)
        const goesOn = before !== undefined && before.members.size > 0 && next?.type === 'consumerGroupMetadata'
        this.judgeEnd(fact.key.group, before?.generation ?? -1, goesOn ? (next.value?.epoch ?? null) : null)
      }
      if (fact.type === 'consumerGroupMetadata' && fact.value === null) {
        const before = shadow.consumer.get(fact.key.groupId)
        const next = facts.find((one) => one.type === 'groupMetadata' && one.key.group === fact.key.groupId)
        const goesOn = before !== undefined && before.members.size > 0 && next?.type === 'groupMetadata'
        if (goesOn) this.inherited.set(fact.key.groupId, next.value?.generation ?? -1)
        this.judgeEnd(fact.key.groupId, before?.epoch ?? -1, goesOn ? (next.value?.generation ?? null) : null)
      }
    }
  }

  private judgeEnd(groupId: string, before: number, after: number | null): void {
    if (after !== null)
      return hold(after >= before, 'G-4', () => `${groupId} was converted from epoch ${before} to the lower epoch ${after}`)
    this.committers.delete(groupId)
    this.ended.set(groupId, this.incarnationOf(groupId) + 1)
  }

  private judge(decided: Decided, fact: GroupFact): void {
    switch (fact.type) {
      case 'offsetCommit':
        return fact.value === null ? judgeDeletion(decided, this.options.offsetsRetentionMs, fact) : this.judgeCommit(decided, fact)
      case 'groupMetadata':
        if (fact.value?.leader === null && fact.value.members.length > 0) this.term(decided.copy).begun.add(fact.key.group)
        else this.term(decided.copy).begun.delete(fact.key.group)
        return judgeGeneration(decided.copy.shadow, fact)
      case 'consumerGroupMetadata': {
        const before = decided.copy.shadow.consumer.get(fact.key.groupId)
        const known = before?.isWritten === true ? before.epoch : -1
        const after = fact.value?.epoch ?? Infinity
        return hold(after >= known, 'G-4', () => `the group epoch of ${fact.key.groupId} decreased from ${known} to ${after}`)
      }
      case 'consumerGroupTargetAssignmentMetadata': {
        const before = decided.copy.shadow.consumer.get(fact.key.groupId)?.assignmentEpoch ?? -1
        const after = fact.value?.assignmentEpoch ?? Infinity
        return hold(after >= before, 'G-4', () => `the assignment epoch of ${fact.key.groupId} decreased from ${before} to ${after}`)
      }
      case 'consumerGroupCurrentMemberAssignment':
        return this.judgeMemberEpoch(decided, fact)
      default:
        return
    }
  }

  // --- offsets ---

  private judgeCommit({ copy, cause }: Decided, { key, value }: GroupRecordOf<'offsetCommit'>): void {
    hold(cause?.api === 'offsetCommit', 'G-2', () => `an offset of ${key.group} was written without an OffsetCommit request`)
    if (value === null) return
    const { shadow } = copy
    const { memberId, generationIdOrMemberEpoch: epoch } = cause.request
    const classic = shadow.classic.get(key.group)
    const consumer = shadow.consumer.get(key.group)
    const signed = `commit of ${key.topic}-${key.partition} by '${memberId}' with epoch ${epoch} in ${key.group}`
    if (epoch < 0) {
      const members = [...(consumer?.members.values() ?? [])].filter(({ isMember }) => isMember).length + (classic?.members.size ?? 0)
      return hold(members === 0, 'G-1', () => `${signed}: accepted from a non-member, although the group has ${members} members`)
    }
    if (consumer !== undefined) judgeConsumerCommit(consumer, memberId, epoch, partitionKey(value.topicId, key.partition), signed)
    else {
      const member = classic?.members.get(memberId)
      hold(classic !== undefined && member !== undefined, 'G-1', () => `${signed}: accepted from a non-member`)
      const isAssigned = classic.leader !== null || this.isInherited(key.group, epoch) || !this.term(copy).begun.has(key.group)
      hold(classic.generation === epoch && isAssigned, 'G-1', () => `${signed}: accepted in generation ${classic.generation}`)
    }
  }

  /** Checks an acknowledged commit. `incarnation` is the group's incarnation when the commit was sent. */
  onCommitted(groupId: string, incarnation: number, partition: PartitionKey, signature: Signature): void {
    if (signature.epoch < 0 || incarnation !== this.incarnationOf(groupId)) return
    let committers = this.committers.get(groupId)
    if (committers === undefined) this.committers.set(groupId, (committers = new Map()))
    const at = `${signature.epoch}/${partition}`
    const by = signature.instanceId ?? signature.memberId
    const other = committers.get(at)
    hold(
      other === undefined || other === by,
      'G-1',
      () => `'${by}' and '${other}' both committed ${partition} of ${groupId} with epoch ${signature.epoch}`,
    )
    committers.set(at, by)
  }

  // --- consumer groups ---

  private judgeMemberEpoch({ copy, now }: Decided, { key, value }: GroupRecordOf<'consumerGroupCurrentMemberAssignment'>): void {
    const before = copy.shadow.consumer.get(key.groupId)?.members.get(key.memberId)
    const revoking = this.term(copy).revokingSince
    const at = memberKey(key.groupId, key.memberId)
    if (value === null || value.partitionsPendingRevocation.length === 0) revoking.delete(at)
    else if (!revoking.has(at)) revoking.set(at, now)
    if (value === null || before === undefined) return
    hold(
      value.memberEpoch >= before.epoch || value.memberEpoch < 0,
      'G-4',
      () => `the epoch of '${key.memberId}' decreased from ${before.epoch} to ${value.memberEpoch}`,
    )
    const group = copy.shadow.consumer.get(key.groupId)
    hold(
      value.memberEpoch <= (group?.epoch ?? -1),
      'G-4',
      () => `'${key.memberId}' has epoch ${value.memberEpoch}, above the group epoch ${group?.epoch}`,
    )
  }

  /**
   * A client that believes it owns partitions does not join. So such a join is a stale duplicate that arrived after the member was fenced.
   */
  private noteReturns({ copy: { shadow }, facts }: Decided): void {
    for (const fact of facts) {
      if (fact.type !== 'consumerGroupMemberMetadata' || fact.value === null) continue
      const { groupId, memberId } = fact.key
      if (shadow.consumerMember(groupId, memberId) !== null) continue
      for (const key of this.ownership.of(groupId, memberId)) this.misled.add(`${memberKey(groupId, memberId)}/${key}`)
    }
  }

  private judgeFences(decided: Decided): void {
    if (decided.cause !== null) return
    for (const fact of decided.facts)
      if (fact.type === 'consumerGroupMemberMetadata' && fact.value === null) this.judgeFence(decided, fact.key.groupId, fact.key.memberId)
  }

  /** Checks a timeout: the session or the revocation deadline must have expired, and no heartbeat of the member may be waiting unread. */
  private judgeFence({ copy, broker, now }: Decided, groupId: string, memberId: string): void {
    const member = copy.shadow.consumerMember(groupId, memberId)
    if (member === null || member.isClassic) return
    const term = this.term(copy)
    const heard = Math.max(term.heard.get(memberKey(groupId, memberId)) ?? 0, term.activeSince)
    const waits = (command: ApiCommand): boolean =>
      command.api === 'consumerGroupHeartbeat' && command.request.memberId === memberId && command.request.memberEpoch === member.epoch
    const stoodStill = copy.deposedAt === null && now - heard - this.options.sessionTimeoutMs > standstillMs
    hold(!stoodStill || ![...broker.unread].some(waits), 'G-5', () => `'${memberId}' was fenced while its heartbeat was waiting unread`)
    const isSilent = now - heard >= this.options.sessionTimeoutMs - slackMs
    const since =
      member.revoking.size === 0 ? Infinity : Math.max(term.revokingSince.get(memberKey(groupId, memberId)) ?? 0, term.activeSince)
    const isLate = now - since >= this.options.rebalanceTimeoutMs - slackMs
    hold(
      isSilent || isLate,
      'G-5',
      () =>
        `'${memberId}' was fenced ${(now - heard).toFixed(0)} ms after its last heartbeat and ${(now - since).toFixed(0)} ms after its revocation started`,
    )
  }

  private judgeConsumerGroup({ copy, cause }: Decided, groupId: string, before: ReadonlyMap<string, Before>): void {
    const group = copy.shadow.consumer.get(groupId)
    if (group === undefined) return
    const holders = new Map<PartitionKey, string>()
    for (const member of group.members.values()) {
      for (const key of heldBy(member)) {
        const other = holders.get(key)
        hold(other === undefined, 'G-5', () => `${key} of ${groupId} is owned by both '${other}' and '${member.memberId}'`)
        holders.set(key, member.memberId)
      }
    }
    if (copy.deposedAt !== null) return
    for (const [memberId, { epoch, held }] of before) {
      const member = group.members.get(memberId)
      if (member === undefined || !member.isMember || (member.isClassic && this.areJoinsMixedUp)) continue
      const now = new Set(heldBy(member))
      const owned = this.ownership.of(groupId, memberId)
      const lost = [...held].filter((key) => !now.has(key) && owned.has(key))
      if (isOldRequest(cause, memberId, epoch)) {
        for (const key of lost) this.misled.add(`${memberKey(groupId, memberId)}/${key}`)
        continue
      }
      hold(lost.length === 0, 'G-5', () => `${lost.join(' ')} of ${groupId} was taken from '${memberId}', which has not revoked it`)
    }
  }
}

function memberKey(groupId: string, memberId: string): string {
  return `${groupId}/${memberId}`
}

function* heldBy(member: ShadowMember): Generator<PartitionKey> {
  yield* member.assigned.keys()
  yield* member.revoking.keys()
}

function consumerGroupOf(fact: GroupFact): string | null {
  switch (fact.type) {
    case 'offsetCommit':
    case 'groupMetadata':
    case 'pendingOffset':
    case 'endTransaction':
      return null
    default:
      return fact.key.groupId
  }
}

/** The epoch and partitions of each member of the affected consumer groups, before the records are applied. */
function ownedBefore(shadow: Shadow, facts: readonly GroupFact[]): Map<string, Map<string, Before>> {
  const before = new Map<string, Map<string, Before>>()
  for (const fact of facts) {
    const groupId = consumerGroupOf(fact)
    if (groupId === null || before.has(groupId)) continue
    const members = [...(shadow.consumer.get(groupId)?.members.values() ?? [])].filter(({ isMember }) => isMember)
    before.set(groupId, new Map(members.map((member) => [member.memberId, { epoch: member.epoch, held: new Set(heldBy(member)) }])))
  }
  return before
}

interface Before {
  readonly epoch: number
  readonly held: ReadonlySet<PartitionKey>
}

/**
 * A heartbeat with the previous epoch, or a join, is accepted even if it is a stale duplicate from before the member got the partitions
 * that it now loses. KIP-848 cannot detect this. The member is fenced on its next heartbeat.
 */
function isOldRequest(cause: GroupCommand | null, memberId: string, epoch: number): boolean {
  return cause?.api === 'consumerGroupHeartbeat' && cause.request.memberId === memberId && cause.request.memberEpoch !== epoch
}

import type { Millis } from '../../base/units.ts'
import type { ApiCommand, GroupCommand } from '../../coordinators/groups/commands.ts'
import type { GroupLogRecord, GroupRecordOf } from '../../coordinators/groups/records/group-record.ts'
import { checkRule } from '../violation.ts'
import type { MemberIdentity } from './clients/member.ts'
import type { GroupsOptions } from './options.ts'
import type { Ownership } from './ownership.ts'
import { type Append, checkConsumerCommit, checkDeletion, checkGeneration } from './record-rules.ts'
import type { LogCopy } from './replicated-log.ts'
import { type PartitionKey, partitionKey, type Shadow, type ShadowMember } from './shadow.ts'

/** Tolerance for floating-point times. */
const slackMs: Millis = 1
/** A coordinator that expires a session this late must have been paused. */
const pauseThresholdMs: Millis = 1_100

/** State of one leader's term: each consumer group member's last heartbeat, and the start of its pending revocation. */
class Term {
  activeSince: Millis = 0
  readonly lastHeartbeat = new Map<string, Millis>()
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
export class LogChecker {
  private readonly options: GroupsOptions
  private readonly ownership: Ownership
  /**
   * Whether JoinGroup requests can be duplicated or delayed. A stale join releases partitions that the classic member got since, because
   * nothing in it shows its age.
   */
  private readonly canJoinsBeStale: boolean
  private readonly terms = new WeakMap<LogCopy, Term>()
  /** Partitions that a stale request released while the member still believes that it owns them. */
  private readonly staleReleases = new Set<string>()
  private readonly inherited = new Map<string, number>()
  /** The number of times each group id was deleted. */
  private readonly ended = new Map<string, number>()
  private readonly committers = new Map<string, Map<string, string>>()

  constructor(options: GroupsOptions, ownership: Ownership) {
    this.options = options
    this.ownership = ownership
    this.canJoinsBeStale = options.duplicateChance > 0 || options.stragglerChance > 0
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
  onHeartbeat(copy: LogCopy, groupId: string, memberId: string, at: Millis): void {
    this.term(copy).lastHeartbeat.set(memberKey(groupId, memberId), at)
  }

  /** Checks the records and applies them to the shadow state. */
  onAppend(append: Append): void {
    const { copy, records } = append
    const { shadow } = copy
    const touched = new Set<string>()
    const before = ownedBefore(shadow, records)
    this.checkFences(append)
    this.noteStaleJoins(append)
    this.checkDeletedGroups(append)
    for (const record of records) {
      this.checkRecord(append, record)
      shadow.apply(record)
      const groupId = consumerGroupOf(record)
      if (groupId !== null) touched.add(groupId)
    }
    for (const groupId of touched) this.checkConsumerGroup(append, groupId, before.get(groupId) ?? new Map())
  }

  isStaleRelease(groupId: string, memberId: string, partition: PartitionKey): boolean {
    return this.staleReleases.has(`${memberKey(groupId, memberId)}/${partition}`)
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
  private checkDeletedGroups({ copy: { shadow }, records }: Append): void {
    for (const record of records) {
      if (record.type === 'groupMetadata' && record.value === null) {
        const before = shadow.classic.get(record.key.group)
        const next = records.find((one) => one.type === 'consumerGroupMetadata' && one.key.groupId === record.key.group)
        const isConverted = before !== undefined && before.members.size > 0 && next?.type === 'consumerGroupMetadata'
        this.checkDeletedGroup(record.key.group, before?.generation ?? -1, isConverted ? (next.value?.epoch ?? null) : null)
      }
      if (record.type === 'consumerGroupMetadata' && record.value === null) {
        const before = shadow.consumer.get(record.key.groupId)
        const next = records.find((one) => one.type === 'groupMetadata' && one.key.group === record.key.groupId)
        const isConverted = before !== undefined && before.members.size > 0 && next?.type === 'groupMetadata'
        if (isConverted) this.inherited.set(record.key.groupId, next.value?.generation ?? -1)
        this.checkDeletedGroup(record.key.groupId, before?.epoch ?? -1, isConverted ? (next.value?.generation ?? null) : null)
      }
    }
  }

  private checkDeletedGroup(groupId: string, before: number, after: number | null): void {
    if (after !== null)
      return checkRule(after >= before, 'G-4', () => `${groupId} was converted from epoch ${before} to the lower epoch ${after}`)
    this.committers.delete(groupId)
    this.ended.set(groupId, this.incarnationOf(groupId) + 1)
  }

  private checkRecord(append: Append, record: GroupLogRecord): void {
    switch (record.type) {
      case 'offsetCommit':
        return record.value === null ? checkDeletion(append, this.options.offsetsRetentionMs, record) : this.checkCommit(append, record)
      case 'groupMetadata':
        if (record.value?.leader === null && record.value.members.length > 0) this.term(append.copy).begun.add(record.key.group)
        else this.term(append.copy).begun.delete(record.key.group)
        return checkGeneration(append.copy.shadow, record)
      case 'consumerGroupMetadata': {
        const before = append.copy.shadow.consumer.get(record.key.groupId)
        const known = before?.isWritten === true ? before.epoch : -1
        const after = record.value?.epoch ?? Infinity
        return checkRule(after >= known, 'G-4', () => `the group epoch of ${record.key.groupId} decreased from ${known} to ${after}`)
      }
      case 'consumerGroupTargetAssignmentMetadata': {
        const before = append.copy.shadow.consumer.get(record.key.groupId)?.assignmentEpoch ?? -1
        const after = record.value?.assignmentEpoch ?? Infinity
        return checkRule(after >= before, 'G-4', () => `the assignment epoch of ${record.key.groupId} decreased from ${before} to ${after}`)
      }
      case 'consumerGroupCurrentMemberAssignment':
        return this.checkMemberEpoch(append, record)
      default:
        return
    }
  }

  // --- offsets ---

  private checkCommit({ copy, cause }: Append, { key, value }: GroupRecordOf<'offsetCommit'>): void {
    checkRule(cause?.api === 'offsetCommit', 'G-2', () => `an offset of ${key.group} was written without an OffsetCommit request`)
    if (value === null) return
    const { shadow } = copy
    const { memberId, generationIdOrMemberEpoch: epoch } = cause.request
    const classic = shadow.classic.get(key.group)
    const consumer = shadow.consumer.get(key.group)
    const description = `commit of ${key.topic}-${key.partition} by '${memberId}' with epoch ${epoch} in ${key.group}`
    if (epoch < 0) {
      const members = [...(consumer?.members.values() ?? [])].filter(({ isMember }) => isMember).length + (classic?.members.size ?? 0)
      return checkRule(members === 0, 'G-1', () => `${description}: accepted from a non-member, although the group has ${members} members`)
    }
    if (consumer !== undefined) checkConsumerCommit(consumer, memberId, epoch, partitionKey(value.topicId, key.partition), description)
    else {
      const member = classic?.members.get(memberId)
      checkRule(classic !== undefined && member !== undefined, 'G-1', () => `${description}: accepted from a non-member`)
      const isAssigned = classic.leader !== null || this.isInherited(key.group, epoch) || !this.term(copy).begun.has(key.group)
      checkRule(classic.generation === epoch && isAssigned, 'G-1', () => `${description}: accepted in generation ${classic.generation}`)
    }
  }

  /** Checks an acknowledged commit. `incarnation` is the group's incarnation when the commit was sent. */
  onCommitted(groupId: string, incarnation: number, partition: PartitionKey, identity: MemberIdentity): void {
    if (identity.epoch < 0 || incarnation !== this.incarnationOf(groupId)) return
    let committers = this.committers.get(groupId)
    if (committers === undefined) this.committers.set(groupId, (committers = new Map()))
    const at = `${identity.epoch}/${partition}`
    const by = identity.instanceId ?? identity.memberId
    const other = committers.get(at)
    checkRule(
      other === undefined || other === by,
      'G-1',
      () => `'${by}' and '${other}' both committed ${partition} of ${groupId} with epoch ${identity.epoch}`,
    )
    committers.set(at, by)
  }

  // --- consumer groups ---

  private checkMemberEpoch({ copy, now }: Append, { key, value }: GroupRecordOf<'consumerGroupCurrentMemberAssignment'>): void {
    const before = copy.shadow.consumer.get(key.groupId)?.members.get(key.memberId)
    const revoking = this.term(copy).revokingSince
    const at = memberKey(key.groupId, key.memberId)
    if (value === null || value.partitionsPendingRevocation.length === 0) revoking.delete(at)
    else if (!revoking.has(at)) revoking.set(at, now)
    if (value === null || before === undefined) return
    checkRule(
      value.memberEpoch >= before.epoch || value.memberEpoch < 0,
      'G-4',
      () => `the epoch of '${key.memberId}' decreased from ${before.epoch} to ${value.memberEpoch}`,
    )
    const group = copy.shadow.consumer.get(key.groupId)
    checkRule(
      value.memberEpoch <= (group?.epoch ?? -1),
      'G-4',
      () => `'${key.memberId}' has epoch ${value.memberEpoch}, above the group epoch ${group?.epoch}`,
    )
  }

  /**
   * A client that believes it owns partitions does not join. So such a join is a stale duplicate that arrived after the member was fenced.
   */
  private noteStaleJoins({ copy: { shadow }, records }: Append): void {
    for (const record of records) {
      if (record.type !== 'consumerGroupMemberMetadata' || record.value === null) continue
      const { groupId, memberId } = record.key
      if (shadow.consumerMember(groupId, memberId) !== null) continue
      for (const key of this.ownership.of(groupId, memberId)) this.staleReleases.add(`${memberKey(groupId, memberId)}/${key}`)
    }
  }

  private checkFences(append: Append): void {
    if (append.cause !== null) return
    for (const record of append.records)
      if (record.type === 'consumerGroupMemberMetadata' && record.value === null)
        this.checkFence(append, record.key.groupId, record.key.memberId)
  }

  /** Checks a timeout: the session or the revocation deadline must have expired, and no heartbeat of the member may be waiting unread. */
  private checkFence({ copy, broker, now }: Append, groupId: string, memberId: string): void {
    const member = copy.shadow.consumerMember(groupId, memberId)
    if (member === null || member.isClassic) return
    const term = this.term(copy)
    const lastHeartbeat = Math.max(term.lastHeartbeat.get(memberKey(groupId, memberId)) ?? 0, term.activeSince)
    const waits = (command: ApiCommand): boolean =>
      command.api === 'consumerGroupHeartbeat' && command.request.memberId === memberId && command.request.memberEpoch === member.epoch
    const wasPaused = copy.deposedAt === null && now - lastHeartbeat - this.options.sessionTimeoutMs > pauseThresholdMs
    checkRule(!wasPaused || ![...broker.unread].some(waits), 'G-5', () => `'${memberId}' was fenced while its heartbeat was waiting unread`)
    const isSilent = now - lastHeartbeat >= this.options.sessionTimeoutMs - slackMs
    const since =
      member.revoking.size === 0 ? Infinity : Math.max(term.revokingSince.get(memberKey(groupId, memberId)) ?? 0, term.activeSince)
    const isLate = now - since >= this.options.rebalanceTimeoutMs - slackMs
    checkRule(
      isSilent || isLate,
      'G-5',
      () =>
        `'${memberId}' was fenced ${(now - lastHeartbeat).toFixed(0)} ms after its last heartbeat and ${(now - since).toFixed(0)} ms after its revocation started`,
    )
  }

  private checkConsumerGroup({ copy, cause }: Append, groupId: string, before: ReadonlyMap<string, Before>): void {
    const group = copy.shadow.consumer.get(groupId)
    if (group === undefined) return
    const holders = new Map<PartitionKey, string>()
    for (const member of group.members.values()) {
      for (const key of heldBy(member)) {
        const other = holders.get(key)
        checkRule(other === undefined, 'G-5', () => `${key} of ${groupId} is owned by both '${other}' and '${member.memberId}'`)
        holders.set(key, member.memberId)
      }
    }
    if (copy.deposedAt !== null) return
    for (const [memberId, { epoch, held }] of before) {
      const member = group.members.get(memberId)
      if (member === undefined || !member.isMember || (member.isClassic && this.canJoinsBeStale)) continue
      const now = new Set(heldBy(member))
      const owned = this.ownership.of(groupId, memberId)
      const lost = [...held].filter((key) => !now.has(key) && owned.has(key))
      if (isOldRequest(cause, memberId, epoch)) {
        for (const key of lost) this.staleReleases.add(`${memberKey(groupId, memberId)}/${key}`)
        continue
      }
      checkRule(lost.length === 0, 'G-5', () => `${lost.join(' ')} of ${groupId} was taken from '${memberId}', which has not revoked it`)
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

function consumerGroupOf(record: GroupLogRecord): string | null {
  switch (record.type) {
    case 'offsetCommit':
    case 'groupMetadata':
    case 'pendingOffset':
    case 'endTransaction':
      return null
    default:
      return record.key.groupId
  }
}

/** The epoch and partitions of each member of the affected consumer groups, before the records are applied. */
function ownedBefore(shadow: Shadow, records: readonly GroupLogRecord[]): Map<string, Map<string, Before>> {
  const before = new Map<string, Map<string, Before>>()
  for (const record of records) {
    const groupId = consumerGroupOf(record)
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

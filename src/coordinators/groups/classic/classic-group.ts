import { assert } from '../../../base/assert.ts'
import type { Millis } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { AnyGroup, ExpiryBasis, OffsetsCaller, OffsetsTarget } from '../group.ts'
import type { GroupRecord } from '../records/group-record.ts'
import { ClassicMember, type MemberProtocol } from './classic-member.ts'
import { ClassicMembers } from './classic-members.ts'
import { consumerProtocolType, type GroupMetadata, groupMetadataRecord, noMetadata, topicsOfGeneration } from './group-metadata.ts'

/** Kafka's ClassicGroupState. */
export type ClassicState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' | 'Dead'

/**
 * The initial rebalance of an empty group waits `delayMs` for more members. It repeats the wait if any joined, for at most `remainingMs`.
 */
export interface InitialJoin {
  readonly delayMs: Millis
  readonly remainingMs: Millis
}

/**
 * A group that uses the classic protocol.
 *
 *               first join                all joined, or timeout              the leader's sync
 *     Empty ------------------> Preparing --------------------> Completing --------------------> Stable
 *       ^                        Rebalance <-------------------- Rebalance                          |
 *       |                          |  ^    join, leave, expiry                                      |
 *       '---- no members left -----'  '------------------ join, leave, expiry ----------------------'
 *
 *     Dead: removed from `GroupsState.groups`, so no request can reach it.
 *
 *  1. Persisted state is `metadata`, the last GroupMetadata record. Only `applyMetadata`, which `replay` calls, sets the generation,
 *     the protocol, the assignments and the states Empty, CompletingRebalance and Stable. A record without members means Empty, one
 *     with members but no leader means CompletingRebalance, and any other means Stable.
 *  2. In-memory state is lost with the coordinator, as in Kafka: PreparingRebalance, joins and leaves since the last record, pending
 *     member ids and pending responses. `decide` changes it. After a failover, all members of the last record are members again, in
 *     its generation and with full sessions. The sessions of those that have left then expire.
 *  3. A generation is written to the log before any member learns of it, so no coordinator issues it twice. (The exception is a
 *     generation whose record is too large to write; it cannot become Stable.)
 *  4. A pending response is sent when its member is removed, is fenced or repeats the request.
 *
 * If a write fails, its responses become errors and no record is replayed. The group keeps its state and generation, and members retry. The
 * effect depends on the failed write:
 *  - Group creation: the group exists without a record (`hasRecord` is false) until its first generation writes one.
 *  - New generation: the group stays in PreparingRebalance with no pending joins. The write is retried when all members have rejoined,
 *    or at the join deadline, which only the replay of a record cancels.
 *  - The leader's sync: the group stays in CompletingRebalance. No member has seen the assignments, and all members sync again.
 *  - Becoming empty: the group stays in PreparingRebalance without members until the join deadline or the next join.
 *  - A static member's new id: the member rejoins with its instance id and gets another id. No client saw the failed one.
 */
export class ClassicGroup implements AnyGroup {
  readonly type = 'classic'
  readonly groupId: string
  readonly members = new ClassicMembers()
  /** Set by the first member. '' for a simple group, or one that no member has joined yet. */
  protocolType = ''
  leaderId: string | null = null
  /** Set while the initial rebalance of an empty group waits for members. */
  initialJoin: InitialJoin | null = null
  /** Whether a member has joined since the initial rebalance was last extended. */
  newMemberAdded = false
  private current: ClassicState = 'Empty'
  private last: GroupMetadata = noMetadata
  private inLog = false
  private topics: ReadonlySet<string> | null | undefined = undefined

  constructor(groupId: string) {
    this.groupId = groupId
  }

  get state(): ClassicState {
    return this.current
  }

  get stateName(): ClassicState {
    return this.current
  }

  /** The last record, or `noMetadata` if there is none yet. */
  get metadata(): GroupMetadata {
    return this.last
  }

  get hasRecord(): boolean {
    return this.inLog
  }

  get generationId(): number {
    return this.last.generation
  }

  /** The current generation's protocol; null if the generation has no members. */
  get protocolName(): string | null {
    return this.last.protocol
  }

  get isEmpty(): boolean {
    return this.current === 'Empty'
  }

  /** Whether the group has never had members (ClassicGroup.isSimpleGroup). */
  get isSimple(): boolean {
    return this.isEmpty && this.protocolType === '' && this.members.pendingJoin.size === 0
  }

  get usesConsumerProtocolType(): boolean {
    return this.protocolType === consumerProtocolType
  }

  get canRebalance(): boolean {
    return this.current === 'Empty' || this.current === 'CompletingRebalance' || this.current === 'Stable'
  }

  /** The topics that the current generation's members subscribe to; null if unknown. */
  get subscribedTopics(): ReadonlySet<string> | null {
    if (this.topics === undefined) this.topics = topicsOfGeneration(this.last)
    return this.topics
  }

  isLeader(memberId: string): boolean {
    return this.leaderId === memberId
  }

  /** Whether a member with these protocols may join (ClassicGroup.supportsProtocols). */
  supportsProtocols(protocolType: string, protocols: readonly MemberProtocol[]): boolean {
    if (this.isEmpty) return protocolType !== '' && protocols.length > 0
    return this.protocolType === protocolType && this.members.supportsAny(protocols)
  }

  add(member: ClassicMember, protocolType: string): void {
    if (this.members.size === 0) this.protocolType = protocolType
    assert(
      this.protocolType === protocolType,
      `${this.groupId}: cannot add a member of protocol type ${protocolType} to a group of type ${this.protocolType}`,
    )
    this.members.add(member)
    this.leaderId ??= member.memberId
  }

  /** Removes a member or a pending member id. The member must have no pending response. */
  remove(memberId: string): void {
    this.members.remove(memberId)
    if (!this.isLeader(memberId)) return
    const [next] = this.members.all()
    this.leaderId = next?.memberId ?? null
  }

  /** Gives the static member `old` a new member id. It must have no pending response. */
  replaceStatic(old: ClassicMember, newMemberId: string): ClassicMember {
    const wasLeader = this.isLeader(old.memberId)
    const member = this.members.replaceStatic(old, newMemberId)
    if (wasLeader) this.leaderId = newMemberId
    return member
  }

  /**
   * Keeps the leader if it has rejoined, and otherwise elects the first member that has. Returns false if no member has rejoined
   * (ClassicGroup.maybeElectNewJoinedLeader).
   */
  electJoinedLeader(): boolean {
    const leader = this.leaderId === null ? undefined : this.members.get(this.leaderId)
    if (leader === undefined) return false
    if (leader.awaitingJoin !== null) return true
    for (const member of this.members.all()) {
      if (member.awaitingJoin === null) continue
      this.leaderId = member.memberId
      return true
    }
    return false
  }

  /** This state is not persisted, so it does not survive a coordinator failover. */
  becomePreparing(): void {
    assert(this.canRebalance, `${this.groupId}: cannot start a rebalance in state ${this.current}`)
    this.current = 'PreparingRebalance'
    this.members.pendingSync.clear()
  }

  /** Called when the group is deleted. */
  becomeDead(): void {
    this.current = 'Dead'
  }

  /**
   * Applies a GroupMetadata record, either just produced or read from the log. Members that match the record are kept, because they also
   * hold the protocols that were not selected, which the record omits.
   */
  applyMetadata(metadata: GroupMetadata, fromLog: boolean): void {
    const isCreation = fromLog && this.current === 'PreparingRebalance' && !this.inLog && metadata.generation === 0
    if (fromLog) this.inLog = true
    this.last = metadata
    this.topics = undefined
    // The creation record is replayed after the first join, so keep the member that is waiting for its first generation
    if (isCreation) return
    this.members.replaceAll(metadata.members.map((member) => this.memberFromRecord(metadata, member)))
    this.protocolType = metadata.protocolType
    this.leaderId = metadata.leader ?? metadata.members[0]?.memberId ?? null
    this.initialJoin = null
    this.newMemberAdded = false
    this.deriveState()
  }

  private deriveState(): void {
    const { members, last } = this
    if (members.size === 0) this.current = 'Empty'
    else this.current = last.leader === null ? 'CompletingRebalance' : 'Stable'
    if (this.current === 'CompletingRebalance') for (const { memberId } of members.all()) members.pendingSync.add(memberId)
  }

  private memberFromRecord({ protocol }: GroupMetadata, saved: GroupMetadata['members'][number]): ClassicMember {
    // Records written before Kafka 0.10.1 have no rebalance timeout
    const rebalanceTimeoutMs = saved.rebalanceTimeout === -1 ? saved.sessionTimeout : saved.rebalanceTimeout
    const known = this.members.get(saved.memberId)
    if (known !== undefined && known.groupInstanceId === saved.groupInstanceId && known.metadata(protocol).equals(saved.subscription)) {
      known.rebalanceTimeoutMs = rebalanceTimeoutMs
      known.sessionTimeoutMs = saved.sessionTimeout
      known.assignment = saved.assignment
      return known
    }
    const protocols = [{ name: protocol ?? '', metadata: saved.subscription }]
    return new ClassicMember({ ...saved, rebalanceTimeoutMs, sessionTimeoutMs: saved.sessionTimeout, protocols })
  }

  /** Resets the in-memory state to the last record and drops all pending responses. */
  resetToLastRecord(): void {
    this.members.clearPending()
    this.applyMetadata(this.last, false)
  }

  /**
   * Validates an offset commit (ClassicGroup.validateOffsetCommit). Members of the current generation may commit, except in
   * CompletingRebalance. Any client may commit without a generation while the group is empty.
   *
   * A transactional commit is also accepted in CompletingRebalance, and from a producer that names no member (before KIP-447).
   */
  commitError(caller: OffsetsCaller, _target: OffsetsTarget | null): ErrorCode {
    const { memberId, groupInstanceId, generationIdOrMemberEpoch: generation, isTransactional = false } = caller
    if (this.state === 'Dead') return ErrorCode.COORDINATOR_NOT_AVAILABLE
    if (generation < 0 && this.isEmpty) return ErrorCode.NONE
    if (generation < 0 && memberId === '' && groupInstanceId === null) return isTransactional ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID
    const unknown = this.members.validate(memberId, groupInstanceId)
    if (unknown !== ErrorCode.NONE) return unknown
    if (generation !== this.generationId) return ErrorCode.ILLEGAL_GENERATION
    // In CompletingRebalance the member knows the generation, but not yet its assignment
    return this.state === 'CompletingRebalance' && !isTransactional ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
  }

  fetchError(_memberId: string | null, _memberEpoch: number): ErrorCode {
    return this.current === 'Dead' ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.NONE
  }

  offsetDeleteError(): ErrorCode {
    if (this.current === 'Dead') return ErrorCode.GROUP_ID_NOT_FOUND
    return this.isEmpty || this.usesConsumerProtocolType ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP
  }

  /** A group of consumers with unknown subscriptions counts as subscribed to every topic (ClassicGroup.isSubscribedToTopic). */
  isSubscribedTo(topic: string): boolean {
    return this.subscribedTopics?.has(topic) ?? this.usesConsumerProtocolType
  }

  deleteError(): ErrorCode {
    if (this.current === 'Dead') return ErrorCode.GROUP_ID_NOT_FOUND
    return this.isEmpty ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP
  }

  tombstones(): readonly GroupRecord[] {
    return [groupMetadataRecord(this.groupId, null)]
  }

  /** KIP-211 (ClassicGroup.offsetExpirationCondition). */
  get expiryBasis(): ExpiryBasis {
    if (this.protocolType === '') return { kind: 'commit' }
    if (this.isEmpty) {
      const at = this.metadata.currentStateTimestamp
      return at === -1 ? { kind: 'commit' } : { kind: 'emptySince', at }
    }
    return this.state === 'Stable' && this.subscribedTopics !== null ? { kind: 'commit' } : { kind: 'never' }
  }
}

/**
 * Creates a simple group: one that has only offsets, committed without a generation. It has no record of its own, and exists as long as its
 * offsets do. The first JoinGroup makes it a regular group.
 */
export function createSimpleGroup(groupId: string): ClassicGroup {
  return new ClassicGroup(groupId)
}
